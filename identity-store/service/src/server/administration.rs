//! Tasks that maintain and administer a manager.

use std::sync::Arc;

use tokio_util::sync::CancellationToken;

use crate::admin::service::AdminHandle;
use crate::admin::socket;
use crate::config::ManagerConfig;
use crate::edge::state::Edge;
use crate::server::tasks::Tasks;
use crate::storage::compaction::Compactor;
use crate::storage::verification;

const LOG: &str = "telegraph_manager::server";

/// Starts verification and compaction of the view, and the socket for the owner.
pub(super) fn start(
    config: &ManagerConfig,
    edge: &Edge,
    admin: AdminHandle,
    tasks: &Tasks,
    stop: &CancellationToken,
) {
    let compactor = Compactor::new(
        &config.node,
        edge.api.reader.clone(),
        Arc::clone(&edge.metrics),
        stop.clone(),
    );
    tasks.spawn_fallible("verification", verification::run(edge.api.reader.clone(), stop.clone()));
    let errors = edge.api.node.task_errors();
    tasks.spawn("compaction", compactor.clone().run(errors.clone()));
    admin.attach(edge.clone(), compactor, config.node.data_dir.clone());
    match socket::listen(&config.node.data_dir) {
        Ok(listener) => {
            let serving = socket::serve(listener, admin, errors.clone(), stop.clone());
            tasks.spawn_finite("administration", serving);
        }
        // Some file systems have no sockets.
        Err(error) => {
            errors.fail("admin-socket", format!("failed to open it: {error}"));
            tracing::warn!(
                target: LOG, %error,
                "failed to open the admin socket; admin commands are unavailable, so check that \
                 the data directory's file system supports Unix sockets"
            )
        }
    }
}
