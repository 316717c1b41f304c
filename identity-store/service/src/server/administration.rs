//! Tasks that maintain and administer a manager.

use std::sync::Arc;

use raft_core_ops::internal::admin::socket::listen;
use raft_core_ops::internal::life::ADMIN_SOCKET;
use raft_core_ops::internal::life::start::Starting;
use telegraph_proto::admin::trust_service_server::TrustServiceServer;

use crate::admin::accounts::{Admin, Administration};
use crate::config::ManagerConfig;
use crate::edge::state::Edge;
use crate::log_target::LOG;
use crate::storage::compaction::Compactor;
use crate::storage::data_dir::KEY_LOG_HEAD;
use crate::storage::verification;

/// Starts verification and compaction of the view, and the sockets for the owner.
pub(super) fn start(
    config: &ManagerConfig,
    edge: &Edge,
    admin: &Admin,
    socket: Starting,
) -> Arc<Administration> {
    let (tasks, reader, errors) = (&edge.life.tasks, &edge.api.reader, edge.api.node.task_errors());
    let metrics = Arc::clone(&edge.metrics);
    let compactor = Compactor::new(&config.node, reader.clone(), metrics, tasks.stop.clone());
    tasks.supervise("verification", true, verification::run(reader.clone(), tasks.stop.clone()));
    tasks.spawn_vital("compaction", compactor.clone().run(errors.clone()));

    let served = Arc::new(Administration { edge: edge.clone(), compactor });
    let trust = TrustServiceServer::from_arc(Arc::clone(&served));
    let services = admin.for_owner_of(&served).add_service(trust);
    // Some file systems have no sockets.
    if let Err(error) = socket.finish(&edge.life, services.clone()) {
        errors.fail(ADMIN_SOCKET, format!("failed to open it: {error}"));
        tracing::warn!(
            target: LOG, %error,
            "failed to open the admin socket; admin commands are unavailable, so check that \
             the data directory's file system supports Unix sockets"
        );
    }
    match config.socket_dir.as_deref().map(listen) {
        None => {}
        Some(Ok(listener)) => edge.life.serve(listener, services),
        Some(Err(error)) => {
            errors.fail(ADMIN_SOCKET, format!("failed to create it in --socket-dir: {error}"));
            tracing::warn!(
                target: LOG, %error,
                "failed to create the admin socket in --socket-dir; check that the directory \
                 exists and is writable, then restart the manager"
            );
        }
    }
    served
}

/// Fills and signs the key log.
pub(super) async fn keep_key_log(edge: Edge) -> Result<(), tokio::task::JoinError> {
    let (api, stop) = (&edge.api, &edge.life.tasks.stop);
    let path = edge.life.data_dir.join(KEY_LOG_HEAD);
    let signing = api.notary.run(api.node.clone(), api.reader.clone(), path, stop.clone());
    let filling = async { Ok(stop.run_until_cancelled(api.fill_key_log()).await) };
    tokio::try_join!(Box::pin(signing), Box::pin(filling)).map(drop)
}
