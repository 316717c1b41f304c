//! `log-level` and `accept-clock`.

use std::process::ExitCode;
use std::time::Duration;

use serde_json::json;
use telegraph_proto::admin::admin_service_client::AdminServiceClient;
use telegraph_proto::admin::clock_service_client::ClockServiceClient;
use telegraph_proto::admin::{AcceptClockRequest, LogFilter};

use crate::cli::output::result;
use crate::commands::particulars::Particulars;
use crate::commands::target::Target;

/// Time for which a node may wait for a quorum, also at the greatest distance.
const QUORUM_TIMEOUT: Duration = Duration::from_mins(2);

/// Replaces the filter of the logs, if one is given, and prints the one in force.
pub(super) async fn log_level(
    of: &Particulars,
    filter: Option<String>,
    target: &Target,
) -> anyhow::Result<ExitCode> {
    let set = async |to| AdminServiceClient::new(to).set_log_filter(LogFilter { filter }).await;
    let reply = target.node(of.program, Duration::ZERO).call(set).await?;
    let filter = reply.filter.unwrap_or_default();
    result(target.json, &json!({ "filter": filter }), &filter);
    Ok(ExitCode::SUCCESS)
}

/// Moves log time forward to the clocks.
pub(super) async fn accept_clock(
    of: &Particulars,
    is_confirmed: bool,
    target: &Target,
) -> anyhow::Result<ExitCode> {
    anyhow::ensure!(
        is_confirmed,
        "nothing was done: `accept-clock` moves log time forward to the clocks, and cannot be \
         undone. {} If the clocks are right, repeat the command with --yes",
        of.clock_consequence
    );

    let accept = async |to| ClockServiceClient::new(to).accept_clock(AcceptClockRequest {}).await;
    target.node(of.program, QUORUM_TIMEOUT).call(accept).await?;
    let noun = of.program.noun;
    let text = format!("log time has moved to the clocks of a majority of the {noun}s");
    result(target.json, &json!({ "accepted": true }), &text);
    Ok(ExitCode::SUCCESS)
}
