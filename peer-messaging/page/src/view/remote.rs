//! Forms and dialogs of the remote web UI.

use maud::{Html, html};
use peer_messaging::reach::Proxy;
use serde_json::{Value, json};
use telegraph_interface::text::language::t;
use telegraph_interface::view::online::Online;

use crate::app::{App, Stage};
use crate::browsers::{Browser, Browsers};
use crate::failure::{Failure, Outcome};
use crate::view::account::{lock_time, password_form, preferences};
use crate::view::widgets::{dialog, field, new_secret, outcome, qr_code, submit, switch, time};
use crate::visitor::Visitor;

/// Returns the form for a link and the password. It is public, and says nothing of the account.
pub(crate) fn pairing() -> Html {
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

/// Returns the form of a link that creates the account.
pub(crate) fn enrolment(username: &str) -> Html {
    html! { main .card {
        h1 { "Telegraph" }
        form #pair .stack data-do="pair" data-refused=(t!("error-not-paired")) {
            h2 { (t!("ui-register")) }
            p .panel { (t!("ui-host-reads")) }
            input type="hidden" name="link";
            label {
                (t!("ui-username"))
                input name="username" value=(username) autocomplete="username" required
                    autocapitalize="none" spellcheck="false";
            }
            (new_secret(&t!("password"), "password"))
            small { (t!("ui-listed-remotely")) }
            (submit(&t!("ui-register")))
        }
    } }
}

/// Returns the sentences for a proxy's answers (`session.js`). `#` stands for the status.
pub(crate) fn proxy_texts() -> Value {
    json!({
        "large": t!("ui-proxy-large"),
        "away": t!("ui-proxy-away"),
        "other": t!("ui-proxy-other"),
    })
}

/// Tells a locked browser whether messages arrive.
pub(crate) fn status(stage: &Stage) -> String {
    let Some(online) = stage.online.as_ref().filter(|it| !it.ended.is_cancelled()) else {
        return t!("ui-remote-offline");
    };
    let relays = online.messenger.homes();
    let has_lost_relays = !relays.is_empty() && relays.iter().all(|it| it.problem.is_some());
    match has_lost_relays || online.is_unserved() || Proxy::check_password().is_err() {
        true => t!("ui-remote-doubtful"),
        false => t!("ui-remote-locked"),
    }
}

pub(crate) fn locked(stage: &Stage) -> Html {
    html! { main .card {
        h1 { "Telegraph" }
        p #status .current role="status" { (status(stage)) }
        b #unread .current role="status" {}
        form #unlock .stack data-do="unlock" data-refused=(t!("error-not-paired")) {
            (field(&t!("password"), "password", "current-password"))
            (submit(&t!("ui-unlock")))
        }
    } }
}

fn has_push(app: &App) -> bool {
    app.settings.remote.as_ref().is_some_and(|it| !it.push_services.is_off())
}

/// Returns the banner that `push.js` shows on a phone until its user has decided.
pub(super) fn push_offer(app: &App) -> Html {
    html! { @if has_push(app) {
        div #push-offer .banner.row hidden data-denied=(t!("ui-denied"))
            data-failed=(t!("ui-push-failed")) data-done=(t!("ui-push-is-on")) {
            p { (t!("ui-push-offer")) " " small { (t!("ui-push-note")) } }
            button .primary data-do="startPush" { (t!("ui-offer-yes")) }
            button data-do="stopPush" { (t!("ui-offer-no")) }
        }
    } }
}

fn push_settings(browser: &Browser) -> Html {
    html! { form #push .panel.stack
        data-do=(if browser.push.is_some() { "stopPush" } else { "startPush" }) {
        h3 { (t!("ui-push")) }
        small { (t!("ui-push-note")) }
        p #no-push hidden { (t!("ui-push-unsupported")) }
        @if let Some(why) = browser.last_push_problem() { p .bad { (t!("ui-push-problem", why)) } }
        @if browser.push.is_some() { (submit(&t!("ui-push-stop"))) }
        @else { (submit(&t!("ui-offer-yes"))) }
    } }
}

pub(crate) fn settings(app: &App, online: &Online, visitor: &Visitor) -> Outcome<Html> {
    let name = online.messenger.display_name()?;
    let content = html! {
        @if has_push(app) { (push_settings(&visitor.browser)) }
        @else { small { (t!("ui-no-ringing")) } }
        (preferences())
        form .stack data-post="settings" {
            div .columns {
                label { (t!("ui-display-name")) input name="display_name" value=(name); }
                (lock_time(visitor.lock_after().as_secs().try_into().unwrap_or(u32::MAX)))
            }
            (optional_password(&t!("ui-lock-password")))
            (submit(&t!("ui-save")))
        }
        small { (t!("ui-on-host")) }
    };
    Ok(dialog(&t!("ui-settings"), content))
}

/// Lists the paired browsers. `own` is the one that asks, unless that is the local page.
pub(crate) fn browsers(app: &App, own: Option<&Browser>) -> Outcome<Html> {
    let browsers = Browsers::of(&app.profile);
    let all = browsers.list().map_err(Failure)?;
    let content = html! {
        @if own.is_some() { h3 { (t!("ui-browsers")) } }
        ul #browsers .stack { @for it in all { li .panel {
            div {
                b { bdi { (it.name) } }
                small {
                    @if own.is_some_and(|own| own.name == it.name) { (t!("ui-this-browser")) }
                    @else if let Some(at) = it.last_used_unix_ms {
                        (t!("ui-last-used")) " " (time(at, "ago"))
                    } @else { (t!("browser-unused", paired = it.paired)) }
                }
                @if let Some(name) = &it.paired_by { small { (t!("browser-paired-by", name)) } }
                @if it.failed_attempts > 0 {
                    small .bad { (t!("browser-failures", count = it.failed_attempts)) }
                }
            }
            (revocation(&browsers, &it.name, own))
        } } }
        p { (t!("ui-browsers-note")) }
        @if own.is_some() { (account_forms()) small { (t!("ui-on-host")) } }
    };
    Ok(dialog(&if own.is_some() { t!("ui-account") } else { t!("ui-browsers") }, content))
}

/// A revoked browser needs a new link, so one stray tap is not enough.
fn revocation(browsers: &Browsers, name: &str, own: Option<&Browser>) -> Html {
    let mut paired = browsers.paired_through(name).unwrap_or_default();
    paired.retain(|it| own.is_none_or(|own| own.name != *it));
    let affects_others = own.is_some_and(|it| it.name != name || !paired.is_empty());
    html! { details name="account" {
        summary .bad { (t!("ui-revoke-browser")) span .unseen { " " (name) } "…" }
        form .stack data-post="revoke-browser" data-body=(json!({ "whom": name })) {
            @if !paired.is_empty() {
                @let label = t!("ui-revoke-with-paired", names = paired.join(", "));
                (switch(&label, "with_paired", false))
            }
            @if affects_others { (optional_password(&t!("password"))) }
            (outcome())
            button { (t!("ui-revoke-browser")) " " bdi { (name) } }
        }
    } }
}

/// Returns a field that may stay empty. The program says when it needs the password.
fn optional_password(label: &str) -> Html {
    html! { label {
        (label)
        input name="password" type="password" autocomplete="current-password";
    } }
}

fn account_forms() -> Html {
    html! {
        details #another name="account" {
            summary { (t!("ui-pair-another")) }
            form .stack data-do="pairAnother" {
                (field(&t!("ui-browser-name"), "browser", "off"))
                (field(&t!("password"), "password", "current-password"))
                (submit(&t!("ui-invite-make")))
            }
        }
        (password_form(Some(t!("ui-remote-passwd-note"))))
    }
}

/// Returns the dialog with a new pairing link.
pub(crate) fn link(link: &str) -> Html {
    let content = html! {
        p { (t!("pair-advice")) }
        div #invitation .row { (qr_code(link)) code { (link) } }
        button .primary data-do="copy" data-text=(link) autofocus { (t!("ui-copy")) }
    };
    dialog(&t!("ui-pair-another"), content)
}
