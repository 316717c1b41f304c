//! Completion of the word before the cursor.

use std::fs;

use clap::{Arg, ValueHint};
use telegraph_sdk::internal::local_file::parse_path;
use unicode_segmentation::UnicodeSegmentation;

use crate::commands::typed_line::grammar::{
    Place, Word, commands, names_person, open_quote, split, whole_path,
};
use crate::text::escape::on_one_line;

/// Number of entries that are read in a folder. Keys wait meanwhile.
const MAX_ENTRIES: usize = 100_000;

/// Result of a completion.
#[derive(Debug)]
pub struct Completion {
    /// Byte from which `text` replaces what was typed.
    pub start: usize,
    pub text: String,
    /// Candidates, safe for a terminal, unless the only one was taken.
    pub candidates: Vec<String>,
}

#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Candidate {
    word: String,
    shown: String,
    /// Replacement of the word once it is chosen.
    emoji: Option<&'static str>,
}

/// Returns `true` if the text before the cursor is a command, or ends in a name after `@`.
pub fn is_completable(typed: &str) -> bool {
    command(typed).is_some() || last_word(typed).starts_with('@')
}

/// Completes such a text, given the usernames.
pub fn complete(typed: &str, names: &[String]) -> Completion {
    let (start, word, all) = match command(typed).map(|line| in_command(line, names)) {
        Some((word, all)) => (word.span.start + 1, word.text, all),
        None => {
            let word = last_word(typed);
            (typed.len() - word.len(), word.into(), people(word, names))
        }
    };
    let all = matching(&word, all);
    // A name with control characters is shown, escaped, and never typed.
    let is_typeable = |text: &str| on_one_line(text) == text && !text.contains('\u{fffd}');
    if let [only] = &all[..]
        && is_typeable(&only.word)
    {
        let text = spell(only.emoji.unwrap_or(&only.word), !only.word.ends_with('/'));
        return Completion { start, text, candidates: Vec::new() };
    }
    let shared = all.iter().map(|it| &*it.word).reduce(shared_beginning).unwrap_or_default();
    let is_longer = shared.len() > word.len() && is_typeable(shared);
    let text = if is_longer { spell(shared, false) } else { typed[start..].into() };
    let candidates = all.iter().map(|it| on_one_line(&it.shown)).collect();
    Completion { start, text, candidates }
}

fn command(typed: &str) -> Option<&str> {
    typed.strip_prefix('/').filter(|it| !it.starts_with('/'))
}

fn last_word(typed: &str) -> &str {
    typed.rsplit(|it: char| it.is_whitespace() || "(¿¡".contains(it)).next().unwrap_or_default()
}

/// Returns the last word of a command, and all that may stand in its place.
fn in_command(line: &str, names: &[String]) -> (Word, Vec<Candidate>) {
    if let Some((name, rest)) = line.split_once(' ')
        && name.eq_ignore_ascii_case("file")
    {
        let rest = rest.trim_start();
        let word = Word { text: whole_path(rest), span: line.len() - rest.len()..line.len() };
        let all = paths(&word.text);
        return (word, all);
    }
    let (mut words, commands) = (split(line), commands());
    let empty = Word { text: String::new(), span: line.len()..line.len() };
    let word = words.pop_if(|it| it.span.end == line.len()).unwrap_or(empty);
    let all = at(&Place::after(&words, &commands), &word.text, names);
    (word, all)
}

fn at(place: &Place<'_>, word: &str, names: &[String]) -> Vec<Candidate> {
    let Place { command, given, .. } = *place;
    if let Some(flag) = place.flag {
        return values(flag, word, names);
    }
    if command.has_subcommands() && given == 0 && !word.starts_with('-') {
        let all = command.get_subcommands().filter(|it| !it.is_hide_set());
        return plain(all.flat_map(|it| it.get_visible_aliases().chain([it.get_name()])));
    }
    let positional = |index| {
        let found = command.get_positionals().nth(index);
        matching(word, found.map(|it| values(it, word, names)).unwrap_or_default())
    };
    let flags = command.get_arguments().filter(|it| !it.is_hide_set()).filter_map(Arg::get_long);
    let is_full = given >= command.get_positionals().count();
    if word.starts_with("--") || word == "-" || (is_full && word.is_empty()) {
        return plain(flags.map(|it| format!("--{it}")));
    }
    let mut all = if word.starts_with('@') { people(word, names) } else { Vec::new() };
    // The person may be left out.
    if given == 0 && place.lacks_person() {
        all.extend(positional(1));
    }
    if all.is_empty() || !word.is_empty() {
        all.extend(positional(given));
    }
    all
}

fn values(argument: &Arg, word: &str, names: &[String]) -> Vec<Candidate> {
    let name = argument.get_value_names().and_then(<[_]>::first).map_or("", |it| it.as_str());
    match argument.get_value_hint() {
        ValueHint::AnyPath | ValueHint::FilePath | ValueHint::DirPath => paths(word),
        _ if names_person(argument) => people(word, names),
        _ if argument.get_id() == "emoji" => short_codes(word),
        _ if name.contains('|') => plain(name.split('|')),
        _ => plain(argument.get_possible_values().iter().map(|it| it.get_name())),
    }
}

fn plain(words: impl Iterator<Item: ToString>) -> Vec<Candidate> {
    words.map(|it| Candidate { word: it.to_string(), shown: it.to_string(), emoji: None }).collect()
}

fn people(word: &str, names: &[String]) -> Vec<Candidate> {
    let sign = if word.starts_with('@') { "@" } else { "" };
    plain(names.iter().map(|it| format!("{sign}{it}")))
}

fn short_codes(word: &str) -> Vec<Candidate> {
    let sign = if word.starts_with(':') { ":" } else { "" };
    let codes = emojis::iter().flat_map(|it| it.shortcodes().map(move |code| (it.as_str(), code)));
    let candidate = |(emoji, code)| Candidate {
        word: format!("{sign}{code}:"),
        shown: format!("{emoji} :{code}:"),
        emoji: Some(emoji),
    };
    codes.map(candidate).collect()
}

fn paths(word: &str) -> Vec<Candidate> {
    if ["~", ".."].contains(&word) || word.ends_with("/..") {
        return plain([format!("{word}/")].into_iter());
    }
    let (folder, begun) = word.split_at(word.rfind('/').map_or(0, |it| it + 1));
    let entries = parse_path(&format!("{folder}.")).and_then(fs::read_dir);
    let candidate = |entry: fs::DirEntry| {
        let (name, kind) = (entry.file_name(), entry.file_type().ok()?);
        let is_folder = kind.is_dir() || (kind.is_symlink() && entry.path().is_dir());
        let shown = format!("{}{}", name.display(), if is_folder { "/" } else { "" });
        // These would be read as a flag, and as the home folder.
        let is_special = folder.is_empty() && (shown.starts_with('-') || shown == "~/");
        let word = format!("{}{shown}", if is_special { "./" } else { folder });
        let is_hidden = shown.starts_with('.') && !begun.starts_with('.');
        (!is_hidden).then_some(Candidate { word, shown, emoji: None })
    };
    entries.into_iter().flatten().take(MAX_ENTRIES).flatten().filter_map(candidate).collect()
}

/// Keeps the candidates that begin with a word; if none does, also those in another case.
fn matching(word: &str, mut all: Vec<Candidate>) -> Vec<Candidate> {
    let begins = |it: &str, word: &str| {
        it.starts_with(word) || it.trim_start_matches("./").starts_with(word)
    };
    if all.iter().any(|it| begins(&it.word, word)) {
        all.retain(|it| begins(&it.word, word));
    } else {
        all.retain(|it| begins(&it.word.to_lowercase(), &word.to_lowercase()));
    }
    all.sort();
    all.dedup();
    all
}

fn shared_beginning<'a>(one: &'a str, other: &'a str) -> &'a str {
    let pairs = one.graphemes(true).zip(other.graphemes(true));
    &one[..pairs.take_while(|(a, b)| a == b).map(|it| it.0.len()).sum()]
}

/// Returns a word as it has to be typed.
fn spell(word: &str, is_whole: bool) -> String {
    match (word.contains(|it: char| it.is_whitespace() || "\"'".contains(it)), is_whole) {
        (true, true) => open_quote(word) + "\" ",
        (true, false) => open_quote(word),
        (false, true) => format!("{word} "),
        (false, false) => word.into(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::commands::typed_line::TypedLine;
    use crate::commands::typed_line::implied::spell_out;

    fn tab(typed: &str) -> (String, String) {
        let it = complete(typed, &["bob", "bonnie", "carol", "bob"].map(Into::into));
        assert!(is_completable(typed));
        (format!("{}{}", &typed[..it.start], it.text), it.candidates.join(" "))
    }

    #[test]
    fn a_word_grows_as_far_as_it_is_certain() {
        for (typed, line, candidates) in [
            ("/VER", "/verify ", ""),
            ("/fi", "/file", "file files"),
            ("/files s", "/files s", "save send show"),
            ("/files res", "/files resume ", ""),
            ("/verify --co", "/verify --confirm ", ""),
            ("/conversation --mute ", "/conversation --mute o", "off on"),
            ("/to b", "/to bo", "bob bonnie"),
            ("/block @c", "/block @carol ", ""),
            ("/search x --with c", "/search x --with carol ", ""),
            ("sí,\n¿@C", "sí,\n¿@carol ", ""),
            ("/reply 3 ask @c", "/reply 3 ask @carol ", ""),
            ("/react 3 :+", "/react 3 👍 ", ""),
            ("/react 3 :smile:", "/react 3 😄 ", ""),
            ("/react 3 thum", "/react 3 thumbs", "👎 :thumbsdown: 👍 :thumbsup:"),
            ("/file ~", "/file ~/", ""),
            ("/nothing ve", "/nothing ve", ""),
        ] {
            assert_eq!(tab(typed), (line.into(), candidates.into()));
        }
        assert!(["", "a@b", "//fi", "@bob hi"].iter().all(|it| !is_completable(it)));
    }

    #[test]
    fn a_completed_path_is_parsed_as_that_file() {
        let root = tempfile::tempdir().unwrap();
        let folder = root.path().join("mis años");
        fs::create_dir(&folder).unwrap();
        for name in ["a b ", "\"", "x\" --caption \"y", "'q'", "-rf", "e\u{301}ñ", "$(id)\\"] {
            let path = folder.join(name);
            fs::write(&path, "").unwrap();
            for command in ["/file", "/files send", "/files send bob", "/files save 3"] {
                let line = tab(&tab(&format!("{command} {}/M", root.path().display())).0).0;
                let line = spell_out(&line, "bob");
                let TypedLine::Perform(request) = TypedLine::parse(&line) else { panic!("{line}") };
                assert!(format!("{request:?}").contains(&format!("path: {path:?}")), "{line}");
            }
            fs::remove_file(path).unwrap();
        }
    }
}
