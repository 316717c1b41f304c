//! `doctor`: prints what is fine, doubtful and wrong around a manager.

use std::process::ExitCode;

use serde_json::json;
use telegraph_service::operator::doctor::examine;
use telegraph_service::operator::doctor::finding::Finding::{Doubtful, Fine, Wrong};

use crate::print;
use crate::settings::Settings;

pub(crate) async fn run(settings: Settings, as_json: bool) -> anyhow::Result<ExitCode> {
    let needs_discovery = settings.discovery_listen.is_some();
    let findings = examine(&settings.configure()?, needs_discovery).await;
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
