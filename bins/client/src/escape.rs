//! Makes text of other users safe for a terminal.

use crate::language::t;

/// Length of the preview of a message, in characters.
const PREVIEW_CHARACTERS: usize = 40;
/// Maximum number of consecutive empty lines that are shown as such. Longer runs are replaced by
/// their count.
const EMPTY_LINES: usize = 3;

/// Escapes everything that a terminal would act on: control characters (which move the cursor, ring
/// the bell, or change colours and the title), and the invisible characters that reorder or hide
/// text. Line breaks are kept, and each following line starts with `indent`; a tab becomes a space.
/// A long run of empty lines, which would push everything else off the screen, is replaced by one
/// line with their number.
pub(crate) fn for_terminal(text: &str, indent: &str) -> String {
    let mut lines: Vec<String> = Vec::new();
    let mut rest = text.split('\n').peekable();
    while let Some(line) = rest.next() {
        let mut empty = usize::from(line.trim().is_empty());
        while empty > 0 && rest.next_if(|line| line.trim().is_empty()).is_some() {
            empty += 1;
        }
        match empty {
            0 | 1 => lines.push(on_one_line(line)),
            few @ 2..=EMPTY_LINES => lines.resize(lines.len() + few, String::new()),
            many => lines.push(t!("empty-lines", many)),
        }
    }
    lines.join(&format!("\n{indent}"))
}

/// Returns the beginning of a message, on one line and in quotation marks.
pub(crate) fn preview(text: &str) -> String {
    let mut characters = text.chars();
    let begun: String = characters.by_ref().take(PREVIEW_CHARACTERS).collect();
    let more = if characters.next().is_some() { "…" } else { "" };
    format!("\"{}{more}\"", for_terminal(&begun.replace('\n', " "), " "))
}

/// Returns a text in quotation marks that it cannot end itself.
pub(crate) fn quoted(text: &str) -> String {
    format!("\"{}\"", text.replace('\\', "\\\\").replace('"', "\\\""))
}

/// Escapes like [`for_terminal`], and line breaks, too.
pub(crate) fn on_one_line(text: &str) -> String {
    let mut shown = String::with_capacity(text.len());
    for character in text.chars() {
        match character {
            '\t' => shown.push(' '),
            c if c.is_control() || is_deceptive(c) => shown.extend(c.escape_unicode()),
            c => shown.push(c),
        }
    }
    shown
}

/// Characters that change the order of others or cannot be seen (Unicode UAX #9 and UTS #39).
fn is_deceptive(character: char) -> bool {
    matches!(character,
        '\u{061c}' | '\u{180e}' | '\u{200b}' | '\u{200e}' | '\u{200f}' | '\u{feff}' | '\u{00ad}'
        | '\u{2028}'..='\u{202e}' | '\u{2060}'..='\u{206f}' | '\u{fff9}'..='\u{fffb}'
        | '\u{e0000}'..='\u{e007f}')
}

#[cfg(test)]
mod tests {
    use super::for_terminal;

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
        for text in ["¿Qué tal?", "שלום", "你好", "👍🏽", "a b"] {
            assert_eq!(for_terminal(text, ""), text);
        }
    }
}
