//! The gRPC services for an operator's commands. The owner of the data directory calls them at the
//! socket there, and nodes call each other for their status and to reach the leader.

use std::sync::{Arc, OnceLock, Weak};

use raft_core::ReadLevel;
use telegraph_proto::admin::admin_service_server::{AdminService, AdminServiceServer};
use telegraph_proto::admin::backup_schedule_service_server::{
    BackupScheduleService, BackupScheduleServiceServer,
};
use telegraph_proto::admin::backup_service_server::{BackupService, BackupServiceServer};
use telegraph_proto::admin::backup_stream_service_server::{
    BackupStreamService, BackupStreamServiceServer,
};
use telegraph_proto::admin::clock_service_server::{ClockService, ClockServiceServer};
use telegraph_proto::admin::{
    AcceptClockRequest, Account, AccountPage, BegunBackup, Caller, ChangeAccountRequest,
    ChangeReply, ChangeRequest, ClusterStatus, CompactReply, CompactRequest,
    DescribeAccountRequest, DescribeClusterRequest, DescribeManagerRequest, Done, EndBackupRequest,
    Invitation, InviteRequest, ListAccountsRequest, ListInvitationsRequest, LogFilter,
    ManagerStatus, OpenInvitations, ReadBackupRequest, ScheduledBackupReply,
    ScheduledBackupRequest, TakeSnapshotReply, TakeSnapshotRequest,
};
use tonic::service::Routes;
use tonic::{Request, Response, Status};

use crate::admin::query::NotServing;
use crate::admin::{log_filter, membership, status};
use crate::backup::request::stream::{self, Chunks};
use crate::life::Life;
use crate::program::Program;

pub type Answer<T> = Result<Response<T>, Status>;

/// What a program adds to the services.
pub trait Served: Send + Sync + 'static {
    fn life(&self) -> &Arc<Life>;

    /// Returns [`Life::describe`] with the program's additions.
    fn describe(&self) -> ManagerStatus;

    fn accounts(&self) -> Result<&dyn Accounts, Status> {
        Err(Status::unimplemented(
            "this command is not supported: this node is not a Telegraph manager",
        ))
    }
}

/// The calls of `AdminService` that only Telegraph's manager answers.
#[tonic::async_trait]
pub trait Accounts: Sync {
    async fn list(&self, request: Request<ListAccountsRequest>) -> Answer<AccountPage>;
    async fn show(&self, request: Request<DescribeAccountRequest>) -> Answer<Account>;
    async fn change(&self, request: Request<ChangeAccountRequest>) -> Answer<Done>;
    async fn invite(&self, request: Request<InviteRequest>) -> Answer<Invitation>;
    async fn invitations(&self) -> Answer<OpenInvitations>;
    async fn revoke_invitation(&self, request: Request<Invitation>) -> Answer<Done>;
    async fn compact(&self, request: Request<CompactRequest>) -> Answer<CompactReply>;
}

#[derive(Debug)]
pub struct Admin<S> {
    program: Program,
    /// Empty until the node has started, which needs this service first. The node owns the
    /// service, so a strong reference would keep it alive for ever.
    served: Arc<OnceLock<Weak<S>>>,
    is_for_owner: bool,
}

impl<S: Served> Admin<S> {
    /// Returns the service for other nodes.
    pub fn new(program: Program) -> Arc<Admin<S>> {
        Arc::new(Admin { program, served: Arc::default(), is_for_owner: false })
    }

    pub fn for_nodes(self: &Arc<Self>) -> AdminServiceServer<Self> {
        AdminServiceServer::from_arc(Arc::clone(self))
    }

    /// Connects this service with the started node, and returns the services for the socket.
    pub fn for_owner_of(&self, served: &Arc<S>) -> Routes {
        assert!(self.served.set(Arc::downgrade(served)).is_ok(), "there is one node");
        let served = Arc::clone(&self.served);
        let owner = Arc::new(Admin { program: self.program, served, is_for_owner: true });
        Routes::new(AdminServiceServer::from_arc(Arc::clone(&owner)))
            .add_service(BackupServiceServer::from_arc(Arc::clone(&owner)))
            .add_service(BackupStreamServiceServer::from_arc(Arc::clone(&owner)))
            .add_service(BackupScheduleServiceServer::from_arc(Arc::clone(&owner)))
            .add_service(ClockServiceServer::from_arc(owner))
    }

    /// Admits the owner, and the member that `caller` names.
    pub fn admit(&self, caller: Option<&Caller>) -> Result<Arc<S>, Status> {
        let noun = self.program.noun;
        let Some(served) = self.served.get().and_then(Weak::upgrade) else {
            return Err(Status::unavailable(NotServing::Starting { noun }.to_string()));
        };

        let node = &served.life().node;
        let caller = caller.filter(|caller| caller.cluster_id == node.cluster_id().as_bytes());
        if self.is_for_owner
            || caller.is_some_and(|it| node.internal().knows(it.node_id, &it.incarnation))
        {
            return Ok(served);
        }
        if caller.is_some_and(|it| node.members().removed.contains(&it.node_id)) {
            return Err(refused(NotServing::Removed { noun }));
        }
        if node.members().voters.is_empty() {
            return Err(refused(status::HAS_NO_CLUSTER));
        }
        Err(refused(format!(
            "request refused: the caller is not a {noun} of this cluster. The caller is the \
             {noun} on which you ran the command. Compare `status` on both; if one has data from \
             before a `restore` or `recover`, stop it and do not run `recover` on it"
        )))
    }

    fn admit_owner(&self) -> Result<Arc<S>, Status> {
        if !self.is_for_owner {
            let noun = self.program.noun;
            return Err(Status::permission_denied(format!(
                "this command needs the local admin socket; run it on the {noun}'s host"
            )));
        }
        self.admit(None)
    }

    fn owner_life(&self) -> Result<Arc<Life>, Status> {
        Ok(Arc::clone(self.admit_owner()?.life()))
    }
}

#[tonic::async_trait]
impl<S: Served> AdminService for Admin<S> {
    async fn describe_manager(
        &self,
        request: Request<DescribeManagerRequest>,
    ) -> Answer<ManagerStatus> {
        Ok(Response::new(self.admit(request.get_ref().caller.as_ref())?.describe()))
    }

    async fn describe_cluster(&self, _: Request<DescribeClusterRequest>) -> Answer<ClusterStatus> {
        let served = self.admit_owner()?;
        let life = served.life();
        let own = || served.describe();
        let described =
            status::describe_with_rivals(&life.node, &own, &life.neighbourhood, self.program);
        let cluster = Box::pin(described).await;

        // The others refuse a node that was removed, and would all seem to be away.
        let removed = NotServing::Removed { noun: self.program.noun }.to_string();
        if life.node.members().removed.contains(&life.node.status().node_id)
            || life.was_removed()
            || cluster.members.iter().any(|member| member.error == removed)
        {
            return Err(Status::unavailable(removed));
        }
        Ok(Response::new(cluster))
    }

    async fn change(&self, request: Request<ChangeRequest>) -> Answer<ChangeReply> {
        let change = request.get_ref();
        let served = self.admit(change.caller.as_ref())?;
        let node = &served.life().node;
        if !self.is_for_owner {
            return membership::change_as_leader(node, self.program, change)
                .await
                .map(Response::new);
        }

        let changing = membership::change_anywhere(node, self.program, change.clone());
        match change.change.as_ref().filter(|_| !change.dry_run).map(membership::describe) {
            Some((name, subject)) => {
                served.life().act(&request, name, &subject).run(changing).await
            }
            None => changing.await.map(Response::new),
        }
    }

    async fn take_snapshot(
        &self,
        request: Request<TakeSnapshotRequest>,
    ) -> Answer<TakeSnapshotReply> {
        let life = self.owner_life()?;
        life.act(&request, "backup", "").run(take_snapshot(&life)).await
    }

    async fn set_log_filter(&self, request: Request<LogFilter>) -> Answer<LogFilter> {
        let life = self.owner_life()?;
        let given = request.get_ref().filter.as_deref();
        let setting =
            async { Ok(LogFilter { filter: Some(log_filter::set(given).map_err(refused)?) }) };
        match given {
            Some(filter) => life.act(&request, "log-level", filter).run(setting).await,
            // A manager with another program's subscriber shows no filter, where others refuse.
            None if self.admit_owner()?.accounts().is_ok() => {
                Ok(Response::new(setting.await.unwrap_or_else(|_: Status| LogFilter::default())))
            }
            None => setting.await.map(Response::new),
        }
    }

    async fn list_accounts(&self, request: Request<ListAccountsRequest>) -> Answer<AccountPage> {
        self.admit_owner()?.accounts()?.list(request).await
    }

    async fn describe_account(&self, request: Request<DescribeAccountRequest>) -> Answer<Account> {
        self.admit_owner()?.accounts()?.show(request).await
    }

    async fn change_account(&self, request: Request<ChangeAccountRequest>) -> Answer<Done> {
        self.admit_owner()?.accounts()?.change(request).await
    }

    async fn invite(&self, request: Request<InviteRequest>) -> Answer<Invitation> {
        self.admit_owner()?.accounts()?.invite(request).await
    }

    async fn list_invitations(
        &self,
        _: Request<ListInvitationsRequest>,
    ) -> Answer<OpenInvitations> {
        self.admit_owner()?.accounts()?.invitations().await
    }

    async fn revoke_invitation(&self, request: Request<Invitation>) -> Answer<Done> {
        self.admit_owner()?.accounts()?.revoke_invitation(request).await
    }

    async fn compact(&self, request: Request<CompactRequest>) -> Answer<CompactReply> {
        self.admit_owner()?.accounts()?.compact(request).await
    }
}

/// The caller writes the file of a backup, so it reports the outcome to `end_backup`.
#[tonic::async_trait]
impl<S: Served> BackupService for Admin<S> {
    async fn begin_backup(&self, request: Request<TakeSnapshotRequest>) -> Answer<BegunBackup> {
        let life = self.owner_life()?;
        let backup = life.act(&request, "backup", "");
        let id = backup.act.id.clone();
        Box::pin(life.node.internal().compare_before_backup()).await;
        let snapshot = backup.begin(take_snapshot(&life)).await?;
        Ok(Response::new(BegunBackup { id, snapshot: Some(snapshot) }))
    }

    async fn end_backup(&self, request: Request<EndBackupRequest>) -> Answer<Done> {
        let mut backup = self.owner_life()?.act(&request, "backup", "");
        let EndBackupRequest { id, error } = request.into_inner();
        backup.act.id = id;
        backup.finish(error.map_or_else(|| "done".into(), |why| format!("failed: {why}"))).await;
        Ok(Response::new(Done {}))
    }
}

#[tonic::async_trait]
impl<S: Served> BackupStreamService for Admin<S> {
    type ReadBackupStream = Chunks;

    async fn read_backup(&self, request: Request<ReadBackupRequest>) -> Answer<Chunks> {
        let life = self.owner_life()?;
        let backup = life.act(&request, "backup", "");
        let (node, timeout) = (&life.node, life.quorum_timeout);
        let id = backup.act.id.clone();
        let sending = stream::send(node, self.program, request.into_inner(), timeout, id);
        backup.begin(sending).await.map(Response::new)
    }
}

#[tonic::async_trait]
impl<S: Served> BackupScheduleService for Admin<S> {
    async fn make_scheduled_backup(
        &self,
        request: Request<ScheduledBackupRequest>,
    ) -> Answer<ScheduledBackupReply> {
        let life = self.owner_life()?;
        let Life { node, backups, tasks, .. } = &*life;
        life.act(&request, "backup", "scheduled").run(backups.back_up_now(node, tasks)).await
    }
}

#[tonic::async_trait]
impl<S: Served> ClockService for Admin<S> {
    async fn accept_clock(&self, request: Request<AcceptClockRequest>) -> Answer<Done> {
        let life = self.owner_life()?;
        let (node, noun) = (&life.node, self.program.noun);
        let accepting = async {
            let Some(time) = node.log_time() else {
                return Err(refused(format!(
                    "no clock jump is known: this {noun} has not heard the log time from a leader \
                     yet; see `status`"
                )));
            };
            if time.gap_ms < 1000 {
                return Err(refused(format!(
                    "no clock jump is known: log time is not behind this {noun}'s clock, so there \
                     is nothing to accept"
                )));
            }
            node.accept_clock(life.quorum_timeout).await.map_err(refused)?;
            Ok(Done {})
        };
        life.act(&request, "accept-clock", "").run(accepting).await
    }
}

async fn take_snapshot(life: &Life) -> Result<TakeSnapshotReply, Status> {
    let (node, timeout) = (&life.node, life.quorum_timeout);
    let is_current = node.wait_for_read(ReadLevel::Linearizable, timeout).await.is_ok();
    let index = node.take_snapshot().await.map_err(refused)?.index;
    Ok(TakeSnapshotReply { index, term: node.status().term, is_current })
}

pub fn refused(error: impl ToString) -> Status {
    Status::failed_precondition(error.to_string())
}
