//! Parser for typed lines.

pub mod completion;
mod grammar;
pub mod implied;

use clap::FromArgMatches;
use clap::error::ErrorKind;

use crate::commands::Request;
use crate::commands::arguments::MessageRef;
use crate::commands::conversations::Timer;
use crate::commands::history::{HistoryPage, Read};
use crate::commands::messages::Edit;
use crate::text::help;
use crate::text::language::{Language, t};
use crate::text::time::parse_duration;

/// Number of messages that `/read` shows.
const READ_LIMIT: u32 = 10;

/// Commands of `telegraph` that cannot be typed after a slash. Most ask for a secret, or need the
/// profile for themselves.
const COMMAND_LINE_ONLY: [&str; 21] = [
    "backup",
    "browsers",
    "chat",
    "completions",
    "config",
    "delete-account",
    "events",
    "export",
    "import",
    "login",
    "man",
    "passwd",
    "recover",
    "register",
    "rest-body",
    "restore",
    "run",
    "schema",
    "send",
    "sessions",
    "web",
];

/// A typed line.
#[derive(Debug, PartialEq)]
pub enum TypedLine<'a> {
    /// Blank.
    Empty,
    Quit,
    Help,
    /// Request of the local interface.
    Perform(Request),
    /// Number of the message to be answered, and the answer.
    Reply(u64, &'a str),
    /// Recipient of the following lines, or `None`. The name is not checked yet.
    SetRecipient(Option<&'a str>),
    /// Message to the current recipient.
    Send(&'a str),
    /// Recipient and text of a single message.
    SendTo(&'a str, &'a str),
    /// Neither a command nor a message, with the reason.
    Invalid(String),
}

impl<'a> TypedLine<'a> {
    /// Parses a line. Only its beginning distinguishes commands from messages: a message may begin
    /// with any word.
    pub fn parse(typed: &'a str) -> Self {
        // Files, and text copied from them, end with a newline.
        let typed = typed.strip_suffix('\n').unwrap_or(typed);
        if typed.trim().is_empty() {
            return Self::Empty;
        }
        let mut rest = typed.chars();
        match (rest.next(), rest.clone().next()) {
            (Some('/'), Some('/')) | (Some('@'), Some('@')) => Self::Send(rest.as_str()),
            (Some('/'), _) => Self::parse_slash(rest.as_str()),
            (Some('@'), _) => match rest.as_str().split_once(char::is_whitespace) {
                Some((name, text)) if !name.is_empty() && !text.trim().is_empty() => {
                    Self::SendTo(name, text)
                }
                _ => Self::Invalid(t!("typed-at")),
            },
            _ => Self::Send(typed),
        }
    }

    fn parse_slash(typed: &'a str) -> Self {
        let (name, rest) = typed.split_once(char::is_whitespace).unwrap_or((typed, ""));
        let rest = Some(rest.trim()).filter(|rest| !rest.is_empty());
        let about = rest.and_then(|rest| rest.split_once(char::is_whitespace));
        let about = about.and_then(|(message, text)| Some((message.parse().ok()?, text)));
        let name = &*name.to_ascii_lowercase();
        match (name, rest, about) {
            ("quit" | "q", None, _) => Self::Quit,
            ("help" | "h" | "?", ..) => Self::Help,
            ("quit" | "q", ..) => Self::Invalid(t!("typed-alone", name)),
            ("to", ..) => Self::SetRecipient(rest.map(raft_core_base::input::name)),
            ("timer", Some(rest), _) if let Some(timer) = parse_timer(rest) => Self::Perform(timer),
            ("read", Some(rest), _) if rest.starts_with('-') || rest.contains(' ') => {
                Self::Invalid(t!("typed-read"))
            }
            ("read", ..) => Self::Perform(Request::Read(Read {
                with: rest.map(Into::into),
                page: HistoryPage::Next,
                limit: Some(READ_LIMIT),
                by_time: Some(true),
            })),
            ("reply", _, Some((MessageRef::Number(number), text))) => Self::Reply(number, text),
            ("edit", _, Some((message, text))) => {
                Self::Perform(Edit { message, text: text.into(), markdown: false }.into())
            }
            ("reply" | "edit", ..) => Self::Invalid(t!("typed-about", name)),
            _ if COMMAND_LINE_ONLY.contains(&name) => Self::Invalid(t!("typed-elsewhere", name)),
            _ => parse_request(name, rest.unwrap_or_default())
                .map_or_else(Self::Invalid, Self::Perform),
        }
    }
}

/// Splits a typed line into arguments. Double quotes join words; within them, two stand for one.
pub fn words(line: &str) -> impl Iterator<Item = String> {
    grammar::split(line).into_iter().map(|it| it.text)
}

/// Parses a name and a duration, which may have spaces without being quoted.
fn parse_timer(arguments: &str) -> Option<Request> {
    let (name, time) = arguments.split_once(' ').filter(|_| !arguments.starts_with(['-', '"']))?;
    Some(Request::Timer(Timer { username: name.into(), seconds: parse_duration(time).ok()? }))
}

/// Parses a command of `telegraph`.
fn parse_request(name: &str, arguments: &str) -> Result<Request, String> {
    let commands =
        help::translate(raft_core_base::input::any_case(grammar::requests()), Language::current());
    if commands.find_subcommand(name).is_none() {
        return Err(t!("typed-unknown", name));
    }
    let all = ["telegraph", name].map(String::from).into_iter().chain(words(arguments));
    let matches = commands.try_get_matches_from(all);
    matches.and_then(|it| Request::from_arg_matches(&it)).map_err(|error| match error.kind() {
        ErrorKind::DisplayHelp => error.to_string(),
        _ => help::mistake(&error).to_string(),
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::commands::account::Peers;
    use crate::commands::contacts::Block;

    #[test]
    fn the_first_character_tells_a_message_from_a_command() {
        for (typed, expected) in [
            ("", TypedLine::Empty),
            ("  ", TypedLine::Empty),
            ("bob told me", TypedLine::Send("bob told me")),
            ("bob", TypedLine::Send("bob")),
            ("    if x {", TypedLine::Send("    if x {")),
            (" /quit", TypedLine::Send(" /quit")),
            ("two\nlines\n", TypedLine::Send("two\nlines")),
            ("@bob hello there", TypedLine::SendTo("bob", "hello there")),
            ("@bob   code", TypedLine::SendTo("bob", "  code")),
            ("@bob /quit", TypedLine::SendTo("bob", "/quit")),
            ("@ñandú ¿qué?", TypedLine::SendTo("ñandú", "¿qué?")),
            ("@@bob", TypedLine::Send("@bob")),
            ("/to bob", TypedLine::SetRecipient(Some("bob"))),
            ("/to bob smith", TypedLine::SetRecipient(Some("bob smith"))),
            ("/TO @bob ", TypedLine::SetRecipient(Some("bob"))),
            (
                "/timer bob 5 min",
                TypedLine::Perform(Timer { username: "bob".into(), seconds: 300 }.into()),
            ),
            ("/to", TypedLine::SetRecipient(None)),
            ("/peers", TypedLine::Perform(Peers {}.into())),
            ("/block 1a2b3c4d", TypedLine::Perform(Block { whom: Some("1a2b3c4d".into()) }.into())),
            ("/reply #7 -5 \"degrees", TypedLine::Reply(7, "-5 \"degrees")),
            ("/quit", TypedLine::Quit),
            ("/help ", TypedLine::Help),
            ("//etc/passwd", TypedLine::Send("/etc/passwd")),
        ] {
            assert_eq!(TypedLine::parse(typed), expected, "{typed:?}");
        }
    }

    #[test]
    fn what_is_neither_is_answered_and_never_half_done() {
        for typed in [
            "/etc/passwd",
            "/peers carol",
            "/quit now",
            "/accept",
            "/reply 7",
            "/edit x y",
            "/block a b",
            "@bob",
            "@bob  ",
            "@ bob",
            "/",
            "@",
        ] {
            assert!(matches!(TypedLine::parse(typed), TypedLine::Invalid(_)), "{typed:?}");
        }
    }
}
