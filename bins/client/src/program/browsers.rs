//! `browsers`: invites, pairs, lists and revokes the browsers of the remote web UI.

use serde_json::json;
use telegraph_interface::commands::Response;
use telegraph_interface::commands::invitation::parse;
use telegraph_interface::text::language::{Phrase, phrase, t};
use telegraph_interface::text::time::in_utc;
use telegraph_interface::{CommandError, output};
use telegraph_page::browsers::{Browser, Browsers};
use telegraph_sdk::error::ClientError;
use telegraph_sdk::internal::profile::Profile;
use telegraph_sdk::options::Options;

use crate::cli::remote::BrowsersAction;
use crate::program::access::{locate, parse_name};

/// Returns the text to print.
pub(super) async fn run(
    options: Options,
    action: Option<BrowsersAction>,
    json: bool,
) -> Result<String, CommandError> {
    let browsers = Browsers::of(&options.profile);
    let pairing = |link: String, advice: String| {
        let text = format!("{}\n{advice}\n\n{link}", output::qr_code(&link));
        (json!({ "kind": "pairing", "link": link }), text)
    };
    let (value, text) = match action.unwrap_or(BrowsersAction::List) {
        BrowsersAction::Invite { username, invitation, remote_url } => {
            let username = parse_name(&username)?;
            let invitation = parse(&invitation)?;
            // The person who gets the link could do nothing about managers that are not found.
            locate(Some(&invitation), options).await?;
            pairing(browsers.invite(&username, &invitation, remote_url)?, t!("enrol-advice"))
        }
        _ if !Profile::has_account(&options.profile) && browsers.list()?.is_empty() => {
            output::note(&t!("profile-is-empty", path = options.profile.display()));
            return Err(ClientError::NoAccount.into());
        }
        BrowsersAction::Pair { name, remote_url } => {
            pairing(browsers.pair(&name, remote_url)?, t!("pair-advice"))
        }
        BrowsersAction::List => {
            let all = browsers.list()?;
            let lines = Vec::from_iter(all.iter().map(line));
            let text = if all.is_empty() { t!("no-browsers") } else { lines.join("\n") };
            (json!({ "kind": "browsers", "browsers": all }), text)
        }
        BrowsersAction::Revoke { name, with_paired, .. } => {
            let done = Response::from(match name {
                Some(name) => revoke(&browsers, &name, with_paired)?,
                None => browsers.revoke_all().map(|()| phrase!("browsers-revoked"))?,
            });
            (json!(done), done.text())
        }
    };
    Ok(if json { value.to_string() } else { text })
}

fn revoke(browsers: &Browsers, name: &str, with_paired: bool) -> Result<Phrase, CommandError> {
    let names = browsers.paired_through(name)?.join(", ");
    if with_paired {
        let names = browsers.revoke_with_paired(name, None)?.join(", ");
        return Ok(phrase!("browsers-revoked-together", names));
    }
    browsers.revoke(name)?;
    if !names.is_empty() {
        output::note(&t!("browsers-remain", name, names));
    }
    Ok(phrase!("browser-revoked", name))
}

fn line(browser: &Browser) -> String {
    let mut state = match browser.last_used_unix_ms {
        Some(at) => format!("{} {}", t!("ui-last-used"), in_utc(at)),
        None => t!("browser-unused", paired = browser.paired),
    };
    if let count @ 1.. = browser.failed_attempts {
        state += &format!("; {}", t!("browser-failures", count));
    }
    if let count @ 1.. = browser.unchecked_attempts {
        state += &format!("; {}", t!("browser-unchecked", count));
    }
    if let Some(name) = &browser.paired_by {
        state += &format!("; {}", t!("browser-paired-by", name));
    }
    if let Some(why) = &browser.push_problem {
        state += &format!("; {}", t!("browser-push-problem", why));
    }
    format!("{:<20} {state}", browser.name)
}
