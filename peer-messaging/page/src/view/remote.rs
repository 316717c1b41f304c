//! Forms and dialogs of the remote web UI.

use std::time::Duration;

use maud::{Markup, html};
use serde_json::json;
use telegraph_interface::text::language::t;
use telegraph_interface::view::online::Online;

use crate::app::App;
use crate::browsers::{Browser, Browsers};
use crate::failure::{Failure, Outcome};
use crate::view::account::{lock_time, preferences};
use crate::view::widgets::{dialog, field, submit, time};

/// Returns the form for a link and the password. It is public, and says nothing of the account.
pub(crate) fn pairing() -> Markup {
    html! { main .card {
        h1 { "Telegraph" }
        form #pair .stack data-do="pair" data-refused=(t!("error-not-paired")) {
            h2 { (t!("ui-pair")) }
            div #pair-link .stack {
                p { (t!("ui-pair-note")) }
                (field(&t!("ui-pair-link"), "link", "off"))
            }
            (field(&t!("password"), "password", "current-password"))
            (submit(&t!("ui-pair")))
            small { (t!("ui-host-reads")) }
        }
    } }
}

pub(crate) fn locked(is_online: bool) -> Markup {
    html! { main .card {
        h1 { "Telegraph" }
        p { @if is_online { (t!("ui-remote-locked")) } @else { (t!("ui-remote-offline")) } }
        b #unread role="status" {}
        form #unlock .stack data-do="unlock" data-refused=(t!("error-not-paired")) {
            (field(&t!("password"), "password", "current-password"))
            (submit(&t!("ui-unlock")))
        }
    } }
}

pub(crate) fn settings(online: &Online, lock_after: Duration) -> Outcome<Markup> {
    let name = online.messenger.display_name()?;
    let content = html! {
        (preferences())
        small { (t!("ui-no-ringing")) }
        form .stack data-post="settings" {
            div .columns {
                label { (t!("ui-display-name")) input name="display_name" value=(name); }
                (lock_time(lock_after.as_secs().try_into().unwrap_or(u32::MAX)))
            }
            (submit(&t!("ui-save")))
        }
        small { (t!("ui-on-host")) }
    };
    Ok(dialog(&t!("ui-settings"), content))
}

/// Lists the paired browsers. `own` is the one that asks, unless that is the local page.
pub(crate) fn browsers(app: &App, own: Option<&Browser>) -> Outcome<Markup> {
    let all = Browsers::of(&app.profile).list().map_err(Failure)?;
    let content = html! {
        ul #browsers .stack { @for it in all { li .panel {
            div {
                b { bdi { (it.name) } }
                small {
                    @if own.is_some_and(|own| own.name == it.name) { (t!("ui-this-browser")) }
                    @else if let Some(at) = it.last_used_unix_ms {
                        (t!("ui-last-used")) " " (time(at, "ago"))
                    } @else { (t!("browser-unused", paired = it.paired)) }
                }
                @if it.failed_attempts > 0 {
                    small .bad { (t!("browser-failures", count = it.failed_attempts)) }
                }
            }
            // Only the host can undo this, so one stray tap is not enough.
            details name="revocation" {
                summary .bad { (t!("ui-revoke-browser")) span .unseen { " " (it.name) } "…" }
                button data-post="revoke-browser" data-body=(json!({ "whom": it.name })) {
                    (t!("ui-revoke-browser")) " " bdi { (it.name) }
                }
            }
        } } }
        p { (t!("ui-browsers-note")) }
        @if own.is_some() { small { (t!("ui-on-host")) } }
    };
    Ok(dialog(&t!("ui-browsers"), content))
}
