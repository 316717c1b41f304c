//! `doctor`: prints what is fine, doubtful and wrong around a manager.

use std::process::ExitCode;

use raft_core_ops::doctor::report;
use telegraph_service::operator::doctor::{examine, relays};

use crate::settings::Settings;

pub(crate) async fn run(settings: Settings, as_json: bool) -> anyhow::Result<ExitCode> {
    let needs_discovery = settings.discovery_listen.is_some();
    let (config, named) = (settings.clone().configure()?, settings.read_relays()?);
    let mut findings = examine(&config, needs_discovery).await;
    if let Some(named) = named {
        findings.extend(relays::examine(&named).await);
    }
    Ok(report(&findings, as_json))
}
