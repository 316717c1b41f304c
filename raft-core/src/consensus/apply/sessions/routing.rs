//! Decides whether a command belongs to the table of sessions or to that of keys.

use raft_core_wire::position::Position;
use raft_core_wire::request;
use telegraph_proto::raft as proto;

use crate::consensus::apply::sessions::{SessionDecision, SessionStamp, Sessions};
use crate::consensus::outcome::SessionRejection;
use crate::types::release::RULES;

impl Sessions {
    /// Returns whether entries are applied by the rules of 0.1.2.
    pub(crate) fn has_new_rules(&self) -> bool {
        self.keys.as_ref().is_some_and(|keys| keys.outages_ms().is_some())
    }

    pub(crate) fn enable_new_rules(&mut self) {
        self.keys.get_or_insert_default().enable_new_rules();
    }

    pub(crate) fn add_outage(&mut self, length_ms: u64) {
        self.keys.iter_mut().for_each(|keys| keys.add_outage(length_ms));
    }

    /// Compares the request of a repeated key with the first one, if their hashes allow that.
    pub(crate) fn is_same_request(&self, stamp: SessionStamp, hash: Option<u64>) -> Option<bool> {
        request::compare_hashes(self.keys.as_ref()?.request_of(&stamp.client)?, hash?)
    }

    /// Decides about a command that concerns the table of keys. Returns `None` for all others, and
    /// always until limits were set. If the command is applied, its reply is the batch's `nth`.
    pub(crate) fn admit_key(
        &mut self,
        at: Position,
        time_unix_ms: u64,
        (stamp, wire): (SessionStamp, &proto::Session),
        nth: usize,
    ) -> Option<SessionDecision> {
        if wire.enables_rules == RULES {
            self.enable_new_rules();
            return Some(SessionDecision::Open(false));
        }
        if let Some(limits) = wire.key_limits {
            self.keys.get_or_insert_default().set_limits(limits);
            return Some(SessionDecision::Open(false));
        }
        // An older client repeats a key without marking it.
        let keys = self.keys.as_ref().filter(|_| stamp.sequence <= 1)?;
        if stamp.sequence == 0 {
            return wire.is_key.then_some(SessionDecision::Open(false));
        }
        if let Some((first, reply)) = keys.find(&stamp.client) {
            return Some(SessionDecision::Replay(first, reply));
        }
        // The key may have come from such a client, or before limits were set.
        let session = self.open.get(&stamp.client);
        if !wire.is_key || session.is_some_and(|it| !self.expired(&it.head, time_unix_ms)) {
            return None;
        }
        self.sweep(time_unix_ms);
        Some(
            match self.keys.as_mut()?.add(stamp.client, wire.request_hash, at, time_unix_ms, nth) {
                true => SessionDecision::Apply,
                false => SessionDecision::Refuse(SessionRejection::Crowded),
            },
        )
    }
}
