//! `doctor`: prints what is fine, doubtful and wrong around a manager.

use std::process::ExitCode;

use serde_json::json;
use telegraph_service::operator::doctor::finding::Finding::{Doubtful, Fine, Wrong};
use telegraph_service::operator::doctor::{examine, relays};

use crate::print;
use crate::settings::Settings;

pub(crate) async fn run(settings: Settings, as_json: bool) -> anyhow::Result<ExitCode> {
    let needs_discovery = settings.discovery_listen.is_some();
    let (config, named) = (settings.clone().configure()?, settings.read_relays()?);
    let mut findings = examine(&config, needs_discovery).await;
    if let Some(named) = named {
        findings.extend(relays::examine(&named).await);
    }
    let is_wrong = findings.iter().any(|(_, finding)| matches!(finding, Wrong(_)));
    for (what, finding) in &findings {
        let (state, detail) = match finding {
            Fine(detail) => ("ok", detail),
            Doubtful(detail) => ("look", detail),
            Wrong(detail) => ("WRONG", detail),
        };
        print::line(&match as_json {
            true => json!({ "check": what, "state": state, "detail": detail }).to_string(),
            false => format!("{state:5}  {what:11}  {detail}"),
        });
    }
    Ok(if is_wrong { ExitCode::FAILURE } else { ExitCode::SUCCESS })
}
