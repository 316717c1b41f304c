//! Entry points for `tests/fuzz`.

use telegraph_proto::invitation::frame;
use telegraph_proto::rest;

use crate::account::password_change::PasswordChange;
use crate::client::invitation::link::ClusterLink;
pub use crate::directory::key_log::fuzzing::key_log;
use crate::directory::managers::error::classify;
use crate::directory::person::Person;

/// Verifies a manager's answer about a person.
pub fn person(peer: &rest::Peer, cluster_id: &[u8; 16]) -> bool {
    Person::verify(peer, cluster_id).is_ok()
}

/// Interprets a manager's refusal.
pub fn problem(problem: rest::Problem) {
    classify(problem, None).into_inner().is_lasting();
}

/// Reads bytes as a pasted invitation link, and as the fields behind a right checksum.
pub fn invitation(bytes: &[u8]) -> bool {
    let texts = [String::from_utf8_lossy(bytes).into_owned(), frame(bytes)];
    let Some(link) = texts.iter().find_map(|it| it.parse::<ClusterLink>().ok()) else {
        return false;
    };
    assert!(!link.managers().concat().contains(|it: char| it.is_control() || it == '/'));
    assert_eq!(format!("<{link}> and more").to_uppercase().parse(), Ok(link));
    true
}

/// Reads `password-change.json`. It is stored again unchanged, and a wrong key opens nothing.
#[must_use]
pub fn password_change(bytes: &[u8]) -> bool {
    let Ok(change) = serde_json::from_slice::<PasswordChange>(bytes) else { return false };
    let stored = serde_json::json!(change);
    let again = serde_json::from_value::<PasswordChange>(stored.clone());
    assert!(again.is_ok_and(|again| serde_json::json!(again) == stored));
    assert!(change.vault.open_by_password(&[7; 32]).is_err());
    true
}
