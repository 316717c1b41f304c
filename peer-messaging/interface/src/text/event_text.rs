//! Descriptions of the events between this client and the managers.

use std::net::SocketAddr;

use telegraph_sdk::event::ClientEvent;
use telegraph_sdk::keys::KeyWarning;
use telegraph_sdk::managers::error::LOST_BY_RESTORE;

use crate::text::ending::with_reason;
use crate::text::language::{Phrase, phrase};

/// Codes of the warnings after a restore, the gravest first. Each says all that the next one does.
const OF_RESTORE: [&str; 3] = ["secrets-restored", "managers-restored", "key-restarted"];

/// Returns the name of an event in `--json`, and its text.
pub fn describe(event: &ClientEvent) -> (&'static str, Phrase) {
    match event {
        ClientEvent::SessionEnded { why, .. } if why == LOST_BY_RESTORE => {
            ("session-ended", phrase!("error-lost-by-restore", why))
        }
        ClientEvent::SecretsRestored => ("secrets-restored", phrase!("secrets-restored")),
        ClientEvent::SessionEnded { why, reason, replaced: true } => {
            ("session-ended", with_reason(phrase!("session-replaced", why), Some(*reason)))
        }
        ClientEvent::SessionEnded { why, reason, replaced: false } => {
            ("session-ended", with_reason(phrase!("session-ended", why), Some(*reason)))
        }
        ClientEvent::ManagersAway { why } => ("managers-away", phrase!("managers-away", why)),
        ClientEvent::FewCompared { username, compared, wanted } => {
            ("few-compared", phrase!("few-compared", username, compared, wanted))
        }
        ClientEvent::AuthorityAdded { fingerprints, .. } => {
            ("authority-added", phrase!("authority-added", fingerprints = fingerprints.join(", ")))
        }
        ClientEvent::KeyWarning(warning) => key_warning(warning),
        ClientEvent::ManagersBack => ("managers-back", phrase!("managers-back")),
        ClientEvent::ManagersRestored => ("managers-restored", phrase!("managers-restored")),
        ClientEvent::NotAnnounced { why } => ("not-announced", phrase!("not-announced", why)),
        ClientEvent::NoAddress => ("no-address", phrase!("no-address")),
        ClientEvent::AddressChanged { address } => {
            ("address-changed", phrase!("address-changed", address))
        }
        ClientEvent::AddressRestored { address, abandoned } => {
            ("address-restored", phrase!("address-restored", abandoned, address))
        }
        ClientEvent::SecondProgram { address, is_newer } => {
            ("second-program", second_program(*address, *is_newer))
        }
        other => ("unknown", phrase!("event-unknown", event = format!("{other:?}"))),
    }
}

/// Keeps only the gravest of the warnings that one restore of the managers causes.
pub(crate) fn merge_restore(warnings: &mut Vec<Phrase>) {
    let rank = |warning: &Phrase| OF_RESTORE.iter().position(|code| *code == warning.code);
    let gravest = warnings.iter().filter_map(rank).min();
    warnings.retain(|it| rank(it).is_none() || rank(it) == gravest);
}

pub(crate) fn key_warning(warning: &KeyWarning) -> (&'static str, Phrase) {
    match warning {
        KeyWarning::Split(None) => ("key-split", phrase!("key-split")),
        KeyWarning::Split(Some(who)) => ("key-split", phrase!("key-split-with", who)),
        KeyWarning::OwnName => ("key-own-name", phrase!("key-own-name")),
        KeyWarning::Unexplained(who) => ("key-unexplained", phrase!("key-unexplained", who)),
        KeyWarning::Stale => ("key-stale", phrase!("key-stale")),
        KeyWarning::TooLarge => ("key-too-large", phrase!("key-too-large")),
        KeyWarning::Restarted => ("key-restarted", phrase!("key-restarted")),
        KeyWarning::WeakRecoveryCode => ("key-weak-code", phrase!("key-weak-code")),
        other => ("unknown", phrase!("event-unknown", event = format!("{other:?}"))),
    }
}

fn second_program(address: Option<SocketAddr>, is_newer: bool) -> Phrase {
    let address = address.map_or_else(|| "?".to_owned(), |address| address.to_string());
    match is_newer {
        true => phrase!("second-program-newer", address),
        false => phrase!("second-program-older", address),
    }
}
