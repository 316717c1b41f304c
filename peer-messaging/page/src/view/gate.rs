//! Forms in front of the conversations.

use maud::{Html, html};
use serde::Deserialize;
use serde_json::json;
use telegraph_interface::text::ending::MOVED;
use telegraph_interface::text::language::{Language, t};
use telegraph_sdk::client::invitation::ClusterLink;
use telegraph_sdk::internal::profile::Profile;
use telegraph_sdk::options::Options;

use crate::app::{App, Stage};
use crate::failure::wording;
use crate::view::widgets::{field, new_secret, submit, switch};

/// What a form is for. All but the export are ways into the page.
#[derive(Debug, Clone, Copy, PartialEq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(super) enum Purpose {
    Unlock,
    Register,
    Login,
    Recover,
    Export,
}

pub(super) fn form(app: &App, stage: &Stage, options: &Options, chosen: Option<Purpose>) -> Html {
    use Purpose::{Export, Login, Recover, Register, Unlock};

    let link = app.invitation();
    let owner = Profile::settings_of(&options.profile).and_then(|it| it.username);
    let has_moved = stage.ending.as_ref().is_some_and(|it| it.code == MOVED);
    let offered: &[Purpose] = match (&owner, &stage.online) {
        _ if app.is_hosted => &[Unlock],
        (None, _) => &[Register, Login, Recover],
        // A login here would end the session of the device that waits for the export.
        (_, None) if has_moved => &[Export, Unlock, Login, Recover],
        (_, None) => &[Unlock, Export, Login, Recover],
        _ => &[Unlock, Recover],
    };
    let chosen = chosen.unwrap_or(offered[0]);
    let others = offered.iter().filter(|it| **it != chosen);
    let describe = |purpose| match purpose {
        Unlock if stage.has_ended => ("unlock", t!("ui-login")),
        Unlock => ("unlock", t!("ui-unlock")),
        Register => ("register", t!("ui-register")),
        Login if owner.is_some() => ("login", t!("ui-login-anew")),
        Login => ("login", t!("ui-login")),
        Recover => ("recover", t!("ui-recover")),
        Export => ("export", t!("ui-move")),
    };
    let (name, title) = describe(chosen);
    let entry = html! {
        form #(name) .stack data-post="enter" data-body=(json!({ "way": name })) {
            h2 { (title) }
            @if let Some(owner) = &owner {
                (own_name(owner.as_str()))
            } @else {
                (field(&t!("ui-username"), "username", "username"))
            }
            (secrets(chosen))
            @if owner.is_none() && link.is_none() { (managers(options)) }
            @if chosen == Register && link.is_none() { label {
                (t!("ui-invitation"))
                input name="invitation" autocomplete="off" autocapitalize="none" spellcheck="false";
            } }
            @if chosen == Login || (chosen == Unlock && stage.has_ended) {
                small { (t!("ui-login-note")) }
            }
            @if chosen == Register && !options.hidden { small { (t!("ui-listed")) } }
            (submit(&title))
        }
    };
    html! { main .card {
        h1 { "Telegraph" }
        @if !has_moved { p {
            @if stage.online.is_some() { span .current { (t!("ui-locked")) } }
            @else if stage.has_ended && owner.is_some() { (t!("ui-ended")) }
            @else { (t!("ui-welcome")) }
        } }
        @if app.is_hosted { small { (t!("ui-hosted")) } }
        b #unread role="status" {}
        @if let Some(why) = &stage.ending { p #ending .banner role="alert" { (wording(why)) } }
        @if owner.is_none() { (invitation(link.as_ref())) }
        @if chosen == Export { (export()) } @else { (entry) }
        div .row {
            @for (name, title) in others.map(|it| describe(*it)) {
                button .link data-do="way" data-way=(name) { (title) }
            }
            @if !app.is_hosted { (other_language()) }
            @if stage.online.is_none() { button .link data-do="quit" { (t!("ui-quit")) } }
        }
    } }
}

/// Asks for the secrets of a way into the page.
fn secrets(purpose: Purpose) -> Html {
    html! { @match purpose {
        Purpose::Register => (new_secret(&t!("password"), "password")),
        Purpose::Recover => {
            (field(&t!("recovery-code"), "code", "off"))
            (new_secret(&t!("new-password"), "password"))
            (theft())
        }
        _ => (field(&t!("password"), "password", "current-password")),
    } }
}

fn export() -> Html {
    html! { form #export .stack data-do="exportOffline" {
        h2 { (t!("ui-move")) }
        p { (t!("ui-move-note")) }
        (field(&t!("password"), "password", "current-password"))
        (new_secret(&t!("new-passphrase"), "passphrase"))
        (submit(&t!("ui-download")))
    } }
}

/// Asks a browser without the credential for the password.
pub(crate) fn returning(stage: &Stage, owner: &str) -> Html {
    html! { form #return .stack data-do="comeBack" {
        @if let Some(why) = &stage.ending { p .banner role="alert" { (wording(why)) } }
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
