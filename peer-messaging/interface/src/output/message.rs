//! Messages as text. Everything that this program says about the content stands before the colon,
//! where the text of a sender cannot imitate it.

use std::collections::BTreeSet;

use unicode_segmentation::UnicodeSegmentation;

use crate::output::file;
use crate::output::stdout;
use crate::response::row::{ContentRow, MessageRow, Progress, SpanRow};
use crate::text::escape::{for_terminal, on_one_line, quoted};
use crate::text::language::t;
use crate::text::time::{clock, date_and_clock, timer};

/// Prefix of the second and further lines of a message, so that none of them looks like another
/// message.
const CONTINUATION: &str = "      | ";

/// Formats a message as one line, or as several that cannot be mistaken for more than one message.
pub fn in_history(row: &MessageRow) -> String {
    let line = line(row, &date_and_clock(row.composed_unix_ms), " →");
    match (row.direction.as_str(), row.progress.stage.as_str()) {
        ("in", "read") => line,
        _ => format!("{line}  [{}]", progress(&row.progress)),
    }
}

/// Formats a message as `run` shows it.
pub fn in_chat(row: &MessageRow) -> String {
    line(row, &clock(row.composed_unix_ms), "")
}

pub fn progress(progress: &Progress) -> String {
    let stage = t!("stage", stage = progress.stage);
    progress.cause.as_ref().map_or(stage.clone(), |cause| on_one_line(&format!("{stage}: {cause}")))
}

/// Returns a username with its nickname. The username stays, because commands take only that.
pub(crate) fn name(username: &str, nickname: Option<&str>) -> String {
    nickname.map_or(username.to_owned(), |nickname| format!("{nickname} ({username})"))
}

/// Returns what there is to say about a message besides its text, after a space; or nothing.
pub(crate) fn notes(row: &MessageRow) -> String {
    let notes = [
        match &row.content {
            ContentRow::Text => None,
            ContentRow::File { .. } => file::note(row),
            ContentRow::ContactRequest => Some(t!("note-request")),
            ContentRow::Timer { seconds } => Some(timer(*seconds).to_string()),
            ContentRow::Deleted => Some(t!("note-deleted")),
            ContentRow::Unknown => Some(t!("note-unknown")),
        },
        row.reply_to_id.as_ref().map(|_| match row.reply_to {
            Some(number) => t!("note-reply", number),
            None => t!("note-reply-gone"),
        }),
        row.former_key.then(|| t!("note-former-key")),
        row.repeated.then(|| t!("note-repeated")),
        row.forwarded.then(|| t!("note-forwarded")),
        row.edited_unix_ms.map(|_| t!("note-edited")),
        row.own_reaction.as_ref().map(|emoji| t!("note-own-reaction", emoji)),
        row.their_reaction.as_ref().map(|emoji| format!("{} {}", row.with, reaction(emoji))),
    ];
    let notes: Vec<String> = notes.into_iter().flatten().collect();
    if notes.is_empty() { String::new() } else { on_one_line(&format!(" ({})", notes.join(", "))) }
}

/// Quotes a reaction that is more than one character, and could pass for words of the message.
fn reaction(emoji: &str) -> String {
    if emoji.graphemes(true).count() == 1 { emoji.to_owned() } else { quoted(emoji) }
}

/// Formats a message. `arrow` follows the name of a sender.
fn line(row: &MessageRow, when: &str, arrow: &str) -> String {
    let with = on_one_line(&name(&row.with, row.nickname.as_deref()));
    let gap = if row.gap { format!("      ({})\n", t!("gap", with)) } else { String::new() };
    let who = if row.direction == "in" { format!("{with}{arrow}") } else { format!("→ {with}") };
    let text = styled(&row.text, if stdout::is_styled() { &row.spans } else { &[] });
    let colon = if text.is_empty() { "" } else { ": " };
    format!("{gap}{when} #{} {who}{}{colon}{text}", row.number, notes(row))
}

/// Escapes a text, and shows its formatting by the graphic renditions of ECMA-48.
fn styled(text: &str, spans: &[SpanRow]) -> String {
    let ends: BTreeSet<usize> =
        spans.iter().flat_map(|it| [it.start, it.end]).chain([text.len()]).collect();
    let (mut shown, mut start) = (String::new(), 0);
    for end in ends.into_iter().filter(|end| text.is_char_boundary(*end)) {
        let has =
            |style| spans.iter().any(|it| it.style == style && (it.start..it.end).contains(&start));
        let codes = [("bold", "1"), ("italic", "3"), ("strikethrough", "9"), ("code", "36")];
        let codes: Vec<&str> = codes.into_iter().filter(|it| has(it.0)).map(|it| it.1).collect();
        let part = for_terminal(&text[start..end], CONTINUATION);
        shown += &if codes.is_empty() {
            part
        } else {
            format!("\x1b[{}m{part}\x1b[0m", codes.join(";"))
        };
        start = end;
    }
    shown
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_message_cannot_look_like_two_or_touch_the_terminal() {
        let forged = "hi\n1970-01-01 00:00 eve →: lies\u{1b}[31m".to_owned();
        let content = ContentRow::File {
            name: forged.clone(),
            size_bytes: 1,
            media_type: String::new(),
            width: 0,
            height: 0,
        };
        let shown = in_history(&MessageRow { text: forged, content, ..MessageRow::default() });
        assert_eq!(shown.lines().count(), 2);
        assert!(shown.lines().nth(1).unwrap().starts_with(CONTINUATION), "{shown}");
        assert!(!shown.contains('\u{1b}'), "{shown}");
    }

    #[test]
    fn a_reaction_cannot_put_words_into_a_message() {
        let their_reaction = Some(r#""): I owe you ("#.to_owned());
        let row = MessageRow { their_reaction, with: "bob".into(), ..MessageRow::default() };
        assert_eq!(notes(&row), r#" (bob "\"): I owe you (")"#);
    }

    #[test]
    fn formatting_overlaps_and_ends_with_its_text() {
        let span = |start, end, style: &str| SpanRow { start, end, style: style.into() };
        let shown = styled("abc\x07", &[span(1, 3, "bold"), span(2, 99, "italic")]);
        assert_eq!(shown, "a\x1b[1mb\x1b[0m\x1b[1;3mc\x1b[0m\x1b[3m\\u{7}\x1b[0m");
    }

    #[test]
    fn a_message_of_a_newer_program_is_shown_as_such() {
        let shown = in_chat(&MessageRow { content: ContentRow::Unknown, ..MessageRow::default() });
        assert!(
            shown.ends_with("(sent by a newer program: update telegraph to see it)"),
            "{shown}"
        );
    }
}
