//! The state in the tables of a database.
//!
//! The state is one tree. A replacement or a compaction fills a new generation and then switches a
//! pointer to it. A crash before the switch leaves the old state. Reads never see a mix of both.
//!
//! sled can only read the current state. For a snapshot view, the pre-images of changed keys are
//! saved in memory and in a separate tree (see `store/snapshot_view.rs`).

use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, RwLock, RwLockReadGuard};

use crate::database::{Database, Table};
use crate::error::StoreError;
use crate::tables::checksum::{Checksum, LOST, stored_hash};
use crate::tables::key_values::{KeyValues, Pair, ReadSet, WriteBatch};
use crate::tables::keys::Range;
use crate::tables::ranges::Ranges;
use crate::view::compaction::Compaction;
use crate::view::generation::{Generation, Replacement};
use crate::view::pre_images::PreImages;
use crate::view::range_log::{self, RangeLog};
use crate::view::unverified::Unverified;

/// Memory for the pre-images of a snapshot view, in bytes: some fifty thousand accounts.
const PRE_IMAGE_BYTES: usize = 64 << 20;

/// First byte of a pre-image on disk: the key was absent, or had the value that follows.
const ABSENT: u8 = 0;
const PRESENT: u8 = 1;

/// An ended compaction and the previous generation, to be dropped outside of locks.
type Replaced = (Option<Compaction>, Arc<Generation>);

/// The state on disk.
pub(crate) struct Tree {
    db: Arc<dyn Database>,
    current: Arc<Generation>,
    last_generation: AtomicU64,
    /// Size of all keys and values.
    live_bytes: AtomicU64,
    /// Locked by the writer alone.
    ranges: Mutex<(Ranges, RangeLog)>,
    unverified: Arc<Unverified>,
    /// Write-locked while the state changes. `true` once a commit has failed or panicked: sled
    /// shows a part of it until it is opened again.
    commits: RwLock<bool>,
    compaction: Mutex<Option<Compaction>>,
    snapshot: Option<TreeSnapshot>,
    snapshots_opened: u64,
    /// Number of times that the state was replaced.
    pub(crate) replacements: u64,
    /// Memory limit for pre-images, in bytes; the rest is written to disk.
    pre_image_bytes: usize,
}

/// A snapshot view of the current state, or of one that was replaced since.
///
/// - A key that changes before the reader has passed it has its pre-image in `pre_images` or in
///   `spilled` before the state changes.
pub(crate) struct TreeSnapshot {
    number: u64,
    pre_images: Mutex<PreImages>,
    /// Pre-images that did not fit into `pre_images`.
    spilled: Arc<dyn Table>,
    generation: Arc<Generation>,
    unverified: Arc<Unverified>,
}

impl Tree {
    /// Opens or creates the tree in a database that the caller has locked, and verifies its
    /// checksum. That reads every pair, and passes it to `inspect`. Fails with
    /// [`StoreError::InUse`] if another process uses it nevertheless, and with [`StoreError::View`]
    /// or [`StoreError::Damaged`] if it is damaged. May also panic, which is sled's response to
    /// some kinds of damage.
    ///
    /// A state of at least `lazy_pairs` whose ranges are known is not read now (`unverified.rs`).
    pub(crate) fn open(
        db: Arc<dyn Database>,
        lazy_pairs: u64,
        inspect: impl FnMut(&[u8], &[u8]) -> Result<(), StoreError>,
    ) -> Result<Tree, StoreError> {
        let number = db.recover()?;
        let mut current = Generation::open(&db, number.unwrap_or(0), number.is_some())?;
        if number.is_none() {
            (current, _) = Replacement::new(current).finish(WriteBatch::new())?;
            current.make_current(None)?;
        }
        let hash = stored_hash(current.state())?;
        current.tables.delete_scratch()?;
        let known = db.ranges_path().and_then(|path| range_log::find(&path, hash));
        let (unverified, ranges) = match known.filter(|it| it.total().pairs >= lazy_pairs) {
            Some(ranges) => (Unverified::all(&ranges), ranges),
            None => (Unverified::default(), Ranges::scan(current.state(), &Range::all(), inspect)?),
        };
        if ranges.total().hash != hash {
            return Err(LOST);
        }
        let log = RangeLog::create(db.ranges_path(), &ranges);
        Ok(Tree {
            db,
            live_bytes: ranges.total().bytes.into(),
            ranges: Mutex::new((ranges, log)),
            unverified: Arc::new(unverified),
            current: Arc::new(current),
            last_generation: number.unwrap_or(0).into(),
            commits: RwLock::default(),
            compaction: Mutex::default(),
            snapshot: None,
            snapshots_opened: 0,
            replacements: 0,
            pre_image_bytes: PRE_IMAGE_BYTES,
        })
    }

    /// Keeps the state from changing while the guard lives. Fails after a commit that has failed.
    pub(crate) fn between_commits(&self) -> Result<RwLockReadGuard<'_, bool>, StoreError> {
        let is_torn = self.commits.read().unwrap_or_else(PoisonError::into_inner);
        if *is_torn {
            Err(StoreError::Damaged("an earlier commit has failed"))
        } else {
            Ok(is_torn)
        }
    }

    /// Commits changes atomically: after a crash, all or none of them are there. For one writer.
    /// Calls `committed` before a reader can see them. `read` has values that this tree has
    /// returned since the last commit. They are not read again.
    pub(crate) fn commit_and(
        &self,
        mut changes: WriteBatch,
        mut read: ReadSet,
        committed: impl FnOnce(),
    ) -> Result<(), StoreError> {
        let snapshot =
            self.snapshot.as_ref().filter(|it| Arc::ptr_eq(&it.generation, &self.current));
        let (ranges, log) = &mut *self.ranges.lock().unwrap_or_else(PoisonError::into_inner);
        let (mut to_disk, mut differences) = (WriteBatch::new(), Vec::new());
        let mut total = ranges.total();
        for (key, value) in &changes {
            let known = read.remove(key);
            if let Some(known) = &known {
                debug_assert!(*known == self.get(key)?, "a remembered value is the stored one");
            }
            let before = known.map_or_else(|| self.get(key), Ok)?;
            if let Some(snapshot) = snapshot {
                snapshot.save_pre_image(key, before.as_deref(), &mut to_disk)?;
            }
            let mut difference = Checksum::of(key, value.as_deref());
            difference -= Checksum::of(key, before.as_deref());
            total += difference;
            differences.push((key.clone(), difference));
        }
        let (key, hash) = total.to_pair();
        changes.insert(key, Some(hash));
        if let Some(snapshot) = snapshot.filter(|_| !to_disk.is_empty()) {
            snapshot.spilled.commit(to_disk)?;
        }
        // Held to the end, so that no step of a compaction reads what this commit replaces.
        let mut compaction = self.compaction();
        if let Some(Err(error)) = compaction.as_ref().map(|it| it.mirror(changes.clone())) {
            tracing::warn!(
                %error,
                "aborted the compaction of the account database after a failed write; the current \
                 database stays in use, and automatic compaction is retried later. Check the disk \
                 and its free space"
            );
            *compaction = None;
        }
        self.live_bytes.store(total.bytes, Ordering::Relaxed);
        let mut is_torn = self.commits.write().unwrap_or_else(PoisonError::into_inner);
        let was_torn = std::mem::replace(&mut *is_torn, true);
        self.current.state().commit(changes)?;
        committed();
        *is_torn = was_torn;
        drop((is_torn, compaction));
        let refuse_reads =
            |_: &_| *self.commits.write().unwrap_or_else(PoisonError::into_inner) = true;
        log.append(ranges.follow(self.current.state(), differences).inspect_err(refuse_reads)?);
        if log.is_full() {
            self.flush()?;
            *log = RangeLog::create(self.db.ranges_path(), ranges);
        }
        Ok(())
    }

    #[cfg(test)]
    pub(crate) fn commit(&self, changes: WriteBatch) -> Result<(), StoreError> {
        self.commit_and(changes, ReadSet::new(), || {})
    }

    /// Opens a snapshot view of the current state and returns its number. Releases an earlier one.
    pub(crate) fn open_snapshot(&mut self) -> Result<u64, StoreError> {
        drop(self.between_commits()?);
        self.snapshot = None;
        self.current.tables.delete_scratch()?;
        let (spilled, generation) = (self.current.tables.scratch()?, self.current());
        let is_empty = spilled.range(&Range::all(), 1)?.is_empty();
        assert!(is_empty, "nothing has changed since a moment that is now");
        let number = self.snapshots_opened;
        self.snapshots_opened = number.wrapping_add(1);
        let pre_images = Mutex::new(PreImages::new(self.pre_image_bytes));
        let unverified = Arc::clone(&self.unverified);
        self.snapshot = Some(TreeSnapshot { number, pre_images, spilled, generation, unverified });
        Ok(number)
    }

    /// Returns the snapshot view with that number. Fails with [`StoreError::Superseded`] when
    /// another one, or none, is open.
    pub(crate) fn snapshot(&self, number: u64) -> Result<&TreeSnapshot, StoreError> {
        self.snapshot
            .as_ref()
            .filter(|snapshot| snapshot.number == number)
            .ok_or(StoreError::Superseded)
    }

    /// Releases a snapshot view and discards its pre-images, if it is the one that is open. Returns
    /// its generation, to be dropped outside of locks.
    pub(crate) fn release_snapshot(
        &mut self,
        number: u64,
    ) -> Result<Option<Arc<Generation>>, StoreError> {
        let Some(snapshot) = self.snapshot.take_if(|it| it.number == number) else {
            return Ok(None);
        };
        snapshot.generation.tables.delete_scratch()?;
        Ok(Some(snapshot.generation))
    }

    pub(crate) fn unverified(&self) -> &Arc<Unverified> {
        &self.unverified
    }

    pub(crate) fn current(&self) -> Arc<Generation> {
        Arc::clone(&self.current)
    }

    /// Size of all keys and values, in bytes.
    pub(crate) fn live_bytes(&self) -> u64 {
        self.live_bytes.load(Ordering::Relaxed)
    }

    /// Flushes committed data to the operating system. It then survives the end of the process, but
    /// not a power loss.
    pub(crate) fn flush(&self) -> Result<(), StoreError> {
        self.current.tables.flush()
    }

    /// Creates an empty generation.
    pub(crate) fn new_generation(&self) -> Result<Generation, StoreError> {
        Generation::open(
            &self.db,
            self.last_generation.fetch_add(1, Ordering::Relaxed).wrapping_add(1),
            false,
        )
    }

    /// Replaces the state, and ends a compaction.
    pub(crate) fn replace(
        &mut self,
        (next, ranges): (Generation, Ranges),
    ) -> Result<Replaced, StoreError> {
        let replaced = self.switch_to(next)?;
        self.replacements += 1;
        let log = RangeLog::create(self.db.ranges_path(), &ranges);
        self.live_bytes = ranges.total().bytes.into();
        (self.ranges, self.unverified) = (Mutex::new((ranges, log)), Arc::default());
        Ok(replaced)
    }

    /// Continues with a copy of the state, and ends a compaction.
    pub(crate) fn switch_to(&mut self, next: Generation) -> Result<Replaced, StoreError> {
        next.make_current(Some(&self.current))?;
        let abandoned = self.compaction().take();
        Ok((abandoned, std::mem::replace(&mut self.current, Arc::new(next))))
    }

    /// Returns the compaction in progress. Commits wait while the guard lives.
    pub(crate) fn compaction(&self) -> MutexGuard<'_, Option<Compaction>> {
        self.compaction.lock().unwrap_or_else(PoisonError::into_inner)
    }

    #[cfg(test)]
    pub(crate) fn has_snapshot(&self) -> bool {
        self.snapshot.is_some()
    }
}

impl KeyValues for Tree {
    fn get(&self, key: &[u8]) -> Result<Option<Vec<u8>>, StoreError> {
        self.unverified.verify(self.current.state(), key, key)?;
        self.current.state().get(key)
    }

    fn range(&self, range: &Range, limit: usize) -> Result<Vec<Pair>, StoreError> {
        let page = self.current.state().range(range, limit)?;
        let last = last_of_full_page(&page, limit).unwrap_or(&range.to);
        self.unverified.verify(self.current.state(), &range.from, last).map(|()| page)
    }
}

impl TreeSnapshot {
    /// Saves the pre-image of a key that is about to change, unless an earlier change saved it.
    /// Adds it to `to_disk` when it does not fit in memory.
    fn save_pre_image(
        &self,
        key: &[u8],
        before: Option<&[u8]>,
        to_disk: &mut WriteBatch,
    ) -> Result<(), StoreError> {
        let mut pre_images = self.pre_images();
        if !Range::state().contains(key)
            || !pre_images.needs(key)
            || self.spilled.get(key)?.is_some()
            || pre_images.save(key, before)
        {
            return Ok(());
        }
        let before = match before {
            Some(value) => [&[PRESENT], value].concat(),
            None => vec![ABSENT],
        };
        to_disk.insert(key.to_vec(), Some(before));
        Ok(())
    }

    /// Returns up to `limit` pairs of a range, in key order; fewer only at the end of the range.
    /// Keys before the range are released and cannot be read again.
    ///
    /// Commits may continue meanwhile. The pre-image of a key is saved before the key changes, so
    /// reading the pre-images after the state finds every value that the state has lost.
    pub(crate) fn range(&self, range: &Range, limit: usize) -> Result<Vec<Pair>, StoreError> {
        while self.unverified.verify_next(self.generation.state())? {}
        self.unverified.finish()?;
        self.pre_images().advance_to(&range.from);
        let mut found = Vec::new();
        let mut rest = range.clone();
        while found.len() < limit {
            // The state must be read before the pre-images.
            let now = self.generation.state().range(&rest, limit)?;
            let on_disk = self.spilled.range(&rest, limit)?;
            let in_memory = self.pre_images().range(&rest, limit);
            let last_keys = [
                last_of_full_page(&now, limit),
                last_of_full_page(&on_disk, limit),
                last_of_full_page(&in_memory, limit),
            ];
            let complete_up_to = last_keys.into_iter().flatten().min().cloned();
            let mut page: WriteBatch =
                now.into_iter().map(|(key, value)| (key, Some(value))).collect();
            for (key, before) in on_disk {
                page.insert(key, decode_pre_image(&before)?);
            }
            page.extend(in_memory);
            let known = |key: &Vec<u8>| complete_up_to.as_ref().is_none_or(|last| key <= last);
            let page = page.into_iter().take_while(|(key, _)| known(key));
            found.extend(page.filter_map(|(key, value)| Some((key, value?))));
            match complete_up_to {
                Some(last) => rest = rest.after(&last),
                None => break,
            }
        }
        found.truncate(limit);
        Ok(found)
    }

    fn pre_images(&self) -> MutexGuard<'_, PreImages> {
        // A panic under the lock leaves it whole.
        self.pre_images.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Last key of a full page, after which there may be more.
fn last_of_full_page<T>(page: &[(Vec<u8>, T)], limit: usize) -> Option<&Vec<u8>> {
    page.last().filter(|_| page.len() == limit).map(|(key, _)| key)
}

fn decode_pre_image(bytes: &[u8]) -> Result<Option<Vec<u8>>, StoreError> {
    match bytes.split_first() {
        Some((&PRESENT, value)) => Ok(Some(value.to_vec())),
        Some((&ABSENT, [])) => Ok(None),
        _ => Err(StoreError::Damaged("a snapshot's temporary data is invalid")),
    }
}

#[cfg(test)]
mod tests;
