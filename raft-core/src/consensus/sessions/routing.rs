//! Decides whether a command belongs to the table of sessions or to that of keys.

use raft_core_wire::position::Position;
use raft_core_wire::request;
use telegraph_proto::raft as proto;

use crate::consensus::admission::outcome::SessionRejection;
use crate::consensus::sessions::{SessionDecision, Sessions};
use crate::types::entry_kind::{EntryKind, SessionStamp};

impl Sessions {
    /// Returns whether entries are applied by the rules of 0.1.2.
    pub(crate) fn has_new_rules(&self) -> bool {
        self.keys.as_ref().is_some_and(|keys| keys.outages_ms().is_some())
    }

    pub(crate) fn enable_new_rules(&mut self) {
        self.keys.get_or_insert_default().enable_new_rules();
    }

    pub(crate) fn set_key_limits(&mut self, limits: proto::KeyLimits) {
        self.keys.get_or_insert_default().set_limits(limits);
    }

    pub(crate) fn add_outage(&mut self, length_ms: u64) {
        self.keys.iter_mut().for_each(|keys| keys.add_outage(length_ms));
    }

    /// Compares the request of a repeated key with the first one, if their hashes allow that.
    pub(crate) fn is_same_request(&self, kind: EntryKind) -> Option<bool> {
        let EntryKind::Keyed { stamp, request_hash, .. } = kind else { return None };
        request::compare_hashes(self.keys.as_ref()?.request_of(&stamp.client)?, request_hash?)
    }

    /// Decides about an entry that concerns the table of keys. Returns `None` for all others, and
    /// always until limits were set. If a command is applied, its reply is the batch's `nth`.
    pub(crate) fn admit_key(
        &mut self,
        at: Position,
        time_unix_ms: u64,
        kind: EntryKind,
        nth: usize,
    ) -> Option<SessionDecision> {
        let keys = self.keys.as_mut()?;
        if let EntryKind::Keyed { stamp, supersedes: Some(earlier), .. } = kind {
            keys.release(&stamp.client, earlier);
        }

        let replay = |stamp: SessionStamp| {
            keys.find(&stamp.client).map(|(first, reply)| SessionDecision::Replay(first, reply))
        };
        match kind {
            EntryKind::KeyOpening(_) => Some(SessionDecision::Open(false)),
            // An older client repeats a key without marking it.
            EntryKind::InSession(stamp) if stamp.sequence == 1 => replay(stamp),
            EntryKind::Keyed { stamp, request_hash, .. } => {
                replay(stamp).or_else(|| self.add_key(at, time_unix_ms, stamp, request_hash, nth))
            }
            _ => None,
        }
    }

    /// Takes a key that the table lacks. Returns `None` if the key has a session, because it has
    /// come from an older client, or before limits were set.
    fn add_key(
        &mut self,
        at: Position,
        time_unix_ms: u64,
        stamp: SessionStamp,
        request_hash: Option<u64>,
        nth: usize,
    ) -> Option<SessionDecision> {
        let session = self.open.get(&stamp.client);
        if session.is_some_and(|it| !self.expired(&it.head, time_unix_ms)) {
            return None;
        }

        self.sweep(time_unix_ms);
        Some(match self.keys.as_mut()?.add(stamp.client, request_hash, at, time_unix_ms, nth) {
            true => SessionDecision::Apply,
            false => SessionDecision::Refuse(SessionRejection::Crowded),
        })
    }
}
