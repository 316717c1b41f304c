//! Compares the replies of a replay with those that another build has given.

use std::sync::Arc;

use bytes::Bytes;
use raft_core_types::position::Position;

use crate::state_machine::Entry;
use crate::storage::replies::earlier::EarlierReplies;
use crate::types::build_id::BuildId;
use crate::types::changed_reply::{AcceptedChanges, ChangedReply};
use crate::types::typed_support::TypedSupport;

pub(crate) struct ReplayCheck {
    pub(crate) earlier: EarlierReplies,
    pub(crate) typed: Arc<TypedSupport>,
    /// This build. Its own replies are not compared, because no other build could do better.
    pub(crate) build: u32,
    /// Last command that has a stored reply.
    pub(crate) last: Position,
    pub(crate) accepted: AcceptedChanges,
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

            let (stored_by, build) = (BuildId(stored.build), BuildId(self.build));
            let accepted = &self.accepted;
            if !accepted.cover_position(position) && !accepted.cover_builds(stored_by, build) {
                // The rest of the replay may differ from the replies of further builds.
                let authors = Vec::from_iter(self.earlier.builds_from(position.index).map(BuildId));
                let previous = authors.iter().copied().rfind(|author| *author != build);
                return Err(ChangedReply {
                    position,
                    stored: self.typed.show_reply(&stored.reply),
                    replayed: self.typed.show_reply(&replayed),
                    last: self.last,
                    previous: previous.unwrap_or(stored_by),
                    build,
                    builds: accepted.list_with(authors.into_iter().chain([build])),
                });
            }
            self.changed += 1;
        }
        Ok(())
    }
}
