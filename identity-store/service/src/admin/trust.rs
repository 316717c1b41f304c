//! The gRPC services for the key log and the roster.

use prost::Message as _;
use raft_core_ops::internal::life::service::{Answer, Served as _, refused};
use telegraph_proto::admin::checkpoint_service_server::CheckpointService;
use telegraph_proto::admin::trust_service_server::TrustService;
use telegraph_proto::admin::{
    CheckpointReply, CheckpointRequest, Done, DraftRosterRequest, FinishUpgradeRequest,
    RosterDraft, SetRosterRequest,
};
use telegraph_proto::roster::Roster;
use tonic::{Request, Response};

use crate::admin::accounts::{Admin, Administration, status};

/// Gives other managers our checkpoint.
pub(crate) struct Checkpoints(pub(crate) Admin);

#[tonic::async_trait]
impl CheckpointService for Checkpoints {
    async fn get_checkpoint(&self, request: Request<CheckpointRequest>) -> Answer<CheckpointReply> {
        let CheckpointRequest { caller, size } = request.into_inner();
        let standing = self.0.admit(caller.as_ref())?.edge.api.notary.standing_at(size).await;
        let checkpoint = standing.checkpoint.map(|it| it.encode()).unwrap_or_default();
        Ok(Response::new(CheckpointReply { checkpoint }))
    }
}

#[tonic::async_trait]
impl TrustService for Administration {
    async fn finish_upgrade(&self, request: Request<FinishUpgradeRequest>) -> Answer<Done> {
        let work = async { self.edge.api.finish_upgrade().await.map(|()| Done {}).map_err(status) };
        self.life().act(&request, "upgrade finish", "").run(work).await
    }

    async fn draft_roster(&self, _: Request<DraftRosterRequest>) -> Answer<RosterDraft> {
        let api = &self.edge.api;
        let body = api.draft_roster().await.map_err(status)?.encode_to_vec();
        let current = api.reader.roster().map_err(refused)?.unwrap_or_default();
        let log_time_unix_ms = api.node.log_time().map_or(0, |it| it.now_unix_ms);
        Ok(Response::new(RosterDraft { body, current, log_time_unix_ms }))
    }

    async fn set_roster(&self, request: Request<SetRosterRequest>) -> Answer<Done> {
        let roster = Roster::verify(&request.get_ref().roster).map_err(refused)?;
        let work =
            async { self.edge.api.set_roster(&roster).await.map(|()| Done {}).map_err(status) };
        let version = roster.body().version.to_string();
        self.life().act(&request, "roster set", &version).run(work).await
    }
}
