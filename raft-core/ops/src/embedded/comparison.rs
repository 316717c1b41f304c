//! `compare`: asks the members whether their databases have the same rows.

use std::time::Duration;

use serde_json::json;
use telegraph_proto::admin::CompareRowsRequest;
use telegraph_proto::admin::inspection_service_client::InspectionServiceClient;

use crate::cli::output::result;
use crate::commands::target::Target;
use crate::program::Program;

/// Time for which every member may read its whole database.
pub(super) const TIMEOUT: Duration = Duration::from_hours(6);

pub(super) async fn run(program: Program, target: &Target) -> anyhow::Result<()> {
    let request = CompareRowsRequest {};
    let compare = async |to| InspectionServiceClient::new(to).compare_rows(request).await;
    let position = target.node(program, TIMEOUT).call(compare).await?.position;

    let text = format!("All members have the same rows at {position}.");
    result(target.json, &json!({ "position": position }), &text);
    Ok(())
}
