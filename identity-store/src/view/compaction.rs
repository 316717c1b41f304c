//! Copy of the state into new files, while commits continue.

use crate::error::StoreError;
use crate::tables::key_values::{KeyValues, WriteBatch};
use crate::tables::keys::Range;
use crate::view::generation::Generation;

/// Pairs copied in one step, for which a commit may have to wait: a few milliseconds.
const STEP: usize = 256;

/// A copy in progress.
///
/// - Between two commits, the copy equals the state for all keys before `rest`.
/// - The checksum is copied like any other pair, so that damage is not made to look sound.
pub(crate) struct Compaction {
    copy: Generation,
    /// Keys that are still to be copied; `None` at the end.
    rest: Option<Range>,
}

impl Compaction {
    pub(crate) fn new(copy: Generation) -> Compaction {
        Compaction { copy, rest: Some(Range::all()) }
    }

    /// Copies the next pairs. Returns `true` when none are left. The outer error is that of the
    /// state. After the inner one, the copy is useless.
    pub(crate) fn step(
        &mut self,
        state: &dyn KeyValues,
    ) -> Result<Result<bool, StoreError>, StoreError> {
        let Some(rest) = &self.rest else { return Ok(Ok(true)) };
        let page = state.range(rest, STEP)?;
        self.rest = page.last().map(|(last, _)| rest.after(last));
        let copied = page.into_iter().try_for_each(|pair| self.copy.state().insert(pair));
        Ok(copied.map(|()| self.rest.is_none()))
    }

    /// Makes the changes of a commit in the copy. After an error, the copy is useless.
    pub(crate) fn mirror(&self, mut changes: WriteBatch) -> Result<(), StoreError> {
        changes.retain(|key, _| self.rest.as_ref().is_none_or(|rest| *key < rest.from));
        self.copy.state().commit(changes)
    }

    /// Returns the copy, if it is complete.
    pub(crate) fn finish(self) -> Option<Generation> {
        self.rest.is_none().then_some(self.copy)
    }
}
