//! `log-level`, `compact` and `accept-clock`.

use std::process::ExitCode;

use serde_json::json;
use telegraph_proto::admin::{AcceptClockRequest, CompactReply, CompactRequest, LogFilter};
use telegraph_service::admin::connect_clock;
use telegraph_service::operator::query::refusal;

use crate::print;
use crate::settings::args::SocketArgs;

/// Replaces the filter of the logs, if one is given, and prints the one in force.
pub(crate) async fn log_level(
    filter: Option<String>,
    socket: &SocketArgs,
) -> anyhow::Result<ExitCode> {
    let reply = socket.connect().await?.set_log_filter(LogFilter { filter }).await;
    let filter = reply.map_err(refusal)?.into_inner().filter.unwrap_or_default();
    print::result(socket.json, &json!({ "filter": filter }), &filter);
    Ok(ExitCode::SUCCESS)
}

/// Compacts the view, and prints the size of its files.
pub(crate) async fn compact(socket: &SocketArgs) -> anyhow::Result<ExitCode> {
    let reply = socket.connect().await?.compact(CompactRequest {}).await;
    let CompactReply { before_bytes, after_bytes } = reply.map_err(refusal)?.into_inner();
    let [before, after] = [before_bytes, after_bytes].map(|bytes| bytes as f64 / 1e6);
    let sizes = json!({ "before_bytes": before_bytes, "after_bytes": after_bytes });
    let text = format!("compacted the account database from {before:.1} MB to {after:.1} MB");
    print::result(socket.json, &sizes, &text);
    Ok(ExitCode::SUCCESS)
}

/// Moves log time forward to the clocks.
pub(crate) async fn accept_clock(yes: bool, socket: &SocketArgs) -> anyhow::Result<ExitCode> {
    anyhow::ensure!(
        yes,
        "nothing was done: `accept-clock` closes the gap between log time and the clocks, and this \
         ends the sessions and invitations, and erases the deleted accounts, whose time runs out \
         within the gap. It also rules out a rollback to a release before 0.1.1. If the managers' \
         clocks are right, repeat the command with --yes"
    );
    let mut manager = connect_clock(&socket.data_dir()?).await?;
    manager.accept_clock(AcceptClockRequest {}).await.map_err(refusal)?;
    let text = "log time has moved to the clocks of a majority of the managers";
    print::result(socket.json, &json!({ "accepted": true }), text);
    Ok(ExitCode::SUCCESS)
}
