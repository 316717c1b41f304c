//! `browsers`: pairs, lists and revokes the browsers of the remote web UI.

use std::path::Path;

use serde_json::json;
use telegraph_interface::commands::Response;
use telegraph_interface::text::language::{phrase, t};
use telegraph_interface::text::time::in_utc;
use telegraph_interface::{CommandError, output};
use telegraph_page::browsers::{Browser, Browsers};

use crate::cli::remote::BrowsersAction;

/// Returns the text to print.
pub(super) fn run(
    profile: &Path,
    action: Option<BrowsersAction>,
    json: bool,
) -> Result<String, CommandError> {
    let browsers = Browsers::of(profile);
    let (value, text) = match action.unwrap_or(BrowsersAction::List) {
        BrowsersAction::Pair { name, remote_url } => {
            let link = browsers.pair(&name, remote_url)?;
            let text = format!("{}\n{}\n\n{link}", output::qr_code(&link), t!("pair-advice"));
            (json!({ "kind": "pairing", "link": link }), text)
        }
        BrowsersAction::List => {
            let all = browsers.list()?;
            let lines = Vec::from_iter(all.iter().map(line));
            let text = if all.is_empty() { t!("no-browsers") } else { lines.join("\n") };
            (json!({ "kind": "browsers", "browsers": all }), text)
        }
        BrowsersAction::Revoke { name, .. } => {
            let done = Response::from(match name {
                Some(name) => browsers.revoke(&name).map(|()| phrase!("browser-revoked", name))?,
                None => browsers.revoke_all().map(|()| phrase!("browsers-revoked"))?,
            });
            (json!(done), done.text())
        }
    };
    Ok(if json { value.to_string() } else { text })
}

fn line(browser: &Browser) -> String {
    let mut state = match browser.last_used_unix_ms {
        Some(at) => format!("{} {}", t!("ui-last-used"), in_utc(at)),
        None => t!("browser-unused", paired = browser.paired),
    };
    if let count @ 1.. = browser.failed_attempts {
        state += &format!("; {}", t!("browser-failures", count));
    }
    format!("{:<20} {state}", browser.name)
}
