//! Paths to the peers, as far as this process knows them.

use std::collections::HashMap;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use telegraph_proto::account::AccountId;
use tokio::sync::watch;
use tokio::time::Instant;

use crate::model::reach::{Home, Obstacle, Path};
use crate::transport::connection::Connection;

/// Time for which a direct call shows that its caller can reach us. Firewalls change.
const CALL_VALIDITY: Duration = Duration::from_secs(600);

/// Relays, reverse connections, and the last outcome for each peer.
#[derive(Default)]
pub(crate) struct Paths {
    pub(crate) relays: watch::Sender<Option<telegraph_circuit::Client>>,
    pub(crate) homes: watch::Sender<Vec<Home>>,
    /// Connections that peers have opened for our calls to them.
    pub(crate) reverse: watch::Sender<HashMap<AccountId, Connection>>,
    /// Changes with our addresses. Connections from the old ones may be dead unnoticed.
    pub(crate) moved: watch::Sender<()>,
    /// Only for peers in the store, because keys cost nothing.
    notes: Mutex<HashMap<AccountId, Note>>,
}

#[derive(Default)]
struct Note {
    outcome: Option<Result<Path, Obstacle>>,
    is_online: Option<bool>,
    /// Time of the last direct call, and sequence number of the peer's addresses then.
    called: Option<(Instant, u64)>,
}

impl Paths {
    pub(crate) fn outcome(&self, peer: &AccountId) -> Option<Result<Path, Obstacle>> {
        let notes = self.notes();
        let note = notes.get(peer)?;
        Some(note.outcome?.map_err(|obstacle| match (note.is_online, obstacle) {
            (Some(false), _) | (None, Obstacle::NoRelay | Obstacle::NotAtRelay) => Obstacle::Away,
            _ => obstacle,
        }))
    }

    /// Returns the peers that no relay has rung at the last attempt.
    pub(crate) fn lacking_relay(&self) -> Vec<AccountId> {
        let lacks =
            |note: &Note| matches!(note.outcome, Some(Err(it)) if it != Obstacle::NotAtRelay);
        self.notes().iter().filter(|(_, note)| lacks(note)).map(|(peer, _)| *peer).collect()
    }

    pub(crate) fn record(&self, peer: AccountId, outcome: Result<Path, Obstacle>) {
        self.notes().entry(peer).or_default().outcome = Some(outcome);
    }

    /// Records what the directory says.
    pub(crate) fn record_presence(&self, peer: AccountId, is_online: bool) {
        self.notes().entry(peer).or_default().is_online = Some(is_online);
    }

    /// Records that a peer has connected to our listener.
    pub(crate) fn record_call(&self, peer: AccountId, address_sequence: u64) {
        self.notes().entry(peer).or_default().called = Some((Instant::now(), address_sequence));
    }

    pub(crate) fn has_called(&self, peer: &AccountId, address_sequence: u64) -> bool {
        let called = self.notes().get(peer).and_then(|note| note.called);
        called.is_some_and(|(at, then)| then == address_sequence && at.elapsed() < CALL_VALIDITY)
    }

    /// Records that our addresses have changed.
    pub(crate) fn record_move(&self) {
        self.notes().values_mut().for_each(|note| note.called = None);
        self.moved.send_replace(());
    }

    fn notes(&self) -> MutexGuard<'_, HashMap<AccountId, Note>> {
        self.notes.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
