//! Forms in front of the conversations.

use maud::{Html, html};
use serde_json::json;
use telegraph_interface::text::language::{Language, t};
use telegraph_sdk::client::invitation::ClusterLink;
use telegraph_sdk::internal::profile::Profile;
use telegraph_sdk::options::Options;

use crate::app::{App, Stage};
use crate::entry::Way;
use crate::view::widgets::{field, new_secret, submit, switch};

pub(super) fn form(app: &App, stage: &Stage, options: &Options, way: Option<Way>) -> Html {
    let link = app.invitation();
    let owner = Profile::settings_of(&options.profile).and_then(|it| it.username);
    let ways: &[Way] = match (&owner, &stage.online) {
        _ if app.is_hosted => &[Way::Unlock],
        (None, _) => &[Way::Register, Way::Login, Way::Recover],
        (_, None) => &[Way::Unlock, Way::Login, Way::Recover],
        _ => &[Way::Unlock, Way::Recover],
    };
    let way = way.unwrap_or(ways[0]);
    let describe = |way| match way {
        Way::Unlock if stage.has_ended => ("unlock", t!("ui-login")),
        Way::Unlock => ("unlock", t!("ui-unlock")),
        Way::Register => ("register", t!("ui-register")),
        Way::Login if owner.is_some() => ("login", t!("ui-login-anew")),
        Way::Login => ("login", t!("ui-login")),
        Way::Recover => ("recover", t!("ui-recover")),
    };
    let (name, title) = describe(way);
    html! { main .card {
        h1 { "Telegraph" }
        p {
            @if stage.online.is_some() { span .current { (t!("ui-locked")) } }
            @else if stage.has_ended && owner.is_some() { (t!("ui-ended")) }
            @else { (t!("ui-welcome")) }
        }
        @if app.is_hosted { small { (t!("ui-hosted")) } }
        b #unread role="status" {}
        @if let Some(why) = &stage.ending { p #ending .banner role="alert" { (why) } }
        @if owner.is_none() { (invitation(link.as_ref())) }
        form #(name) .stack data-post="enter" data-body=(json!({ "way": name })) {
            h2 { (title) }
            @if let Some(owner) = &owner {
                (own_name(owner.as_str()))
            } @else {
                (field(&t!("ui-username"), "username", "username"))
            }
            @if way == Way::Recover { (field(&t!("recovery-code"), "code", "off")) }
            @match way {
                Way::Register => (new_secret(&t!("password"), "password")),
                Way::Recover => (new_secret(&t!("new-password"), "password")),
                _ => (field(&t!("password"), "password", "current-password")),
            }
            @if way == Way::Recover { (theft()) }
            @if owner.is_none() && link.is_none() { (managers(options)) }
            @if way == Way::Register && link.is_none() { label {
                (t!("ui-invitation"))
                input name="invitation" autocomplete="off" autocapitalize="none" spellcheck="false";
            } }
            @if way == Way::Login || (way == Way::Unlock && stage.has_ended) {
                small { (t!("ui-login-note")) }
            }
            @if way == Way::Register && !options.hidden { small { (t!("ui-listed")) } }
            (submit(&title))
        }
        div .row {
            @for (name, title) in ways.iter().filter(|it| **it != way).map(|it| describe(*it)) {
                button .link data-do="way" data-way=(name) { (title) }
            }
            @if !app.is_hosted { (other_language()) }
            @if stage.online.is_none() { button .link data-do="quit" { (t!("ui-quit")) } }
        }
    } }
}

/// Asks a browser without the credential for the password.
pub(crate) fn returning(stage: &Stage, owner: &str) -> Html {
    html! { form #return .stack data-do="comeBack" {
        @if let Some(why) = &stage.ending { p .banner role="alert" { (why) } }
        (own_name(owner))
        (field(&t!("password"), "password", "current-password"))
        @if stage.has_ended { small { (t!("ui-login-note")) } }
        (submit(&t!("ui-unlock")))
        small { (t!("ui-return-note")) }
    } }
}

fn own_name(owner: &str) -> Html {
    html! { label {
        (t!("ui-username"))
        input name="username" value=(owner) autocomplete="username" readonly;
    } }
}

fn other_language() -> Html {
    let is_english = Language::current() == Language::English;
    let (tag, language) = if is_english { ("es", "Español") } else { ("en", "English") };
    let body = json!({ "language": tag });
    html! { button .link lang=(tag) data-post="language" data-body=(body) { (language) } }
}

fn theft() -> Html {
    html! { div .panel.stack role="group" aria-labelledby="theft" {
        b #theft { (t!("ui-theft")) }
        (switch(&t!("ui-theft-yes"), "new_key", false))
        small { (t!("ui-theft-note")) " " (t!("new-key-effects")) }
        (switch(&t!("ui-keep-key"), "keep_key", false))
    } }
}

/// Says where the opened link leads, and takes one in its place.
fn invitation(link: Option<&ClusterLink>) -> Html {
    html! { div #invited .panel.stack {
        @if let Some(link) = link {
            @if let Some(it) = link.inviter() { b { (t!("ui-invited", who = it.username)) } }
            small { (t!("ui-invited-at", managers = link.managers().join(", "))) }
        }
        details {
            summary {
                @if link.is_some() { (t!("ui-other-link")) } @else { (t!("ui-have-link")) }
            }
            form .stack data-post="invitation" {
                (field(&t!("ui-link"), "link", "off"))
                (submit(&t!("ui-use-link")))
            }
        }
    } }
}

/// Asks for what the flags have not said about the managers.
fn managers(options: &Options) -> Html {
    let is_lost = options.managers.is_empty() && options.dns.is_none() && options.sweep.is_none();
    html! {
        @if is_lost { (field(&t!("ui-manager"), "manager", "off")) }
        @if options.trust.is_none() { (field(&t!("ui-fingerprint"), "fingerprint", "off")) }
        @if is_lost || options.trust.is_none() { small { (t!("ui-manager-note")) } }
    }
}

pub(super) fn recovery_code(code: &str, command: &str, lock_after_ms: u128) -> Html {
    html! { main .card data-lock-after=(lock_after_ms) {
        h1 { (t!("recovery-code")) }
        p { (t!("ui-code-note")) }
        code #code .panel { (code) }
        div #command .stack {
            p { (t!("keep-with-code")) }
            @for line in command.lines() { code .panel.way-back { (line) } }
        }
        form .stack data-post="confirm-code" {
            button type="button" data-do="copy" data-text={ (code) "\n" (command) } {
                (t!("ui-copy"))
            }
            (field(&t!("ui-code-group"), "group", "off"))
            (submit(&t!("ui-code-kept")))
        }
    } }
}
