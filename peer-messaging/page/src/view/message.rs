//! One message: in the history, and in a list of hits.

use maud::{Html, html};
use serde_json::{Value, json};
use telegraph_interface::output::file::{progress, size};
use telegraph_interface::response::row::{ContentRow, MessageRow};
use telegraph_interface::text::language::t;
use telegraph_interface::view::rich_text::{runs, target};
use telegraph_interface::view::timeline::{Timeline, attributed, author, excerpt, remark, shorten};
use unicode_segmentation::UnicodeSegmentation;

use crate::failure::wording;
use crate::files::MAX_PICTURE_BYTES;
use crate::view::widgets::{button, icon, stage, time, tool};

/// Number of characters that a snippet shows before the first hit.
const LEAD: usize = 20;
/// Maximum width and height of a picture in the history, in CSS pixels.
const PICTURE_BOX: (f64, f64) = (288.0, 320.0);
/// Maximum size of a file that is played in place. The browser fetches all of it first.
const MAX_PLAYED_BYTES: u64 = 256 << 20;

/// Returns an item whose accessible name is sender, text, time and stage.
pub(super) fn render(row: &MessageRow, timeline: &Timeline, query: &str) -> Html {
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
                    span .reactions { @for (who, emoji) in reactions { @if let Some(it) = emoji {
                        bdi .reaction title=(who) { span .unseen { (who) " " } (shorten(it)) }
                    } } }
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
            div .tools { (tool("reply", &t!("ui-reply"))) (tool("message", &t!("ui-actions"))) }
        }
    }
}

fn text(row: &MessageRow, query: &str) -> Html {
    html! { @for run in runs(row, query) {
        @let class = Vec::from_iter(run.styles.iter().copied()).join(" ");
        @if run.styles.contains("link") {
            a .(class) href=(target(run.text)) target="_blank" rel="noreferrer" dir="ltr" {
                (run.text)
            }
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
pub(super) fn snippet(row: &MessageRow, query: &str) -> Html {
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

fn file(row: &MessageRow) -> Html {
    let (ContentRow::File { name, size_bytes, width, height, .. }, Some(transfer)) =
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
    html! { div .file.complete[state == "complete"] {
        @if transfer.stored && *width > 0 && *size_bytes <= MAX_PICTURE_BYTES {
            button .picture data-do="enlarge" title=(t!("ui-enlarge")) {
                @let (width, height) = fit(*width, *height);
                img data-picture=(row.number) width=(width) height=(height) alt=(t!("ui-picture"));
            }
        } @else if transfer.stored && *size_bytes <= MAX_PLAYED_BYTES {
            (player(row.number, name))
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

/// Returns the room for a picture, so that nothing moves when it has loaded.
fn fit(width: u32, height: u32) -> (f64, f64) {
    let (width, height) = (f64::from(width), f64::from(height));
    let scale = (PICTURE_BOX.0 / width).min(PICTURE_BOX.1 / height).min(1.0);
    ((width * scale).round(), (height * scale).round())
}

/// Offers to play audio or video. The media type is never the sender's, which could be a document.
fn player(number: u64, name: &str) -> Html {
    let media_type = match &*name.rsplit_once('.').unwrap_or_default().1.to_ascii_lowercase() {
        "mp4" | "m4v" | "mov" => "video/mp4",
        "webm" | "mkv" => "video/webm",
        "mp3" => "audio/mpeg",
        "m4a" => "audio/mp4",
        "aac" => "audio/aac",
        "ogg" | "oga" | "opus" => "audio/ogg",
        "flac" => "audio/flac",
        "wav" => "audio/wav",
        _ => return html! {},
    };
    html! { div #{ "player" (number) } .player {
        button data-do="play" data-type=(media_type) data-name=(name)
            data-unplayable=(t!("ui-unplayable")) { (icon("play")) " " (t!("ui-play")) }
    } }
}

pub(super) fn request(row: &MessageRow, command: &str) -> Value {
    json!({ "command": command, "message": row.number })
}

pub(super) fn delivery_actions(row: &MessageRow) -> Html {
    html! {
        @if let Some(cause) = &row.progress.cause { small { (wording(cause)) } }
        (button(&t!("ui-retry"), &request(row, "retry")))
        (button(&t!("ui-cancel"), &request(row, "cancel")))
    }
}
