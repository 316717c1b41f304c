//! Queries, and the words by which texts are found. `store/search.rs` keeps the index.

use icu_normalizer::{ComposingNormalizerBorrowed, DecomposingNormalizerBorrowed};
use icu_properties::CodePointMapData;
use icu_properties::props::{GeneralCategory, GeneralCategoryGroup, LineBreak, Script};

/// Maximum length of a query in bytes.
const MAX_QUERY_BYTES: usize = 512;
/// Number of bytes of a word that the index keeps. Longer words are compared in the messages.
const TERM_BYTES: usize = 15;

/// Search in the history.
///
/// Case, accents and width are ignored. In scripts without spaces, any part of a text is found.
#[derive(Clone, PartialEq, Eq, Default)]
pub struct Query {
    /// Words, `prefixes*` and `"phrases"`, of which a message must contain all. At most 512 bytes.
    pub text: String,
    /// Username of the conversation. Without it, requests and blocked users are left out.
    pub with: Option<String>,
    /// Earliest time at which a message was written or received here, in milliseconds since 1970.
    pub since_unix_ms: Option<u64>,
    /// Number that all hits are below: that of the last hit, to continue a search.
    pub before: Option<u64>,
}

impl std::fmt::Debug for Query {
    /// Omits the words, because queries can appear in logs.
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Query").finish_non_exhaustive()
    }
}

/// Key of the index: the first bytes of a word, followed by zeros, as a big-endian number.
pub(crate) type Term = u128;

/// Successive words that a message must contain.
pub(crate) struct Phrase {
    folded: String,
    /// Whether the last word may continue.
    is_prefix: bool,
}

/// Word, or single character of a script without spaces.
struct Token<'a> {
    text: &'a str,
    class: Class,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Class {
    Separator,
    /// Part of a word that separators delimit.
    Word,
    /// Ideograph, Hangul syllable or emoji: rare enough to be indexed alone.
    Ideograph,
    /// Letter of a script without spaces, such as Thai or kana: indexed with the next one.
    Letter,
}

/// Splits a query into phrases. Returns `None` if it is too long or has no word.
pub(crate) fn parse(query: &str) -> Option<Vec<Phrase>> {
    if query.len() > MAX_QUERY_BYTES {
        return None;
    }
    let parts = query.split('"').enumerate().flat_map(|(index, part)| {
        let is_quoted = index % 2 == 1;
        part.split(move |character: char| character.is_whitespace() && !is_quoted)
    });
    let phrases = parts.map(|part| Phrase { folded: fold(part), is_prefix: part.ends_with('*') });
    let phrases: Vec<Phrase> = phrases.filter(|it| !tokens(&it.folded).is_empty()).collect();
    (!phrases.is_empty()).then_some(phrases)
}

/// Returns `true` if `text` contains all phrases.
pub(crate) fn matches(phrases: &[Phrase], text: &str) -> bool {
    let folded = fold(text);
    let found = tokens(&folded);
    phrases.iter().all(|phrase| {
        let wanted = tokens(&phrase.folded);
        found.windows(wanted.len()).any(|window| {
            window.iter().zip(&wanted).enumerate().all(|(at, (found, word))| {
                let may_continue = phrase.is_prefix && at + 1 == wanted.len();
                found.text == word.text || (may_continue && found.text.starts_with(word.text))
            })
        })
    })
}

/// Returns the terms under which a text is indexed, with repetitions.
pub(crate) fn terms(text: &str) -> Vec<Term> {
    let folded = fold(text);
    let tokens = tokens(&folded);
    (0..tokens.len()).map(|at| term_at(&tokens, at)).collect()
}

/// Returns the term that begins with these bytes.
pub(crate) fn term(bytes: impl Iterator<Item = u8>) -> Term {
    let mut term = [0; 16];
    term.iter_mut().zip(bytes.take(TERM_BYTES)).for_each(|(place, byte)| *place = byte);
    Term::from_be_bytes(term)
}

impl Phrase {
    /// Returns ranges of terms, first and last. A matching text has a term in each range.
    pub(crate) fn term_ranges(&self) -> Vec<(Term, Term)> {
        let tokens = tokens(&self.folded);
        let range = |at: usize| {
            let term = term_at(&tokens, at);
            let is_open = self.is_prefix || tokens[at].class == Class::Letter;
            let padding = (1 << (term.trailing_zeros() / 8 * 8)) - 1;
            (term, if is_open && at + 1 == tokens.len() { term | padding } else { term })
        };
        (0..tokens.len()).map(range).collect()
    }
}

fn term_at(tokens: &[Token<'_>], at: usize) -> Term {
    let is_letter = |token: &Token<'_>| token.class == Class::Letter;
    let next = tokens.get(at + 1).filter(|next| is_letter(next) && is_letter(&tokens[at]));
    term(tokens[at].text.bytes().chain(next.map_or("", |next| next.text).bytes()))
}

/// Removes the differences that a search ignores.
pub fn fold(text: &str) -> String {
    let (mut folded, mut rest) = (String::with_capacity(text.len()), text);
    while !rest.is_empty() {
        let (ascii, after) = rest.split_at(rest.bytes().take_while(u8::is_ascii).count());
        let (other, after) = after.split_at(after.bytes().take_while(|it| !it.is_ascii()).count());
        folded.push_str(ascii);
        folded.extend(fold_unicode(other));
        rest = after;
    }
    folded.make_ascii_lowercase();
    folded
}

fn fold_unicode(text: &str) -> impl Iterator<Item = char> {
    // These signs decompose into letters, which would join the word before them.
    let spaced = text.chars().map(|it| if matches!(it, '™' | '℠') { ' ' } else { it });
    let decomposed = DecomposingNormalizerBorrowed::new_nfkd().normalize_iter(spaced);
    // The way through upper case unites ß with ss, ς with σ, and ı with i.
    let lower = decomposed.filter(|character| !is_ignored(*character)).flat_map(char::to_lowercase);
    let lower = lower.flat_map(char::to_uppercase).flat_map(char::to_lowercase);
    // Strokes are accents to a reader, but have no decomposition.
    let plain = lower.map(|character| match character {
        'ø' => 'o',
        'ł' => 'l',
        'đ' => 'd',
        'ħ' => 'h',
        other => other,
    });
    ComposingNormalizerBorrowed::new_nfc().normalize_iter(plain)
}

/// Returns `true` for accents, the optional vowels of Hebrew and Arabic, and invisible characters
/// within words. Marks that distinguish letters, as in Devanagari or kana, stay.
fn is_ignored(character: char) -> bool {
    match character {
        '\u{300}'..='\u{36f}' | '\u{fe00}'..='\u{fe0f}' => true,
        '\u{ad}' | '\u{640}' | '\u{200c}' | '\u{200d}' => true,
        '\u{590}'..='\u{6ff}' => is_mark(character),
        _ => false,
    }
}

fn is_mark(character: char) -> bool {
    GeneralCategoryGroup::Mark.contains(CodePointMapData::<GeneralCategory>::new().get(character))
}

fn tokens(folded: &str) -> Vec<Token<'_>> {
    let (mut tokens, mut start, mut class) = (Vec::new(), 0, Class::Separator);
    for (at, character) in folded.char_indices().chain([(folded.len(), ' ')]) {
        let next = class_of(character);
        if (class, next) != (Class::Word, Class::Word) {
            if class != Class::Separator {
                tokens.push(Token { text: &folded[start..at], class });
            }
            (start, class) = (at, next);
        }
    }
    tokens
}

fn class_of(character: char) -> Class {
    if character.is_ascii() {
        return if character.is_ascii_alphanumeric() { Class::Word } else { Class::Separator };
    }
    let category = CodePointMapData::<GeneralCategory>::new().get(character);
    let script = CodePointMapData::<Script>::new().get(character);
    // The classes of line breaking (Unicode annex 14) name the scripts without spaces.
    match CodePointMapData::<LineBreak>::new().get(character) {
        _ if category == GeneralCategory::OtherSymbol => Class::Ideograph,
        _ if !character.is_alphanumeric() && !is_mark(character) => Class::Separator,
        _ if matches!(script, Script::Hiragana | Script::Katakana) => Class::Letter,
        LineBreak::ComplexContext | LineBreak::ConditionalJapaneseStarter => Class::Letter,
        LineBreak::Ideographic | LineBreak::H2 | LineBreak::H3 => Class::Ideograph,
        _ => Class::Word,
    }
}
