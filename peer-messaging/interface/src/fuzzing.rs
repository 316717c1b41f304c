//! Entry points for `tests/fuzz`. Each panics if a property is violated, and returns `true` if the
//! input was accepted.

use peer_messaging::Message;
use serde::Serialize;
use serde::de::DeserializeOwned;
pub use telegraph_sdk::internal::fuzzing::{invitation, key_log, password_change, person, problem};

pub use crate::archive::fuzzing::archive;
use crate::commands::history::Messages;
use crate::commands::markdown;
use crate::commands::typed_line::TypedLine;
use crate::commands::{Request, Response};
use crate::response::command_error::CommandError;
use crate::response::row::MessageRow;
use crate::text::escape;
use crate::view::rich_text;

/// Reads a line of the control socket as a request, an error, and a response, which is printed.
pub fn control_line(line: &[u8]) -> bool {
    let response = round_trip::<Response>(line).map(|response| response.text());
    let error = round_trip::<CommandError>(line);
    round_trip::<Request>(line).is_some() || response.is_some() || error.is_some()
}

/// Reads a typed line. A request passes the control socket unchanged.
pub fn typed_line(line: &str) -> bool {
    match TypedLine::parse(line) {
        TypedLine::Perform(request) => {
            let json = serde_json::to_vec(&request).expect("a request is JSON");
            assert_eq!(round_trip(&json), Some(request));
            true
        }
        other => !matches!(other, TypedLine::Invalid(_)),
    }
}

/// Reads the formatting of a typed text, and escapes the text for a terminal.
pub fn text(typed: &str) {
    let message = markdown::parse(typed);
    for span in &message.spans {
        let inside = message.text.get(span.start as usize..span.end as usize);
        assert!(inside.is_some(), "a span is outside of its text");
    }
    check_harmless(&escape::for_terminal(typed, " "));
}

/// Shows a message. Its runs are its text, and it cannot steer a terminal.
pub fn show(message: &Message) {
    let row = MessageRow::from(message);
    let runs = rich_text::runs(&row, "a");
    assert_eq!(runs.iter().map(|run| run.text).collect::<String>(), row.text);
    let page = Messages { messages: vec![row], more_unread: 0, warnings: Vec::new() };
    check_harmless(&Response::Messages(page).text());
}

fn check_harmless(shown: &str) {
    assert!(!shown.contains(|it: char| it.is_control() && it != '\n'), "{shown:?}");
}

fn round_trip<T: Serialize + DeserializeOwned + PartialEq>(json: &[u8]) -> Option<T> {
    let value: T = serde_json::from_slice(json).ok()?;
    let again = serde_json::to_vec(&value).and_then(|json| serde_json::from_slice::<T>(&json));
    assert!(again.is_ok_and(|again| again == value), "a value changes on its way");
    Some(value)
}
