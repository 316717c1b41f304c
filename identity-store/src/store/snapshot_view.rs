//! Point-in-time view of the state, from which a snapshot is written while commits continue.
//!
//! The first change of a key after the view was opened saves the key's old value (its pre-image). A
//! read of the view combines the current state with the pre-images of the keys that have changed
//! since. Opening a view therefore takes constant time, and commits do not wait for its reader. A
//! pre-image is saved before the state changes, and the reader reads the state before the
//! pre-images, so it never misses one.
//!
//! The view is read once, in key order. Pre-images of keys that the reader has passed are dropped,
//! and no new ones are saved for them. The others are kept in memory (`view/pre_images.rs`) up to a
//! limit, because a second write to the tree would almost double the cost of a command. Beyond that
//! limit they are written to a tree beside the state. Memory use is therefore bounded, however slow
//! the reader is and however much changes. The disk needs room for all values that change in the
//! meantime, at most another copy of the state.

use std::sync::Arc;

use crate::error::StoreError;
use crate::tables::key_values::{KeyValues, Pair};
use crate::tables::keys::Range;
use crate::view::View;

/// Point-in-time view of the state, without records and indexes. Dropping it discards its
/// pre-images.
///
/// - Each key is read once, in key order. Going back panics.
/// - The view stays valid across a restore and a reset.
/// - Reads fail with [`StoreError::Closed`] once the store is dropped. The view does not keep the
///   data directory locked.
pub(crate) struct SnapshotView {
    view: Arc<View>,
    number: u64,
}

impl SnapshotView {
    /// Opens a view of the current state. Only one view exists at a time: reads of an earlier one
    /// fail from now on.
    pub(crate) fn open(view: &Arc<View>) -> Result<SnapshotView, StoreError> {
        let number = view.open_snapshot()?;
        Ok(SnapshotView { view: Arc::clone(view), number })
    }
}

impl KeyValues for SnapshotView {
    fn get(&self, key: &[u8]) -> Result<Option<Vec<u8>>, StoreError> {
        let range = Range { from: key.to_vec(), to: [key, &[0]].concat() };
        Ok(self.range(&range, 1)?.pop().map(|(_, value)| value))
    }

    fn range(&self, range: &Range, limit: usize) -> Result<Vec<Pair>, StoreError> {
        self.view.read_snapshot(self.number, |snapshot| snapshot.range(range, limit))
    }
}

impl Drop for SnapshotView {
    fn drop(&mut self) {
        self.view.release_snapshot(self.number);
    }
}
