//! One copy of the state. A restore or a compaction fills the next one.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use crate::database::{Database, Table, Tables};
use crate::error::StoreError;
use crate::tables::checksum::Checksum;
use crate::tables::key_values::{Sink, WriteBatch};
use crate::tables::ranges::Ranges;

/// Tables that are deleted on drop unless they are current, which may take seconds.
pub(crate) struct Generation {
    /// Closed before `files` deletes them.
    pub(crate) tables: Arc<dyn Tables>,
    files: Files,
}

struct Files {
    database: Arc<dyn Database>,
    number: u64,
    is_current: AtomicBool,
}

impl Generation {
    /// Opens the current generation, or creates one with a new number.
    pub(crate) fn open(
        database: &Arc<dyn Database>,
        number: u64,
        is_current: bool,
    ) -> Result<Generation, StoreError> {
        let files = Files { database: Arc::clone(database), number, is_current: is_current.into() };
        Ok(Generation { tables: database.open(number)?, files })
    }

    pub(crate) fn state(&self) -> &dyn Table {
        self.tables.state()
    }

    /// Makes this generation the current one, in the place of `previous`.
    pub(crate) fn make_current(&self, previous: Option<&Generation>) -> Result<(), StoreError> {
        self.tables.flush()?;
        self.files.database.point_to(self.files.number)?;
        self.files.is_current.store(true, Ordering::Relaxed);
        if let Some(previous) = previous {
            previous.files.is_current.store(false, Ordering::Relaxed);
        }
        Ok(())
    }
}

impl Drop for Files {
    fn drop(&mut self) {
        if !*self.is_current.get_mut()
            && let Err(error) = self.database.delete(self.number)
        {
            tracing::warn!(
                %error,
                "failed to delete an old account database; will retry at the next start"
            );
        }
    }
}

/// A generation that is being filled, and has no readers yet.
pub(crate) struct Replacement {
    generation: Generation,
    ranges: Ranges,
}

impl Replacement {
    pub(crate) fn new(generation: Generation) -> Replacement {
        Replacement { generation, ranges: Ranges::default() }
    }

    /// Adds the pairs that `source` emits, which must be in the order of their keys.
    pub(crate) fn load(
        &mut self,
        mut source: impl FnMut(Sink<'_>) -> Result<(), StoreError>,
    ) -> Result<(), StoreError> {
        self.generation.state().load(&mut |insert| {
            source(&mut |(key, value)| {
                self.ranges.push(&key, &value);
                insert((key, value))
            })
        })
    }

    /// Adds pairs with new keys, and returns the complete generation with its checksums.
    pub(crate) fn finish(mut self, added: WriteBatch) -> Result<(Generation, Ranges), StoreError> {
        let (state, mut differences) = (self.generation.state(), Vec::new());
        for (key, value) in added.into_iter().filter_map(|(key, value)| Some((key, value?))) {
            differences.push((key.clone(), Checksum::of(&key, Some(&value))));
            state.insert((key, value))?;
        }
        self.ranges.follow(state, differences)?;
        state.insert(self.ranges.total().to_pair())?;
        Ok((self.generation, self.ranges))
    }
}
