//! The gRPC service for backups. The caller writes the file, so only it knows the outcome.

use telegraph_proto::admin::backup_service_server::{BackupService, BackupServiceServer};
use telegraph_proto::admin::{BegunBackup, Done, EndBackupRequest, TakeSnapshotRequest};
use tonic::{Request, Response};

use crate::admin::service::{AdminHandle, Administration, Answer, CallerKind, act};

impl AdminHandle {
    /// Returns the service, for the owner of the manager's files.
    pub(crate) fn for_backups(&self) -> BackupServiceServer<impl BackupService> {
        BackupServiceServer::new(Administration { handle: self.clone(), caller: CallerKind::Owner })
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
