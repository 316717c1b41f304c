//! What a service that takes SQL needs beside an [`Operator`].

use std::error::Error as _;
use std::process::ExitCode;
use std::time::Duration;

use futures_util::{StreamExt as _, stream};
use raft_core::error::StartError;
use raft_core::{Node, NodeBuilder};
use telegraph_proto::admin::JsonChunk;
pub use telegraph_proto::admin::RunSqlRequest;
use telegraph_proto::admin::inspection_service_client::InspectionServiceClient;
use tonic::Status;

use crate::admin::query::{ANSWER_TIMEOUT, LocalNode, NotServing};
use crate::embedded::error::Error;
use crate::embedded::inspection::{RunSql, is_write};
use crate::embedded::listing::print;
use crate::embedded::operator::Operator;
use crate::embedded::running::Running;
use crate::embedded::settings::Settings;
use crate::embedded::sql_text::SqlText;
use crate::exit::report;
use crate::settings::DataDir;

/// Time for an answer. It outlasts the node's own wait for a leader, and a long query.
const TIMEOUT: Duration = Duration::from_mins(5);

const UNKNOWN_OUTCOME: &str = "the outcome is unknown, because the node has not answered. The \
    statements may still be applied, so check before you run them again without a --key";

/// Works like [`Operator::start`], and lets the admin socket take SQL.
pub async fn start<N: AsRef<Node>, F: Future<Output = Result<N, StartError>>>(
    operator: &Operator,
    settings: Settings,
    start: impl FnOnce(NodeBuilder) -> F,
    run_sql: impl FnOnce(&N) -> Option<RunSql>,
) -> Result<Running<N>, Error> {
    operator.start_with(settings, start, run_sql).await
}

/// Returns the request that runs a query, without its SQL.
#[must_use]
pub fn query(timeout: Option<Duration>) -> RunSqlRequest {
    let timeout_ms = timeout.map(|it| u64::try_from(it.as_millis()).unwrap_or(u64::MAX));
    RunSqlRequest { timeout_ms, ..RunSqlRequest::default() }
}

/// Returns the request that runs a write, without its SQL.
#[must_use]
pub fn write(key: Option<String>, timeout: Option<Duration>) -> RunSqlRequest {
    RunSqlRequest { is_write: key.is_none(), key, ..query(timeout) }
}

/// Returns an index up to which the running node has applied all acknowledged writes. Returns
/// `None` if no node runs, or if it has no leader.
pub async fn confirmed_index(operator: &Operator, data: &DataDir) -> Option<u64> {
    let node =
        LocalNode { program: operator.program, data_dir: data.path(), limit: ANSWER_TIMEOUT };
    // A query waits for those writes.
    ask(&node, RunSqlRequest { sql: "SELECT 1".into(), ..query(None) }).await.ok()?;
    Some(node.status().await.ok()?.applied_index)
}

/// Sends SQL to the running node, prints the answer or the failure, and returns the exit code.
/// Blocks while it reads the text.
pub async fn send(
    operator: &Operator,
    data: &DataDir,
    text: SqlText,
    request: RunSqlRequest,
) -> ExitCode {
    let program = operator.program;
    // The node's own answer at the timeout says more than its silence.
    let limit = request.timeout_ms.map_or(TIMEOUT, |it| Duration::from_millis(it) + ANSWER_TIMEOUT);
    let node = LocalNode { program, data_dir: data.path(), limit };
    let sending = async {
        let lines = ask(&node, RunSqlRequest { sql: text.read()?, ..request }).await?;
        print(program, stream::iter([Ok(lines)]).boxed()).await
    };
    sending.await.map_or_else(|error| report(program.name, &error), |()| ExitCode::SUCCESS)
}

/// Returns the node's answer. If none comes, the error says that a write may have happened.
async fn ask(node: &LocalNode, request: RunSqlRequest) -> anyhow::Result<JsonChunk> {
    let is_write = is_write(&request);
    let answer = node.call(async |to| {
        // The node limits the rows, but their JSON can be several times as long.
        let mut client = InspectionServiceClient::new(to).max_decoding_message_size(usize::MAX);

        // Only a failed connection has a source. The node's own answers have none.
        client.run_sql(request).await.map_err(|status| match status.source() {
            Some(_) if is_write => Status::unknown(UNKNOWN_OUTCOME),
            _ => status,
        })
    });
    answer.await.map_err(|error| match error.downcast_ref() {
        Some(NotServing::Silent { .. }) if is_write => anyhow::Error::msg(UNKNOWN_OUTCOME),
        _ => error,
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::admin::query::is_unreachable;
    use crate::admin::socket::listen;
    use crate::program::Program;

    #[tokio::test]
    async fn a_write_to_a_frozen_node_has_an_unknown_outcome() {
        let directory = tempfile::tempdir().unwrap();
        let _never_accepting = listen(directory.path()).unwrap();
        let node = LocalNode {
            program: Program::service("shop"),
            data_dir: directory.path().into(),
            limit: Duration::from_millis(50),
        };
        let request = |is_write| RunSqlRequest { sql: "SELECT 1".into(), is_write, ..query(None) };

        let write = ask(&node, request(true)).await.unwrap_err();
        assert_eq!(write.to_string(), UNKNOWN_OUTCOME);
        assert!(!is_unreachable(&write));
        assert!(is_unreachable(&ask(&node, request(false)).await.unwrap_err()));
    }
}
