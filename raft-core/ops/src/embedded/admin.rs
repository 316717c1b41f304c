//! What the host and embedders add to the admin service of `raft-core-ops`: the steps after an
//! upgrade, and a view of their data.

use std::sync::Arc;
use std::time::Duration;

use raft_core::error::StrictModeError;
use raft_core::membership::NodeId;
use raft_core::{Node, ReadLevel};
use telegraph_proto::admin::inspection_service_server::{
    InspectionService, InspectionServiceServer,
};
use telegraph_proto::admin::upgrade_service_server::{UpgradeService, UpgradeServiceServer};
use telegraph_proto::admin::{
    CompareRowsReply, CompareRowsRequest, Done, FinishUpgradeRequest, JsonChunk, ReadLogRequest,
    ReadStateRequest, RunSqlRequest,
};
use tonic::service::Routes;
use tonic::{Request, Response, Status};

use crate::embedded::comparison;
use crate::embedded::inspection::{Inspector, Lines, RunSql, SqlFailure, Subject, is_write};
use crate::embedded::replica::{QUORUM_TIMEOUT, Replica};
use crate::life::service::{Answer, refused};

/// Time for which the switch to strict mode is awaited, which may sort all tables again.
pub(crate) const SORT_TIMEOUT: Duration = Duration::from_mins(1);

pub(super) struct Additions {
    pub(super) replica: Arc<Replica>,
    pub(super) inspector: Inspector,
    pub(super) run_sql: Option<RunSql>,
}

impl Additions {
    pub(super) fn add_to(self, services: Routes) -> Routes {
        let additions = Arc::new(self);
        services
            .add_service(InspectionServiceServer::from_arc(Arc::clone(&additions)))
            .add_service(UpgradeServiceServer::from_arc(additions))
    }

    async fn show(&self, subject: Subject) -> Answer<Lines> {
        // Without a quorum, the operator still wants to see what this node has.
        let _ = self.replica.node.wait_for_read(ReadLevel::Linearizable, QUORUM_TIMEOUT / 2).await;
        Ok(Response::new((self.inspector)(subject)))
    }
}

#[tonic::async_trait]
impl UpgradeService for Additions {
    async fn enable_strict_mode(&self, request: Request<FinishUpgradeRequest>) -> Answer<Done> {
        use StrictModeError::{NoTables, Unreachable};
        let node = &self.replica.node;
        let enabling = async {
            match node.enable_strict_mode(SORT_TIMEOUT).await {
                Ok(_) => Ok(Done {}),
                Err(NoTables(id)) if id == node.status().node_id => {
                    Err(refused("this service keeps its state in memory, and needs no strict mode"))
                }
                Err(error @ (NoTables(id) | Unreachable(id))) => Err(about(node, id, error)),
                Err(error) => Err(refused(error)),
            }
        };
        self.replica.act(&request, "upgrade strict", "").run(enabling).await
    }
}

/// Calls the member in an error by its name, as `status` does.
fn about(node: &Node, id: NodeId, error: impl ToString) -> Status {
    let name = node.members().get(id).map_or_else(|| id.to_string(), |it| it.member.name.clone());
    refused(error.to_string().replacen(&id.to_string(), &name, 1))
}

#[tonic::async_trait]
impl InspectionService for Additions {
    type ReadLogStream = Lines;
    type ReadStateStream = Lines;

    async fn read_log(&self, request: Request<ReadLogRequest>) -> Answer<Lines> {
        let after = request.into_inner().after.map(|text| text.parse()).transpose();
        self.show(Subject::Log { after: after.map_err(refused)? }).await
    }

    async fn read_state(&self, request: Request<ReadStateRequest>) -> Answer<Lines> {
        self.show(Subject::State { table: request.into_inner().table }).await
    }

    async fn compare_rows(&self, _: Request<CompareRowsRequest>) -> Answer<CompareRowsReply> {
        let comparing = self.replica.node.internal().compare_rows(comparison::TIMEOUT);
        let position = Box::pin(comparing).await.map_err(refused)?.to_string();
        Ok(Response::new(CompareRowsReply { position }))
    }

    async fn run_sql(&self, request: Request<RunSqlRequest>) -> Answer<JsonChunk> {
        let run_sql = self.run_sql.as_ref().ok_or_else(|| refused("this service takes no SQL"))?;
        let is_write = is_write(request.get_ref());
        let asked = RunSqlRequest { is_write, ..request.get_ref().clone() };
        let running = async {
            match run_sql(asked).await {
                Ok(lines) => Ok(JsonChunk { text: lines.into_bytes() }),
                Err(SqlFailure { why, may_have_happened: true }) => Err(Status::unknown(why)),
                Err(SqlFailure { why, .. }) => Err(refused(why)),
            }
        };
        if !is_write {
            return running.await.map(Response::new);
        }

        // The statements may have secrets, and an error quotes them, so the record gets neither.
        let mut failure = None;
        let recorded = async {
            running.await.map_err(|status| {
                let code = status.code();
                failure = Some(status);
                Status::new(code, "the reason is not logged, because it may quote the statements")
            })
        };
        let answer = self.replica.act(&request, "execute", "").run(recorded).await;
        failure.map_or(answer, Err)
    }
}
