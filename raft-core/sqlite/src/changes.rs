//! Tells a service which rows have changed, whichever member has proposed the change.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::fmt;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, Weak};

use raft_core::Position;
use rusqlite::ffi;
use tokio::sync::{Notify, watch};

use crate::error::{Error, failure};
use crate::progress::Progress;
use crate::row::Row;

/// Number of waiting changes from which only their tables are kept.
const CHANGES_MAX: usize = 16_384;

/// A committed change, from [`Changes`]. Complete on purpose: a follower must handle both kinds.
#[derive(Clone, Debug, PartialEq)]
pub enum Change {
    /// One row has changed.
    #[non_exhaustive]
    Row {
        /// The name of its table, as the schema writes it.
        table: Arc<str>,
        /// Its primary key, or else its rowid. A new key counts as a deletion and an insert.
        key: Row,
        /// What has happened to it.
        kind: ChangeKind,
        /// Position of the write.
        position: Position,
    },
    /// Any rows of a table may have changed, so read it again. This follows a snapshot, a
    /// migration, an overflow, a write to a virtual table, a rollback to a savepoint, and a
    /// `REPLACE` that may have displaced a row with another key.
    #[non_exhaustive]
    Reread {
        /// The name of the table.
        table: Arc<str>,
        /// Position up to which this stands for its changes.
        position: Position,
    },
}

/// What has happened to a row.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ChangeKind {
    /// It is new, or has replaced one with the same key.
    Inserted,
    /// It has been written again, perhaps with the same values.
    Updated,
    /// It is gone.
    Deleted,
}

/// The changes of some tables in the order of the log, from
/// [`Database::changes`](crate::Database::changes). It does not keep the node alive.
pub struct Changes {
    queue: Arc<Queue>,
    progress: watch::Receiver<Progress>,
    /// Number of the last migration of this build, after which the tables must exist.
    version: u32,
}

/// Changes that take bounded memory.
#[derive(Debug, Default)]
pub(crate) struct Notes(VecDeque<Change>);

/// Passes the changes of one member to its followers.
#[derive(Default)]
pub(crate) struct Feed(Mutex<Vec<Weak<Queue>>>);

struct Queue {
    tables: BTreeSet<String>,
    waiting: Mutex<Notes>,
    arrived: Notify,
}

impl Change {
    /// Returns the name of the table.
    #[must_use]
    pub fn table(&self) -> &str {
        self.place().0
    }

    /// Returns the position of the write. A read at any level on this member already sees it.
    #[must_use]
    pub fn position(&self) -> Position {
        self.place().1
    }

    fn place(&self) -> (&Arc<str>, Position) {
        let (Change::Row { table, position, .. } | Change::Reread { table, position }) = self;
        (table, *position)
    }
}

impl Changes {
    /// Waits for the next change. Returns `None` once the node has stopped. Cancel safe.
    ///
    /// # Errors
    /// If the database has had this build's migrations, and lacks one of the tables.
    pub async fn next(&mut self) -> Result<Option<Change>, Error> {
        let mut has_stopped = false;
        loop {
            if let Some(change) = lock(&self.queue.waiting).0.pop_front() {
                return Ok(Some(change));
            }
            if has_stopped {
                return Ok(None);
            }

            let tables = self.check_tables()?;
            let has_others = |now: &Progress| !Arc::ptr_eq(&now.tables, &tables);
            tokio::select! {
                () = self.queue.arrived.notified() => {}
                changed = self.progress.wait_for(has_others) => has_stopped = changed.is_err(),
            }
        }
    }

    /// Returns the tables that the database has.
    fn check_tables(&self) -> Result<Arc<[Arc<str>]>, Error> {
        let progress = self.progress.borrow();
        let is_lacking =
            |name: &&String| !progress.tables.iter().any(|it| it.eq_ignore_ascii_case(name));
        match self.queue.tables.iter().find(is_lacking) {
            Some(name) if progress.state.migrated.number == self.version => {
                Err(failure(ffi::SQLITE_ERROR, format_args!("no such table: {name}")).into())
            }
            _ => Ok(Arc::clone(&progress.tables)),
        }
    }
}

impl fmt::Debug for Changes {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Changes").field(&self.queue.tables).finish()
    }
}

impl Notes {
    /// Returns notes that tell to read these tables again.
    pub(crate) fn of_tables(tables: &[Arc<str>], position: Position) -> Notes {
        let reread = |table| Change::Reread { table: Arc::clone(table), position };
        Notes(tables.iter().map(reread).collect())
    }

    pub(crate) fn push(&mut self, change: Change) {
        if matches!(change, Change::Reread { .. }) && self.0.back() == Some(&change) {
            return;
        }
        self.0.push_back(change);
        if self.0.len() > CHANGES_MAX {
            self.forget_rows();
        }
    }

    pub(crate) fn append(&mut self, later: Notes) {
        later.0.into_iter().for_each(|change| self.push(change));
    }

    /// Keeps only the tables, each at the position of its last change.
    pub(crate) fn forget_rows(&mut self) {
        let last = BTreeMap::from_iter(self.0.iter().map(Change::place));
        let reread = |(table, position)| Change::Reread { table: Arc::clone(table), position };
        let mut tables = Vec::from_iter(last.into_iter().map(reread));
        tables.sort_by_key(Change::position);
        self.0 = tables.into();
    }
}

impl Feed {
    pub(crate) fn subscribe(
        &self,
        tables: BTreeSet<String>,
        progress: watch::Receiver<Progress>,
        version: u32,
    ) -> Changes {
        let queue = Arc::new(Queue { tables, waiting: Mutex::default(), arrived: Notify::new() });
        lock(&self.0).push(Arc::downgrade(&queue));
        Changes { queue, progress, version }
    }

    pub(crate) fn has_followers(&self) -> bool {
        let mut queues = lock(&self.0);
        queues.retain(|queue| queue.strong_count() > 0);
        !queues.is_empty()
    }

    pub(crate) fn publish(&self, Notes(changes): &Notes) {
        for queue in lock(&self.0).iter().filter_map(Weak::upgrade) {
            let is_wanted = |change: &&Change| {
                queue.tables.iter().any(|table| table.eq_ignore_ascii_case(change.table()))
            };
            let mut waiting = lock(&queue.waiting);
            changes.iter().filter(is_wanted).for_each(|change| waiting.push(change.clone()));
            if !waiting.0.is_empty() {
                queue.arrived.notify_one();
            }
        }
    }
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
