//! The gRPC services for the key log and the roster.

use prost::Message as _;
use telegraph_proto::admin::checkpoint_service_server::{
    CheckpointService, CheckpointServiceServer,
};
use telegraph_proto::admin::trust_service_server::{TrustService, TrustServiceServer};
use telegraph_proto::admin::{
    CheckpointReply, CheckpointRequest, Done, DraftRosterRequest, FinishUpgradeRequest,
    RosterDraft, SetRosterRequest,
};
use telegraph_proto::roster::Roster;
use tonic::{Request, Response};

use crate::admin::accounts::status;
use crate::admin::service::{AdminHandle, Administration, Answer, CallerKind, act, refused};

impl AdminHandle {
    /// Returns the service, for the owner of the manager's files.
    pub(crate) fn for_trust(&self) -> TrustServiceServer<impl TrustService> {
        TrustServiceServer::new(Administration { handle: self.clone(), caller: CallerKind::Owner })
    }

    /// Returns the service that gives other managers our checkpoint.
    pub(crate) fn for_checkpoints(&self) -> CheckpointServiceServer<impl CheckpointService> {
        CheckpointServiceServer::new(Administration {
            handle: self.clone(),
            caller: CallerKind::Manager,
        })
    }
}

#[tonic::async_trait]
impl CheckpointService for Administration {
    async fn get_checkpoint(&self, request: Request<CheckpointRequest>) -> Answer<CheckpointReply> {
        let CheckpointRequest { caller, size } = request.into_inner();
        let standing = self.admit(caller.as_ref())?.edge.api.notary.standing_at(size).await;
        let checkpoint = standing.checkpoint.map(|it| it.encode()).unwrap_or_default();
        Ok(Response::new(CheckpointReply { checkpoint }))
    }
}

#[tonic::async_trait]
impl TrustService for Administration {
    async fn finish_upgrade(&self, request: Request<FinishUpgradeRequest>) -> Answer<Done> {
        let parts = self.admit_owner()?;
        let work =
            async { parts.edge.api.finish_upgrade().await.map(|()| Done {}).map_err(status) };
        parts.audited(act(&request, "upgrade finish", ""), Box::pin(work)).await
    }

    async fn draft_roster(&self, _: Request<DraftRosterRequest>) -> Answer<RosterDraft> {
        let api = &self.admit_owner()?.edge.api;
        let body = api.draft_roster().await.map_err(status)?.encode_to_vec();
        let current = api.reader.roster().map_err(refused)?.unwrap_or_default();
        let log_time_unix_ms = api.node.log_time().map_or(0, |it| it.now_unix_ms);
        Ok(Response::new(RosterDraft { body, current, log_time_unix_ms }))
    }

    async fn set_roster(&self, request: Request<SetRosterRequest>) -> Answer<Done> {
        let parts = self.admit_owner()?;
        let roster = Roster::verify(&request.get_ref().roster).map_err(refused)?;
        let work =
            async { parts.edge.api.set_roster(&roster).await.map(|()| Done {}).map_err(status) };
        let version = roster.body().version.to_string();
        parts.audited(act(&request, "roster set", &version), Box::pin(work)).await
    }
}
