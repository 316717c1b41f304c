//! One message: in the history, in a list of hits, and with its details.

use maud::{Markup, html};
use peer_messaging::Message;
use serde_json::{Value, json};
use telegraph_interface::output::file::{progress, size};
use telegraph_interface::response::row::{ContentRow, MessageRow};
use telegraph_interface::text::language::t;
use telegraph_interface::view::rich_text::runs;
use telegraph_interface::view::timeline::{Timeline, attributed, author, excerpt, remark, shorten};
use unicode_segmentation::UnicodeSegmentation;

use crate::failure::wording;
use crate::view::widgets::{button, dialog, stage, time, tool};

const REACTIONS: [&str; 6] = ["👍", "❤️", "😂", "😮", "😢", "🙏"];
/// Maximum size of a picture that is shown in the history.
const MAX_PICTURE_BYTES: u64 = 16 << 20;
/// Number of characters that a snippet shows before the first hit.
const LEAD: usize = 20;

/// Returns an item whose accessible name is sender, text, time and stage.
pub(super) fn render(row: &MessageRow, timeline: &Timeline, query: &str) -> Markup {
    let number = row.number;
    let reactions = [(t!("ui-you"), &row.own_reaction), (row.with.clone(), &row.their_reaction)];
    html! {
        @if row.gap { li #{ "g" (number) } .divider { (t!("gap", with = row.with)) } }
        li #{ "m" (number) } .message.own[row.is_own()].unread[row.is_unread()] data-at=(number)
            data-id=(row.message_id) data-excerpt=(attributed(row))
            data-place=(timeline.order.place(number)) aria-labelledby={ "b" (number) } {
            div #{ "b" (number) } .bubble {
                span .unseen { (author(row)) ": " }
                @if let Some(quote) = timeline.quote(row) {
                    button .quote data-do="jump" data-at=[row.reply_to]
                        disabled[row.reply_to.is_none()] { (quote) }
                }
                @if let Some(remark) = remark(row) { small .remark { (remark) } }
                (file(row))
                p .text dir="auto" { (text(row, query)) }
                small .meta {
                    @for (who, emoji) in reactions { @if let Some(emoji) = emoji {
                        bdi .reaction title=(who) { span .unseen { (who) " " } (shorten(emoji)) }
                    } }
                    @if let Some(at) = row.expires_unix_ms {
                        span { (t!("label-expires")) " " (time(at, "short")) " ·" }
                    }
                    @if row.forwarded { span { (t!("note-forwarded")) } }
                    @if row.edited_unix_ms.is_some() { span { (t!("note-edited")) } }
                    (time(row.composed_unix_ms, "clock"))
                    @if row.is_own() { (stage(&row.progress.stage)) }
                }
                @if row.progress.stage == "failed" || (row.is_waiting() && timeline.is_stalled()) {
                    div .row { (delivery_actions(row)) }
                }
            }
            div .tools { (tool("reply", &t!("ui-reply"))) (tool("message", &t!("ui-details"))) }
        }
    }
}

fn text(row: &MessageRow, query: &str) -> Markup {
    html! { @for run in runs(row, query) {
        @let class = Vec::from_iter(run.styles.iter().copied()).join(" ");
        @if run.styles.contains("link") {
            a .(class) href=(run.text) target="_blank" rel="noreferrer" dir="ltr" { (run.text) }
        } @else if run.styles.contains("hit") {
            mark .(class) { (run.text) }
        } @else if class.is_empty() {
            (run.text)
        } @else {
            span .(class) { (run.text) }
        }
    } }
}

/// Returns the text from shortly before its first hit.
pub(super) fn snippet(row: &MessageRow, query: &str) -> Markup {
    let runs = runs(row, query);
    let Some(first) = runs.iter().position(|it| it.styles.contains("hit")) else {
        return html! { (excerpt(row)) };
    };
    let lead: String = runs[..first].iter().map(|it| it.text).collect();
    let start = lead.grapheme_indices(true).nth_back(LEAD - 1).map_or(0, |(at, _)| at);
    html! {
        @if start > 0 { "…" }
        (shorten(&lead[start..]))
        @for run in runs[first..].iter().take(8) {
            @if run.styles.contains("hit") { mark { (run.text) } } @else { (shorten(run.text)) }
        }
    }
}

fn file(row: &MessageRow) -> Markup {
    let (ContentRow::File { name, size_bytes, width, .. }, Some(transfer)) =
        (&row.content, &row.transfer)
    else {
        return html! {};
    };
    let act = |label: String, action: &str| {
        let action = json!({ action: { "message": row.number } });
        button(&label, &json!({ "command": "files", "action": action }))
    };
    let state = &*transfer.state;
    let is_active = ["waiting", "transferring", "disk-full", "disk-error"].contains(&state);
    html! { div .file {
        @if transfer.stored && *width > 0 && *size_bytes <= MAX_PICTURE_BYTES {
            img data-picture=(row.number) alt=(t!("ui-picture"));
        }
        b { bdi { (name) } }
        small { (size(*size_bytes)) " · " (progress(row).unwrap_or_default()) }
        @if is_active || state.starts_with("paused") {
            progress max=(size_bytes) value=(transfer.done_bytes) aria-label=(name) {}
        }
        div .row {
            @if state == "offered" && !row.is_own() {
                (act(t!("ui-accept"), "accept")) (act(t!("ui-decline"), "remove"))
            }
            @if is_active { (act(t!("ui-pause"), "pause")) }
            @if state == "paused" { (act(t!("ui-resume"), "accept")) }
            @if transfer.stored { button data-do="save" data-name=(name) { (t!("ui-download")) } }
        }
    } }
}

fn request(row: &MessageRow, command: &str) -> Value {
    json!({ "command": command, "message": row.number })
}

fn delivery_actions(row: &MessageRow) -> Markup {
    html! {
        @if let Some(cause) = &row.progress.cause { small { (wording(cause)) } }
        (button(&t!("ui-retry"), &request(row, "retry")))
        (button(&t!("ui-cancel"), &request(row, "cancel")))
    }
}

pub(super) fn details(message: &Message) -> Markup {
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
            p .panel dir="auto" { (attributed(row)) }
            div .stack data-at=(row.number) data-excerpt=(attributed(row)) { (actions(row)) }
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

fn actions(row: &MessageRow) -> Markup {
    let with = |command, name: &str, value: Value| {
        let mut body = request(row, command);
        body[name] = value;
        body
    };
    let has_content = remark(row).is_none();
    html! {
        @if has_content {
            div .row role="group" aria-label=(t!("ui-react")) { @for emoji in REACTIONS {
                @let is_set = row.own_reaction.as_deref() == Some(emoji);
                @let body = with("react", "emoji", (!is_set).then_some(emoji).into());
                button aria-pressed=(is_set) data-post="request" data-body=(body) { (emoji) }
            } }
            div .row {
                button data-do="reply" { (t!("ui-reply")) }
                button data-do="copy" data-text=(row.text) { (t!("ui-copy")) }
                @if row.is_own() && row.content == ContentRow::Text {
                    button data-do="edit" { (t!("ui-edit")) }
                }
                @if row.is_waiting() || row.progress.stage == "failed" { (delivery_actions(row)) }
            }
        }
        details {
            summary { (t!("ui-delete")) }
            div .row {
                (button(&t!("ui-delete-here"), &request(row, "delete")))
                @if row.is_own() && has_content {
                    (button(&t!("ui-delete-both"), &with("delete", "for_both", true.into())))
                }
            }
        }
    }
}
