//! Compares the replies of a replay with those that another build has given.

use std::sync::Arc;

use bytes::Bytes;
use raft_core_types::position::Position;

use crate::state_machine::Entry;
use crate::storage::replies::earlier::EarlierReplies;
use crate::types::changed_reply::ChangedReply;
use crate::types::typed_support::TypedSupport;

pub(crate) struct ReplayCheck {
    pub(crate) earlier: EarlierReplies,
    pub(crate) typed: Arc<TypedSupport>,
    /// This build. Its own replies are not compared, because no other build could do better.
    pub(crate) build: u32,
    /// Last command that has a stored reply.
    pub(crate) last: Position,
    /// Position up to which the operator accepts differences.
    pub(crate) accepted: Option<Position>,
    /// Number of the differences that were accepted.
    pub(crate) changed: u64,
}

impl ReplayCheck {
    /// Pairs the replies of a batch with the positions of their commands.
    pub(super) fn replies_of(entries: &[Entry], replies: &[Bytes]) -> Vec<(Position, Bytes)> {
        let commands = entries.iter().zip(replies).filter(|(it, _)| !it.enables_strict_mode);
        commands.map(|(entry, reply)| (entry.position, reply.clone())).collect()
    }

    /// Fails at the first difference that is not accepted. A missing record passes. Blocks.
    pub(super) fn compare(&mut self, replies: Vec<(Position, Bytes)>) -> Result<(), ChangedReply> {
        for (position, replayed) in replies {
            let Some(stored) = self.earlier.find(position) else { continue };
            if stored.build == self.build || self.typed.is_same_reply(&stored.reply, &replayed) {
                continue;
            }

            // Both numbers count, so that a position of a lost history covers no later command.
            let covers =
                |upto: Position| position.term <= upto.term && position.index <= upto.index;
            if !self.accepted.is_some_and(covers) {
                return Err(ChangedReply {
                    position,
                    stored: self.typed.show_reply(&stored.reply),
                    replayed: self.typed.show_reply(&replayed),
                    last: self.last,
                });
            }
            self.changed += 1;
        }
        Ok(())
    }
}
