//! Picker of emoji, for the composer and for reactions.

use std::collections::HashMap;
use std::sync::LazyLock;

use emojis::{Emoji, Group};
use maud::{Html, html};
use peer_messaging::search::fold;
use telegraph_interface::text::language::{Language, t};

use crate::view::widgets::popup;

/// Maximum number of emoji that a search shows.
const HITS: usize = 120;
/// Signs of the groups, in the order of Unicode.
const GROUPS: [&str; 9] = ["😀", "👋", "🐻", "🍎", "🚗", "⚽", "💡", "🔣", "🏁"];
const TONES: [&str; 6] = ["✋", "✋🏻", "✋🏼", "✋🏽", "✋🏾", "✋🏿"];

/// Name and keywords of each emoji.
type Words = HashMap<&'static str, (&'static str, &'static str)>;

/// The Spanish table also decides which emoji are offered. Many fonts lack newer ones.
static SPANISH: LazyLock<Words> = LazyLock::new(|| table(include_str!("../../emoji/es.tsv")));
static ENGLISH: LazyLock<Words> = LazyLock::new(|| table(include_str!("../../emoji/en.tsv")));

fn table(text: &'static str) -> Words {
    let parse = |line: &'static str| {
        let (emoji, words) = line.split_once('\t')?;
        Some((emojis::get(emoji)?.as_str(), words.split_once('\t').unwrap_or((words, ""))))
    };
    text.lines().filter_map(parse).collect()
}

/// Returns the picker of a reaction to the message `at`, or else that of the composer.
pub(super) fn picker(at: Option<u64>, tone: usize) -> Html {
    let content = html! { div #picker .stack data-at=[at] {
        form .row data-do="firstEmoji" {
            input #emoji-query autocomplete="off" autofocus
                aria-label=(t!("ui-find-emoji")) placeholder=(t!("ui-find-emoji"));
            select #tone data-preference="tone" aria-label=(t!("ui-skin-tone")) {
                @for (index, hand) in TONES.iter().enumerate() { option value=(index) { (hand) } }
            }
        }
        div #groups .emoji data-roving="button" {
            @for (index, sign) in GROUPS.iter().enumerate() {
                @let name = t!("ui-emoji-group", count = index);
                button data-do="emojiGroup" data-group=(index) aria-pressed=(index == 0)
                    aria-label=(name) title=(name) tabindex=[(index > 0).then_some(-1)] { (sign) }
            }
        }
        (grid("", 0, tone))
    } };
    popup(&t!("ui-emoji"), content)
}

/// Returns the emoji that match a query, or without one those of a group.
pub(super) fn grid(query: &str, group: usize, tone: usize) -> Html {
    let found = match query.trim() {
        "" => offered().filter(|it| Some(it.group()) == Group::iter().nth(group)).collect(),
        query => search(query),
    };
    html! { div #emoji-grid .emoji data-roving="button" {
        @for (index, emoji) in found.iter().enumerate() {
            @let toned = emoji.skin_tones().and_then(|mut all| all.nth(tone)).unwrap_or(emoji);
            button data-do="pick" aria-label=(name(emoji)) title=(name(emoji))
                tabindex=[(index > 0).then_some(-1)] { (toned.as_str()) }
        }
        @if found.is_empty() { p .empty role="status" { (t!("ui-no-emoji")) } }
    } }
}

fn offered() -> impl Iterator<Item = &'static Emoji> {
    emojis::iter().filter(|it| SPANISH.contains_key(it.as_str()))
}

fn name(emoji: &'static Emoji) -> &'static str {
    let spanish = SPANISH.get(emoji.as_str()).filter(|_| Language::current() == Language::Spanish);
    spanish.map_or(emoji.name(), |it| it.0)
}

/// Finds by the beginnings of words. An exact match comes first, then those of whole words.
fn search(query: &str) -> Vec<&'static Emoji> {
    let (wanted, is_spanish) = (words(query), Language::current() == Language::Spanish);
    let exact = emojis::get(query).or(emojis::get_by_shortcode(&fold(query.trim_matches(':'))));
    let table = if is_spanish { &SPANISH } else { &ENGLISH };
    let words_of = |emoji: &'static Emoji| {
        let keywords = table.get(emoji.as_str()).map_or("", |it| it.1);
        Vec::from_iter(emoji.shortcodes().chain([name(emoji), keywords]).flat_map(words))
    };
    let matches = |emoji: &&'static Emoji| {
        let all = words_of(emoji);
        wanted.iter().all(|start| all.iter().any(|it| it.starts_with(start)))
    };
    let mut found: Vec<_> =
        offered().filter(|it| !wanted.is_empty() && Some(*it) != exact).filter(matches).collect();
    found.sort_by_cached_key(|it| {
        let all = words_of(it);
        (words(name(it)) != wanted, !wanted.iter().all(|word| all.contains(word)))
    });
    exact.into_iter().chain(found).take(HITS).collect()
}

fn words(text: &str) -> Vec<String> {
    let folded = fold(text);
    let words = folded.split(|it: char| !it.is_alphanumeric());
    words.filter(|it| !it.is_empty()).map(Into::into).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn emoji_are_found_by_name_short_code_and_themselves() {
        for (query, first) in [("Thumbs U", "👍"), (":+1:", "👍"), ("🦊", "🦊"), ("spain", "🇪🇸")]
        {
            assert_eq!(search(query)[0].as_str(), first);
        }
        assert!(search("<qq>").is_empty() && search("?").is_empty());
        assert!(grid("+1", 0, 3).into_string().contains("👍🏽"));
        assert!(offered().count() > 1800 && offered().any(|it| it.as_str() == "❤️"));
    }
}
