//! Editor for the line being typed. Unlike ratatui-textarea, it erases an emoji as a whole.

use std::collections::VecDeque;

use peer_messaging::MAX_TEXT_BYTES;
use telegraph_interface::text::escape::for_terminal;
use telegraph_interface::text::language::t;
use unicode_segmentation::UnicodeSegmentation;
use unicode_width::UnicodeWidthStr;

use crate::prompt::keys::{Key, MAX_LINE_BYTES, Place};

/// Maximum number of earlier lines that the key Up brings back.
const MAX_HISTORY: usize = 50;
/// Replacement for text that does not fit into the window.
const ELLIPSIS: &str = "…";

/// Line with a cursor, and the lines before it.
#[derive(Debug, Default)]
pub(super) struct Editor {
    line: String,
    /// Position in `line`, in bytes.
    cursor: usize,
    /// Whether a byte was entered that is not UTF-8.
    has_invalid_utf8: bool,
    /// Earlier lines, the newest first.
    history: VecDeque<String>,
    /// Number of steps back into `history`. The line at step 0 is kept in `draft` meanwhile.
    history_offset: usize,
    draft: String,
}

/// Effect of a key, apart from a change of the visible line.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum EditorEvent {
    None,
    /// Finished line.
    Line(String),
    /// Typed or pasted text was rejected, for this reason.
    Rejected(String),
    /// End of the input.
    Eof,
    /// The user wants to return to the shell for a while.
    Suspend,
}

impl Editor {
    /// Handles a key.
    pub(super) fn press(&mut self, key: Key) -> EditorEvent {
        match key {
            Key::Text(bytes) => return self.insert(&bytes, str::to_owned),
            Key::Paste(_, bytes) if bytes > MAX_LINE_BYTES => return too_long(bytes),
            Key::Paste(bytes, _) => {
                let is_at_start = self.cursor == 0;
                return self.insert(&bytes, |text| pasted(text, is_at_start));
            }
            Key::Enter => return self.submit(),
            Key::Eof if self.line.is_empty() => return EditorEvent::Eof,
            Key::Eof => return self.press(Key::Erase(Place::Right)),
            Key::Suspend => return EditorEvent::Suspend,
            Key::Move(place) => self.cursor = self.position(place),
            Key::Erase(place) => {
                let (from, to) = (self.cursor, self.position(place));
                self.cursor = from.min(to);
                self.line.drain(self.cursor..from.max(to));
            }
            Key::Up => self.recall_history(self.history_offset + 1),
            Key::Down => self.recall_history(self.history_offset.saturating_sub(1)),
            Key::Other => {}
        }
        EditorEvent::None
    }

    /// Returns the unfinished line, and clears it.
    pub(super) fn take(&mut self) -> String {
        (self.cursor, self.history_offset, self.has_invalid_utf8) = (0, 0, false);
        std::mem::take(&mut self.line)
    }

    /// Returns the part around the cursor that fits into `columns`, and the column of the cursor.
    pub(super) fn visible(&self, columns: usize) -> (String, usize) {
        let (before, after) = self.line.split_at(self.cursor);
        // The cursor gets one column, and text after it a quarter of them.
        let room = if after.is_empty() { columns } else { columns - columns / 4 };
        let room = room.saturating_sub(1);
        let (mut start, mut width) = (before.len(), 0);
        for (at, cluster) in before.grapheme_indices(true).rev() {
            let wider = width + rendered(cluster).width();
            // The ellipsis needs a column if text is left out.
            if wider + usize::from(at > 0) > room {
                break;
            }
            (start, width) = (at, wider);
        }
        let mut line = String::new();
        if start > 0 && room > 0 {
            line.push_str(ELLIPSIS);
            width += 1;
        }
        line.extend(before[start..].graphemes(true).map(rendered));
        let cursor = width;
        for cluster in after.graphemes(true) {
            let cluster = rendered(cluster);
            width += cluster.width();
            if width > columns {
                break;
            }
            line.push_str(&cluster);
        }
        (line, cursor)
    }

    fn position(&self, place: Place) -> usize {
        let ((before, after), end) = (self.line.split_at(self.cursor), self.line.len());
        let is_in_word = |character: char| !character.is_whitespace();
        match place {
            Place::Start => 0,
            Place::WordLeft => before.trim_end().trim_end_matches(is_in_word).len(),
            Place::Left => self.cursor - before.graphemes(true).next_back().map_or(0, str::len),
            Place::Right => self.cursor + after.graphemes(true).next().map_or(0, str::len),
            Place::WordRight => end - after.trim_start().trim_start_matches(is_in_word).len(),
            Place::End => end,
        }
    }

    fn insert(&mut self, bytes: &[u8], convert: impl FnOnce(&str) -> String) -> EditorEvent {
        self.has_invalid_utf8 |= str::from_utf8(bytes).is_err();
        let text = convert(&String::from_utf8_lossy(bytes));
        if self.line.len() + text.len() > MAX_LINE_BYTES {
            return too_long(self.line.len() + text.len());
        }
        self.line.insert_str(self.cursor, &text);
        self.cursor += text.len();
        EditorEvent::None
    }

    fn submit(&mut self) -> EditorEvent {
        let is_damaged = self.has_invalid_utf8 && self.line.contains(char::REPLACEMENT_CHARACTER);
        let line = self.take();
        if !line.is_empty() && self.history.front() != Some(&line) {
            self.history.push_front(line.clone());
            self.history.truncate(MAX_HISTORY);
        }
        if is_damaged {
            EditorEvent::Rejected(t!("typed-no-utf8"))
        } else {
            EditorEvent::Line(line)
        }
    }

    fn recall_history(&mut self, offset: usize) {
        if self.history_offset == 0 {
            self.draft.clone_from(&self.line);
        }
        if let Some(line) = std::iter::once(&self.draft).chain(&self.history).nth(offset) {
            (self.line, self.cursor, self.history_offset) = (line.clone(), line.len(), offset);
        }
    }
}

/// Converts pasted text, which is never a command. If it would be one at the beginning of a line,
/// it is escaped, and the user sees that.
fn pasted(text: &str, is_at_start: bool) -> String {
    let escape = if is_at_start && text.starts_with(['/', '@']) { &text[..1] } else { "" };
    escape.to_owned() + &text.replace("\r\n", "\n").replace('\r', "\n")
}

/// Returns a grapheme cluster as it is displayed in the line.
fn rendered(cluster: &str) -> String {
    if cluster == "\n" { "↵".to_owned() } else { for_terminal(cluster, "") }
}

fn too_long(bytes: usize) -> EditorEvent {
    EditorEvent::Rejected(t!("typed-too-long", bytes, limit = MAX_TEXT_BYTES))
}

#[cfg(test)]
mod tests {
    use std::io::{BufRead, BufReader, Read};

    use super::*;
    use crate::prompt::keys;

    /// Returns the editor after this input, and its lines and other events, each with a `|`.
    fn typed(mut input: impl BufRead) -> (Editor, String) {
        let (mut editor, mut events) = (Editor::default(), String::new());
        while let Some(key) = keys::read(&mut input).unwrap() {
            match editor.press(key) {
                EditorEvent::None => {}
                EditorEvent::Line(line) => events += &format!("{line}|"),
                EditorEvent::Rejected(_) => events += "Rejected|",
                other => events += &format!("{other:?}|"),
            }
        }
        (editor, events)
    }

    #[test]
    fn keys_have_their_effect_in_whatever_pieces_they_come() {
        for (keys, events) in [
            ("one two 👍🏽e\u{301}x\x1b[D\x7f\x1b[D\x1b[3~\x17\r\x04\x1a", "one x|Eof|Suspend|"),
            ("one x\x1bOHzero \x1b[1;5C\x0b!\x1b[1;5D\x1b[1;3D\x1b[C\x15\r", "ero one!|"),
            ("ñu\x01\x06\t\x05abc\x02\x02\x04\x08\x0c\x1b[1~<\x1b[4~>\n", "<ñ\tuc>|"),
            // Earlier lines come back, and so does the one that was begun.
            ("1\r2\r2\r\x1b[A\x10\r", "1|2|2|1|"),
            ("1\r2\r\x10\x10\x10\x1b[B\rbegun\x10\x0e\x0e\r", "1|2|2|begun|"),
            // Pasted text is neither a command nor keys.
            ("\x1b[200~/quit\r\na\r\x03\x1b[A\x1b[201~\r", "//quit\na\n\x03\x1b[A|"),
            ("/to \x1b[200~@bob\x1b[201~\r", "/to @bob|"),
            // Escape and unknown keys take no text with them.
            ("\x1ba\x1bb\x1b[15~c\x1b[\r", "abc|"),
        ] {
            let keys = keys.as_bytes();
            // Terminals do not cut a sequence between its first two bytes.
            for size in
                (1..=keys.len()).filter(|n| keys.chunks(*n).all(|it| !it.ends_with(b"\x1b")))
            {
                assert_eq!(typed(BufReader::with_capacity(size, keys)).1, events, "by {size}");
            }
        }
        assert_eq!(typed(b"\x1b".chain(&b"Oh \xc3"[..]).chain(&b"\xb1\r"[..])).1, "Oh ñ|");
    }

    #[test]
    fn what_cannot_be_sent_is_said_and_costs_that_line_only() {
        let keys = b"\xc3\rcaf\xe9 au\r\x10\r";
        assert_eq!(typed(&keys[..]).1, "Rejected|Rejected|caf\u{fffd} au|");
        assert_eq!(typed("whole \u{fffd}\r".as_bytes()).1, "whole \u{fffd}|");
        for bytes in [MAX_LINE_BYTES, 1 << 20] {
            let keys = format!("kept\x1b[200~{}\x1b[201~\r", "x".repeat(bytes));
            assert_eq!(typed(keys.as_bytes()).1, "Rejected|kept|");
        }
    }

    #[test]
    fn the_part_around_the_cursor_is_seen_in_any_window() {
        let visible = |keys: &str, columns| typed(keys.as_bytes()).0.visible(columns);
        assert_eq!(visible("0123456789", 11), ("0123456789".into(), 10));
        assert_eq!(visible("0123456789", 10), ("…23456789".into(), 9));
        assert_eq!(visible("0123456789\x02\x02\x02\x02", 8), ("…2345678".into(), 5));
        assert_eq!(visible("0123456789\x01", 4), ("0123".into(), 0));
        assert_eq!(visible("\x1b[200~/quit\r\nnow\rthen\x1b[201~", 80).0, "//quit↵now↵then");
        for columns in 0..12 {
            let (line, cursor) = visible("你好你好", columns);
            assert!(line.width() <= columns && cursor <= columns, "{columns}: {line}");
        }
    }
}
