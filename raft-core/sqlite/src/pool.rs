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
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::thread;
use std::time::{Duration, Instant};

use raft_core::Answer;
use raft_core::error::ReadError;
use rusqlite::Connection;
use tokio::runtime::Handle;
use tokio::sync::oneshot;

use crate::error::Error;
use crate::file::File;
use crate::gate::{Gate, Pass};
use crate::schema;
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

pub(crate) struct Pool {
    file: File,
    gate: Arc<Gate>,
    runtime: Handle,
    line: Mutex<Line>,
    /// Whether the last read to end was not small, or the line has stalled since then.
    are_reads_slow: AtomicBool,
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
    pub(crate) fn new(file: File, gate: Arc<Gate>) -> Pool {
        Pool {
            file,
            gate,
            runtime: Handle::current(),
            line: Mutex::default(),
            are_reads_slow: AtomicBool::new(false),
        }
    }

    /// Runs `look` in one transaction, on a database that must have had `commits`.
    pub(crate) async fn read<T: Send + 'static>(
        self: &Arc<Self>,
        commits: i64,
        timeout: Duration,
        look: impl FnOnce(&Connection) -> rusqlite::Result<T> + Send + 'static,
    ) -> Result<Answer<T>, Error> {
        let presence = Presence(Arc::default());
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
            Err(_) if presence.0.has_turn.load(Relaxed) => outcome.await,
            Err(_) => return Err(ReadError::Timeout.into()),
        };
        // The read is dropped only if the runtime is shutting down.
        outcome.map_err(|_| ReadError::Timeout)?.unwrap_or_else(|panic| resume_unwind(panic))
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
        let caller = read.caller;
        let _ = reader.db.progress_handler(STEPS_BETWEEN_LOOKS, Some(move || caller.has_left()));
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
        let db = db.map_or_else(|| self.file.reader(), Ok)?;

        // The order matters: the transaction begins with its first read.
        let pass = self.gate.admit_read();
        let arrivals = self.line().arrivals;
        schema::cached(&db, "BEGIN")?.execute([])?;
        let state = State::read(&db)?;
        Ok((Reader { db, view: Some(View { state, arrivals, pass }) }, state))
    }

    fn line(&self) -> MutexGuard<'_, Line> {
        self.line.lock().unwrap_or_else(PoisonError::into_inner)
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
