//! Menu at a message, and the dialogs that it leads to.

use maud::{Html, html};
use peer_messaging::{Message, MessageId};
use serde_json::{Value, json};
use telegraph_interface::response::row::{ContentRow, ConversationRow, MessageRow};
use telegraph_interface::text::language::t;
use telegraph_interface::view::timeline::{attributed, remark, shorten};

use crate::view::message::{delivery_actions, request};
use crate::view::widgets::{avatar, button, dialog, names, popup, stage, submit, time, tool};

const REACTIONS: [&str; 6] = ["👍", "❤️", "😂", "😮", "😢", "🙏"];

pub(super) fn actions(row: &MessageRow) -> Html {
    let has_content = remark(row).is_none();
    let content = html! { div #menu {
        @if has_content {
            (reactions(row))
            button data-do="reply" autofocus { (t!("ui-reply")) }
            @if row.is_own() && row.content == ContentRow::Text {
                button data-do="edit" { (t!("ui-edit")) }
            }
            @if row.transfer.as_ref().is_none_or(|it| it.stored) {
                button data-do="forward" { (t!("ui-forward")) "…" }
            }
            @if !row.text.is_empty() {
                button data-do="copy" data-text=(row.text) { (t!("ui-copy")) }
            }
            @if row.is_waiting() || row.progress.stage == "failed" { (delivery_actions(row)) }
        }
        button data-do="details" { (t!("ui-details")) }
        button .bad data-do="delete" { (t!("ui-delete")) }
    } };
    popup(&attributed(row), about(row, content))
}

/// Offers the usual reactions. The user's own is among them, so that it can be taken back.
fn reactions(row: &MessageRow) -> Html {
    let (mut offered, own) = (REACTIONS, row.own_reaction.as_deref());
    if let Some(own) = own.filter(|it| !offered.contains(it)) {
        offered[REACTIONS.len() - 1] = own;
    }
    html! { div .emoji role="group" aria-label=(t!("ui-react")) {
        @for emoji in offered {
            @let is_set = own == Some(emoji);
            @let body = with(row, "react", "emoji", (!is_set).then_some(emoji).into());
            button aria-pressed=(is_set) data-post="request" data-body=(body) { (shorten(emoji)) }
        }
        (tool("emoji", &t!("ui-more-emoji")))
    } }
}

fn with(row: &MessageRow, command: &str, name: &str, value: Value) -> Value {
    let mut body = request(row, command);
    body[name] = value;
    body
}

/// Ties the content of a dialog to its message. The dialog closes if that changes or goes.
fn about(row: &MessageRow, content: Html) -> Html {
    html! { div .stack data-at=(row.number) data-excerpt=(attributed(row)) { (content) } }
}

fn quoted(row: &MessageRow) -> Html {
    about(row, html! { p .panel dir="auto" { (attributed(row)) } })
}

pub(super) fn deletion(row: &MessageRow) -> Html {
    let content = html! {
        (quoted(row))
        div .row {
            (button(&t!("ui-delete-here"), &request(row, "delete")))
            @if row.is_own() && remark(row).is_none() {
                (button(&t!("ui-delete-both"), &with(row, "delete", "for_both", true.into())))
            }
        }
    };
    dialog(&t!("ui-delete-message"), content)
}

pub(super) fn forward(row: &MessageRow, all: &[ConversationRow]) -> Html {
    // With its id, a repeated request sends nothing more.
    let id = MessageId::generate().to_string();
    let body = json!({ "command": "send", "id": id, "forward": row.number });
    let content = html! {
        (quoted(row))
        form .stack data-post="request" data-body=(body) data-done=(t!("ui-forwarded")) {
            input #filter type="search" autocomplete="off" autofocus
                aria-label=(t!("ui-find-contact")) placeholder=(t!("ui-find-contact"));
            div #recipients role="radiogroup" aria-label=(t!("ui-conversations")) {
                @for it in all {
                    label .entry.switch {
                        input type="radio" name="to" value=(it.whom()) required;
                        (avatar(it.whom()))
                        span .lines { span { (names(it)) } }
                    }
                }
            }
            (submit(&t!("ui-forward")))
        }
    };
    dialog(&t!("ui-forward"), content)
}

pub(super) fn picture(row: &MessageRow) -> Html {
    let ContentRow::File { name, .. } = &row.content else { return html! {} };
    let content = html! {
        img #large alt=(t!("ui-picture"));
        div .bar {
            p .text.lines dir="auto" { (shorten(&row.text)) }
            button data-do="save" data-name=(name) { (t!("ui-download")) }
        }
    };
    dialog(&shorten(name), about(row, content))
}

pub(super) fn details(message: &Message) -> Html {
    let row = &MessageRow::from(message);
    let times = [
        (t!("label-written"), Some(row.composed_unix_ms)),
        (t!("ui-last-sent"), row.last_attempt_unix_ms),
        (t!("label-next-attempt"), row.next_attempt_unix_ms),
        (t!("stage", stage = "delivered"), row.delivered_unix_ms),
        (t!("stage", stage = "read"), row.read_unix_ms),
        (t!("note-edited"), row.edited_unix_ms),
        (t!("label-expires"), row.expires_unix_ms),
    ];
    dialog(
        &t!("ui-details"),
        html! {
            (quoted(row))
            dl {
                @if row.is_own() {
                    dt { (t!("ui-state")) } dd { (stage(&row.progress.stage)) }
                    dt { (t!("label-attempts")) } dd { (row.attempts) }
                }
                @for (label, at) in times {
                    @if let Some(at) = at { dt { (label) } dd { (time(at, "exact")) } }
                }
                dt { (t!("ui-key-of", who = row.with)) } dd { code { (message.with.account_id) } }
            }
            a href={ "#m" (row.number) } { (t!("ui-permalink")) }
        },
    )
}
