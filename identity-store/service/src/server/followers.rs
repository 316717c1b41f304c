//! Passes on to gRPC clients whether the manager is ready.

use std::time::Duration;

use telegraph_proto::identity::manager_service_server::SERVICE_NAME;
use tonic_health::ServingStatus;
use tonic_health::server::HealthReporter;

use crate::edge::operations;
use crate::edge::state::Edge;

/// Maximum delay before a change of readiness is reported.
const HEALTH_INTERVAL: Duration = Duration::from_secs(1);

/// Reports changes of readiness to `grpc.health.v1`.
pub(super) async fn report_health(edge: Edge, health: HealthReporter) {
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
        if let Ok(Err(_)) = changed.await {
            // The node has ended.
            set_health(&health, false).await;
            return std::future::pending().await;
        }
    }
}

/// Sets the health that `grpc.health.v1` reports.
pub(super) async fn set_health(health: &HealthReporter, ready: bool) {
    let status = if ready { ServingStatus::Serving } else { ServingStatus::NotServing };
    health.set_service_status("", status).await;
    health.set_service_status(SERVICE_NAME, status).await;
}
