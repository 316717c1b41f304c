//! `doctor`: prints what is fine, doubtful and wrong around a manager.

use std::process::ExitCode;

use raft_core_ops::internal::doctor::report;
use telegraph_service::internal::operator::doctor::{examine, relays};

use crate::settings::Settings;

pub(crate) async fn run(settings: &Settings, as_json: bool) -> anyhow::Result<ExitCode> {
    let config = settings.configure()?;
    let named = settings.read_relays()?;
    let mut findings = examine(&config).await;
    if let Some(named) = named {
        findings.extend(relays::examine(&named).await);
    }
    Ok(report(&findings, as_json))
}
