//! Recent replies of a typed state machine, for subscribers.

use std::collections::VecDeque;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use bytes::Bytes;
use raft_core_wire::position::Position;

/// Maximum number of replies kept. A subscriber that keeps up needs only the last few.
const REPLIES_MAX: usize = 4096;

/// Maximum size of all replies kept, in bytes.
const BYTES_MAX: usize = 1 << 20;

/// Recent replies by log position; cheap to clone.
///
/// - Positions increase from the oldest to the newest reply.
/// - At most 4,096 replies and 1 MiB are kept.
#[derive(Clone, Debug, Default)]
pub(crate) struct Replies(Arc<Mutex<KeptReplies>>);

#[derive(Debug, Default)]
struct KeptReplies {
    replies: VecDeque<(Position, Bytes)>,
    bytes: usize,
}

impl Replies {
    /// Adds the replies of commands that were applied after all previous ones.
    pub(crate) fn keep(&self, replies: impl Iterator<Item = (Position, Bytes)>) {
        let mut kept = self.kept();
        for (position, reply) in replies {
            let last = kept.replies.back().map(|(last, _)| *last);
            assert!(last.is_none_or(|last| last < position), "commands are applied in order");
            kept.bytes += reply.len();
            kept.replies.push_back((position, reply));
            while kept.replies.len() > REPLIES_MAX || kept.bytes > BYTES_MAX {
                let oldest = kept.replies.pop_front();
                kept.bytes -= oldest.map_or(0, |(_, reply)| reply.len());
            }
        }
    }

    /// Removes all replies, because the state was replaced.
    pub(crate) fn clear(&self) {
        *self.kept() = KeptReplies::default();
    }

    /// Returns the reply to the command at this position, if it is still available.
    pub(crate) fn to(&self, command: Position) -> Option<Bytes> {
        let kept = self.kept();
        let at_index =
            kept.replies.binary_search_by_key(&command, |(position, _)| *position).ok()?;
        kept.replies.get(at_index).map(|(_, reply)| reply.clone())
    }

    fn kept(&self) -> MutexGuard<'_, KeptReplies> {
        // No code can panic between two changes that belong together, so a poisoned lock is safe to
        // use.
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(index: u64) -> Position {
        Position { term: 1, index }
    }

    #[test]
    fn the_last_replies_are_kept_within_their_bounds() {
        let replies = Replies::default();
        replies.keep((1..=5000).map(|index| (at(index), index.to_string().into())));
        assert_eq!(replies.to(at(5000)), Some("5000".into()));
        assert_eq!(replies.to(at(5001 - REPLIES_MAX as u64)), Some("905".into()));
        assert_eq!(replies.to(at(904)), None);
        assert_eq!(replies.to(Position { term: 2, index: 5000 }), None);
        replies.keep([(at(5001), Bytes::from(vec![0; BYTES_MAX - 8]))].into_iter());
        assert_eq!((replies.to(at(4998)), replies.to(at(5000))), (None, Some("5000".into())));
        replies.keep([(at(5002), Bytes::from(vec![0; BYTES_MAX + 1]))].into_iter());
        assert_eq!((replies.to(at(5002)), replies.kept().bytes), (None, 0));
    }
}
