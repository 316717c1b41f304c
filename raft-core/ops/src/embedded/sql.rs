//! What a service that takes SQL needs beside an [`Operator`].

use std::error::Error as _;
use std::process::ExitCode;
use std::time::Duration;

use futures_util::{StreamExt as _, stream};
use raft_core::error::StartError;
use raft_core::{Node, NodeBuilder};
use telegraph_proto::admin::RunSqlRequest;
use telegraph_proto::admin::inspection_service_client::InspectionServiceClient;
use tonic::Status;

use crate::admin::query::LocalNode;
use crate::embedded::error::Error;
use crate::embedded::inspection::RunSql;
use crate::embedded::listing::print;
use crate::embedded::operator::Operator;
use crate::embedded::running::Running;
use crate::embedded::settings::Settings;
use crate::exit::report;
use crate::settings::DataDir;

/// Time for an answer. It outlasts the node's own wait for a leader, and a long query.
const TIMEOUT: Duration = Duration::from_mins(5);

/// Works like [`Operator::start`], and lets the admin socket take SQL.
pub async fn start<N: AsRef<Node>, F: Future<Output = Result<N, StartError>>>(
    operator: &Operator,
    settings: Settings,
    start: impl FnOnce(NodeBuilder) -> F,
    run_sql: fn(&N) -> Option<RunSql>,
) -> Result<Running<N>, Error> {
    operator.start_with(settings, start, run_sql).await
}

/// Sends SQL to the running node, prints the answer or the failure, and returns the exit code.
pub async fn send(operator: &Operator, data: &DataDir, sql: String, is_write: bool) -> ExitCode {
    let program = operator.program;
    let node = LocalNode { program, data_dir: data.path(), limit: TIMEOUT };
    let request = RunSqlRequest { sql, is_write };
    let sending = async {
        let lines = node.call(async |to| {
            // The node limits the rows, but their JSON can be several times as long.
            let mut client = InspectionServiceClient::new(to).max_decoding_message_size(usize::MAX);
            client.run_sql(request).await.map_err(|status| honest(status, is_write))
        });
        print(program, stream::iter([Ok(lines.await?)]).boxed()).await
    };
    sending.await.map_or_else(|error| report(program.name, &error), |()| ExitCode::SUCCESS)
}

/// Says that a write may have happened if the connection has failed. The node's own answers have no
/// source.
fn honest(status: Status, is_write: bool) -> Status {
    if !is_write || status.source().is_none() {
        return status;
    }
    Status::unknown(
        "the outcome is unknown, because the node has not answered. The statements may still be \
         applied, so check before you run them again",
    )
}
