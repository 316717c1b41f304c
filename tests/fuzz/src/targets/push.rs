//! A paired browser with its push subscription, or the pause that a push service asks for.

use serde_json::json;
use telegraph_page::fuzzing;

/// The browser's public key in the example of RFC 8291.
const PUSH_KEY: &str =
    "BCVxsr7N_eNgVRqvHtD0zTZsEc6-VV-JvLexhqUzORcxaOzi6-AYWXvTBHm4bjyPjs7Vd8pZGH6SRpkNtoIAiw4";

pub(crate) fn run(bytes: &[u8]) -> bool {
    fuzzing::browser(bytes) || str::from_utf8(bytes).is_ok_and(fuzzing::pause)
}

pub(crate) fn seeds() -> Vec<Vec<u8>> {
    let keys = json!({ "p256dh": PUSH_KEY, "auth": "BTBZMqHH6r4Tts7J_aSIgg" });
    let browsers = ["https://a.test/x?y", "https://w.b.test:443/x"].map(|endpoint| {
        let browser = json!({
            "name": "phone", "username": "alice", "paired": true, "ancestors": ["00"],
            "created_unix_ms": 1, "failed_attempts": 0, "last_attempt_unix_ms": 0,
            "enrolment": { "invitation": "link", "has_begun": false },
            "push": {
                "endpoint": endpoint, "keys": keys, "paused_until_unix_ms": 0, "announced": 1,
            },
            "push_problem": "gone", "issued": "01",
        });
        browser.to_string().into_bytes()
    });
    [browsers, ["120", "Fri, 31 Dec 9999 23:59:59 GMT"].map(Vec::from)].concat()
}
