//! Tasks that pass on what changes at the node: its certificate, and whether it is ready.

use std::time::Duration;

use raft_core::Node;
use raft_core_ops::certs::tls;
use raft_core_ops::http::listener::Listener;
use telegraph_proto::identity::manager_service_server::SERVICE_NAME;
use tokio_util::sync::CancellationToken;
use tonic_health::ServingStatus;
use tonic_health::server::HealthReporter;

use crate::edge::operations;
use crate::edge::state::Edge;

const LOG: &str = "telegraph_manager::server::followers";

/// Maximum delay before a change of readiness is reported.
const HEALTH_INTERVAL: Duration = Duration::from_secs(1);

/// Uses the node's certificate for clients, too, whenever it is renewed. Ends before the node,
/// which is stopped after all tasks.
pub(super) async fn renew_certificate(node: Node, https: Listener, stop: CancellationToken) {
    let mut in_force = node.watch_tls();
    while let Some(Ok(())) = stop.run_until_cancelled(in_force.changed()).await {
        let renewed = in_force.borrow_and_update().as_ref().map(tls::server_config);
        if let Some(renewed) = &renewed {
            node.task_errors().record("https-reload", "renew the HTTPS certificate", renewed);
        }
        match renewed {
            Some(Ok(tls)) => https.replace_certificate(tls),
            Some(Err(error)) => {
                tracing::error!(
                    target: LOG, %error,
                    "failed to load the new certificate from --cert and --key; still serving the \
                     old one"
                )
            }
            None => {}
        }
    }
}

/// Reports changes of readiness to `grpc.health.v1`.
pub(super) async fn report_health(edge: Edge, health: HealthReporter, stop: CancellationToken) {
    let mut status = edge.api.node.watch_status();
    let mut reported = false;
    loop {
        status.borrow_and_update();
        let ready = operations::is_ready(&edge);
        if ready != reported {
            set_health(&health, ready).await;
            reported = ready;
        }
        // Also checked at intervals: the status does not change when the leader stops answering.
        let changed = tokio::time::timeout(HEALTH_INTERVAL, status.changed());
        match stop.run_until_cancelled(changed).await {
            Some(Ok(Ok(())) | Err(_)) => {}
            // The node has ended, or the manager stops.
            Some(Ok(Err(_))) | None => return set_health(&health, false).await,
        }
    }
}

/// Sets the health that `grpc.health.v1` reports.
pub(super) async fn set_health(health: &HealthReporter, ready: bool) {
    let status = if ready { ServingStatus::Serving } else { ServingStatus::NotServing };
    health.set_service_status("", status).await;
    health.set_service_status(SERVICE_NAME, status).await;
}
