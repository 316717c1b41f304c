//! What only this project's own crates, tools and tests need. Any release may change it.

pub use crate::config::InternalSettings;
pub use crate::consensus::start::imported::IMPORT_MARK;
pub use crate::consensus::start::recovery::{applied_in, version_in};
pub use crate::node::NodeInternals;
pub use crate::node::program::checksum as program_checksum;
pub use crate::node::turns::{Marks, Once, Turn};
pub use crate::runtime::applying::outside_apply;
use crate::state_machine::Entry;
pub use crate::state_machine::MachineInternals;
pub use crate::storage::offline::plain_text::{BACKUP_RECIPIENTS, check_plain_name};
pub use crate::typed::protocol::types_of;
pub use crate::typed::queries::answer_with;
pub use crate::types::level::Level;
pub use crate::types::obstacle::{MIGRATION_TASK, Obstacle};
pub use crate::types::store_link::{Circumstances, DiskSpace, Room, StoreLink, TableSum};
pub use crate::types::typed_support::{ConcurrentQueries, TypedSupport};

/// Returns what the log says about an entry beyond its public fields.
#[must_use]
pub fn circumstances(entry: &Entry) -> Circumstances {
    entry.circumstances
}

/// Changes that, for a test.
#[must_use]
pub fn in_circumstances(entry: Entry, circumstances: Circumstances) -> Entry {
    Entry { circumstances, ..entry }
}

/// What is in a backup, and which cluster it comes from.
pub mod contents {
    pub use crate::storage::offline::contents::*;
}

/// Digests of the entries in a piece of the archived log.
pub mod digest {
    pub use crate::storage::offline::digest::*;
}

/// Joins a backup and the pieces after it.
pub mod join {
    pub use crate::storage::offline::join::*;
}

/// Checks of a disk and a certificate before a start.
pub mod preflight {
    pub use crate::storage::offline::preflight::*;
}

/// Entry points for `tests/fuzz`.
#[cfg(feature = "fuzzing")]
pub mod fuzzing {
    pub use crate::fuzzing::*;
}

/// The seams at which the simulation replaces a node's network, log, clock and randomness.
#[cfg(feature = "testing")]
pub mod testing {
    pub use raft_core_base::log::{
        Durable, LogPosition, LogState, LogStats, LogStore, PAYLOAD_MAX_BYTES, POINTER_MAX_BYTES,
        Record,
    };

    pub use crate::node::environment::Environment;
    pub use crate::runtime::clock::{SystemClock, WallClock};
    #[cfg(feature = "planted-bugs")]
    pub use crate::runtime::planted::PlantedBug;
    pub use crate::runtime::random::{RandomSource, SystemRandom};
    pub use crate::storage::log_opener::{LogOpener, OpenedLog, WalOpener};
    pub use crate::testing::memory_logs::MemoryLogs;
    pub use crate::testing::replay::assert_replay_of;
    pub use crate::testing::seeded::{SeededRandom, ShiftedClock};
    pub use crate::testing::simulated::simulate_on_this_thread;
    pub use crate::transport::{Acceptor, AnyConnection, Connection, Tcp, Transport};
}
