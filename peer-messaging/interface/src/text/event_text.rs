//! Descriptions of the events between this client and the managers.

use std::net::SocketAddr;

use telegraph_sdk::event::ClientEvent;
use telegraph_sdk::keys::KeyWarning;
use telegraph_sdk::managers::error::LOST_BY_RESTORE;

use crate::text::language::{Phrase, phrase};

/// Returns the name of an event in `--json`, and its text.
pub fn describe(event: &ClientEvent) -> (&'static str, Phrase) {
    match event {
        ClientEvent::SessionEnded { why, .. } if why == LOST_BY_RESTORE => {
            ("session-ended", ending(why))
        }
        ClientEvent::SecretsRestored => ("secrets-restored", phrase!("secrets-restored")),
        ClientEvent::SessionEnded { why, replaced: true } => {
            ("session-ended", phrase!("session-replaced", why))
        }
        ClientEvent::SessionEnded { why, replaced: false } => {
            ("session-ended", phrase!("session-ended", why))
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

/// Explains the managers' reason for the end of a session, with the next step.
pub(crate) fn ending(why: &str) -> Phrase {
    match why {
        LOST_BY_RESTORE => phrase!("error-lost-by-restore", why),
        _ => phrase!("ui-ended-because", why),
    }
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
