//! The gRPC services for backups. The caller writes the file, so only it knows the outcome.

use raft_core_ops::backup::stream::{self, Chunks};
use telegraph_proto::admin::backup_schedule_service_server::{
    BackupScheduleService, BackupScheduleServiceServer,
};
use telegraph_proto::admin::backup_service_server::{BackupService, BackupServiceServer};
use telegraph_proto::admin::backup_stream_service_server::{
    BackupStreamService, BackupStreamServiceServer,
};
use telegraph_proto::admin::{
    BegunBackup, Done, EndBackupRequest, ReadBackupRequest, ScheduledBackupReply,
    ScheduledBackupRequest, TakeSnapshotRequest,
};
use tonic::{Request, Response};

use crate::admin::service::{AdminHandle, Administration, Answer, CallerKind, act};
use crate::config::program::PROGRAM;

impl AdminHandle {
    /// Returns the service, for the owner of the manager's files.
    pub(crate) fn for_backups(&self) -> BackupServiceServer<impl BackupService> {
        BackupServiceServer::new(Administration { handle: self.clone(), caller: CallerKind::Owner })
    }

    /// Returns the service that makes a scheduled backup now, for the same caller.
    pub(crate) fn for_backup_schedule(
        &self,
    ) -> BackupScheduleServiceServer<impl BackupScheduleService> {
        let owner = Administration { handle: self.clone(), caller: CallerKind::Owner };
        BackupScheduleServiceServer::new(owner)
    }

    /// Returns the service that sends backups, for the same caller.
    pub(crate) fn for_backup_streams(&self) -> BackupStreamServiceServer<impl BackupStreamService> {
        let owner = Administration { handle: self.clone(), caller: CallerKind::Owner };
        BackupStreamServiceServer::new(owner)
    }
}

#[tonic::async_trait]
impl BackupStreamService for Administration {
    type ReadBackupStream = Chunks;

    async fn read_backup(&self, request: Request<ReadBackupRequest>) -> Answer<Chunks> {
        let parts = self.admit_owner()?;
        let act = act(&request, "backup", "");
        let api = &parts.edge.api;
        let sending = stream::send(
            &api.node,
            PROGRAM,
            *request.get_ref(),
            api.deadline,
            Some(act.id.clone()),
        );
        act.begin(&parts.data_dir, sending).await.map(Response::new)
    }
}

#[tonic::async_trait]
impl BackupScheduleService for Administration {
    async fn make_scheduled_backup(
        &self,
        request: Request<ScheduledBackupRequest>,
    ) -> Answer<ScheduledBackupReply> {
        let parts = self.admit_owner()?;
        let api = &parts.edge.api;
        parts
            .audited(act(&request, "backup", "scheduled"), api.backups.back_up_now(&api.node))
            .await
    }
}

#[tonic::async_trait]
impl BackupService for Administration {
    async fn begin_backup(&self, request: Request<TakeSnapshotRequest>) -> Answer<BegunBackup> {
        let (parts, act) = (self.admit_owner()?, act(&request, "backup", ""));
        let id = act.id.clone();
        let snapshot = act.begin(&parts.data_dir, parts.take_snapshot()).await?;
        Ok(Response::new(BegunBackup { id, snapshot: Some(snapshot) }))
    }

    async fn end_backup(&self, request: Request<EndBackupRequest>) -> Answer<Done> {
        let (parts, mut act) = (self.admit_owner()?, act(&request, "backup", ""));
        let EndBackupRequest { id, error } = request.into_inner();
        act.id = id;
        let outcome = error.map_or_else(|| "done".to_owned(), |why| format!("failed: {why}"));
        act.finish(parts.data_dir.clone(), outcome).await;
        Ok(Response::new(Done {}))
    }
}
