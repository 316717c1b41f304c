//! A change as one line of JSON, for the feed and for `log`.

use raft_core::Position;
use raft_core::command::TypedAppliedCommand;
use serde::Serialize;

#[derive(Serialize)]
struct Change<C, R> {
    position: String,
    time_unix_ms: u64,
    command: C,
    #[serde(skip_serializing_if = "Option::is_none")]
    reply: Option<R>,
}

pub fn of_change(
    change: &TypedAppliedCommand<impl Serialize, impl Serialize>,
) -> serde_json::Result<String> {
    let TypedAppliedCommand { position, time_unix_ms, command, reply, .. } = change;
    // A reply that JSON cannot express must not end all feeds.
    of_command(*position, *time_unix_ms, command, reply.as_ref())
        .or_else(|_| of_command(*position, *time_unix_ms, command, None::<()>))
}

pub(crate) fn of_command(
    position: Position,
    time_unix_ms: u64,
    command: impl Serialize,
    reply: Option<impl Serialize>,
) -> serde_json::Result<String> {
    let change = Change { position: position.to_string(), time_unix_ms, command, reply };
    serde_json::to_string(&change).map(within_one_line)
}

/// Removes from JSON text all that some reader takes for the end of a line. Raw JSON from a caller
/// can have the first two between its tokens, and the others occur only within strings.
pub fn within_one_line(json: String) -> String {
    let breaks = [
        ('\n', " "),
        ('\r', " "),
        ('\u{85}', "\\u0085"),
        ('\u{2028}', "\\u2028"),
        ('\u{2029}', "\\u2029"),
    ];
    breaks.into_iter().fold(json, |json, (old, new)| match json.contains(old) {
        true => json.replace(old, new),
        false => json,
    })
}
