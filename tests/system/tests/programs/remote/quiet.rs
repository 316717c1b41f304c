//! What a page has to download when little or nothing has changed.

use std::io::BufRead;

use serde_json::{Value, json};
use telegraph_system_tests::remote::Host;

use super::http::Caller;

pub(super) fn only_changed_pieces_are_sent(host: &Host, page: &Caller) {
    host.site.ok("alice", &["send", "alice", "pineapple"]);
    let events = page.events();
    let first = page.post("/api/conversation", &json!({ "whom": "alice", "known": [] })).1;
    assert!(first.to_string().contains("pineapple"), "{first}");

    // A draft is not in the journal, so only the digest shows it.
    host.site.ok("alice", &["conversation", "alice", "--draft=mango"]);
    let known = Vec::from_iter(first["pieces"].as_array().unwrap().iter().map(|it| &it["id"]));
    let second = page.post("/api/conversation", &json!({ "whom": "alice", "known": known })).1;
    let sent = second.to_string();
    assert!(sent.contains("mango") && !sent.contains("pineapple"), "{sent}");
    assert_ne!(first["digest"], second["digest"]);

    assert_eq!(page.status("POST /api/survey"), 200);
    let parse = |line: String| line.strip_prefix("data:")?.parse::<Value>().ok();
    let mut events = events.lines().map(Result::unwrap).filter_map(parse).take(50);
    assert!(events.any(|it| it["digests"]["conversation"] == second["digest"]));
}
