//! Bounds the replies that wait for a member or a remote client to read them.
//!
//! A caller may have thousands of commands in flight, and the size of their replies is known only
//! when they are applied. A reply that finds no room is dropped then, and its caller learns where
//! the command was applied. So does one that is too large for a message, which would otherwise end
//! the stream for all commands on it.

use std::sync::Arc;

use bytes::Bytes;
use raft_core_wire::limits::{REPLY_BYTES, SESSION_REPLY_BYTES};
use raft_core_wire::position::Position;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

use crate::consensus::admission::outcome::{ProposalOutcome, SessionRejection};

/// Room that the stream of each member has for itself, in bytes. The largest reply fits, whatever
/// others do.
const OWN_BYTES: usize = 16 << 20;

/// Room that all streams of a node share, in bytes.
const SHARED_BYTES: usize = 128 << 20;

/// Part of that which one remote client may take. Clients have no room of their own, because there
/// can be thousands.
const CLIENT_BYTES: usize = SHARED_BYTES / 4;

/// The room that the streams of a node share.
#[derive(Debug)]
pub(crate) struct Outboxes(Arc<Semaphore>);

/// The room for the unsent replies of one stream.
#[derive(Debug)]
pub(crate) struct Outbox {
    /// A member's own room, or a client's part of the shared one.
    own: Arc<Semaphore>,
    shared: Arc<Semaphore>,
    is_member: bool,
}

/// A reply that takes room until it is dropped.
struct Unsent {
    reply: Bytes,
    _room: OwnedSemaphorePermit,
    _part: Option<OwnedSemaphorePermit>,
}

impl Outboxes {
    pub(crate) fn new() -> Outboxes {
        Outboxes(Arc::new(Semaphore::new(SHARED_BYTES)))
    }

    pub(crate) fn open(&self, is_member: bool) -> Arc<Outbox> {
        let own = Semaphore::new(if is_member { OWN_BYTES } else { CLIENT_BYTES });
        Arc::new(Outbox { own: Arc::new(own), shared: Arc::clone(&self.0), is_member })
    }
}

impl Outbox {
    /// Returns what the caller is told about the entry that was applied at a position.
    pub(crate) fn admit(&self, at: Position, outcome: ProposalOutcome) -> ProposalOutcome {
        use ProposalOutcome::{Applied, Compared, Refused, Replayed, ReplyNotKept};

        // A repetition ends as it does when a session has not kept its reply.
        let forgotten = Refused(SessionRejection::Forgotten);
        match outcome {
            Applied(reply) => self.hold(reply).map_or(ReplyNotKept(at), Applied),
            Replayed(first, reply) => self.hold(reply).map_or(forgotten, |it| Replayed(first, it)),
            Compared(request, reply) => match self.hold(reply) {
                Some(reply) => Compared(request, reply),
                None => forgotten.of_request(request),
            },
            Refused(_) | ReplyNotKept(_) => outcome,
        }
    }

    fn hold(&self, reply: Bytes) -> Option<Bytes> {
        // The window of the stream bounds the small ones.
        if reply.len() <= SESSION_REPLY_BYTES {
            return Some(reply);
        }
        if reply.len() > REPLY_BYTES {
            return None;
        }

        let bytes = u32::try_from(reply.len()).ok()?;
        let take = |room: &Arc<Semaphore>| Arc::clone(room).try_acquire_many_owned(bytes).ok();
        let (room, part) = match self.is_member {
            true => (take(&self.own).or_else(|| take(&self.shared))?, None),
            false => (take(&self.shared)?, Some(take(&self.own)?)),
        };
        Some(Bytes::from_owner(Unsent { reply, _room: room, _part: part }))
    }
}

impl AsRef<[u8]> for Unsent {
    fn as_ref(&self) -> &[u8] {
        &self.reply
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::consensus::admission::outcome::ComparedRequest;

    const AT: Position = Position { term: 1, index: 9 };

    #[test]
    fn a_caller_that_reads_nothing_takes_bounded_room_and_leaves_others_their_own() {
        let outboxes = Outboxes::new();
        let deaf = outboxes.open(true);
        let large = Bytes::from(vec![0; 4 << 20]);
        let admit = |outbox: &Outbox| outbox.admit(AT, ProposalOutcome::Applied(large.clone()));
        let is_kept = |outcome: &ProposalOutcome| matches!(outcome, ProposalOutcome::Applied(_));

        let unread = Vec::from_iter((0..400).map(|_| admit(&deaf)));
        let kept = unread.iter().filter(|it| is_kept(it)).count();
        assert_eq!(kept * large.len(), OWN_BYTES + SHARED_BYTES);
        assert_eq!(unread[399], ProposalOutcome::ReplyNotKept(AT));

        assert!(is_kept(&deaf.admit(AT, ProposalOutcome::Applied("small".into()))));
        assert!(is_kept(&admit(&outboxes.open(true))));
        drop(unread);
        assert!(is_kept(&admit(&deaf)));
    }

    #[test]
    fn any_number_of_clients_take_only_the_shared_room_and_one_leaves_some_to_others() {
        let outboxes = Outboxes::new();
        let large = Bytes::from(vec![0; 4 << 20]);
        let admit = |outbox: &Outbox| outbox.admit(AT, ProposalOutcome::Applied(large.clone()));
        let kept_bytes = |all: &[ProposalOutcome]| {
            all.iter().filter(|it| matches!(it, ProposalOutcome::Applied(_))).count() * large.len()
        };

        let deaf = outboxes.open(false);
        let of_one = Vec::from_iter((0..400).map(|_| admit(&deaf)));
        assert_eq!(kept_bytes(&of_one), CLIENT_BYTES);

        let of_many = Vec::from_iter((0..400).map(|_| admit(&outboxes.open(false))));
        assert_eq!(kept_bytes(&of_many), SHARED_BYTES - CLIENT_BYTES);
        assert_eq!(kept_bytes(&[admit(&outboxes.open(true))]), large.len());
    }

    #[test]
    fn another_request_under_a_used_key_is_not_told_that_it_was_applied() {
        let outbox = Outboxes::new().open(true);
        let huge = Bytes::from(vec![0; REPLY_BYTES + 1]);
        let admit = |request| outbox.admit(AT, ProposalOutcome::Compared(request, huge.clone()));
        let first = Position { term: 1, index: 2 };

        let same = ComparedRequest { first, is_same: true };
        assert_eq!(admit(same), ProposalOutcome::ReplyNotKept(first));
        let other = ComparedRequest { first, is_same: false };
        assert_eq!(admit(other), ProposalOutcome::Compared(other, Bytes::new()));
    }
}
