//! Runs reads on blocking threads, each with a connection that is kept for the next.
//!
//! Reads wait in one line. A worker takes one at a time, and keeps its transaction for all that
//! had arrived when it began. To wake a further worker costs more than a small read, so one worker
//! serves all of those, while a standby watches the line. If the line stalls, the standby becomes a
//! worker, and each waiting read then gets its own. A slow read thus delays others by about a
//! millisecond at most.

use std::collections::VecDeque;
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError};
use std::thread;
use std::time::{Duration, Instant};

use raft_core::Answer;
use raft_core::error::ReadError;
use rusqlite::config::DbConfig;
use rusqlite::functions::FunctionFlags;
use rusqlite::{Connection, ErrorCode, ffi};
use tokio::runtime::Handle;
use tokio::sync::oneshot;

use crate::disks::Disks;
use crate::error::{Error, failure};
use crate::file::File;
use crate::gate::{Gate, Pass};
use crate::schema::{self, WRITE_GUARD};
use crate::state::{self, State};

/// Number of reads that run at a time. Each connection has two files and a cache of 2 MB.
const WORKERS: usize = 16;

/// Age from which a transaction serves no further read, so that it does not keep the WAL in use.
const SHARED_FOR: Duration = Duration::from_millis(5);

/// Longest read that is small. It is about the time that it takes to wake a worker.
const SMALL_READ: Duration = Duration::from_micros(50);

/// Time between two looks of the standby. The line has stalled if a read has waited for all of it.
const STANDBY_PAUSE: Duration = Duration::from_micros(500);

/// Number of SQLite's instructions after which a read looks whether its caller has left.
const STEPS_BETWEEN_LOOKS: i32 = 500;

/// Time between two looks of a long read at the room for its temporary files.
const DISK_PAUSE: Duration = Duration::from_millis(1);

/// Functions that would tell of this connection, which has never written.
const COUNTERS: [&str; 3] = ["last_insert_rowid", "changes", "total_changes"];

pub(crate) struct Pool {
    file: File,
    disks: Arc<Disks>,
    gate: Arc<Gate>,
    runtime: Handle,
    line: Mutex<Line>,
    /// Whether the last read to end was not small, or the line has stalled since then.
    are_reads_slow: AtomicBool,
    /// Whether the service's connections take a text in double quotes for a string.
    takes_quoted_strings: OnceLock<bool>,
}

#[derive(Default)]
struct Line {
    waiting: VecDeque<Read>,
    /// Number of reads that have ever arrived.
    arrivals: u64,
    workers: usize,
    /// Whether a worker has been called, and has not looked at the line yet.
    is_worker_coming: bool,
    /// Whether a read has been taken since a worker has last left. If not, any remaining workers
    /// have been busy with their reads for a while.
    is_attended: bool,
    has_standby: bool,
    idle: Vec<Connection>,
}

/// Runs the caller's closure, and sends the outcome. Returns how long the closure has taken, or
/// `None` if it has panicked.
type Look = Box<dyn FnOnce(Result<(&Connection, State), Error>) -> Option<Duration> + Send>;

struct Read {
    arrival: u64,
    /// Number of commits that the database must have had.
    commits: i64,
    caller: Arc<Caller>,
    look: Look,
}

#[derive(Default)]
struct Caller {
    has_left: AtomicBool,
    has_turn: AtomicBool,
    /// Time at which the read ends even if it has begun.
    deadline: Option<Instant>,
    /// Why this crate has interrupted the read.
    interruption: OnceLock<Interruption>,
}

#[derive(Clone, Copy)]
enum Interruption {
    Late,
    WithoutRoom,
}

/// Ends a read when its future is dropped.
struct Presence(Arc<Caller>);

/// A connection, with the transaction in which it is.
struct Reader {
    db: Connection,
    view: Option<View>,
}

struct View {
    state: State,
    /// It serves the reads that have arrived up to this one.
    arrivals: u64,
    pass: Pass,
}

impl Pool {
    /// Reads will run on the blocking threads of the present runtime.
    pub(crate) fn new(file: File, gate: Arc<Gate>, disks: Arc<Disks>) -> Pool {
        Pool {
            file,
            disks,
            gate,
            runtime: Handle::current(),
            line: Mutex::default(),
            are_reads_slow: AtomicBool::new(false),
            takes_quoted_strings: OnceLock::new(),
        }
    }

    /// Runs `look` in one transaction, on a database that must have had `commits`. It must begin
    /// within `timeout`, and also end within that if `is_strict`.
    pub(crate) async fn read<T: Send + 'static>(
        self: &Arc<Self>,
        commits: i64,
        (timeout, is_strict): (Duration, bool),
        look: impl FnOnce(&Connection) -> rusqlite::Result<T> + Send + 'static,
    ) -> Result<Answer<T>, Error> {
        let deadline = Instant::now().checked_add(timeout).filter(|_| is_strict);
        let presence = Presence(Arc::new(Caller { deadline, ..Caller::default() }));
        let (sender, mut outcome) = oneshot::channel();
        let look: Look = Box::new(move |view| {
            let began = Instant::now();
            let answer = catch_unwind(AssertUnwindSafe(|| {
                let (db, state) = view?;
                Ok(Answer { position: state.position, value: look(db)? })
            }));
            // The time ends here, because the caller may take this processor once it is woken.
            let took = answer.is_ok().then(|| began.elapsed());
            let _ = sender.send(answer);
            took
        });
        self.line_up(commits, Arc::clone(&presence.0), look);

        let outcome = match tokio::time::timeout(timeout, &mut outcome).await {
            Ok(outcome) => outcome,
            Err(_) if presence.0.has_turn.load(Relaxed) && !is_strict => outcome.await,
            Err(_) => return Err(ReadError::Timeout.into()),
        };
        // The read is dropped only if the runtime is shutting down.
        let outcome = outcome.map_err(|_| ReadError::Timeout)?;
        outcome
            .unwrap_or_else(|panic| resume_unwind(panic))
            .map_err(|it| self.explain(it, &presence.0))
    }

    fn explain(&self, error: Error, caller: &Caller) -> Error {
        let Error::Sqlite(cause) = &error else { return error };
        let is_interrupted = cause.sqlite_error_code() == Some(ErrorCode::OperationInterrupted);
        match caller.interruption.get().filter(|_| is_interrupted) {
            Some(Interruption::Late) => ReadError::Timeout.into(),
            Some(Interruption::WithoutRoom) => Error::Limit(format!(
                "the read would fill {} with temporary files; give each join a condition, or sort \
                 fewer rows",
                self.disks.temporary.display()
            )),
            None if cause.to_string().contains(WRITE_GUARD) => {
                failure(ffi::SQLITE_READONLY, "a read cannot change rows; do that in a write")
                    .into()
            }
            None => error,
        }
    }

    fn line_up(self: &Arc<Self>, commits: i64, caller: Arc<Caller>, look: Look) {
        let mut line = self.line();
        // While all workers are busy, nobody else would remove it.
        let abandoned = line.waiting.pop_front_if(|first| first.caller.has_left());
        line.arrivals += 1;
        let read = Read { arrival: line.arrivals, commits, caller, look };
        line.waiting.push_back(read);
        self.call_help(line);
        drop(abandoned);
    }

    /// Makes sure that a waiting read depends on no worker that is busy with another one.
    fn call_help(self: &Arc<Self>, mut line: MutexGuard<'_, Line>) {
        if line.waiting.is_empty() || line.is_worker_coming || line.workers == WORKERS {
            return;
        }
        let task: fn(&Arc<Pool>) = if !line.is_attended || self.are_reads_slow.load(Relaxed) {
            line.is_worker_coming = true;
            line.workers += 1;
            Pool::arrive
        } else if !line.has_standby {
            line.has_standby = true;
            Pool::stand_by
        } else {
            return;
        };
        drop(line);

        let pool = Arc::clone(self);
        self.runtime.spawn_blocking(move || task(&pool));
    }

    fn arrive(self: &Arc<Self>) {
        let mut line = self.line();
        line.is_worker_coming = false;
        self.work(line);
    }

    /// Watches the line until it stalls, or until no more reads arrive.
    fn stand_by(self: &Arc<Self>) {
        let mut line = self.line();
        loop {
            let arrivals = line.arrivals;
            drop(line);
            thread::sleep(STANDBY_PAUSE);

            line = self.line();
            let has_stalled = line.waiting.front().is_some_and(|it| it.arrival <= arrivals);
            if has_stalled || line.arrivals == arrivals {
                break;
            }
        }

        line.has_standby = false;
        if !line.waiting.is_empty() && line.workers < WORKERS {
            self.are_reads_slow.store(true, Relaxed);
            line.workers += 1;
            self.work(line);
        }
    }

    /// Serves reads until none waits.
    fn work<'a>(self: &'a Arc<Self>, mut line: MutexGuard<'a, Line>) {
        let mut reader = line.idle.pop().map(|db| Reader { db, view: None });

        loop {
            if let Some(read) = line.waiting.pop_front() {
                line.is_attended = true;
                self.call_help(line);
                reader = self.serve(reader, read);
            } else if let Some(open) = reader.take_if(|it| it.view.is_some()) {
                drop(line);
                reader = open.end_view();
            } else {
                line.idle.extend(reader.map(|it| it.db));
                line.is_attended = false;
                line.workers -= 1;
                return;
            }
            line = self.line();
        }
    }

    /// Returns the reader if it is fit for another read.
    #[allow(unused_mut, reason = "newer versions of rusqlite need it")]
    fn serve(&self, reader: Option<Reader>, read: Read) -> Option<Reader> {
        let (mut reader, state) = match self.view_for(reader, read.arrival) {
            Ok(opened) => opened,
            Err(error) => {
                (read.look)(Err(error.into()));
                return None;
            }
        };
        if read.caller.has_left() {
            return Some(reader);
        }
        if state.commits < read.commits {
            (read.look)(Err(state::replaced()));
            return Some(reader);
        }

        // Unlike an interrupt, the handler cannot come too early, or hit the next read.
        read.caller.has_turn.store(true, Relaxed);
        let must_end = must_end(read.caller, Arc::clone(&self.disks));
        let _ = reader.db.progress_handler(STEPS_BETWEEN_LOOKS, Some(must_end));
        let took = (read.look)(Ok((&reader.db, state)));
        let _ = reader.db.progress_handler(0, None::<fn() -> bool>);

        // After a panic, the connection may be in any state.
        let took = took?;
        self.are_reads_slow.store(took > SMALL_READ, Relaxed);
        Some(reader)
    }

    /// Returns a reader in a transaction that began after a read had arrived.
    fn view_for(&self, reader: Option<Reader>, arrival: u64) -> rusqlite::Result<(Reader, State)> {
        let db = match reader {
            Some(Reader { db, view: Some(view) })
                if arrival <= view.arrivals
                    && view.pass.age() < SHARED_FOR
                    && !db.is_autocommit() =>
            {
                let state = view.state;
                return Ok((Reader { db, view: Some(view) }, state));
            }
            other => other.and_then(Reader::end_view).map(|it| it.db),
        };
        let db = db.map_or_else(|| self.connect(), Ok)?;

        // The order matters: the transaction begins with its first read.
        let pass = self.gate.admit_read();
        let arrivals = self.line().arrivals;
        schema::cached(&db, "BEGIN")?.execute([])?;
        let state = State::read(&db)?;
        self.guard_new_names(&db, state)?;
        Ok((Reader { db, view: Some(View { state, arrivals, pass }) }, state))
    }

    fn connect(&self) -> rusqlite::Result<Connection> {
        let db = self.file.reader()?;
        for name in COUNTERS {
            db.create_scalar_function(name, 0, FunctionFlags::SQLITE_UTF8, move |_| {
                let why = format!("{name}() knows no earlier call; use what the write returns");
                Err::<i32, _>(failure(ffi::SQLITE_MISUSE, why))
            })?;
        }
        let _ = self.takes_quoted_strings.set(db.db_config(DbConfig::SQLITE_DBCONFIG_DQS_DML)?);
        Ok(db)
    }

    /// SQLite takes a name in double quotes for a string while no column has it. So a read of a
    /// column that a pending migration adds would find a plausible value.
    fn guard_new_names(&self, db: &Connection, state: State) -> rusqlite::Result<()> {
        let is_pending = state.migrated.number < self.file.definition.version();
        let takes_them = !is_pending && self.takes_quoted_strings.get() == Some(&true);
        db.set_db_config(DbConfig::SQLITE_DBCONFIG_DQS_DML, takes_them).map(drop)
    }

    fn line(&self) -> MutexGuard<'_, Line> {
        self.line.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Returns a handler of SQLite's progress, which says when a read has to end.
fn must_end(
    caller: Arc<Caller>,
    disks: Arc<Disks>,
) -> impl FnMut() -> bool + Send + std::panic::RefUnwindSafe {
    let disks = AssertUnwindSafe(disks);
    let mut looked_at = None;
    let mut floor = None;
    move || {
        let disks: &Disks = &disks;
        let now = Instant::now();
        if now - *looked_at.get_or_insert(now) >= DISK_PAUSE {
            looked_at = Some(now);
            if let Some(space) = disks.spaces().map(|it| it.temporary) {
                // A read may take half of what is free above the low-disk mark, and always a
                // little.
                let free = space.free_bytes;
                let share = (free.saturating_sub(space.mark_bytes) / 2).max(free / 16);
                if free < *floor.get_or_insert(free - share) {
                    let _ = caller.interruption.set(Interruption::WithoutRoom);
                }
            }
        }
        if caller.deadline.is_some_and(|deadline| now >= deadline) {
            let _ = caller.interruption.set(Interruption::Late);
        }
        caller.has_left() || caller.interruption.get().is_some()
    }
}

impl Reader {
    /// Returns `None` if the connection stays in its transaction, and so would show old rows.
    fn end_view(mut self) -> Option<Reader> {
        if !self.db.is_autocommit() {
            schema::cached(&self.db, "ROLLBACK").and_then(|mut it| it.execute([])).ok()?;
        }
        self.view = None;
        Some(self)
    }
}

impl Caller {
    fn has_left(&self) -> bool {
        self.has_left.load(Relaxed)
    }
}

impl Drop for Presence {
    fn drop(&mut self) {
        self.0.has_left.store(true, Relaxed);
    }
}
