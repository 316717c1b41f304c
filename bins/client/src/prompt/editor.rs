//! Editor for the line being typed.

use std::collections::VecDeque;

use peer_messaging::MAX_TEXT_BYTES;
use telegraph_interface::text::escape::for_terminal;
use telegraph_interface::text::language::t;
use unicode_segmentation::UnicodeSegmentation;
use unicode_width::UnicodeWidthStr;

use crate::prompt::keys::{Key, MAX_PASTE_BYTES};

/// Maximum number of earlier lines that the key Up brings back.
const MAX_HISTORY: usize = 50;
/// Replacement for a byte that is not UTF-8.
const REPLACEMENT: char = '\u{fffd}';
/// Replacement for text that does not fit into the window.
const ELLIPSIS: &str = "…";

/// Line with a cursor, and the lines before it.
///
/// - `before` and `after` are the text on both sides of the cursor, at most [`MAX_PASTE_BYTES`]
///   bytes.
/// - `history_offset` is the position of the visible line in `history`, counted from the end. 0
///   means a new line; `draft` is then empty.
#[derive(Debug, Default)]
pub(crate) struct Editor {
    before: String,
    after: String,
    /// Whether a byte was entered that is not UTF-8.
    has_invalid_utf8: bool,
    history: VecDeque<String>,
    history_offset: usize,
    draft: String,
}

/// Effect of a key, apart from a change of the visible line.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum EditorEvent {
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
    pub(crate) fn press(&mut self, key: Key) -> EditorEvent {
        match key {
            Key::Text(text) => return self.insert(&text),
            Key::InvalidUtf8 => {
                self.has_invalid_utf8 = true;
                return self.insert(REPLACEMENT.encode_utf8(&mut [0; 4]));
            }
            Key::Paste(bytes) => return self.paste(&bytes),
            Key::PasteTooLong(bytes) => return too_long(bytes),
            Key::Enter => return self.submit(),
            Key::Eof if self.before.is_empty() && self.after.is_empty() => return EditorEvent::Eof,
            Key::Suspend => return EditorEvent::Suspend,
            Key::Left => self.left(),
            Key::Right => self.right(),
            Key::WordLeft => self.by_word(|line| line.before.chars().next_back(), Self::left),
            Key::WordRight => self.by_word(|line| line.after.chars().next(), Self::right),
            Key::Home => self.after.insert_str(0, &std::mem::take(&mut self.before)),
            Key::End => self.before.push_str(&std::mem::take(&mut self.after)),
            Key::Up => self.recall_history(self.history_offset + 1),
            Key::Down => self.recall_history(self.history_offset.saturating_sub(1)),
            Key::Backspace => {
                pop_grapheme(&mut self.before);
            }
            Key::Delete | Key::Eof => self.erase_next(),
            Key::EraseWord => {
                self.by_word(
                    |line| line.before.chars().next_back(),
                    |line| {
                        pop_grapheme(&mut line.before);
                    },
                );
            }
            Key::EraseBefore => self.before.clear(),
            Key::EraseAfter => self.after.clear(),
            Key::Redraw => {}
        }
        EditorEvent::None
    }

    /// Returns the unfinished line, and clears it.
    pub(crate) fn take(&mut self) -> String {
        (self.history_offset, self.has_invalid_utf8) = (0, false);
        self.draft.clear();
        let after = std::mem::take(&mut self.after);
        std::mem::take(&mut self.before) + &after
    }

    /// Returns the part around the cursor that fits into `columns`, and the column of the cursor.
    pub(crate) fn visible(&self, columns: usize) -> (String, usize) {
        // One column is for the cursor. If text follows the cursor, a quarter of the columns is for
        // it.
        let room = if self.after.is_empty() { columns } else { columns - columns / 4 };
        let room = room.saturating_sub(1);
        let (mut start, mut width) = (self.before.len(), 0);
        for (at, cluster) in self.before.grapheme_indices(true).rev() {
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
        line.extend(self.before.get(start..).unwrap_or_default().graphemes(true).map(rendered));
        let cursor = width;
        for cluster in self.after.graphemes(true) {
            let cluster = rendered(cluster);
            width += cluster.width();
            if width > columns {
                break;
            }
            line.push_str(&cluster);
        }
        (line, cursor)
    }

    fn insert(&mut self, text: &str) -> EditorEvent {
        let bytes = self.before.len() + self.after.len() + text.len();
        if bytes > MAX_PASTE_BYTES {
            return too_long(bytes);
        }
        self.before.push_str(text);
        EditorEvent::None
    }

    /// Inserts pasted text, which is never a command. If it would be one at the beginning of a
    /// line, it is escaped, and the user sees that.
    fn paste(&mut self, bytes: &[u8]) -> EditorEvent {
        let text = String::from_utf8_lossy(bytes);
        self.has_invalid_utf8 |= matches!(text, std::borrow::Cow::Owned(_));
        let mut text = text.replace("\r\n", "\n").replace('\r', "\n");
        if let Some(first @ ('/' | '@')) = text.chars().next().filter(|_| self.before.is_empty()) {
            text.insert(0, first);
        }
        self.insert(&text)
    }

    fn submit(&mut self) -> EditorEvent {
        let has_invalid_utf8 = self.has_invalid_utf8;
        let line = self.take();
        if line.is_empty() {
            return EditorEvent::Line(line);
        }
        if self.history.back() != Some(&line) {
            self.history.push_back(line.clone());
        }
        if self.history.len() > MAX_HISTORY {
            self.history.pop_front();
        }
        if has_invalid_utf8 && line.contains(REPLACEMENT) {
            return EditorEvent::Rejected(t!("typed-no-utf8"));
        }
        EditorEvent::Line(line)
    }

    fn recall_history(&mut self, offset: usize) {
        let Some(at) = self.history.len().checked_sub(offset) else { return };
        if self.history_offset == 0 {
            self.draft = self.take();
        }
        let draft = std::mem::take(&mut self.draft);
        self.after.clear();
        match self.history.get(at) {
            Some(line) => (self.before, self.draft) = (line.clone(), draft),
            None => self.before = draft,
        }
        self.history_offset = offset;
    }

    fn left(&mut self) {
        if let Some(cluster) = pop_grapheme(&mut self.before) {
            self.after.insert_str(0, &cluster);
        }
    }

    fn right(&mut self) {
        let first = self.after.graphemes(true).next().map_or(0, str::len);
        self.before.extend(self.after.drain(..first));
    }

    fn erase_next(&mut self) {
        let first = self.after.graphemes(true).next().map_or(0, str::len);
        self.after.drain(..first);
    }

    /// Repeats `step` over whitespace, and then over the word after it. `next` returns the next
    /// character.
    fn by_word(&mut self, next: fn(&Self) -> Option<char>, step: fn(&mut Self)) {
        for is_blank in [true, false] {
            while next(self).is_some_and(|character| character.is_whitespace() == is_blank) {
                step(self);
            }
        }
    }
}

/// Removes the last grapheme cluster and returns it.
fn pop_grapheme(text: &mut String) -> Option<String> {
    let (at, _) = text.grapheme_indices(true).next_back()?;
    Some(text.split_off(at))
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
    use super::*;

    fn typed(editor: &mut Editor, text: &str) {
        assert_eq!(editor.press(Key::Text(text.into())), EditorEvent::None);
    }

    fn press(editor: &mut Editor, keys: &[Key]) {
        for key in keys {
            assert_eq!(editor.press(key.clone()), EditorEvent::None);
        }
    }

    #[test]
    fn a_line_is_edited_by_characters_as_people_see_them() {
        let mut editor = Editor::default();
        typed(&mut editor, "one two 👍🏽e\u{301}x");
        press(&mut editor, &[Key::Left, Key::Backspace, Key::Left, Key::Delete]);
        press(&mut editor, &[Key::EraseWord, Key::Home]);
        typed(&mut editor, "zero ");
        press(&mut editor, &[Key::WordRight, Key::EraseAfter]);
        typed(&mut editor, "!");
        press(&mut editor, &[Key::WordLeft, Key::WordLeft, Key::Right, Key::EraseBefore]);
        assert_eq!(editor.press(Key::Enter), EditorEvent::Line("ero one!".into()));
        assert_eq!(editor.press(Key::Eof), EditorEvent::Eof);
    }

    #[test]
    fn earlier_lines_come_back_and_so_does_the_one_that_was_begun() {
        let mut editor = Editor::default();
        for line in ["one", "two", "two"] {
            typed(&mut editor, line);
            assert_eq!(editor.press(Key::Enter), EditorEvent::Line(line.into()));
        }
        typed(&mut editor, "begun");
        press(&mut editor, &[Key::Up, Key::Up, Key::Up]);
        assert_eq!(editor.visible(80).0, "one");
        press(&mut editor, &[Key::Down]);
        assert_eq!(editor.visible(80).0, "two");
        press(&mut editor, &[Key::Down, Key::Down]);
        assert_eq!(editor.press(Key::Enter), EditorEvent::Line("begun".into()));
    }

    #[test]
    fn pasted_text_is_never_a_command() {
        let mut editor = Editor::default();
        press(&mut editor, &[Key::Paste(b"/quit\r\nnow\rthen".to_vec())]);
        assert_eq!(editor.visible(80).0, "//quit↵now↵then");
        assert_eq!(editor.press(Key::Enter), EditorEvent::Line("//quit\nnow\nthen".into()));
        typed(&mut editor, "/to ");
        press(&mut editor, &[Key::Paste(b"bob".to_vec())]);
        assert_eq!(editor.press(Key::Enter), EditorEvent::Line("/to bob".into()));
    }

    #[test]
    fn what_cannot_be_sent_is_said_and_costs_that_line_only() {
        let mut editor = Editor::default();
        typed(&mut editor, "caf");
        press(&mut editor, &[Key::InvalidUtf8]);
        assert!(matches!(editor.press(Key::Enter), EditorEvent::Rejected(_)));
        typed(&mut editor, "whole \u{fffd}");
        assert_eq!(editor.press(Key::Enter), EditorEvent::Line("whole \u{fffd}".into()));
        typed(&mut editor, "kept");
        let long = Key::Paste(vec![b'x'; MAX_PASTE_BYTES]);
        assert!(matches!(editor.press(long), EditorEvent::Rejected(_)));
        assert!(matches!(editor.press(Key::PasteTooLong(1 << 20)), EditorEvent::Rejected(_)));
        assert_eq!(editor.press(Key::Enter), EditorEvent::Line("kept".into()));
    }

    #[test]
    fn the_part_around_the_cursor_is_seen_in_any_window() {
        let mut editor = Editor::default();
        typed(&mut editor, "0123456789");
        assert_eq!(editor.visible(11), ("0123456789".into(), 10));
        assert_eq!(editor.visible(10), ("…23456789".into(), 9));
        press(&mut editor, &[Key::Left, Key::Left, Key::Left, Key::Left]);
        assert_eq!(editor.visible(8), ("…2345678".into(), 5));
        press(&mut editor, &[Key::Home]);
        assert_eq!(editor.visible(4), ("0123".into(), 0));
        let mut editor = Editor::default();
        typed(&mut editor, "你好你好");
        for columns in 0..12 {
            let (line, cursor) = editor.visible(columns);
            assert!(line.width() <= columns && cursor <= columns, "{columns}: {line}");
        }
    }
}
