//! Dialogs about the user's own account and settings.

use maud::{Html, html};
use serde_json::json;
use telegraph_interface::commands::files::automatic::count_unfetched;
use telegraph_interface::response::reach::Reach;
use telegraph_interface::text::language::{Language, t};
use telegraph_interface::text::time::duration;
use telegraph_interface::view::online::Online;
use telegraph_interface::view::timeline::title;

use crate::app::App;
use crate::failure::{Outcome, wording};
use crate::view::widgets::{button, dialog, field, new_secret, submit, switch, time};

/// Times until the lock that are offered, in seconds.
const LOCK_TIMES: [u32; 5] = [60, 300, 900, 3600, 8 * 3600];

pub(super) async fn settings(app: &App, online: &Online) -> Outcome<Html> {
    let (options, name) = (online.client.options(), online.messenger.display_name()?);
    let connection = connection(online).await;
    let choices = *app.choices.borrow();
    let is_spanish = Language::current() == Language::Spanish;
    Ok(dialog(
        &t!("ui-settings"),
        html! {
            (preferences())
            h3 { (t!("ui-profile")) }
            form .stack data-post="settings" {
                div .columns {
                    label { (t!("ui-display-name")) input name="display_name" value=(name); }
                    (lock_time(choices.lock_after.as_secs().try_into().unwrap_or(u32::MAX)))
                }
                (switch(&t!("ui-fetch-pictures"), "pictures", choices.fetches_pictures))
                @if app.is_hosted { p .panel { (t!("ui-hosted-settings")) } }
                fieldset .stack disabled[app.is_hosted] {
                    label { (t!("ui-language")) select name="language" {
                        option value="en" lang="en" { "English" }
                        option value="es" lang="es" selected[is_spanish] { "Español" }
                    } }
                    (switch(&t!("ui-receipts"), "receipts", options.read_receipts))
                    (switch(&t!("ui-share-typing"), "typing", options.typing))
                    (switch(&t!("ui-hide"), "hidden", options.hidden))
                    (connection)
                }
                (submit(&t!("ui-save")))
            }
        },
    ))
}

/// Returns the settings that the browser keeps.
pub(super) fn preferences() -> Html {
    let (system, normal) = (("system", t!("ui-system")), ("normal", t!("ui-normal")));
    let preferences = [
        (
            "theme",
            t!("ui-theme"),
            vec![system.clone(), ("light", t!("ui-light")), ("dark", t!("ui-dark"))],
        ),
        ("contrast", t!("ui-contrast"), vec![system, normal.clone(), ("high", t!("ui-high"))]),
        (
            "size",
            t!("ui-size"),
            vec![normal, ("large", t!("ui-large")), ("largest", t!("ui-largest"))],
        ),
        (
            "sound",
            t!("ui-sound"),
            vec![
                ("off", t!("ui-off")),
                ("others", t!("ui-sound-others")),
                ("all", t!("ui-sound-all")),
            ],
        ),
        (
            "notify",
            t!("ui-notify"),
            vec![
                ("off", t!("ui-off")),
                ("nothing", t!("ui-notify-nothing")),
                ("name", t!("ui-notify-name")),
                ("text", t!("ui-notify-text")),
            ],
        ),
    ];
    html! {
        div .columns { @for (name, label, values) in preferences {
            label { (label) select data-preference=(name) {
                @for (value, label) in values { option value=(value) { (label) } }
            } }
        } }
        p #denied .bad role="alert" hidden { (t!("ui-denied")) }
    }
}

pub(super) fn lock_time(chosen: u32) -> Html {
    let times = std::collections::BTreeSet::from_iter(LOCK_TIMES.into_iter().chain([chosen]));
    html! { label { (t!("ui-lock-after")) select name="lock_after" {
        @for seconds in times { @if let Some(typed) = duration(seconds) {
            option value=(typed) selected[seconds == chosen] {
                @if seconds.is_multiple_of(3600) { (seconds / 3600) " h" }
                @else if seconds.is_multiple_of(60) { (seconds / 60) " min" }
                @else { (seconds) " s" }
            }
        } }
        option value="off" selected[chosen == 0] { (t!("ui-never")) }
    } } }
}

async fn connection(online: &Online) -> Html {
    let reach = Reach::of(&online.client, &online.messenger).await;
    let warning = reach.warning(&online.client.internal().port_mapping().await);
    html! {
        h3 { (t!("ui-connection")) }
        dl #reach { @for (label, value) in reach.rows() { dt { (label) } dd { (value) } } }
        @if let Some(warning) = warning { p .banner { (wording(&warning)) } }
        (switch(&t!("ui-relay"), "relay", reach.relay))
        (switch(&t!("ui-port-mapping"), "port_mapping", online.client.options().port_mapping))
    }
}

pub(super) async fn account(app: &App, online: &Online) -> Outcome<Html> {
    let who = online.client.link().await?.username;
    let [logout, delete] = ["logout", "delete-account"].map(|it| json!({ "command": it }));
    Ok(dialog(
        &t!("ui-account"),
        html! {
            div .row {
                button data-do="sessions" { (t!("ui-sessions")) }
                @if app.settings.remote.is_some() {
                    button data-do="browsers" { (t!("ui-browsers")) }
                }
                (button(&t!("ui-logout"), &logout))
                button data-do="quit" {
                    @if app.is_hosted { (t!("ui-detach")) } @else { (t!("ui-quit-page")) }
                }
            }
            (password_form(None))
            details #export name="account" {
                summary { (t!("ui-export")) }
                form .stack data-do="export" {
                    (new_secret(&t!("new-passphrase"), "passphrase"))
                    (submit(&t!("ui-download")))
                }
            }
            details #import name="account" {
                summary { (t!("ui-import")) }
                form .stack data-do="import" {
                    label { (t!("ui-file")) input type="file" required; }
                    (field(&t!("passphrase"), "passphrase", "current-password"))
                    progress hidden aria-label=(t!("ui-import")) {}
                    (submit(&t!("ui-import-now")))
                }
            }
            details #deletion name="account" {
                summary .bad { (t!("ui-delete-account")) }
                form .stack data-post="request" data-body=(delete) {
                    label {
                        (t!("ui-deletion-note", who))
                        input required autocomplete="off"
                            pattern=(who.as_str().replace('.', "\\."));
                    }
                    (field(&t!("password"), "password", "current-password"))
                    label {
                        (t!("ui-deletion-code"))
                        input name="code" autocomplete="off" spellcheck="false";
                    }
                    (submit(&t!("ui-delete-account")))
                }
            }
        },
    ))
}

/// Returns the form for a new password. The script shows its hidden part when the key is shared.
pub(super) fn password_form(note: Option<String>) -> Html {
    html! { details #passwd name="account" {
        summary { (t!("ui-passwd")) }
        form .stack data-do="changePassword" data-unsure=(t!("error-password-unsure")) {
            (field(&t!("password"), "old", "current-password"))
            (new_secret(&t!("new-password"), "new"))
            div #key-shared .panel.stack hidden {
                p { (t!("new-key-effects")) }
                label {
                    (t!("recovery-code"))
                    input name="code" autocomplete="off" autocapitalize="none" spellcheck="false";
                }
                (switch(&t!("ui-keep-key"), "keep_key", false))
            }
            @if let Some(note) = note { small { (note) } }
            (submit(&t!("ui-save")))
        }
    } }
}

/// Returns the question before quitting, or nothing if no message or file would be held up.
pub(super) async fn quit(app: &App, online: &Online) -> Outcome<Html> {
    let mut waiting = online.conversations().await?;
    waiting.retain(|it| it.pending > 0);
    let files = count_unfetched(&online.messenger).await?;
    if app.is_hosted || (waiting.is_empty() && files == 0) {
        return Ok(html! {});
    }
    let content = html! {
        ul .panel {
            @for it in &waiting {
                li { (t!("ui-undelivered-to", count = it.pending, who = title(it))) }
            }
            @if files > 0 { li { (t!("ui-unfetched", count = files)) } }
        }
        p { (t!("ui-quit-note")) }
        div .row {
            button .primary data-do="close" autofocus { (t!("ui-stay")) }
            button data-do="quitNow" { (t!("ui-quit-anyway")) }
        }
    };
    Ok(dialog(&t!("ui-quit-page"), content))
}

pub(super) async fn sessions(online: &Online) -> Outcome<Html> {
    let (sessions, account) =
        (online.client.sessions().await?, online.client.managers().account().await?);
    let revoke = |id: &str| json!({ "command": "revoke", "session_id": id });
    let others = json!({ "command": "revoke-others" });
    Ok(dialog(
        &t!("ui-sessions"),
        html! {
            p { (t!("ui-sessions-note")) }
            @for device in account.devices {
                @let own =
                    Vec::from_iter(sessions.iter().filter(|it| it.device_id == device.device_id));
                div .panel.stack {
                    h3 { @if device.name.is_empty() { (t!("unnamed")) } @else { (device.name) } }
                    small { (t!("ui-first-login")) ": " (time(device.added_unix_ms, "exact")) }
                    @if own.is_empty() { p { (t!("other-device")) } }
                    @for it in own {
                        dl {
                            dt { (t!("ui-since")) } dd { (time(it.created_unix_ms, "exact")) }
                            dt { (t!("ui-until")) } dd { (time(it.expires_unix_ms, "exact")) }
                            @if it.current {
                                dt { (t!("ui-last-used")) } dd { (t!("ui-used-now")) }
                            }
                        }
                        (button(&t!("ui-revoke"), &revoke(&it.session_id)))
                    }
                }
            }
            (button(&t!("ui-revoke-others"), &others))
        },
    ))
}
