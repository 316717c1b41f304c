//! Delays a stop while the other managers need this one.

use raft_core_ops::admin::departure;

use crate::admin::cluster_status::describe;
use crate::config::program::PROGRAM;
use crate::edge::state::Edge;

const LOG: &str = "telegraph_manager::server::departure";

/// Waits until this manager can stop without taking the majority away.
pub(super) async fn wait_until_expendable(edge: &Edge) {
    edge.request_stop();
    let on_wait = || {
        tracing::warn!(
            target: LOG,
            "delaying shutdown, because the others would have no quorum: waiting until another \
             manager returns or --stop-wait expires"
        );
    };
    departure::wait_until_expendable(&edge.api.node, PROGRAM, &|| describe(edge), on_wait).await;
}
