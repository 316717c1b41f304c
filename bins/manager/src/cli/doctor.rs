//! `doctor`: prints what is doubtful and wrong around a manager.

use std::process::ExitCode;

use raft_core_ops::internal::doctor::Report;
use telegraph_service::internal::operator::doctor::{examine, relays};

use crate::settings::Settings;

pub(crate) async fn run(settings: &Settings, report: Report) -> anyhow::Result<ExitCode> {
    let config = settings.configure()?;
    let named = settings.read_relays()?;
    let mut findings = examine(&config).await;
    if let Some(named) = named {
        findings.extend(relays::examine(&named).await);
    }
    Ok(report.print(&findings))
}
