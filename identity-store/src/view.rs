//! The view of the accounts, shared by one writer and many readers.

pub(crate) mod audit;
pub(crate) mod compaction;
pub(crate) mod data_dir;
pub(crate) mod generation;
pub(crate) mod opening;
pub(crate) mod pre_images;
pub(crate) mod presence_feed;
pub(crate) mod range_log;
pub(crate) mod session_cache;
pub(crate) mod tree;
pub(crate) mod unverified;

use std::path::Path;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, RwLock};

use raft_core_base::disk::FileLock;

use crate::error::StoreError;
use crate::tables::key_values::{ReadSet, WriteBatch};
use crate::tables::lookup::{Clock, Lookup};
use crate::tables::remembered::Remembered;
use crate::view::compaction::Compaction;
use crate::view::data_dir::DataDir;
use crate::view::generation::Replacement;
use crate::view::presence_feed::PresenceFeed;
use crate::view::session_cache::SessionCache;
use crate::view::tree::{Tree, TreeSnapshot};

/// The view, open until it is closed.
///
/// - A read sees the state between two commits or replacements. After a failed commit, it fails.
/// - The clock is never ahead of the state that a later read sees.
/// - Lock order: `compacting`, `open_tree`, the tree's ranges, compaction and commits, all others.
pub(crate) struct View {
    /// `None` for a view in memory.
    data_dir: Option<DataDir>,
    /// Write-locked to replace or close the tree, and to open or release a snapshot view.
    open_tree: RwLock<Option<OpenTree>>,
    presence: Mutex<PresenceFeed>,
    /// Filled only within [`View::read`], so that no commit can overtake an insertion.
    sessions: Mutex<SessionCache>,
    /// Kept for the writer from one batch to the next.
    remembered: Mutex<Remembered>,
    /// Held for a whole compaction.
    compacting: Mutex<()>,
    clock: Mutex<Clock>,
    rebuilds: u64,
}

/// The tree is dropped before the lock.
struct OpenTree {
    tree: Tree,
    _lock: Option<FileLock>,
}

impl View {
    /// Opens the view of a directory (`opening.rs`). From `lazy_pairs` on, it may be unverified.
    pub(crate) fn open(dir: &Path, lazy_pairs: u64) -> Result<View, StoreError> {
        let data_dir = DataDir::new(dir)?;
        let lock = data_dir.lock()?;
        let (tree, rebuilds) = opening::open(&data_dir, lazy_pairs)?;
        Ok(View { data_dir: Some(data_dir), rebuilds, ..View::of(tree, Some(lock))? })
    }

    /// Creates the view of a tree, without a directory.
    pub(crate) fn of(tree: Tree, lock: Option<FileLock>) -> Result<View, StoreError> {
        let clock = Mutex::new(Lookup(&tree).clock()?);
        let open_tree = RwLock::new(Some(OpenTree { tree, _lock: lock }));
        Ok(View {
            data_dir: None,
            open_tree,
            presence: Mutex::default(),
            sessions: Mutex::default(),
            remembered: Mutex::default(),
            compacting: Mutex::default(),
            clock,
            rebuilds: 0,
        })
    }

    /// Runs `read` on one consistent state. Commits wait until it returns.
    pub(crate) fn read<T>(
        &self,
        read: impl FnOnce(&Tree) -> Result<T, StoreError>,
    ) -> Result<T, StoreError> {
        self.with_tree(|tree| {
            let _unchanged = tree.between_commits()?;
            read(tree)
        })
    }

    /// Reads the snapshot view with that number while commits continue. Fails with
    /// [`StoreError::Superseded`] when another one has been opened since.
    pub(crate) fn read_snapshot<T>(
        &self,
        number: u64,
        read: impl FnOnce(&TreeSnapshot) -> Result<T, StoreError>,
    ) -> Result<T, StoreError> {
        self.with_tree(|tree| read(tree.snapshot(number)?))
    }

    /// Commits changes, after which the state is at `clock`. See [`Tree::commit_and`] for `read`.
    pub(crate) fn commit(
        &self,
        changes: WriteBatch,
        read: ReadSet,
        clock: Option<Clock>,
    ) -> Result<(), StoreError> {
        self.with_tree(|tree| {
            // First, so that a reader of the new state finds the change in the feed.
            self.presence().record(&changes);
            let affected = SessionCache::affected_by(&changes);
            tree.commit_and(changes, read, || {
                self.sessions().remove(&affected);
                self.set_clock(clock);
            })
        })
    }

    /// Verifies the rest of the state for as long as `go_on` agrees. Returns whether all is done.
    pub(crate) fn verify(&self, mut go_on: impl FnMut() -> bool) -> Result<bool, StoreError> {
        let step = |tree: &Tree| {
            let found = opening::caught(|| tree.unverified().verify_next(tree.current().state()))?;
            Ok((!found).then(|| Arc::clone(tree.unverified())))
        };
        let unverified = loop {
            match self.with_tree(step)? {
                Some(unverified) => break unverified,
                None if go_on() => {}
                None => return Ok(false),
            }
        };
        // Outside of the lock: behind a waiting writer, all readers would wait too.
        let audited = unverified.finish();
        self.with_tree(|_| audited.map(|()| self.clear_unverified_mark())).map(|()| true)
    }

    fn clear_unverified_mark(&self) {
        if let Some(dir) =
            self.data_dir.as_ref().filter(|dir| matches!(dir.is_suspect(), Ok(false)))
        {
            // If the mark stays, the next start only takes longer.
            let _ = dir.set_unverified(false);
        }
    }

    /// Begins a new state beside the current one, which an error does not make suspect.
    pub(crate) fn new_replacement(&self) -> Result<Replacement, StoreError> {
        self.with_tree(|tree| Ok(tree.new_generation()))?.map(Replacement::new)
    }

    /// Replaces the state, and the engine's records.
    pub(crate) fn replace(
        &self,
        replacement: Replacement,
        records: WriteBatch,
    ) -> Result<(), StoreError> {
        let next = replacement.finish(records)?;
        *self.remembered() = Remembered::default();
        let clock = Lookup(next.0.state()).clock()?;
        // Leaves little to flush while readers wait.
        next.0.tables.flush()?;
        self.with_tree_mut(
            |tree| {
                *self.presence() = PresenceFeed::default();
                *self.sessions() = SessionCache::default();
                tree.replace(next)
            },
            Some(clock),
        )
        .map(drop)
    }

    /// Copies the state into new files for as long as `go_on` agrees. Returns whether they replaced
    /// the old ones.
    pub(crate) fn compact(&self, go_on: impl FnMut() -> bool) -> Result<bool, StoreError> {
        let _alone = self.compacting.lock().unwrap_or_else(PoisonError::into_inner);
        let copied = self.copy(go_on);
        if !matches!(copied, Ok(true)) {
            // Deleted under the lock, after which the directory may belong to another store.
            self.with_tree(|tree| {
                let abandoned = tree.compaction().take();
                drop(abandoned);
                Ok(())
            })?;
            return copied;
        }
        let previous = self.with_tree_mut(
            |tree| {
                let copy = tree.compaction().take().and_then(Compaction::finish);
                Ok(copy.map(|copy| tree.switch_to(copy)))
            },
            None,
        )?;
        Ok(previous.transpose()?.is_some())
    }

    /// Returns whether the copy is complete. Its errors pass `with_tree` inside of `Ok`, because
    /// they must not make the view suspect.
    fn copy(&self, mut go_on: impl FnMut() -> bool) -> Result<bool, StoreError> {
        self.with_tree(|tree| {
            Ok(tree.new_generation().map(|copy| *tree.compaction() = Some(Compaction::new(copy))))
        })??;
        while go_on() {
            match self
                .with_tree(|tree| tree.compaction().as_mut().map(|it| it.step(tree)).transpose())?
            {
                Some(Ok(false)) => {}
                ended => return ended.unwrap_or(Ok(false)),
            }
        }
        Ok(false)
    }

    /// Starts the feed of presence anew, between two commits.
    pub(crate) fn start_presence_feed(&self) -> Result<(), StoreError> {
        self.with_tree_mut(
            |_| {
                *self.presence() = PresenceFeed::start();
                Ok(())
            },
            None,
        )
    }

    pub(crate) fn presence(&self) -> MutexGuard<'_, PresenceFeed> {
        self.presence.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(crate) fn sessions(&self) -> MutexGuard<'_, SessionCache> {
        self.sessions.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(crate) fn remembered(&self) -> MutexGuard<'_, Remembered> {
        self.remembered.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Opens a snapshot view of the current state and returns its number.
    pub(crate) fn open_snapshot(&self) -> Result<u64, StoreError> {
        self.with_tree_mut(|tree| tree.open_snapshot(), None)
    }

    /// Releases a snapshot view and discards its pre-images. Does nothing if the view is closed or
    /// another snapshot view has been opened since.
    pub(crate) fn release_snapshot(&self, number: u64) {
        match self.with_tree_mut(|tree| tree.release_snapshot(number), None) {
            Ok(_) | Err(StoreError::Closed) => {}
            // Harmless: the next snapshot view or the next start discards the pre-images.
            Err(error) => tracing::warn!(
                %error,
                "failed to delete a snapshot's temporary data; the next snapshot or start deletes \
                 it"
            ),
        }
    }

    /// Flushes committed data to the operating system while commits continue.
    pub(crate) fn flush(&self) -> Result<(), StoreError> {
        let current = self.with_tree(|tree| Ok(tree.current()))?;
        self.mark_failure(current.tables.flush())
    }

    /// Runs `read` with shared access to the tree.
    fn with_tree<T>(
        &self,
        read: impl FnOnce(&Tree) -> Result<T, StoreError>,
    ) -> Result<T, StoreError> {
        let open_tree = self.open_tree.read().unwrap_or_else(PoisonError::into_inner);
        let open_tree = open_tree.as_ref().ok_or(StoreError::Closed)?;
        self.mark_failure(read(&open_tree.tree))
    }

    /// Runs `write` with exclusive access to the tree.
    fn with_tree_mut<T>(
        &self,
        write: impl FnOnce(&mut Tree) -> Result<T, StoreError>,
        clock: Option<Clock>,
    ) -> Result<T, StoreError> {
        let mut open_tree = self.open_tree.write().unwrap_or_else(PoisonError::into_inner);
        let open_tree = open_tree.as_mut().ok_or(StoreError::Closed)?;
        let written = self.mark_failure(write(&mut open_tree.tree))?;
        self.set_clock(clock);
        Ok(written)
    }

    fn set_clock(&self, clock: Option<Clock>) {
        if let Some(clock) = clock {
            *self.lock_clock() = clock;
        }
    }

    /// Position and log time of the state, or of its last state once it is closed.
    pub(crate) fn clock(&self) -> Clock {
        *self.lock_clock()
    }

    /// Number of views that were set aside when this one was opened.
    pub(crate) fn rebuilds(&self) -> u64 {
        self.rebuilds
    }

    /// Ends all reads and unlocks the directory.
    pub(crate) fn close(&self) {
        let open_tree = self.open_tree.write().unwrap_or_else(PoisonError::into_inner).take();
        let Some(open_tree) = open_tree else { return };
        *self.sessions() = SessionCache::default();
        // A compaction ends at its next step, and may still be deleting files in the directory.
        drop(self.compacting.lock());
        if let Err(error) = self.mark_failure(open_tree.tree.flush()) {
            tracing::warn!(
                %error,
                "failed to flush the account database while closing it; check the disk before the \
                 next start"
            );
        }
        // The panic may be sled's response to damage.
        if !std::thread::panicking() {
            self.clear_unverified_mark();
        }
    }

    /// Marks the view as suspect when `outcome` is an error of the view itself.
    fn mark_failure<T>(&self, outcome: Result<T, StoreError>) -> Result<T, StoreError> {
        if outcome.as_ref().is_err_and(StoreError::is_view_fault)
            && let Some(Err(error)) = self.data_dir.as_ref().map(DataDir::mark_suspect)
        {
            tracing::warn!(
                %error,
                "failed to mark the account database for a rebuild; the next start may fail on it \
                 again, so check the disk"
            );
        }
        outcome
    }

    fn lock_clock(&self) -> MutexGuard<'_, Clock> {
        self.clock.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
