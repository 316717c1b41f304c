//! The gRPC service for administration.

mod backup;
mod clock;
mod trust;

use std::path::PathBuf;
use std::sync::{Arc, OnceLock};

use raft_core::error::StopReason;
use raft_core_ops::admin::membership;
use raft_core_ops::admin::status::HAS_NO_CLUSTER;
use telegraph_proto::admin::admin_service_server::{AdminService, AdminServiceServer};
use telegraph_proto::admin::{
    Account, AccountPage, Caller, ChangeAccountRequest, ChangeReply, ChangeRequest, ClusterStatus,
    CompactReply, CompactRequest, DescribeAccountRequest, DescribeClusterRequest,
    DescribeManagerRequest, Done, Invitation, InviteRequest, ListAccountsRequest, LogFilter,
    ManagerStatus, TakeSnapshotReply, TakeSnapshotRequest,
};
use tonic::transport::server::UdsConnectInfo;
use tonic::{Request, Response, Status};

use crate::admin::audit_log::Act;
use crate::admin::{accounts, cluster_status};
use crate::api::administration::invitation_hash;
use crate::api::token;
use crate::config::program::PROGRAM;
use crate::edge::state::Edge;
use crate::storage::compaction::Compactor;
use crate::telemetry;
use crate::telemetry::troubleshooting::{STARTING, WAS_REMOVED};

type Answer<T> = Result<Response<T>, Status>;

/// Handle that connects the service with its manager, which is created later; cheap to clone.
#[derive(Debug, Clone, Default)]
pub(crate) struct AdminHandle(Arc<OnceLock<Parts>>);

/// Parts of a running manager.
#[derive(Debug)]
struct Parts {
    edge: Edge,
    compactor: Compactor,
    data_dir: PathBuf,
}

impl AdminHandle {
    /// Sets the manager. Called once, when it runs.
    pub(crate) fn attach(&self, edge: Edge, compactor: Compactor, data_dir: PathBuf) {
        let first = self.0.set(Parts { edge, compactor, data_dir }).is_ok();
        assert!(first, "there is one manager");
    }

    /// Returns the service for the owner of the manager's files.
    pub(crate) fn for_owner(&self) -> AdminServiceServer<impl AdminService> {
        AdminServiceServer::new(Administration { handle: self.clone(), caller: CallerKind::Owner })
    }

    /// Returns the service for other managers.
    pub(crate) fn for_managers(&self) -> AdminServiceServer<impl AdminService> {
        AdminServiceServer::new(Administration {
            handle: self.clone(),
            caller: CallerKind::Manager,
        })
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum CallerKind {
    Owner,
    /// Has to name itself, and may only ask for what managers ask of each other.
    Manager,
}

#[derive(Debug)]
struct Administration {
    handle: AdminHandle,
    caller: CallerKind,
}

impl Administration {
    /// Returns the manager, if it runs and the caller is its owner or another manager.
    fn admit(&self, caller: Option<&Caller>) -> Result<&Parts, Status> {
        let parts = self.handle.0.get().ok_or_else(|| Status::unavailable(STARTING))?;
        let node = &parts.edge.api.node;
        let caller = caller.filter(|caller| caller.cluster_id == node.cluster_id().as_bytes());
        let is_manager = || caller.is_some_and(|it| node.knows(it.node_id, &it.incarnation));
        let is_removed = || caller.is_some_and(|it| node.members().removed.contains(&it.node_id));
        match self.caller {
            CallerKind::Manager if !is_manager() && is_removed() => {
                Err(Status::failed_precondition(WAS_REMOVED))
            }
            CallerKind::Manager if !is_manager() && node.members().voters.is_empty() => {
                Err(Status::failed_precondition(HAS_NO_CLUSTER))
            }
            CallerKind::Manager if !is_manager() => Err(Status::failed_precondition(
                "request refused: the caller is not a manager of this cluster. The caller is the \
                 manager on which you ran the command. Compare `status` on both; if one has data \
                 from before a `restore` or `recover`, stop it and do not run `recover` on it",
            )),
            _ => Ok(parts),
        }
    }

    fn admit_owner(&self) -> Result<&Parts, Status> {
        match self.caller {
            CallerKind::Owner => self.admit(None),
            CallerKind::Manager => Err(Status::permission_denied(
                "this command needs the local admin socket; run it on the manager's host",
            )),
        }
    }
}

impl Parts {
    /// Carries out an act of the owner, and records it in the audit log.
    async fn audited<T>(
        &self,
        act: Act,
        work: impl Future<Output = Result<T, Status>>,
    ) -> Answer<T> {
        act.run(&self.data_dir, work).await.map(Response::new)
    }

    async fn take_snapshot(&self) -> Result<TakeSnapshotReply, Status> {
        let api = &self.edge.api;
        let is_current = api.barrier().await.is_ok();
        let taken = api.node.take_snapshot().await.map_err(refused)?;
        Ok(TakeSnapshotReply { index: taken.index, term: api.node.status().term, is_current })
    }
}

/// Describes the act of a request at the socket.
fn act<T>(request: &Request<T>, name: &'static str, subject: &str) -> Act {
    let peer = request.extensions().get::<UdsConnectInfo>().and_then(|info| info.peer_cred);
    let pid = peer.and_then(|peer| peer.pid()?.try_into().ok());
    Act::new(name, subject.into(), peer.map(|peer| peer.uid()), pid)
}

/// Returns the name of an invitation in the audit log, which does not reveal its code.
fn invitation_name(code: &str) -> String {
    hex::encode(&invitation_hash(code)[..8])
}

#[tonic::async_trait]
impl AdminService for Administration {
    async fn describe_manager(
        &self,
        request: Request<DescribeManagerRequest>,
    ) -> Answer<ManagerStatus> {
        let parts = self.admit(request.get_ref().caller.as_ref())?;
        Ok(Response::new(cluster_status::describe(&parts.edge)))
    }

    async fn describe_cluster(&self, _: Request<DescribeClusterRequest>) -> Answer<ClusterStatus> {
        let edge = &self.admit_owner()?.edge;
        let (cluster, node) = (cluster_status::describe_all(edge).await, &edge.api.node);
        // The others refuse a manager that was removed, and would all seem to be away.
        if node.members().removed.contains(&node.status().node_id)
            || matches!(edge.stop_reason(), Some(StopReason::Removed))
            || cluster.members.iter().any(|member| member.error == WAS_REMOVED)
        {
            return Err(Status::unavailable(WAS_REMOVED));
        }
        Ok(Response::new(cluster))
    }

    async fn change(&self, request: Request<ChangeRequest>) -> Answer<ChangeReply> {
        let (parts, change) = (self.admit(request.get_ref().caller.as_ref())?, request.get_ref());
        if self.caller == CallerKind::Manager {
            return membership::change_as_leader(&parts.edge.api.node, PROGRAM, change)
                .await
                .map(Response::new);
        }
        let changing = membership::change_anywhere(&parts.edge.api.node, PROGRAM, change.clone());
        match change.change.as_ref().filter(|_| !change.dry_run).map(membership::describe) {
            Some((name, subject)) => parts.audited(act(&request, name, &subject), changing).await,
            None => changing.await.map(Response::new),
        }
    }

    async fn take_snapshot(
        &self,
        request: Request<TakeSnapshotRequest>,
    ) -> Answer<TakeSnapshotReply> {
        let parts = self.admit_owner()?;
        parts.audited(act(&request, "backup", ""), parts.take_snapshot()).await
    }

    async fn list_accounts(&self, request: Request<ListAccountsRequest>) -> Answer<AccountPage> {
        let api = &self.admit_owner()?.edge.api;
        accounts::list(api, &request.get_ref().after).await.map(Response::new)
    }

    async fn describe_account(&self, request: Request<DescribeAccountRequest>) -> Answer<Account> {
        let api = &self.admit_owner()?.edge.api;
        accounts::describe(api, &request.get_ref().account).await.map(Response::new)
    }

    async fn change_account(&self, request: Request<ChangeAccountRequest>) -> Answer<Done> {
        let (parts, change) = (self.admit_owner()?, request.get_ref());
        let act = act(&request, accounts::name(change.action()), &change.account);
        let changing = accounts::change(&parts.edge.api, &change.account, change.action());
        parts.audited(act.because(&change.reason), changing).await
    }

    async fn invite(&self, request: Request<InviteRequest>) -> Answer<Invitation> {
        let (parts, wanted) = (self.admit_owner()?, request.get_ref());
        let code = hex::encode(token::random::<16>().map_err(refused)?);
        let act = act(&request, "account invite", &invitation_name(&code));
        let inviting = async {
            parts.edge.api.invite(&code, wanted.lifetime_ms).await.map_err(accounts::status)?;
            Ok(Invitation { link: parts.edge.api.link(&code).map_err(accounts::status)?, code })
        };
        parts.audited(act.because(&wanted.reason), inviting).await
    }

    async fn revoke_invitation(&self, request: Request<Invitation>) -> Answer<Done> {
        let (parts, code) = (self.admit_owner()?, &request.get_ref().code);
        let revoking = async {
            parts.edge.api.revoke_invitation(code).await.map_err(accounts::status)?;
            Ok(Done {})
        };
        let act = act(&request, "account revoke-invitation", &invitation_name(code));
        parts.audited(act, revoking).await
    }

    async fn set_log_filter(&self, request: Request<LogFilter>) -> Answer<LogFilter> {
        let parts = self.admit_owner()?;
        if let Some(filter) = &request.get_ref().filter {
            let setting = async { telemetry::set_filter(filter).map_err(refused) };
            parts.audited(act(&request, "log-level", filter), setting).await?;
        }
        Ok(Response::new(LogFilter { filter: telemetry::filter() }))
    }

    async fn compact(&self, request: Request<CompactRequest>) -> Answer<CompactReply> {
        let parts = self.admit_owner()?;
        let compacting = async {
            let (before_bytes, after_bytes) = parts.compactor.compact().await.map_err(refused)?;
            Ok(CompactReply { before_bytes, after_bytes })
        };
        parts.audited(act(&request, "compact", ""), compacting).await
    }
}

fn refused(error: impl std::fmt::Display) -> Status {
    Status::failed_precondition(error.to_string())
}
