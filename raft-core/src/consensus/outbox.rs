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

use crate::consensus::outcome::{ProposalOutcome, SessionRejection};

/// Room that each stream has for itself, in bytes. The largest reply fits, whatever others do.
const OWN_BYTES: usize = 16 << 20;

/// Further room that all streams of a node share, in bytes.
const SHARED_BYTES: usize = 256 << 20;

/// The room that the streams of a node share.
#[derive(Debug)]
pub(crate) struct Outboxes(Arc<Semaphore>);

/// The room for the unsent replies of one stream.
#[derive(Debug)]
pub(crate) struct Outbox {
    own: Arc<Semaphore>,
    shared: Arc<Semaphore>,
}

/// A reply that takes room until it is dropped.
struct Unsent {
    reply: Bytes,
    _room: OwnedSemaphorePermit,
}

impl Outboxes {
    pub(crate) fn new() -> Outboxes {
        Outboxes(Arc::new(Semaphore::new(SHARED_BYTES)))
    }

    pub(crate) fn open(&self) -> Arc<Outbox> {
        Arc::new(Outbox { own: Arc::new(Semaphore::new(OWN_BYTES)), shared: Arc::clone(&self.0) })
    }
}

impl Outbox {
    /// Returns what the caller is told about the entry that was applied at a position.
    pub(super) fn admit(&self, at: Position, outcome: ProposalOutcome) -> ProposalOutcome {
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
        let room = take(&self.own).or_else(|| take(&self.shared))?;
        Some(Bytes::from_owner(Unsent { reply, _room: room }))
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
    use crate::consensus::outcome::ComparedRequest;

    const AT: Position = Position { term: 1, index: 9 };

    #[test]
    fn a_caller_that_reads_nothing_takes_bounded_room_and_leaves_others_their_own() {
        let outboxes = Outboxes::new();
        let deaf = outboxes.open();
        let large = Bytes::from(vec![0; 4 << 20]);
        let admit = |outbox: &Outbox| outbox.admit(AT, ProposalOutcome::Applied(large.clone()));
        let is_kept = |outcome: &ProposalOutcome| matches!(outcome, ProposalOutcome::Applied(_));

        let unread = Vec::from_iter((0..400).map(|_| admit(&deaf)));
        let kept = unread.iter().filter(|it| is_kept(it)).count();
        assert_eq!(kept * large.len(), OWN_BYTES + SHARED_BYTES);
        assert_eq!(unread[399], ProposalOutcome::ReplyNotKept(AT));

        assert!(is_kept(&deaf.admit(AT, ProposalOutcome::Applied("small".into()))));
        assert!(is_kept(&admit(&outboxes.open())));
        drop(unread);
        assert!(is_kept(&admit(&deaf)));
    }

    #[test]
    fn another_request_under_a_used_key_is_not_told_that_it_was_applied() {
        let outbox = Outboxes::new().open();
        let huge = Bytes::from(vec![0; REPLY_BYTES + 1]);
        let admit = |request| outbox.admit(AT, ProposalOutcome::Compared(request, huge.clone()));
        let first = Position { term: 1, index: 2 };

        let same = ComparedRequest { first, is_same: true };
        assert_eq!(admit(same), ProposalOutcome::ReplyNotKept(first));
        let other = ComparedRequest { first, is_same: false };
        assert_eq!(admit(other), ProposalOutcome::Compared(other, Bytes::new()));
    }
}
