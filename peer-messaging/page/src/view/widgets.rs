//! Controls and marks that several parts of the page use.

use maud::{Html, html};
use qrcode::{Color, EcLevel, QrCode};
use serde_json::{Value, json};
use telegraph_interface::response::row::ConversationRow;
use telegraph_interface::text::language::t;
use telegraph_interface::view::online::Online;
use telegraph_interface::view::online::availability::Availability;
use telegraph_interface::view::timeline::{shorten, stage_name, title};

pub(super) fn icon(name: &str) -> Html {
    let path = match name {
        "pending" => "M12 4a8 8 0 1 0 .01 0M12 8v4l3 2",
        "sent" => "M5 13l4 4L19 7",
        "delivered" | "read" => "M2 13l4 4L16 7M12 17L22 7",
        "failed" | "held" => "M12 3L2 20h20zM12 10v3m0 4v0",
        "begin" => "M12 5v14M5 12h14",
        "search" => "M10 4a6 6 0 1 0 .01 0M15 15l5 5",
        "settings" => "M4 7h16M4 17h16M9 4v6M15 14v6",
        "help" => "M8 8a4 4 0 1 1 6 3.5q-2 1-2 3.5m0 5v0",
        "lock" => "M5 11h14v9H5zM8 11V8a4 4 0 0 1 8 0v3",
        "verified" => "M12 3L4 6q0 12 8 15q8-3 8-15zM9 12l2 2 4-5",
        "contact" | "message" => "M4 12h1m6.5 0h1m6.5 0h1",
        "attach" => "M17 7v9a5 5 0 0 1-10 0V6a3 3 0 0 1 6 0v10",
        "reply" => "M9 6l-5 5 5 5M4 11h10q6 0 6 7",
        "emoji" => "M12 3a9 9 0 1 0 .01 0M9 10v0m6 0v0M8.5 14.5q3.5 3.5 7 0",
        "play" => "M8 5v14l11-7z",
        "back" => "M15 5l-7 7 7 7",
        _ => "M6 6l12 12M18 6L6 18",
    };
    html! { svg .icon viewBox="0 0 24 24" aria-hidden="true" { path d=(path) {} } }
}

/// Returns a button with the icon of an action of the script.
pub(super) fn tool(action: &str, label: &str) -> Html {
    html! { button .tool type="button" data-do=(action) aria-label=(label) title=(label) {
        (icon(action))
    } }
}

/// Returns a button that performs a request of the local interface.
pub(super) fn button(label: &str, request: &Value) -> Html {
    html! { button type="button" data-post="request" data-body=(request) { (label) } }
}

/// Returns a button for a request whose only argument is a user.
pub(super) fn decision(label: &str, command: &str, whom: &str) -> Html {
    button(label, &json!({ "command": command, "whom": whom }))
}

pub(super) fn dialog(title: &str, content: Html) -> Html {
    html! {
        div .bar { h2 #dialog-title { (title) } (tool("close", &t!("ui-close"))) }
        div .stack { (content) (outcome()) }
        div .unseen role="log" {}
    }
}

/// Returns a dialog that stands at its control, and shows no heading.
pub(super) fn popup(title: &str, content: Html) -> Html {
    html! {
        h2 #dialog-title .unseen { (title) }
        div .stack.popup { (content) (outcome()) }
        div .unseen role="log" {}
    }
}

/// Returns the username, which is unique, and then the name that a contact has chosen.
pub(super) fn names(with: &ConversationRow) -> Html {
    let chosen = with.display_name.as_deref().filter(|_| with.standing == "known");
    html! { b { (title(with)) } (display_name(chosen.unwrap_or_default())) }
}

pub(super) fn display_name(name: &str) -> Html {
    html! { @if !name.is_empty() { " " bdi .chosen-name { (shorten(name)) } } }
}

/// Returns the place where the result of an action is announced.
pub(super) fn outcome() -> Html {
    html! { p .outcome role="alert" {} }
}

/// Returns the end of a form.
pub(super) fn submit(label: &str) -> Html {
    html! { (outcome()) button .primary { (label) } }
}

/// Returns a required field. `purpose` is a value of the attribute `autocomplete`.
pub(super) fn field(label: &str, name: &str, purpose: &str) -> Html {
    let kind = if purpose.ends_with("password") { "password" } else { "text" };
    html! { label {
        (label)
        input name=(name) type=(kind) autocomplete=(purpose) required
            autocapitalize="none" spellcheck="false";
    } }
}

/// Returns the two fields for a new secret.
pub(super) fn new_secret(label: &str, name: &str) -> Html {
    let count = telegraph_sdk::password::MIN_PASSWORD_BYTES;
    html! {
        (field(&format!("{label} ({})", t!("password-rule", count)), name, "new-password"))
        label {
            (t!("password-again"))
            input type="password" autocomplete="new-password" required
                data-repeats=(name) data-mismatch=(t!("ui-mismatch"));
        }
    }
}

pub(super) fn switch(label: &str, name: &str, is_on: bool) -> Html {
    html! { label .switch { input type="checkbox" name=(name) checked[is_on]; (label) } }
}

/// Returns a time that the browser words: as `clock`, `short`, `exact`, `ago` or `countdown`.
pub(super) fn time(unix_ms: u64, format: &str) -> Html {
    html! { time data-ms=(unix_ms) data-format=(format) {} }
}

pub(super) fn next_try(unix_ms: u64) -> Html {
    html! { small { (t!("label-next-attempt")) ": " (time(unix_ms, "countdown")) } }
}

pub(super) fn stage(stage: &str) -> Html {
    html! { span .stage.(stage) { (icon(stage)) (stage_name(stage)) } }
}

pub(super) fn avatar(name: &str) -> Html {
    let hue = name.bytes().map(usize::from).sum::<usize>() % 6;
    html! { span .avatar.{ "hue" (hue) } aria-hidden="true" data-letter=[name.get(..1)] {} }
}

pub(super) fn presence(online: &Online, with: &ConversationRow) -> Html {
    let availability = online.availability(with);
    html! { @if with.standing != "you" {
        small .presence.current.good[availability == Availability::Online] {
            @if online.is_typing(with.whom()) { (t!("ui-typing")) } @else { (availability) }
        }
    } }
}

pub(super) fn qr_code(text: &str) -> Html {
    let Ok(code) = QrCode::with_error_correction_level(text, EcLevel::M) else { return html! {} };
    let (width, colours) = (code.width(), code.to_colors());
    let dark = (0..colours.len()).filter(|at| colours[*at] == Color::Dark);
    let path: String = dark.map(|at| format!("M{} {}h1v1h-1z", at % width, at / width)).collect();
    let area = format!("-4 -4 {0} {0}", width + 8);
    html! { svg .qr role="img" aria-label=(t!("ui-qr")) viewBox=(area) { path d=(path) {} } }
}
