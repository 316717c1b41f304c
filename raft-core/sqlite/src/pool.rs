//! Runs reads on blocking threads, each with a connection that is kept for the next.

use std::panic::resume_unwind;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use raft_core::Answer;
use raft_core::error::ReadError;
use rusqlite::Connection;
use tokio::sync::Semaphore;

use crate::error::Error;
use crate::file::File;
use crate::state::{self, State};

/// Number of reads that run at a time. Each connection has two files and a cache of 2 MB.
const READS: usize = 16;

pub(crate) struct Pool {
    file: File,
    idle: Mutex<Vec<Connection>>,
    turns: Arc<Semaphore>,
}

impl Pool {
    pub(crate) fn new(file: File) -> Pool {
        Pool { file, idle: Mutex::default(), turns: Semaphore::new(READS).into() }
    }

    /// Runs `look` in one transaction, on a database that must have had `commits`.
    pub(crate) async fn read<T: Send + 'static>(
        self: Arc<Self>,
        commits: i64,
        timeout: Duration,
        look: impl FnOnce(&Connection) -> rusqlite::Result<T> + Send + 'static,
    ) -> Result<Answer<T>, Error> {
        let turn = tokio::time::timeout(timeout, Arc::clone(&self.turns).acquire_owned()).await;
        let turn = turn.map_err(|_| ReadError::Timeout)?;

        let reading = tokio::task::spawn_blocking(move || {
            let _turn = turn;
            let kept = self.idle().pop();
            let db = kept.map_or_else(|| self.file.reader(), Ok)?;
            let answer = read(&db, commits, look);
            // A connection that is still in its transaction would show old rows for ever.
            if db.is_autocommit() {
                self.idle().push(db);
            }
            answer
        });
        reading.await.unwrap_or_else(|error| match error.try_into_panic() {
            Ok(panic) => resume_unwind(panic),
            // The runtime is shutting down.
            Err(_) => Err(ReadError::Timeout.into()),
        })
    }

    fn idle(&self) -> MutexGuard<'_, Vec<Connection>> {
        self.idle.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

fn read<T>(
    db: &Connection,
    commits: i64,
    look: impl FnOnce(&Connection) -> rusqlite::Result<T>,
) -> Result<Answer<T>, Error> {
    let view = db.unchecked_transaction()?;
    let state = State::read(&view)?;
    if state.commits < commits {
        return Err(state::replaced());
    }
    Ok(Answer { position: state.position, value: look(&view)? })
}
