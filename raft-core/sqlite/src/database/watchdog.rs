//! Ends a trial that takes too much time, memory or room. Unlike the limits in the log, these need
//! not be the same on every member.

use std::panic::{AssertUnwindSafe, RefUnwindSafe};
use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use raft_core::internal::Room;
use rusqlite::{Connection, Result};

use crate::disks::{self, Disks, Spaces};
use crate::raw;
use crate::shared::lock;

/// Number of SQLite's instructions between two looks at the clock. One row may take only a few.
pub(crate) const STEPS_BETWEEN_LOOKS: i32 = 16;

/// Time between two looks at the disks and the memory. Little is written in it.
const MEASURE_PAUSE: Duration = Duration::from_micros(500);

/// What one write may take.
#[derive(Clone)]
pub(crate) struct Budget {
    pub(crate) time: Duration,
    steps: u64,
    /// Whether it has no limit but its time and those of its turn.
    pub(crate) is_tried: bool,
    /// Whether its caller has used up most of its timeout by waiting.
    pub(crate) is_shortened: bool,
    has_caller_left: Arc<AtomicBool>,
}

#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) enum Overrun {
    Time,
    Memory,
    /// On the disk of the database. It has needed so many times the room, as far as it has come.
    Disk(f64),
    TemporaryDisk,
}

/// Watches all writes of one trial, because they are applied together.
#[derive(Clone)]
pub(crate) struct Watchdog(Arc<Mutex<State>>);

struct State {
    disks: Arc<Disks>,
    room: Room,
    /// What is left to the present write, as of `resumed`.
    left: Budget,
    resumed: Instant,
    measured: Instant,
    /// A trial that is over at once measures nothing.
    before: Option<Before>,
    /// The most that the disk of the database has lost.
    peak_bytes: u64,
    /// Size of the database before the trial, and number of the pages written since.
    database_bytes: u64,
    written_pages: u64,
    overrun: Option<Overrun>,
}

#[derive(Clone, Copy)]
struct Before {
    spaces: Option<Spaces>,
    wal_bytes: u64,
    heap_bytes: u64,
}

impl Budget {
    /// For a write without a turn. That is a scan of about a million rows.
    pub(crate) fn ordinary(has_caller_left: Arc<AtomicBool>) -> Budget {
        let time = Duration::from_secs(1);
        Budget { time, steps: 5_000_000, is_tried: false, is_shortened: false, has_caller_left }
    }

    /// Turns it into one for a write in its turn.
    pub(crate) fn tried(self, time: Duration, is_shortened: bool) -> Budget {
        Budget { time, steps: u64::MAX, is_tried: true, is_shortened, ..self }
    }
}

impl Watchdog {
    pub(crate) fn new(disks: Arc<Disks>, room: Room) -> Watchdog {
        let now = Instant::now();
        Watchdog(Arc::new(Mutex::new(State {
            disks,
            room,
            left: Budget::ordinary(Arc::default()),
            resumed: now,
            measured: now,
            before: None,
            peak_bytes: 0,
            database_bytes: 0,
            written_pages: 0,
            overrun: None,
        })))
    }

    /// Prepares [`needed_bytes`](Watchdog::needed_bytes). Call it before the first write.
    pub(crate) fn measure_from(&self, db: &Connection) -> Result<()> {
        let mut state = lock(&self.0);
        raw::take_written_pages(db);
        state.database_bytes = disks::database_bytes(db)?;
        state.measure();
        Ok(())
    }

    pub(crate) fn begin_write(&self, budget: Budget) {
        let mut state = lock(&self.0);
        state.left = budget;
        state.overrun = None;
    }

    /// Returns a handler of SQLite's progress. The time runs until [`pause`](Watchdog::pause).
    pub(crate) fn resume(&self) -> impl FnMut() -> bool + Send + RefUnwindSafe + use<> {
        lock(&self.0).resumed = Instant::now();
        let state = AssertUnwindSafe(Arc::clone(&self.0));
        move || lock(&**state).look(STEPS_BETWEEN_LOOKS as u64)
    }

    /// Returns what the write has exceeded, if anything.
    pub(crate) fn pause(&self) -> Option<Overrun> {
        let mut state = lock(&self.0);
        state.look(0);
        state.left.time = state.left.time.saturating_sub(state.resumed.elapsed());
        state.overrun
    }

    /// Returns the room that the writes so far need on any member, for the WAL, for temporary files
    /// on the same disk, and for the growth of the database.
    pub(crate) fn needed_bytes(&self, db: &Connection) -> Result<u64> {
        let grown = disks::database_bytes(db)?;
        let page_bytes = disks::page_bytes(db)?;

        // All pages in the cache count as changed, so the others leave it if that could matter.
        let room_bytes = lock(&self.0).room.store_bytes;
        if room_bytes < 16 * raw::cache_bytes(db) {
            db.execute_batch("PRAGMA shrink_memory")?;
        }

        let mut state = lock(&self.0);
        state.measure();
        state.written_pages += raw::take_written_pages(db);

        // This member's WAL may have had room within its file. A page may be written many times.
        let wal_bytes = state.disks.wal_bytes();
        let written = wal_bytes.min(state.written_pages * page_bytes);
        let appended = wal_bytes.saturating_sub(state.before.map_or(0, |it| it.wal_bytes));
        let growth = grown.saturating_sub(state.database_bytes);
        let needed =
            state.peak_bytes + written.saturating_sub(appended) + raw::cache_bytes(db) + growth;

        state.check_disk(needed, 0);
        Ok(needed)
    }
}

impl State {
    /// Returns whether the write has to end.
    fn look(&mut self, steps: u64) -> bool {
        let now = Instant::now();
        self.left.steps = self.left.steps.saturating_sub(steps);
        let is_in_vain = self.left.has_caller_left.load(Relaxed);
        if self.left.steps == 0 || now - self.resumed > self.left.time || is_in_vain {
            self.overrun.get_or_insert(Overrun::Time);
        }
        if now - self.measured >= MEASURE_PAUSE {
            self.measure();
        }
        self.overrun.is_some()
    }

    fn measure(&mut self) {
        let spaces = self.disks.spaces();
        let heap_bytes = raw::heap_bytes();
        let disks = &self.disks;
        // By the first look, a trial without a turn may have taken some of the reported room.
        let before = *self.before.get_or_insert_with(|| Before {
            spaces: spaces.map(|now| now.before_use_of(self.room)),
            wal_bytes: disks.wal_bytes(),
            heap_bytes,
        });
        self.measured = Instant::now();

        if heap_bytes.saturating_sub(before.heap_bytes) > self.room.memory_bytes {
            self.overrun.get_or_insert(Overrun::Memory);
        }
        let Some((before, now)) = before.spaces.zip(spaces) else { return };
        let lost = before.store.free_bytes.saturating_sub(now.store.free_bytes);
        self.peak_bytes = self.peak_bytes.max(lost);
        self.check_disk(lost, disks::CACHE_BYTES);

        let lost = before.temporary.free_bytes.saturating_sub(now.temporary.free_bytes);
        if lost > usable(self.room.temporary_bytes) {
            self.overrun.get_or_insert(Overrun::TemporaryDisk);
        }
    }

    /// `unwritten` is what the rows so far may need beyond that.
    fn check_disk(&mut self, needed: u64, unwritten: u64) {
        let room = usable(self.room.store_bytes);
        if needed > room {
            let times = (needed + unwritten) as f64 / room.max(1) as f64;
            self.overrun.get_or_insert(Overrun::Disk(times));
        }
    }
}

/// A quarter of the room is left for the row that is written between two looks.
fn usable(room_bytes: u64) -> u64 {
    room_bytes / 4 * 3
}
