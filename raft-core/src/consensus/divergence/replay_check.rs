//! Compares the replies of a replay with the stored ones, whichever build has given them. The same
//! executable may reply differently too, if `apply` reads a setting or calls a shared library.

use std::sync::Arc;

use bytes::Bytes;
use raft_core_wire::position::Position;
use telegraph_proto::raft::EntryReply;

use crate::state_machine::Entry;
use crate::storage::replies::earlier::EarlierReplies;
use crate::types::build_id::BuildId;
use crate::types::changed_reply::{AcceptedChanges, BuildChange, ChangedReply};
use crate::types::typed_support::TypedSupport;

pub(crate) struct ReplayCheck {
    pub(crate) earlier: EarlierReplies,
    pub(crate) typed: Arc<TypedSupport>,
    pub(crate) build: u32,
    /// Last command that has a stored reply.
    pub(crate) last: Position,
    pub(crate) accepted: AcceptedChanges,
    /// Number of the differences that were accepted.
    pub(crate) changed: u64,
}

impl ReplayCheck {
    /// Fails at the first difference that is not accepted. A missing record passes. Blocks.
    pub(crate) fn compare(
        &mut self,
        entries: &[Entry],
        replies: &[Bytes],
    ) -> Result<(), ChangedReply> {
        let commands = entries.iter().zip(replies).filter(|(it, _)| !it.enables_strict_mode);
        for (Entry { position, .. }, replayed) in commands {
            let Some(stored) = self.earlier.find(*position) else { continue };
            if self.typed.is_same_reply(&stored.reply, replayed) {
                continue;
            }
            if !self.accepts(*position, stored.build) {
                return Err(self.refusal(*position, &stored, replayed));
            }
            self.changed += 1;
        }
        Ok(())
    }

    fn accepts(&self, position: Position, stored_by: u32) -> bool {
        // A list of builds often outlives its rollout. It excuses a build's difference from itself
        // only after an accepted change, from which that may follow.
        let may_be_listed = stored_by != self.build || self.changed > 0;
        let is_listed = self.accepted.cover_builds(BuildId(stored_by), BuildId(self.build));
        self.accepted.cover_position(position) || (may_be_listed && is_listed)
    }

    fn refusal(&self, position: Position, stored: &EntryReply, replayed: &[u8]) -> ChangedReply {
        let stored_by = BuildId(stored.build);
        let build = BuildId(self.build);

        // The rest of the replay may differ from the replies of further builds.
        let authors = Vec::from_iter(self.earlier.builds_from(position.index).map(BuildId));
        let previous = authors.iter().copied().rfind(|author| *author != build);
        let change = BuildChange {
            previous: previous.unwrap_or(stored_by),
            build,
            builds: self.accepted.list_with(authors.into_iter().chain([build])),
        };

        ChangedReply {
            position,
            stored: self.typed.show_reply(&stored.reply),
            replayed: self.typed.show_reply(replayed),
            last: self.last,
            change: (stored_by != build).then_some(change),
        }
    }
}
