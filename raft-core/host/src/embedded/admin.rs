//! The gRPC service for an operator's commands. The owner of the data directory calls it at the
//! socket there, and nodes call each other for their status and to reach the leader.

use std::sync::{Arc, OnceLock, Weak};
use std::time::Duration;

use raft_core::error::{StrictModeError, UpgradeError};
use raft_core::membership::NodeId;
use raft_core::{Config, Node, ReadLevel};
use raft_core_ops::admin::rivals::Neighbourhood;
use raft_core_ops::admin::{membership, status};
use raft_core_ops::backup::stream::{self, Chunks};
use raft_core_ops::program::Program;
use telegraph_proto::admin::admin_service_server::{AdminService, AdminServiceServer};
use telegraph_proto::admin::backup_schedule_service_server::{
    BackupScheduleService, BackupScheduleServiceServer,
};
use telegraph_proto::admin::backup_stream_service_server::{
    BackupStreamService, BackupStreamServiceServer,
};
use telegraph_proto::admin::clock_service_server::{ClockService, ClockServiceServer};
use telegraph_proto::admin::inspection_service_server::{
    InspectionService, InspectionServiceServer,
};
use telegraph_proto::admin::upgrade_service_server::{UpgradeService, UpgradeServiceServer};
use telegraph_proto::admin::{
    AcceptClockRequest, Account, AccountPage, Caller, ChangeAccountRequest, ChangeReply,
    ChangeRequest, ClusterStatus, CompactReply, CompactRequest, DescribeAccountRequest,
    DescribeClusterRequest, DescribeManagerRequest, Done, FinishUpgradeRequest, Invitation,
    InviteRequest, ListAccountsRequest, LogFilter, ManagerStatus, ReadBackupRequest,
    ReadLogRequest, ReadStateRequest, ScheduledBackupReply, ScheduledBackupRequest,
    TakeSnapshotReply, TakeSnapshotRequest,
};
use tonic::service::Routes;
use tonic::{Request, Response, Status};

use crate::embedded::inspection::{Inspector, Lines, Subject};
use crate::embedded::replica::Replica;

/// Time in which a quorum should answer, also across an election.
const QUORUM_TIMEOUT: Duration = Duration::from_secs(10);

/// Time for which the switch to strict mode is awaited, which may sort all tables again.
pub(crate) const SORT_TIMEOUT: Duration = Duration::from_mins(1);

type Answer<T> = Result<Response<T>, Status>;

/// Replaces the log filter if one is given, and returns the one in force.
pub(crate) type SetLogFilter = fn(Option<&str>) -> anyhow::Result<String>;

#[derive(Clone)]
pub(crate) struct Admin {
    program: Program,
    neighbourhood: Neighbourhood,
    /// Empty until the node has started, which needs this service first. The node owns the
    /// service, so a strong reference would keep it alive for ever.
    replica: Arc<OnceLock<Weak<Replica>>>,
    set_log_filter: SetLogFilter,
    is_for_owner: bool,
}

impl Admin {
    pub(crate) fn new(program: Program, config: &Config, set_log_filter: SetLogFilter) -> Admin {
        let neighbourhood = Neighbourhood::of(config);
        Admin {
            program,
            neighbourhood,
            replica: Arc::default(),
            set_log_filter,
            is_for_owner: false,
        }
    }

    pub(crate) fn for_nodes(&self) -> Routes {
        Routes::new(AdminServiceServer::new(self.clone()))
    }

    /// Connects both services with the started node, and returns the one for the socket.
    pub(crate) fn for_owner_of(self, replica: &Arc<Replica>, inspector: Inspector) -> Routes {
        self.replica.get_or_init(|| Arc::downgrade(replica));
        let owner = Admin { is_for_owner: true, ..self };
        let backups = BackupStreamServiceServer::new(owner.clone());
        let inspection = Inspection { node: replica.node.clone(), inspector };
        owner
            .for_nodes()
            .add_service(InspectionServiceServer::new(inspection))
            .add_service(backups)
            .add_service(BackupScheduleServiceServer::new(owner.clone()))
            .add_service(UpgradeServiceServer::new(owner.clone()))
            .add_service(ClockServiceServer::new(owner))
    }

    /// Admits the owner, and the member that `caller` names.
    fn admit(&self, caller: Option<&Caller>) -> Result<Arc<Replica>, Status> {
        let replica = self
            .replica
            .get()
            .and_then(Weak::upgrade)
            .ok_or_else(|| Status::unavailable("the node is starting; try again shortly"))?;
        let (node, cluster) = (&replica.node, replica.node.cluster_id());
        let caller = caller.filter(|caller| caller.cluster_id == cluster.as_bytes());
        match self.is_for_owner || caller.is_some_and(|it| node.knows(it.node_id, &it.incarnation))
        {
            true => Ok(replica),
            false if node.members().voters.is_empty() => Err(refused(status::HAS_NO_CLUSTER)),
            false => Err(refused(
                "request refused: the node on which you ran the command is not known as a member \
                 there; compare `status` on both nodes",
            )),
        }
    }
}

#[tonic::async_trait]
impl AdminService for Admin {
    async fn describe_manager(
        &self,
        request: Request<DescribeManagerRequest>,
    ) -> Answer<ManagerStatus> {
        Ok(Response::new(self.admit(request.get_ref().caller.as_ref())?.describe()))
    }

    async fn describe_cluster(&self, _: Request<DescribeClusterRequest>) -> Answer<ClusterStatus> {
        let replica = self.admit(None)?;
        let own = || replica.describe();
        let describing = status::describe_with_rivals(&replica.node, &own, &self.neighbourhood);
        Ok(Response::new(Box::pin(describing).await))
    }

    async fn change(&self, request: Request<ChangeRequest>) -> Answer<ChangeReply> {
        let request = request.into_inner();
        let node = &self.admit(request.caller.as_ref())?.node;
        if !self.is_for_owner {
            return membership::change_as_leader(node, self.program, &request)
                .await
                .map(Response::new);
        }
        if let Some(change) = request.change.as_ref().filter(|_| !request.dry_run) {
            let (command, subject) = membership::describe(change);
            tracing::info!(
                target: "raft_core_host::admin",
                command,
                subject,
                "an operator requests a change"
            );
        }
        membership::change_anywhere(node, self.program, request).await.map(Response::new)
    }

    async fn take_snapshot(&self, _: Request<TakeSnapshotRequest>) -> Answer<TakeSnapshotReply> {
        let node = &self.admit(None)?.node;
        let is_current = node.wait_for_read(ReadLevel::Linearizable, QUORUM_TIMEOUT).await.is_ok();
        let index = node.take_snapshot().await.map_err(refused)?.index;
        Ok(Response::new(TakeSnapshotReply { index, term: node.status().term, is_current }))
    }

    async fn list_accounts(&self, _: Request<ListAccountsRequest>) -> Answer<AccountPage> {
        only_for_managers()
    }

    async fn describe_account(&self, _: Request<DescribeAccountRequest>) -> Answer<Account> {
        only_for_managers()
    }

    async fn change_account(&self, _: Request<ChangeAccountRequest>) -> Answer<Done> {
        only_for_managers()
    }

    async fn invite(&self, _: Request<InviteRequest>) -> Answer<Invitation> {
        only_for_managers()
    }

    async fn revoke_invitation(&self, _: Request<Invitation>) -> Answer<Done> {
        only_for_managers()
    }

    async fn set_log_filter(&self, request: Request<LogFilter>) -> Answer<LogFilter> {
        self.admit(None)?;
        let filter = (self.set_log_filter)(request.get_ref().filter.as_deref()).map_err(refused)?;
        Ok(Response::new(LogFilter { filter: Some(filter) }))
    }

    async fn compact(&self, _: Request<CompactRequest>) -> Answer<CompactReply> {
        only_for_managers()
    }
}

#[tonic::async_trait]
impl BackupStreamService for Admin {
    type ReadBackupStream = Chunks;

    async fn read_backup(&self, request: Request<ReadBackupRequest>) -> Answer<Chunks> {
        let node = &self.admit(None)?.node;
        stream::send(node, self.program, request.into_inner(), QUORUM_TIMEOUT, None)
            .await
            .map(Response::new)
    }
}

#[tonic::async_trait]
impl BackupScheduleService for Admin {
    async fn make_scheduled_backup(
        &self,
        _: Request<ScheduledBackupRequest>,
    ) -> Answer<ScheduledBackupReply> {
        let replica = self.admit(None)?;
        replica.backups.back_up_now(&replica.node).await.map(Response::new)
    }
}

#[tonic::async_trait]
impl UpgradeService for Admin {
    async fn finish_upgrade(&self, _: Request<FinishUpgradeRequest>) -> Answer<Done> {
        let node = &self.admit(None)?.node;
        Box::pin(node.finish_upgrade(QUORUM_TIMEOUT)).await.map_err(|error| match error {
            UpgradeError::Outdated(id) | UpgradeError::Unreachable(id) => about(node, id, error),
            _ => refused(error),
        })?;
        Ok(Response::new(Done {}))
    }

    async fn enable_strict_mode(&self, _: Request<FinishUpgradeRequest>) -> Answer<Done> {
        use StrictModeError::{Outdated, Unreachable};
        let node = &self.admit(None)?.node;
        Box::pin(node.enable_strict_mode(SORT_TIMEOUT)).await.map_err(|error| match error {
            Outdated(id) if id == node.status().node_id => {
                refused("this service keeps its state in memory, and needs no strict mode")
            }
            Outdated(id) | Unreachable(id) => about(node, id, error),
            _ => refused(error),
        })?;
        Ok(Response::new(Done {}))
    }
}

/// Calls the member in an error by its name, as `status` does.
fn about(node: &Node, id: NodeId, error: impl ToString) -> Status {
    let name = node.members().get(id).map_or_else(|| id.to_string(), |it| it.member.name.clone());
    refused(error.to_string().replacen(&id.to_string(), &name, 1))
}

#[tonic::async_trait]
impl ClockService for Admin {
    async fn accept_clock(&self, _: Request<AcceptClockRequest>) -> Answer<Done> {
        let node = &self.admit(None)?.node;
        if node.log_time().is_none_or(|time| time.gap_ms < 1000) {
            return Err(refused(
                "no clock jump is known: log time is not behind this node's clock, so there is \
                 nothing to accept",
            ));
        }
        Box::pin(node.accept_clock(QUORUM_TIMEOUT)).await.map_err(refused)?;
        Ok(Response::new(Done {}))
    }
}

struct Inspection {
    node: Node,
    inspector: Inspector,
}

impl Inspection {
    async fn show(&self, subject: Subject) -> Answer<Lines> {
        // Without a quorum, the operator still wants to see what this node has.
        let _ = self.node.wait_for_read(ReadLevel::Linearizable, QUORUM_TIMEOUT / 2).await;
        Ok(Response::new((self.inspector)(subject)))
    }
}

#[tonic::async_trait]
impl InspectionService for Inspection {
    type ReadLogStream = Lines;
    type ReadStateStream = Lines;

    async fn read_log(&self, request: Request<ReadLogRequest>) -> Answer<Lines> {
        let after = request.into_inner().after.map(|text| text.parse()).transpose();
        self.show(Subject::Log { after: after.map_err(refused)? }).await
    }

    async fn read_state(&self, request: Request<ReadStateRequest>) -> Answer<Lines> {
        self.show(Subject::State { table: request.into_inner().table }).await
    }
}

fn refused(error: impl ToString) -> Status {
    Status::failed_precondition(error.to_string())
}

/// The protocol is shared with Telegraph's manager, which has further calls.
fn only_for_managers<T>() -> Answer<T> {
    Err(Status::unimplemented(
        "this command is not supported: this node is not a Telegraph manager",
    ))
}
