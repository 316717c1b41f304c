//! The state in the tables of a database.
//!
//! The state is one tree. A replacement fills a second tree and then switches a pointer to it. A
//! crash before the switch leaves the old state. Reads never see a mix of both.
//!
//! sled can only read the current state. For a snapshot view, the pre-images of changed keys are
//! saved in memory and in a separate tree (see `snapshot_view.rs`).

use std::path::Path;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use crate::checksum::add_checksum;
use crate::database::{Database, Table, on_disk};
use crate::error::StoreError;
use crate::key_values::{KeyValues, Pair, RestoreTarget, WriteBatch};
use crate::keys::Range;
use crate::pre_images::PreImages;

/// Memory for the pre-images of a snapshot view, in bytes: some fifty thousand accounts.
const PRE_IMAGE_BYTES: usize = 64 << 20;

/// Key of the pointer to the current state: its generation, 8 bytes, big-endian.
const CURRENT: &[u8] = b"current";

/// Name of the tree with the pre-images that did not fit in memory. Deleted at start.
const SPILLED: &str = "put-aside";

/// First byte of a pre-image on disk: the key was absent, or had the value that follows.
const ABSENT: u8 = 0;
const PRESENT: u8 = 1;

/// The state on disk.
pub(crate) struct Tree {
    db: Arc<dyn Database>,
    state: Arc<dyn Table>,
    generation: u64,
    snapshot: Option<TreeSnapshot>,
    snapshots_opened: u64,
    /// Memory limit for pre-images, in bytes; the rest is written to disk.
    pre_image_bytes: usize,
}

/// A snapshot view of the current state, or of one that was replaced since.
///
/// - A key that changes before the reader has passed it has its pre-image in `pre_images` or in
///   `spilled` before the state changes.
pub(crate) struct TreeSnapshot {
    number: u64,
    state: Arc<dyn Table>,
    generation: u64,
    pre_images: Mutex<PreImages>,
    /// Pre-images that did not fit into `pre_images`.
    spilled: Arc<dyn Table>,
}

impl Tree {
    /// Opens or creates the tree in a directory that the caller has locked. Fails with
    /// [`StoreError::InUse`] if another process uses it nevertheless, and with [`StoreError::View`]
    /// or [`StoreError::Damaged`] if it is damaged. May also panic, which is sled's response to
    /// some kinds of damage.
    ///
    /// sled silently treats a file that it does not recognize as empty. A directory with files but
    /// without a state therefore counts as damaged.
    pub(crate) fn open(path: &Path) -> Result<Tree, StoreError> {
        let (db, is_new) = on_disk::open(path)?;
        Tree::over(db, is_new)
    }

    /// Opens the state in a database, or creates it if that `is_new`.
    pub(crate) fn over(db: Arc<dyn Database>, is_new: bool) -> Result<Tree, StoreError> {
        let generation = match db.root().get(CURRENT)? {
            Some(bytes) => {
                let bytes = <[u8; 8]>::try_from(bytes);
                u64::from_be_bytes(bytes.map_err(|_| StoreError::Damaged("its pointer"))?)
            }
            None if is_new => {
                point_to(&*db, 0)?;
                0
            }
            None => return Err(StoreError::Damaged("it lost everything")),
        };
        let state = db.table(&state_name(generation))?;
        let tree = Tree {
            db,
            state,
            generation,
            snapshot: None,
            snapshots_opened: 0,
            pre_image_bytes: PRE_IMAGE_BYTES,
        };
        tree.drop_unused()?;
        Ok(tree)
    }

    /// Commits changes atomically: after a crash, all or none of them are there.
    pub(crate) fn commit(&self, mut changes: WriteBatch) -> Result<(), StoreError> {
        let snapshot =
            self.snapshot.as_ref().filter(|snapshot| snapshot.generation == self.generation);
        let mut to_disk = WriteBatch::new();
        add_checksum(self, &mut changes, |key, before| match snapshot {
            Some(snapshot) => snapshot.save_pre_image(key, before, &mut to_disk),
            None => Ok(()),
        })?;
        if let Some(snapshot) = snapshot.filter(|_| !to_disk.is_empty()) {
            snapshot.spilled.commit(to_disk)?;
        }
        self.state.commit(changes)
    }

    /// Opens a snapshot view of the current state and returns its number. Releases an earlier one.
    pub(crate) fn open_snapshot(&mut self) -> Result<u64, StoreError> {
        self.snapshot = None;
        self.drop_unused()?;
        let spilled = self.db.table(SPILLED)?;
        let is_empty = spilled.range(&Range::all(), 1)?.is_empty();
        assert!(is_empty, "nothing has changed since a moment that is now");
        let number = self.snapshots_opened;
        self.snapshots_opened = number.wrapping_add(1);
        let (state, generation) = (self.state.clone(), self.generation);
        let pre_images = Mutex::new(PreImages::new(self.pre_image_bytes));
        self.snapshot = Some(TreeSnapshot { number, state, generation, pre_images, spilled });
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

    /// Releases a snapshot view and discards its pre-images, if it is the one that is open.
    pub(crate) fn release_snapshot(&mut self, number: u64) -> Result<(), StoreError> {
        if self.snapshot(number).is_err() {
            return Ok(());
        }
        self.snapshot = None;
        self.drop_unused()
    }

    /// Returns a closure that does the same as [`flush`](Tree::flush) without borrowing the tree.
    pub(crate) fn flusher(&self) -> impl FnOnce() -> Result<(), StoreError> + use<> {
        let db = self.db.clone();
        move || db.flush()
    }

    /// Flushes committed data to the operating system. It then survives the end of the process, but
    /// not a power loss.
    pub(crate) fn flush(&self) -> Result<(), StoreError> {
        self.db.flush()
    }

    /// Creates an empty state that can replace this one. It is deleted at the next start unless
    /// [`replace`](Tree::replace) is called.
    pub(crate) fn new_replacement(&self) -> Result<Replacement, StoreError> {
        let generation = self.generation.wrapping_add(1);
        // Left over from a failed attempt.
        self.db.delete(state_name(generation).as_bytes())?;
        Ok(Replacement { state: self.db.table(&state_name(generation))?, generation })
    }

    /// Replaces the state.
    pub(crate) fn replace(&mut self, replacement: Replacement) -> Result<(), StoreError> {
        self.db.flush()?;
        point_to(&*self.db, replacement.generation)?;
        self.state = replacement.state;
        self.generation = replacement.generation;
        self.drop_unused()
    }

    /// Number of trees: the root, the state, and those of a snapshot view.
    #[cfg(test)]
    pub(crate) fn tree_count(&self) -> usize {
        self.db.names().len() + 1
    }

    fn drop_unused(&self) -> Result<(), StoreError> {
        let mut used = vec![state_name(self.generation)];
        if let Some(snapshot) = &self.snapshot {
            used.extend([state_name(snapshot.generation), SPILLED.into()]);
        }
        for name in self.db.names() {
            if !used.iter().any(|used| used.as_bytes() == name) {
                self.db.delete(&name)?;
            }
        }
        Ok(())
    }
}

impl KeyValues for Tree {
    fn get(&self, key: &[u8]) -> Result<Option<Vec<u8>>, StoreError> {
        self.state.get(key)
    }

    fn range(&self, range: &Range, limit: usize) -> Result<Vec<Pair>, StoreError> {
        self.state.range(range, limit)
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
        self.pre_images().advance_to(&range.from);
        let mut found = Vec::new();
        let mut rest = range.clone();
        while found.len() < limit {
            // The state must be read before the pre-images.
            let now = self.state.range(&rest, limit)?;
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
        _ => Err(StoreError::Damaged("what was put aside for an image")),
    }
}

/// A state that is being filled.
pub(crate) struct Replacement {
    state: Arc<dyn Table>,
    generation: u64,
}

impl KeyValues for Replacement {
    fn get(&self, key: &[u8]) -> Result<Option<Vec<u8>>, StoreError> {
        self.state.get(key)
    }

    fn range(&self, range: &Range, limit: usize) -> Result<Vec<Pair>, StoreError> {
        self.state.range(range, limit)
    }
}

impl RestoreTarget for Replacement {
    fn write(&mut self, mut changes: WriteBatch) -> Result<(), StoreError> {
        add_checksum(self, &mut changes, |_, _| Ok(()))?;
        self.state.commit(changes)
    }
}

/// Makes a generation the current state.
fn point_to(db: &dyn Database, generation: u64) -> Result<(), StoreError> {
    db.root().commit([(CURRENT.into(), Some(generation.to_be_bytes().into()))].into())?;
    db.flush()
}

fn state_name(generation: u64) -> String {
    format!("state-{generation}")
}

#[cfg(test)]
mod tests;
