//! Maintains the open sessions, which ensure that a command is applied only once even if it is
//! proposed twice (Raft dissertation §6.3).
//!
//! The sessions are a deterministic part of the replicated state. Each decision depends only on
//! earlier entries, and not on how the entries are divided into batches.
//!
//! - `limits.rs`: size limits of the session table.
//! - `keys.rs`, `routing.rs`: the optional table of idempotency keys. `fill.rs`: gauges of both.
//! - `record.rs`, `stored.rs`: the table as records, stored with the application's state.
//! - `snapshot.rs`: the table at the beginning of a snapshot.

pub(crate) mod fill;
pub(crate) mod keys;
mod limits;
pub(crate) mod record;
mod routing;
pub(crate) mod snapshot;
mod stored;

#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use bytes::Bytes;
use raft_core_wire::position::Position;

use crate::consensus::adapter::wire::Malformed;
use crate::consensus::admission::outcome::SessionRejection;
use crate::consensus::sessions::keys::{KeyChanges, Keys};
use crate::consensus::sessions::limits::{LIMITS, Limits};
use crate::consensus::sessions::record::{ClientId, KeptReply, SessionHead};
use crate::types::entry_kind::SessionStamp;

/// Maximum number of expired sessions removed with one command, so that no transaction has to
/// remove all of them.
const SWEPT_PER_COMMAND: usize = 16;

/// Decision about a command of a session.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum SessionDecision {
    /// The session is open. True if it was already open before this command.
    Open(bool),
    /// The command is new. The state machine applies it, and its reply is stored.
    Apply,
    /// The command was already applied at this position. The reply is `None` if it was too long, or
    /// if the state machine will only produce it with the current batch.
    Replay(Position, Option<Bytes>),
    /// The command is not applied.
    Refuse(SessionRejection),
}

#[derive(Clone, Debug, PartialEq, Eq)]
struct Session {
    head: SessionHead,
    /// Replies, sorted by sequence number.
    replies: VecDeque<StoredReply>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
struct StoredReply {
    sequence: u64,
    position: Position,
    /// `None` until the state machine has replied, and if the reply was too long.
    reply: Option<Bytes>,
}

/// Table of open sessions.
///
/// Invariants:
/// - `by_use` contains every session once, with the time of its last use.
/// - `kept` is the total number of stored replies. No session stores replies below its lowest
///   unacknowledged sequence number.
/// - `changed_heads` and `changed_replies` contain everything that differs from the stored records.
/// - A sequence number is applied at most once while its session is open. A closed session refuses
///   its commands until it is opened again, which a key or a name does without knowing the past.
#[derive(Clone, Debug)]
pub(crate) struct Sessions {
    limits: Limits,
    open: BTreeMap<ClientId, Session>,
    by_use: BTreeSet<(u64, ClientId)>,
    kept: usize,
    changed_heads: BTreeSet<ClientId>,
    changed_replies: BTreeSet<(ClientId, u64)>,
    /// Number of sessions last used before `idle_before_unix_ms`. No replicated decision uses it.
    idle: usize,
    idle_before_unix_ms: u64,
    /// Table of keys, once its limits were set.
    keys: Option<Keys>,
}

/// Reply that the state machine has yet to give.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct PendingReply {
    /// Client that sent the command.
    pub(crate) client: ClientId,
    /// Sequence number of the command.
    pub(crate) sequence: u64,
    /// Position at which the command is applied.
    pub(crate) position: Position,
    /// Index of the command among the entries given to the state machine.
    pub(crate) nth: usize,
}

/// Changes that a batch made to the table.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct SessionChanges {
    limit: usize,
    heads: Vec<(ClientId, Option<SessionHead>)>,
    removed: Vec<(ClientId, u64)>,
    pending: Vec<PendingReply>,
    keys: Option<KeyChanges>,
}

impl Default for Sessions {
    fn default() -> Sessions {
        Sessions::new(LIMITS)
    }
}

impl PartialEq for Sessions {
    fn eq(&self, other: &Sessions) -> bool {
        self.open == other.open && self.keys == other.keys
    }
}

impl Sessions {
    /// Creates an empty table.
    pub(crate) fn new(limits: Limits) -> Sessions {
        Sessions {
            limits,
            open: BTreeMap::new(),
            by_use: BTreeSet::new(),
            kept: 0,
            changed_heads: BTreeSet::new(),
            changed_replies: BTreeSet::new(),
            idle: 0,
            idle_before_unix_ms: 0,
            keys: None,
        }
    }

    /// Decides whether the command at position `at` is applied.
    pub(crate) fn admit(
        &mut self,
        at: Position,
        time_unix_ms: u64,
        stamp: SessionStamp,
    ) -> SessionDecision {
        self.sweep(time_unix_ms);
        if self
            .open
            .get(&stamp.client)
            .is_some_and(|session| self.expired(&session.head, time_unix_ms))
        {
            self.remove(stamp.client);
        }
        if !self.open.contains_key(&stamp.client) {
            return self.admit_stranger(time_unix_ms, stamp);
        }
        self.touch(time_unix_ms, stamp);
        if stamp.sequence == 0 {
            return SessionDecision::Open(true);
        }
        let Some(session) = self.open.get_mut(&stamp.client) else {
            return SessionDecision::Refuse(SessionRejection::Expired);
        };
        let Some(ahead) = stamp.sequence.checked_sub(session.head.lowest_unacknowledged) else {
            return SessionDecision::Refuse(SessionRejection::Forgotten);
        };
        let index = session.replies.binary_search_by_key(&stamp.sequence, |kept| kept.sequence);
        let index = match index {
            Ok(index) => {
                let first = session.replies.get(index).map(|kept| (kept.position, &kept.reply));
                let (position, reply) = first.unwrap_or((at, &None));
                return SessionDecision::Replay(position, reply.clone());
            }
            Err(index) => index,
        };
        if ahead >= self.limits.window || self.kept >= self.limits.replies {
            return SessionDecision::Refuse(SessionRejection::Crowded);
        }
        let kept = StoredReply { sequence: stamp.sequence, position: at, reply: None };
        session.replies.insert(index, kept);
        self.kept += 1;
        self.changed_replies.insert((stamp.client, stamp.sequence));
        SessionDecision::Apply
    }

    /// Takes the changes since the last call. `pending` contains the replies that the state machine
    /// will give to these commands, in any order.
    pub(crate) fn take_changes(&mut self, mut pending: Vec<PendingReply>) -> SessionChanges {
        pending.retain(|one| self.slot(one).is_some());
        let heads = std::mem::take(&mut self.changed_heads);
        let head = |client| (client, self.open.get(&client).map(|session| session.head));
        let heads = heads.into_iter().map(head).collect();
        let replies = std::mem::take(&mut self.changed_replies);
        let gone = |(client, sequence): &(ClientId, u64)| !self.holds(*client, *sequence);
        let removed = replies.into_iter().filter(gone).collect();
        let keys = self.keys.as_mut().and_then(Keys::take_changes);
        SessionChanges { limit: self.limits.reply_bytes, heads, removed, pending, keys }
    }

    /// Stores the state machine's replies to a batch, in the same form as `changes` has recorded
    /// them.
    pub(crate) fn keep(&mut self, changes: &SessionChanges, replies: &[Bytes]) {
        self.keys.iter_mut().for_each(|keys| keys.keep(replies));
        for one in &changes.pending {
            let reply = kept_reply(replies, one, self.limits.reply_bytes);
            // The reply is copied, because it may be part of a larger buffer.
            let reply = reply.map(Bytes::copy_from_slice);
            if let Some(slot) = self.slot(one) {
                slot.reply = reply;
            }
        }
    }

    fn admit_stranger(&mut self, time_unix_ms: u64, stamp: SessionStamp) -> SessionDecision {
        if stamp.sequence != 0 {
            return SessionDecision::Refuse(SessionRejection::Expired);
        }
        if self.open.len() >= self.limits.sessions && !self.make_room(time_unix_ms) {
            return SessionDecision::Refuse(SessionRejection::Crowded);
        }
        let lowest_unacknowledged = stamp.lowest_unacknowledged.max(1);
        let head = SessionHead { last_used_unix_ms: time_unix_ms, lowest_unacknowledged };
        self.open.insert(stamp.client, Session { head, replies: VecDeque::new() });
        self.by_use.insert((time_unix_ms, stamp.client));
        self.changed_heads.insert(stamp.client);
        SessionDecision::Open(false)
    }

    /// Updates the time of last use of a session, and removes the replies that its client has
    /// acknowledged.
    fn touch(&mut self, time_unix_ms: u64, stamp: SessionStamp) {
        let Some(session) = self.open.get_mut(&stamp.client) else { return };
        let before = session.head;
        let lowest = before.lowest_unacknowledged.max(stamp.lowest_unacknowledged);
        let after = SessionHead { last_used_unix_ms: time_unix_ms, lowest_unacknowledged: lowest };
        while let Some(kept) = session.replies.front().filter(|kept| kept.sequence < lowest) {
            self.changed_replies.insert((stamp.client, kept.sequence));
            session.replies.pop_front();
            self.kept -= 1;
        }
        if before == after {
            return;
        }
        session.head = after;
        self.changed_heads.insert(stamp.client);
        if before.last_used_unix_ms != time_unix_ms {
            self.idle -= usize::from(before.last_used_unix_ms < self.idle_before_unix_ms);
            self.by_use.remove(&(before.last_used_unix_ms, stamp.client));
            self.by_use.insert((time_unix_ms, stamp.client));
        }
        assert_eq!(self.by_use.len(), self.open.len(), "every session has one time of last use");
    }

    fn expired(&self, head: &SessionHead, time_unix_ms: u64) -> bool {
        head.last_used_unix_ms.saturating_add(self.limits.lifetime_ms) <= time_unix_ms
    }

    fn sweep(&mut self, time_unix_ms: u64) {
        for _ in 0..SWEPT_PER_COMMAND {
            let Some((used, client)) = self.by_use.first().copied() else { return };
            if used.saturating_add(self.limits.lifetime_ms) > time_unix_ms {
                return;
            }
            self.remove(client);
        }
    }

    /// Closes the least recently used session, if it has been idle long enough. Returns whether it
    /// did.
    fn make_room(&mut self, time_unix_ms: u64) -> bool {
        let oldest = self.by_use.first().copied();
        let idle = |used: u64| used.saturating_add(self.limits.idle_ms) <= time_unix_ms;
        match oldest.filter(|(used, _)| idle(*used)) {
            Some((_, client)) => {
                self.remove(client);
                true
            }
            None => false,
        }
    }

    fn remove(&mut self, client: ClientId) {
        let Some(session) = self.open.remove(&client) else { return };
        self.by_use.remove(&(session.head.last_used_unix_ms, client));
        self.idle -= usize::from(session.head.last_used_unix_ms < self.idle_before_unix_ms);
        self.kept -= session.replies.len();
        self.changed_heads.insert(client);
        let sequences = session.replies.iter().map(|kept| (client, kept.sequence));
        self.changed_replies.extend(sequences);
    }

    fn slot(&mut self, of: &PendingReply) -> Option<&mut StoredReply> {
        let replies = &mut self.open.get_mut(&of.client)?.replies;
        let index = replies.binary_search_by_key(&of.sequence, |kept| kept.sequence).ok()?;
        // An entry at another position is a different command, of a session that was closed and
        // reopened.
        replies.get_mut(index).filter(|kept| kept.position == of.position)
    }

    fn holds(&self, client: ClientId, sequence: u64) -> bool {
        let replies = self.open.get(&client).map(|session| &session.replies);
        replies.is_some_and(|kept| kept.binary_search_by_key(&sequence, |k| k.sequence).is_ok())
    }

    fn insert(&mut self, client: ClientId, head: SessionHead) -> Result<(), Malformed> {
        let session = Session { head, replies: VecDeque::new() };
        if self.open.insert(client, session).is_some() {
            return Err(Malformed("a session appears twice".into()));
        }
        self.by_use.insert((head.last_used_unix_ms, client));
        if self.open.len() > self.limits.sessions {
            return Err(Malformed("the number of sessions exceeds the limit".into()));
        }
        Ok(())
    }

    /// Adds a reply whose sequence number follows those already stored in the session.
    fn insert_reply(&mut self, client: ClientId, reply: KeptReply) -> Result<(), Malformed> {
        let session = self.open.get_mut(&client);
        let Some(session) = session else {
            return Err(Malformed("a stored reply belongs to a session that is not open".into()));
        };
        let follows = match session.replies.back() {
            Some(last) => reply.sequence > last.sequence,
            None => reply.sequence >= session.head.lowest_unacknowledged,
        };
        if !follows || self.kept >= self.limits.replies {
            return Err(Malformed("a session's replies are out of bounds".into()));
        }
        let KeptReply { sequence, position, reply } = reply;
        session.replies.push_back(StoredReply { sequence, position, reply });
        self.kept += 1;
        Ok(())
    }
}

impl StoredReply {
    fn as_record(&self) -> KeptReply {
        KeptReply { sequence: self.sequence, position: self.position, reply: self.reply.clone() }
    }
}

impl SessionChanges {
    /// Appends the changes as records, given the state machine's replies to the batch.
    pub(crate) fn append_records(
        &self,
        replies: &[Bytes],
        records: &mut Vec<(Vec<u8>, Option<Vec<u8>>)>,
    ) {
        records.reserve(self.heads.len() + self.removed.len() + self.pending.len());
        records
            .extend(self.heads.iter().map(|(client, head)| record::head(*client, head.as_ref())));
        let removed = self.removed.iter();
        records.extend(removed.map(|(client, sequence)| record::no_reply(*client, *sequence)));
        self.keys.iter().for_each(|keys| keys.append_records(replies, records));
        for one in &self.pending {
            let reply = kept_reply(replies, one, self.limit).map(Bytes::copy_from_slice);
            let kept = KeptReply { sequence: one.sequence, position: one.position, reply };
            records.push(record::reply(one.client, &kept));
        }
    }
}

fn kept_reply<'a>(replies: &'a [Bytes], of: &PendingReply, limit: usize) -> Option<&'a [u8]> {
    replies.get(of.nth).map(|reply| &**reply).filter(|reply| reply.len() <= limit)
}
