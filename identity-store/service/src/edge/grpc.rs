//! gRPC services between managers besides consensus, on the same port. Callers without a
//! certificate of the managers' authority are rejected before they get here.

use std::time::Duration;

use telegraph_proto::account::AccountId;
use telegraph_proto::identity::manager_service_server::{ManagerService, ManagerServiceServer};
use telegraph_proto::identity::{RenewReply, RenewRequest, Renewal};
use tonic::service::Routes;
use tonic::{Request, Response, Status};
use tonic_health::server::HealthReporter;

use crate::presence::handle::{BatchOutcome, MAX_RENEWALS, PresenceHandle};

/// Maximum size of a message, in bytes. A full batch of renewals takes 180 KiB.
const MAX_MESSAGE_BYTES: usize = 256 * 1024;

/// Creates the services, and the handle that sets the reported health status.
pub(crate) fn services(presence: PresenceHandle) -> (Routes, HealthReporter) {
    let (reporter, health) = tonic_health::server::health_reporter();
    let health = health.max_decoding_message_size(MAX_MESSAGE_BYTES);
    let managers = ManagerServiceServer::new(PresenceService { presence })
        .max_decoding_message_size(MAX_MESSAGE_BYTES)
        .max_encoding_message_size(MAX_MESSAGE_BYTES);
    (Routes::new(health).add_service(managers), reporter)
}

#[derive(Debug)]
struct PresenceService {
    presence: PresenceHandle,
}

#[tonic::async_trait]
impl ManagerService for PresenceService {
    async fn renew(&self, request: Request<RenewRequest>) -> Result<Response<RenewReply>, Status> {
        let request = request.into_inner();
        let cluster_id = self.presence.cluster_id().ok_or_else(not_running)?;
        if request.cluster_id != cluster_id {
            return Err(Status::failed_precondition("the caller belongs to another cluster"));
        }
        if !self.presence.is_member(request.from_node_id, &request.from_incarnation) {
            return Err(Status::failed_precondition("the caller is not a member"));
        }
        if request.renewals.len() > MAX_RENEWALS {
            let limit = format!("a presence batch must have at most {MAX_RENEWALS} renewals");
            return Err(Status::invalid_argument(limit));
        }
        let renewals: Result<Vec<_>, Status> = request.renewals.iter().map(parse_renewal).collect();
        let (accepted, leader) = match self.presence.receive(renewals?) {
            BatchOutcome::Accepted => (true, None),
            BatchOutcome::NotLeader(leader) => (false, leader),
            BatchOutcome::NotRunning => return Err(not_running()),
        };
        Ok(Response::new(RenewReply { accepted, leader_node_id: leader.unwrap_or(0) }))
    }
}

fn not_running() -> Status {
    Status::unavailable("the manager is starting or stopping")
}

fn parse_renewal(renewal: &Renewal) -> Result<(AccountId, Duration, Option<u64>), Status> {
    let account = AccountId::from_slice(&renewal.account_id)
        .map_err(|error| Status::invalid_argument(error.to_string()))?;
    let ended_presence_version =
        Some(renewal.ended_presence_version).filter(|version| *version > 0);
    Ok((account, Duration::from_millis(renewal.age_ms), ended_presence_version))
}
