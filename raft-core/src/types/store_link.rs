//! What the engine shares with a store of this project whose commands are data for an interpreter,
//! such as SQL. Such a store uses the present level, reports its room, and sums its rows.

use std::path::Path;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Mutex, OnceLock, PoisonError};
use std::{fmt, io};

use raft_core_base::disk::{Disk as _, RealDisk};
use raft_core_base::metrics::{CounterFamily, Gauge};
pub use telegraph_proto::raft::{Room, TableSum};
use tokio::sync::watch;

use crate::types::level::Level;

/// The reasons for which a member takes a turn, as the metric names them.
const CAUSES: [&str; 8] =
    ["large", "recursive", "join", "sort", "slow", "disk", "contention", "statistics"];

/// What the log says about a command, beside what every state machine is told.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Circumstances {
    /// The level that had begun before the command.
    pub level: Level,
    /// The date by the voters' wall clocks, in milliseconds since 1970. It is log time while the
    /// two are close, and at the first level.
    pub date_unix_ms: u64,
    /// Whether a member may have been running another build than the leader.
    pub has_mixed_builds: bool,
}

/// The space of one disk.
#[derive(Clone, Copy, Debug)]
pub struct DiskSpace {
    /// What is free.
    pub free_bytes: u64,
    /// Its size.
    pub total_bytes: u64,
    /// The free space below which it is low.
    pub mark_bytes: u64,
}

/// The link between one node and its store.
pub struct StoreLink {
    /// Whether this build starts for the first time on the data.
    pub is_new_build: bool,
    /// Number of the turns that this member has taken, by their cause.
    pub turns: CounterFamily,
    /// Size of the store's file.
    pub bytes: Gauge,
    /// Size of its own write-ahead log.
    pub wal_bytes: Gauge,
    /// Number of its last migration, for which typed proposals wait.
    pub migrations: OnceLock<watch::Receiver<u32>>,
    room: Mutex<Option<Room>>,
    /// Whether the next snapshot waits for disk space, or is expected not to fit.
    pub lacks_snapshot_room: AtomicBool,
    /// Whether the node is about to stop, after which it may come back with another build.
    pub(crate) is_leaving: AtomicBool,
    /// Index of the last entry after which the members should compare their rows.
    pub(crate) doubted: watch::Sender<u64>,
    /// Returns the low-disk mark of a disk of some size.
    mark_of: Box<dyn Fn(u64) -> u64 + Send + Sync>,
}

impl StoreLink {
    pub(crate) fn new(
        is_new_build: bool,
        mark_of: impl Fn(u64) -> u64 + Send + Sync + 'static,
    ) -> StoreLink {
        StoreLink {
            is_new_build,
            turns: CounterFamily::new("cause", &CAUSES),
            bytes: Gauge::default(),
            wal_bytes: Gauge::default(),
            migrations: OnceLock::new(),
            room: Mutex::default(),
            lacks_snapshot_room: AtomicBool::new(false),
            is_leaving: AtomicBool::new(false),
            doubted: watch::Sender::new(0),
            mark_of: Box::new(mark_of),
        }
    }

    /// Measures the disk of a directory. Blocks.
    pub fn space(&self, directory: &Path) -> io::Result<DiskSpace> {
        let space = RealDisk.space(directory)?;
        Ok(DiskSpace {
            free_bytes: space.free_bytes,
            total_bytes: space.total_bytes,
            mark_bytes: (self.mark_of)(space.total_bytes),
        })
    }

    /// Reports the room of a store that takes turns. After a batch, call it before `apply` returns.
    pub fn set_room(&self, room: Room) {
        *self.room.lock().unwrap_or_else(PoisonError::into_inner) = Some(room);
    }

    /// Returns the last report.
    pub fn room(&self) -> Option<Room> {
        *self.room.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Returns what the leader is told. Without a report, it does not rely on this member's build.
    pub(crate) fn lasting_room(&self) -> Option<Room> {
        self.room().filter(|_| !self.is_leaving.load(Ordering::Relaxed))
    }

    /// Asks for a comparison of all rows, at some position after this index.
    pub fn compare_rows_after(&self, index: u64) {
        self.doubted.send_modify(|last| *last = index.max(*last));
    }
}

impl fmt::Debug for StoreLink {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("StoreLink").field("room", &self.room()).finish_non_exhaustive()
    }
}
