//! Text that another person has chosen, made safe to show. Ordinary writing of any script, and
//! emoji, stay as they are.

/// First and last character of the flag of a region, such as Scotland (Unicode UTS #51, annex C).
const FLAG: char = '\u{1f3f4}';
const FLAG_END: char = '\u{e007f}';

/// Returns a text for one line of a terminal: [`defuse`]d with escapes such as `\u{1b}`, and with a
/// space for each tab.
pub fn printable(text: &str) -> String {
    defuse(text, |it| if it == '\t' { " ".into() } else { it.escape_unicode().to_string() })
}

/// Returns the first 12 lines of a text, cut to 200 characters each. It is for the errors of
/// parsers, which quote their input.
pub fn abridged(text: &str) -> String {
    let cut = |line: &str| match line.char_indices().nth(200) {
        Some((end, _)) => format!("{}…", &line[..end]),
        None => line.to_owned(),
    };
    Vec::from_iter(text.lines().take(12).map(cut)).join("\n")
}

/// Replaces control characters, overrides of the direction, separators and stray tags. Leaves out
/// the invisible hints for direction and line breaks that keyboards and editors add.
pub fn defuse(text: &str, replacement: impl Fn(char) -> String) -> String {
    let (mut shown, mut rest) = (String::with_capacity(text.len()), text.chars());
    while let Some(character) = rest.next() {
        match character {
            FLAG => {
                let tags = region_length(rest.as_str());
                shown.extend([FLAG].into_iter().chain(rest.by_ref().take(tags)));
            }
            it if is_hint(it) => {}
            it if it.is_control() || is_deceptive(it) => shown += &replacement(it),
            it => shown.push(it),
        }
    }
    shown
}

/// Returns the number of tags at the start of a text if they can name a region, and otherwise 0.
fn region_length(text: &str) -> usize {
    let is_tag = |it: &char| matches!(it, '\u{e0030}'..='\u{e0039}' | '\u{e0061}'..='\u{e007a}');
    let tags = text.chars().take(6).take_while(is_tag).count();
    if tags >= 3 && text.chars().nth(tags) == Some(FLAG_END) { tags + 1 } else { 0 }
}

fn is_hint(character: char) -> bool {
    matches!(character,
        '\u{00ad}' | '\u{061c}' | '\u{200b}' | '\u{200e}' | '\u{200f}' | '\u{2060}' | '\u{feff}'
        | '\u{202a}'..='\u{202c}' | '\u{2066}'..='\u{2069}')
}

/// Returns `true` if a character reorders others or hides text (Unicode UAX #9 and UTS #39).
fn is_deceptive(character: char) -> bool {
    matches!(character,
        '\u{2028}'..='\u{202e}' | '\u{2061}'..='\u{206f}' | '\u{fff9}'..='\u{fffb}'
        | '\u{e0000}'..='\u{e007f}')
}
