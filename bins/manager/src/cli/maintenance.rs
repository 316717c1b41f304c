//! `log-level` and `compact`: changes of the one manager that is asked.

use std::process::ExitCode;

use serde_json::json;
use telegraph_proto::admin::{CompactReply, CompactRequest, LogFilter};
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
    let text = format!("the view took {before:.1} MB, and takes {after:.1} MB");
    print::result(socket.json, &sizes, &text);
    Ok(ExitCode::SUCCESS)
}
