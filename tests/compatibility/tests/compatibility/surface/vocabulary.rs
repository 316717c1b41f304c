//! Names that programs print or read only on rare occasions or at a terminal, found in the sources.
//!
//! The file that has a name does not matter. If code comes to spell one in another way, its pattern
//! here follows, and the record stays.

use regex::Regex;

use crate::surface::facts::{Facts, assert_edits};
use crate::surface::sources::{Source, arguments, literal};

/// Pattern for the rest of an arm of a `match`, up to the first text of its value.
const ARM: &str = r#"[^=;"]*=> [{(]*"#;

/// Subject, marker, and the pattern of the code between the marker and a name in quotes.
const NAMES: [(&str, &str, &str); 10] = [
    ("value event", "event: ", ""),
    ("value event", "ClientEvent::", ARM),
    ("value event", "StoreHealth::", ARM),
    ("value event", "UpdateKind::", ARM),
    ("value stage", "DeliveryStage::", ARM),
    ("value stage", "stage: ", ""),
    ("value standing", "ContactStanding::", ARM),
    ("value transfer.state", "TransferState::", ARM),
    ("setting keys.toml", "(Action::", "[A-Za-z]+, ?"),
    ("variable", "env::var", r"(?:_os)?\("),
];

/// Subject and marker of the names in the lines of `raft-core`.
const TOOL_NAMES: [(&str, &str); 5] = [
    ("value raft-core kind", "Line::new("),
    ("value raft-core kind", "at("),
    ("key raft-core", ".plain("),
    ("key raft-core", ".maybe("),
    ("key raft-core", ".text("),
];

pub(super) fn scan(sources: &[Source]) -> Facts {
    let mut facts = Facts::default();
    let after = |marker| sources.iter().flat_map(move |source| source.after(marker));
    for (subject, marker, between) in NAMES {
        let pattern = Regex::new(&format!(r#"^{between}"([A-Za-z0-9_-]+)""#)).unwrap();
        facts
            .add(subject, after(marker).filter_map(|it| Some(pattern.captures(it)?[1].to_owned())));
    }
    for source in sources.iter().filter(|it| it.module.starts_with("raft_core::tools")) {
        for (subject, marker) in TOOL_NAMES {
            facts.add(subject, source.after(marker).filter_map(literal));
        }
    }
    // Errors and confirmations of the client, with the keys of their `arguments`.
    for phrase in after("phrase!(").map(arguments) {
        if let Some(code) = literal(phrase[0]) {
            let keys = phrase[1..].iter().filter_map(|it| it.split(' ').next());
            facts.add(
                &format!("code {code}"),
                keys.map(|key| format!("arguments.{key}")).chain(["code".into()]),
            );
        }
    }
    // Events of `run --json`, which no schema describes.
    for fields in after("json!({").map(arguments) {
        if let Some(event) = fields.iter().find_map(|it| literal(it.strip_prefix("\"event\":")?)) {
            facts.add(&format!("key event {event}"), fields.into_iter().filter_map(literal));
        }
    }
    facts
}

#[test]
fn a_lost_code_event_or_name_of_a_key_binding_fails() {
    let code = r#"
        phrase!("error-file", path = show(a, b));
        ClientEvent::Away { why } => {
            ("managers-away", text)
        }
        json!({ "event": "missed", "count": 1 });
        (Action::Quit, "quit", "ctrl+c");"#;
    assert_edits(
        code,
        |code| scan(&[Source::new("any", code)]),
        &[
            ["path =", "new,\npath =", ""],
            ["error-file", "error-path", "lost code error-file: arguments.path code"],
            ["path =", "file =", "lost code error-file: arguments.path"],
            ["managers-away", "away", "lost value event: managers-away"],
            ["count", "number", "lost key event missed: count"],
            ["(Action", "// (Action", "lost setting keys.toml: quit"],
        ],
    );
}
