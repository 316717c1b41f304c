//! `compact`: frees the unused space of the view.

use std::process::ExitCode;

use serde_json::json;
use telegraph_proto::admin::{CompactReply, CompactRequest};
use telegraph_service::operator::particulars::refusal;

use crate::print;
use crate::settings::args::SocketArgs;

/// Compacts the view, and prints the size of its files.
pub(crate) async fn run(socket: &SocketArgs) -> anyhow::Result<ExitCode> {
    let reply = socket.connect().await?.compact(CompactRequest {}).await;
    let CompactReply { before_bytes, after_bytes } = reply.map_err(refusal)?.into_inner();
    let [before, after] = [before_bytes, after_bytes].map(|bytes| bytes as f64 / 1e6);
    let sizes = json!({ "before_bytes": before_bytes, "after_bytes": after_bytes });
    let text = format!("compacted the account database from {before:.1} MB to {after:.1} MB");
    print::result(socket.json, &sizes, &text);
    Ok(ExitCode::SUCCESS)
}
