//! Makes text of other users safe for a terminal.

pub use telegraph_proto::text::printable as on_one_line;
use unicode_segmentation::UnicodeSegmentation;

use crate::text::language::t;

/// Length of the preview of a message, in characters.
const PREVIEW_CHARACTERS: usize = 40;
/// Number of bytes that a character of an excerpt may take on average. Marks can pile up on one.
const CHARACTER_BYTES: usize = 40;
/// Maximum number of consecutive empty lines that are shown as such. Longer runs are replaced by
/// their count.
const EMPTY_LINES: usize = 3;

/// Escapes everything that a terminal would act on: control characters (which move the cursor, ring
/// the bell, or change colours and the title), and the invisible characters that reorder or hide
/// text. Line breaks are kept, and each following line starts with `indent`; a tab becomes a space.
/// A long run of empty lines, which would push everything else off the screen, is replaced by one
/// line with their number.
pub fn for_terminal(text: &str, indent: &str) -> String {
    let mut lines: Vec<String> = Vec::new();
    let mut rest = split_lines(text).map(on_one_line).peekable();
    while let Some(line) = rest.next() {
        let mut empty = usize::from(line.trim().is_empty());
        while empty > 0 && rest.next_if(|line| line.trim().is_empty()).is_some() {
            empty += 1;
        }
        match empty {
            0 | 1 => lines.push(line),
            few @ 2..=EMPTY_LINES => lines.resize(lines.len() + few, String::new()),
            many => lines.push(t!("empty-lines", many)),
        }
    }
    lines.join(&format!("\n{indent}"))
}

/// Returns the beginning of a message, on one line and in quotation marks.
pub fn preview(text: &str) -> String {
    format!("\"{}\"", beginning(text, PREVIEW_CHARACTERS))
}

/// Returns the first characters of a text on one line. An emoji, or a letter with its marks, counts
/// as one and stays whole.
pub(crate) fn beginning(text: &str, characters: usize) -> String {
    let end = text.grapheme_indices(true).nth(characters).map_or(text.len(), |(at, _)| at);
    let end = text.floor_char_boundary(end.min(characters * CHARACTER_BYTES));
    on_one_line(&join_lines(&text[..end], " ")) + if end < text.len() { "…" } else { "" }
}

/// Replaces each line break.
pub fn join_lines(text: &str, separator: &str) -> String {
    split_lines(text).collect::<Vec<_>>().join(separator)
}

/// Returns a text in quotation marks that it cannot end itself.
pub(crate) fn quoted(text: &str) -> String {
    format!("\"{}\"", text.replace('\\', "\\\\").replace('"', "\\\""))
}

fn split_lines(text: &str) -> impl Iterator<Item = &str> {
    text.split('\n').map(|line| line.strip_suffix('\r').unwrap_or(line))
}

#[cfg(test)]
mod tests {
    use super::*;

    const SCOTLAND: &str = "🏴\u{e0067}\u{e0062}\u{e0073}\u{e0063}\u{e0074}\u{e007f}";

    #[test]
    fn hints_are_left_out_and_only_the_tags_of_a_flag_pass() {
        assert_eq!(
            for_terminal("!\u{200f}\r\nDo\u{ad}nau \u{202a}+1\u{202c}\r", "|"),
            "!\n|Donau +1"
        );
        assert_eq!(for_terminal(&"\u{200b}\r\n".repeat(9), ""), "(10 empty lines)");
        assert_eq!(on_one_line(&format!("{SCOTLAND}\u{e0061}")), format!("{SCOTLAND}\\u{{e0061}}"));
        assert!(on_one_line(&format!("🏴{}\u{e007f}", "\u{e0061}".repeat(7)))[4..].is_ascii());
    }

    #[test]
    fn an_excerpt_cuts_no_emoji_and_is_bounded() {
        assert_eq!(beginning(&format!("a\r\n{SCOTLAND}b"), 3), format!("a {SCOTLAND}…"));
        assert!(beginning(&"\u{301}".repeat(8000), 3).len() < 200);
    }

    #[test]
    fn a_message_cannot_command_the_terminal() {
        let shown = for_terminal("a\u{1b}[2Jb\u{7}\r\u{9b}c\0", "");
        assert_eq!(shown, "a\\u{1b}[2Jb\\u{7}\\u{d}\\u{9b}c\\u{0}");
    }

    #[test]
    fn a_message_cannot_reorder_or_hide_itself() {
        for hidden in ['\u{202e}', '\u{2066}', '\u{200b}', '\u{e0041}', '\u{2028}'] {
            let shown = for_terminal(&format!("x{hidden}y"), "");
            assert!(!shown.contains(hidden), "{hidden:?}");
        }
    }

    #[test]
    fn a_line_break_cannot_forge_another_message() {
        assert_eq!(for_terminal("hello\nbob: hi", "    | "), "hello\n    | bob: hi");
    }

    #[test]
    fn empty_lines_cannot_push_everything_off_the_screen() {
        assert_eq!(for_terminal("a\n\n\n\nb", "|"), "a\n|\n|\n|\n|b");
        let shown = for_terminal(&format!("a{}b", "\n \t".repeat(8000)), "|");
        assert_eq!(shown, "a\n|(7999 empty lines)\n|  b");
    }

    #[test]
    fn ordinary_text_of_any_script_stays_as_it_is() {
        for text in
            ["¿Qué tal?", "שלום", "你好", "👍🏽", "a b", SCOTLAND, "👨\u{200d}👧", "می\u{200c}روم"]
        {
            assert_eq!(for_terminal(text, ""), text);
        }
    }
}
