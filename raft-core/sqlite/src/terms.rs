//! What a command or a migration may do, and what it finds for the time and for random values.

use raft_core::Position;
use raft_core::internal::{Circumstances, Level, circumstances};
use raft_core::state_machine::Entry;
use sha2::{Digest as _, Sha256};

use crate::authorizer::Author;
use crate::limits::Limit;
use crate::machine::Seed;

/// What the log says about an entry.
#[derive(Clone, Copy)]
pub(crate) struct Occasion {
    pub(crate) position: Position,
    pub(crate) time_unix_ms: u64,
    pub(crate) version: u32,
    pub(crate) circumstances: Circumstances,
}

/// Each member must have the same terms for an entry. Only the last three may differ, because
/// they change no result or are not in the log.
#[derive(Clone, Default)]
pub(crate) struct Terms {
    pub(crate) author: Author,
    pub(crate) position: Position,
    pub(crate) level: Level,
    pub(crate) now_unix_ms: u64,
    /// Has hashed the seed. Each draw adds a byte.
    pub(crate) random: Option<Sha256>,
    /// Whether `'localtime'` and `'utc'` may be used, and then change nothing.
    pub(crate) is_utc: bool,
    pub(crate) limit: Option<Limit>,
    /// Whether a failure that rolls the transaction back is known by its own code.
    pub(crate) keeps_codes: bool,
    /// Whether somebody follows the changes.
    pub(crate) takes_notes: bool,
    /// Whether the command is known to leave the schema and the connection as they are.
    pub(crate) is_plain: bool,
    pub(crate) is_rehearsal: bool,
}

impl Occasion {
    pub(crate) fn of(entry: &Entry) -> Occasion {
        let &Entry { position, time_unix_ms, version, .. } = entry;
        Occasion { position, time_unix_ms, version, circumstances: circumstances(entry) }
    }

    /// Returns terms without a limit or a time zone.
    pub(crate) fn terms(&self, author: Author, seed: Option<Seed>) -> Terms {
        let position = [self.position.term, self.position.index].map(u64::to_le_bytes);
        let random = |seed| Sha256::new_with_prefix(seed).chain_update(position.as_flattened());
        Terms {
            author,
            position: self.position,
            level: self.circumstances.level,
            now_unix_ms: self.circumstances.date_unix_ms,
            random: seed.map(random),
            ..Terms::default()
        }
    }
}

impl Terms {
    /// Returns whether the rules of 0.2.0 no longer hold.
    pub(crate) fn has_new_rules(&self) -> bool {
        self.level > Level::FIRST
    }
}
