//! The gRPC service that moves log time.

use telegraph_proto::admin::clock_service_server::{ClockService, ClockServiceServer};
use telegraph_proto::admin::{AcceptClockRequest, Done};
use tonic::Request;

use crate::admin::service::{AdminHandle, Administration, Answer, CallerKind, act, refused};

impl AdminHandle {
    /// Returns the service, for the owner of the manager's files.
    pub(crate) fn for_clock(&self) -> ClockServiceServer<impl ClockService> {
        ClockServiceServer::new(Administration { handle: self.clone(), caller: CallerKind::Owner })
    }
}

#[tonic::async_trait]
impl ClockService for Administration {
    async fn accept_clock(&self, request: Request<AcceptClockRequest>) -> Answer<Done> {
        let parts = self.admit_owner()?;
        let api = &parts.edge.api;
        let work = async {
            if api.node.log_time().is_some_and(|time| time.gap_ms < 1000) {
                return Err(refused(
                    "there is no clock jump to accept: log time is not behind this manager's clock",
                ));
            }
            api.node.accept_clock(api.deadline).await.map(|()| Done {}).map_err(refused)
        };
        parts.audited(act(&request, "accept-clock", ""), Box::pin(work)).await
    }
}
