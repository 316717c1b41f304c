//! The thread that runs checkpoints, keeps the WAL bounded, and shrinks it when the node is idle.
//! It also shrinks the database when its disk needs the room.
//!
//! Checkpoints run beside the commands. But under a steady load none of them ends at a moment when
//! SQLite could begin the WAL anew. So above a limit, the thread holds back new reads, waits for
//! the open ones, and then takes the writer's connection for a checkpoint of the remainder.
//! Commands wait only for that last step.
//!
//! A restore needs no pause of this thread. It is one more transaction on the same file, and has
//! the writer's connection locked like any other.
//!
//! A long read defeats an attempt. The next one comes at twice the size, with twice the patience.
//! The WAL is thus bounded for reads of any finite length, and a single endless one costs little.

use std::mem;
use std::sync::Arc;
use std::sync::mpsc::{self, RecvTimeoutError, TryRecvError};
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant};

use raft_core::Position;
use rusqlite::{Connection, ErrorCode, Result};
use tokio::sync::watch;

use crate::disks::Spaces;
use crate::error::Error;
use crate::file::File;
use crate::gate::Closed;
use crate::progress::Progress;
use crate::shared::Shared;
use crate::{checkpoint, free_pages};

/// Name of the task in `status` and in the metrics.
const TASK: &str = "sqlite-wal";

/// Time between two looks at the WAL.
const PAUSE: Duration = Duration::from_millis(50);

/// Time between two counts of the free pages, and two attempts to shrink an idle node's WAL.
const SLOW_PAUSE: Duration = Duration::from_secs(1);

/// Time without a command after which a node is idle.
const IDLE: Duration = Duration::from_secs(2);

/// On a small or nearly full disk, the limit is this part of the free space, but at least 1 MiB.
const DISK_SHARE: u64 = 8;

/// Size that the WAL of an idle node may keep. It is a little more than one checkpoint's pages.
const IDLE_BYTES: u64 = 5 << 20;

/// Longest wait for this node's reads in a first attempt, and for those of other programs in each.
const PATIENCE: Duration = Duration::from_secs(1);

/// Number of failed attempts in a row from which the operator is told.
const REPORTED_FAILURES: u32 = 2;

/// Ends the thread when it is dropped.
pub(crate) struct Upkeep {
    running: Option<(mpsc::Sender<()>, JoinHandle<()>)>,
}

struct Keeper {
    shared: Arc<Shared>,
    db: Connection,
    progress: watch::Receiver<Progress>,
    stop: mpsc::Receiver<()>,
    /// Number of the commits that need no further look at the WAL.
    commits: i64,
    /// Position of the last command, and when it was first seen.
    position: Position,
    commanded_at: Instant,
    slow_look_at: Instant,
    /// When the free pages are next looked at, and how many steps in a row a read has blocked.
    free_pages_at: Instant,
    blocked_steps: u32,
    /// Number of attempts that have failed in a row, and the size of the WAL at the last.
    failures: u32,
    failed_bytes: u64,
}

impl Upkeep {
    pub(crate) fn start(
        file: &File,
        shared: &Arc<Shared>,
        progress: watch::Receiver<Progress>,
    ) -> Result<Upkeep, Error> {
        let (running, stop) = mpsc::channel();
        let keeper = Keeper {
            shared: Arc::clone(shared),
            db: file.reader()?,
            progress,
            stop,
            commits: 0,
            position: Position::default(),
            commanded_at: Instant::now(),
            slow_look_at: Instant::now(),
            free_pages_at: Instant::now(),
            blocked_steps: 0,
            failures: 0,
            failed_bytes: 0,
        };

        let builder = thread::Builder::new().name("raft-checkpoint".into());
        let thread = builder.spawn(|| keeper.run()).map_err(Error::io)?;
        Ok(Upkeep { running: Some((running, thread)) })
    }
}

impl Drop for Upkeep {
    fn drop(&mut self) {
        if let Some((running, thread)) = self.running.take() {
            drop(running);
            let _ = thread.join();
        }
    }
}

impl Keeper {
    fn run(mut self) {
        while self.stop.recv_timeout(PAUSE) == Err(RecvTimeoutError::Timeout) {
            let Err(error) = self.look() else { continue };
            let why = format!("a checkpoint has failed: {error}");
            self.report(&why);

            // After a failed sync, the system may have dropped pages that it still shows.
            let code = error.sqlite_error_code();
            if matches!(code, Some(ErrorCode::SystemIoFailure | ErrorCode::DatabaseCorrupt)) {
                let _ = self.shared.fault.set(why);
                // While this connection is open, no other one deletes the WAL when it closes. The
                // next process then copies all its pages again.
                return mem::forget(self.db);
            }
        }
    }

    fn look(&mut self) -> Result<()> {
        let state = self.progress.borrow().state;
        if state.position != self.position {
            self.position = state.position;
            self.commanded_at = Instant::now();
        }
        let has_changed = state.commits > self.commits;
        if has_changed {
            self.commits = state.commits;
            checkpoint::run_beside_writes(&self.db)?;
            self.bound()?;
        }
        let spaces = self.shared.disks.measure(has_changed.then_some(&self.db))?;

        if self.free_pages_at <= Instant::now() {
            // This pause also holds after an error.
            self.free_pages_at = Instant::now() + SLOW_PAUSE;
            self.give_back()?;
            self.shared.disk.set_reusable_bytes(free_pages::bytes(&self.db)?);
        }

        if self.slow_look_at.elapsed() >= SLOW_PAUSE {
            self.slow_look_at = Instant::now();
            self.watch_temporary_files(spaces);
            if self.commanded_at.elapsed() >= IDLE {
                self.shrink()?;
            }
        }
        Ok(())
    }

    /// Cuts some free pages off the database, if its disk needs them, and plans the next step.
    fn give_back(&mut self) -> Result<()> {
        if self.shared.gate.has_snapshot() {
            return Ok(());
        }

        let began = Instant::now();
        match free_pages::due(&self.db, &self.shared.disks)? {
            None => self.blocked_steps = 0,
            Some(pages) if self.cut(pages)? => {
                // Commands and reads keep at least half of the time.
                self.free_pages_at = Instant::now() + began.elapsed();
                self.blocked_steps = 0;
            }
            Some(_) => {
                self.blocked_steps += 1;
                self.free_pages_at = Instant::now() + 2 * self.step_patience();
            }
        }

        let why = (self.blocked_steps >= REPORTED_FAILURES).then_some(
            "the database cannot give room back to its disk, because a read stays open; end that \
             read, which may be one of another program",
        );
        if self.shared.report("sqlite-free-pages", why) {
            tracing::warn!(why, "the database cannot shrink; do as `why` says");
        }
        Ok(())
    }

    /// Returns `false` if a read keeps the file from shrinking.
    fn cut(&self, pages: u64) -> Result<bool> {
        let Some(_closed) = self.close_gate(self.step_patience()) else { return Ok(false) };

        // While a reader keeps the WAL, a step would only take room.
        let writer = self.shared.writer();
        if !checkpoint::truncate(&writer.db, Duration::ZERO)? {
            return Ok(false);
        }
        free_pages::give_back(&writer.db, pages)?;
        let is_cut = checkpoint::truncate(&writer.db, Duration::ZERO)?;

        self.shared.disks.measure(Some(&writer.db))?;
        Ok(is_cut)
    }

    /// Doubles with each blocked step, up to a time that a read with the usual timeout can wait.
    fn step_patience(&self) -> Duration {
        PATIENCE * (1 << self.blocked_steps.min(4))
    }

    /// Holds back new reads, and waits for the open ones. Returns `None` if those take too long.
    fn close_gate(&self, patience: Duration) -> Option<Closed<'_>> {
        let closed = self.shared.gate.close(patience)?;
        let goes_on = || self.stop.try_recv() == Err(TryRecvError::Empty);
        closed.drain(PAUSE, goes_on).then_some(closed)
    }

    /// The node itself watches the disk of the database.
    fn watch_temporary_files(&self, spaces: Option<Spaces>) {
        let is_low =
            |it: &Spaces| !it.are_one_disk() && it.temporary.free_bytes < it.temporary.mark_bytes;
        let why = spaces.filter(is_low).map(|_| {
            let directory = self.shared.disks.temporary.display();
            format!("the disk of {directory} is low; enlarge it, or set SQLITE_TMPDIR to another")
        });
        if self.shared.report("sqlite-temporary-files", why.as_deref()) {
            tracing::warn!(why, "SQLite lacks room for its temporary files; do as `why` says");
        }
    }

    fn bound(&mut self) -> Result<()> {
        let (bytes, limit) = self.size_and_limit();
        if bytes <= limit {
            self.recover();
            return Ok(());
        }
        if bytes < self.failed_bytes * 2 || self.shared.gate.has_snapshot() {
            return Ok(());
        }

        if self.restart(limit)? {
            self.recover();
            return Ok(());
        }
        self.failures += 1;
        self.failed_bytes = bytes;
        if self.failures >= REPORTED_FAILURES {
            self.report(&format!(
                "{} has grown to {} MiB, because a read stays open; end that read, which may be \
                 one of another program",
                self.shared.disks.wal.display(),
                bytes >> 20
            ));
        }
        Ok(())
    }

    /// Lets the next commit begin the WAL anew, unless a snapshot has just begun. Returns `false`
    /// if a read has prevented that.
    fn restart(&mut self, limit: u64) -> Result<bool> {
        let patience = PATIENCE.saturating_mul(2_u32.saturating_pow(self.failures));
        let Some(closed) = self.close_gate(patience) else { return Ok(false) };

        // What the reads have kept in the WAL is copied before commands have to wait.
        checkpoint::run_beside_writes(&self.db)?;
        let writer = self.shared.writer();
        // Commands would wait for it in vain. None can begin from here on.
        if self.shared.gate.has_snapshot() {
            return Ok(true);
        }
        let is_restarted = checkpoint::restart(&writer.db, limit, PATIENCE);
        drop(closed);

        // The file keeps its size until the next commit, so the next look must wait for that.
        self.commits = writer.state.commits;
        is_restarted
    }

    /// Reads that begin once all is copied do not use the WAL, so no read has to wait for this.
    fn shrink(&mut self) -> Result<()> {
        let (bytes, limit) = self.size_and_limit();
        if bytes > limit.min(IDLE_BYTES) {
            checkpoint::run_beside_writes(&self.db)?;
            if checkpoint::truncate(&self.shared.writer().db, Duration::ZERO)? {
                self.recover();
            }
        }
        Ok(())
    }

    fn size_and_limit(&self) -> (u64, u64) {
        let bytes = self.shared.disks.wal_bytes();
        let room = self.shared.disk.free_bytes().saturating_add(bytes);
        (bytes, (room / DISK_SHARE).clamp(1 << 20, checkpoint::LIMIT_BYTES))
    }

    fn recover(&mut self) {
        self.failures = 0;
        self.failed_bytes = 0;
        self.shared.report(TASK, None);
    }

    fn report(&self, why: &str) {
        if self.shared.report(TASK, Some(why)) {
            tracing::warn!(
                why,
                "the WAL of the database cannot be reused; check the cause in `why`"
            );
        }
    }
}
