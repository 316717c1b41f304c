//! Descriptions of the events between this client and the managers.

use std::net::SocketAddr;

use telegraph_sdk::event::ClientEvent;

use crate::text::language::{Phrase, phrase};

/// Returns the name of an event in `--json`, and its text.
pub fn describe(event: &ClientEvent) -> (&'static str, Phrase) {
    match event {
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

fn second_program(address: Option<SocketAddr>, is_newer: bool) -> Phrase {
    let address = address.map_or_else(|| "?".to_owned(), |address| address.to_string());
    match is_newer {
        true => phrase!("second-program-newer", address),
        false => phrase!("second-program-older", address),
    }
}
