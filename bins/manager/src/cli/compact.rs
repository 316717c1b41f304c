//! `compact`: frees the unused space of the view.

use std::process::ExitCode;

use raft_core_ops::internal::commands::target::Target;
use serde_json::json;
use telegraph_proto::admin::{CompactReply, CompactRequest};
use telegraph_service::internal::admin::connect;
use telegraph_service::internal::operator::particulars::refusal;

use crate::print;

/// Compacts the view, and prints the size of its files.
pub(crate) async fn run(socket: &Target) -> anyhow::Result<ExitCode> {
    let reply = connect(&socket.data_dir()).await?.compact(CompactRequest {}).await;
    let CompactReply { before_bytes, after_bytes } = reply.map_err(refusal)?.into_inner();
    let [before, after] = [before_bytes, after_bytes].map(|bytes| bytes as f64 / 1e6);
    let sizes = json!({ "before_bytes": before_bytes, "after_bytes": after_bytes });
    let text = format!("compacted the account database from {before:.1} MB to {after:.1} MB");
    print::result(socket.json, &sizes, &text);
    Ok(ExitCode::SUCCESS)
}
