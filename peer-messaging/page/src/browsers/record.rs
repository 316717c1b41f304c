//! What is stored about one browser.

use serde::{Deserialize, Serialize};
use telegraph_proto::rest::Secret;
use telegraph_sdk::internal::unix_ms;

/// Paired browser, or link that waits for one. This is stored as JSON: only add, with defaults.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Browser {
    /// Name that it was given with its link.
    pub name: String,
    /// Account for which it was paired. It has no access to a later one in the same profile.
    pub username: String,
    /// False until the link is used.
    pub paired: bool,
    /// Time at which the link was made.
    pub created_unix_ms: u64,
    /// Time of its last request, to within a minute.
    pub last_used_unix_ms: Option<u64>,
    /// Number of attempts to unlock it since the last that succeeded.
    pub failed_attempts: u32,
    /// Time of the last attempt; 0 before the first.
    pub last_attempt_unix_ms: u64,
    /// Time without input after which it locks, if it has chosen one; 0 for never.
    pub lock_after_seconds: Option<u32>,
    /// Number of further attempts since then whose password could not be checked.
    #[serde(default)]
    pub unchecked_attempts: u32,
    /// Name of the browser that has made its link, unless the host did.
    pub paired_by: Option<String>,
    /// Reason why its last notification was not taken, or why its subscription has ended.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub push_problem: Option<String>,
    /// For a link, the id of the key that it has issued, which may not have reached the browser.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) issued: Option<String>,
    /// Ids of the browsers through which it was paired. The one that has made its link is last.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) ancestors: Vec<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) enrolment: Option<Enrolment>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) push: Option<Subscription>,
}

/// Right of a link to create the account of an empty profile.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Enrolment {
    /// Invitation link, which leads to the managers.
    pub(crate) invitation: Secret,
    /// Whether an account in the profile may come from this link, which can then finish it.
    pub(crate) has_begun: bool,
}

/// Address at a push service that wakes a browser.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Subscription {
    pub(crate) endpoint: Secret,
    pub(crate) keys: PushKeys,
    /// Time before which the service wants no further request.
    pub(crate) paused_until_unix_ms: u64,
    /// Reason why the last notification was not taken.
    pub(crate) problem: Option<String>,
    /// Number of the newest message that was waiting when the browser was last notified.
    #[serde(default)]
    pub(crate) announced: u64,
}

/// Public key and authentication secret of a browser (RFC 8291), in base64url.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct PushKeys {
    pub(crate) p256dh: String,
    pub(crate) auth: Secret,
}

impl Browser {
    pub(super) fn link(name: &str, username: String) -> Self {
        Self {
            name: name.into(),
            username,
            paired: false,
            created_unix_ms: unix_ms(),
            last_used_unix_ms: None,
            failed_attempts: 0,
            last_attempt_unix_ms: 0,
            lock_after_seconds: None,
            unchecked_attempts: 0,
            paired_by: None,
            push_problem: None,
            issued: None,
            ancestors: Vec::new(),
            enrolment: None,
            push: None,
        }
    }

    /// On disk, `push_problem` has only the reason for the end of a subscription.
    pub(crate) fn last_push_problem(&self) -> Option<String> {
        self.push.as_ref().map_or(&self.push_problem, |it| &it.problem).clone()
    }

    pub(super) fn without_secrets(self) -> Self {
        let push_problem = self.last_push_problem();
        Self { push_problem, ancestors: Vec::new(), enrolment: None, push: None, ..self }
    }

    pub(super) fn is_called(&self, name: &str) -> bool {
        self.name.to_lowercase() == name.trim().to_lowercase()
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    /// A renamed field would silently get its default.
    #[test]
    fn every_stored_field_is_read() {
        let stored = json!({
            "name": "tablet", "username": "alice", "paired": true, "created_unix_ms": 1,
            "last_used_unix_ms": 2, "failed_attempts": 3, "last_attempt_unix_ms": 4,
            "lock_after_seconds": 5, "unchecked_attempts": 6, "paired_by": "phone",
            "ancestors": ["a1"], "enrolment": { "invitation": "link", "has_begun": true },
            "push_problem": "gone", "issued": "b2",
            "push": {
                "endpoint": "https://push.test", "keys": { "p256dh": "key", "auth": "secret" },
                "paused_until_unix_ms": 7, "problem": "busy", "announced": 8
            }
        });
        assert_eq!(json!(Browser::deserialize(&stored).unwrap()), stored);
    }
}
