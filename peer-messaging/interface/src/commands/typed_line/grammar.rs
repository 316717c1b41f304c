//! Words of a slash command, and their roles according to the definitions of the commands.

use std::ops::Range;

use clap::{Arg, Command, Subcommand};

use crate::commands::Request;

/// Argument without its quotes, and its bytes in the line with them.
#[derive(Debug)]
pub(super) struct Word {
    pub(super) text: String,
    pub(super) span: Range<usize>,
}

/// Place in the definitions to which some words lead.
#[derive(Debug)]
pub(super) struct Place<'a> {
    pub(super) command: &'a Command,
    /// Byte of the line at which the name of that command ends.
    pub(super) name_end: usize,
    /// Number of positional arguments so far.
    pub(super) given: usize,
    /// Flag whose value comes next.
    pub(super) flag: Option<&'a Arg>,
}

impl<'a> Place<'a> {
    pub(super) fn after(words: &[Word], command: &'a Command) -> Self {
        let (mut it, mut takes_flags) = (Self { command, name_end: 0, given: 0, flag: None }, true);
        for Word { text, span } in words {
            let inner = it.command.find_subcommand(text.to_ascii_lowercase());
            if let (Some(inner), 0) = (inner, it.given) {
                (it.command, it.name_end) = (inner, span.end);
            } else if let (Some(long), true) = (text.strip_prefix("--"), takes_flags) {
                let found = it.command.get_arguments().find(|flag| flag.get_long() == Some(long));
                it.flag = found.filter(|flag| flag.get_action().takes_values());
                takes_flags = !long.is_empty();
            } else if it.flag.take().is_none() {
                it.given += 1;
            }
        }
        it
    }

    /// Returns `true` if the command's first argument is a person, and an argument is missing.
    pub(super) fn lacks_person(&self) -> bool {
        self.command.get_positionals().next().is_some_and(names_person)
            && self.given < self.command.get_positionals().count()
    }
}

pub(super) fn names_person(argument: &Arg) -> bool {
    ["whom", "username", "with", "to"].contains(&argument.get_id().as_str())
}

/// Returns the commands that are requests.
pub(super) fn requests() -> Command {
    Request::augment_subcommands(Command::new("telegraph"))
}

/// Returns the commands of the screen: the requests, and those that are parsed by hand.
pub(super) fn commands() -> Command {
    let about_a_person = ["to", "read"].map(|it| Command::new(it).arg(Arg::new("whom")));
    let others = ["file", "help", "quit", "reply"].map(Command::new);
    let by_hand = about_a_person.into_iter().chain(others).map(|it| it.disable_help_flag(true));
    let mut all = requests().disable_help_subcommand(true).subcommands(by_hand);
    all.build();
    all
}

/// Splits a line. Double quotes join words; within them, two stand for one.
pub(super) fn split(line: &str) -> Vec<Word> {
    let (mut words, mut rest) = (Vec::new(), line.char_indices().peekable());
    while let Some((start, first)) = rest.find(|it| !it.1.is_whitespace()) {
        let mut text = String::new();
        if first == '"' {
            while let Some((_, it)) = rest.next()
                && (it != '"' || rest.next_if(|next| next.1 == '"').is_some())
            {
                text.push(it);
            }
        } else {
            text.push(first);
            while let Some((_, it)) = rest.next_if(|it| it.1 != '"' && !it.1.is_whitespace()) {
                text.push(it);
            }
        }
        words.push(Word { text, span: start..rest.peek().map_or(line.len(), |it| it.0) });
    }
    words
}

/// Returns a text as a word whose quotation is still open.
pub(super) fn open_quote(text: &str) -> String {
    format!("\"{}", text.replace('"', "\"\""))
}

/// Returns the path after `/file`, which needs no quotes, and may have single ones.
pub(super) fn whole_path(rest: &str) -> String {
    match &split(rest)[..] {
        [word] if rest.starts_with('"') => word.text.clone(),
        _ => rest.trim_matches('\'').into(),
    }
}
