//! Delays a stop while the other managers need this one.

use raft_core_ops::admin::departure;

use crate::admin::cluster_status::describe;
use crate::edge::state::Edge;

const LOG: &str = "telegraph_manager::server::departure";

/// Waits until this manager can stop without taking the majority away.
pub(super) async fn wait_until_expendable(edge: &Edge) {
    edge.request_stop();
    let on_wait = || {
        tracing::warn!(
            target: LOG,
            "without this manager, the others are too few to decide anything: it goes on until \
             one of them returns, or until its time is up"
        );
    };
    departure::wait_until_expendable(&edge.api.node, &|| describe(edge), on_wait).await;
}
