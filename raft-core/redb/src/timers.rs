//! Timers as part of the tables.

use raft_core::error::MachineError;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use crate::table::Table;

/// At most one deadline for each key, in log time: the counterpart of
/// [`raft_core::leader::Timers`], as a field of a [`RedbMachine`](crate::RedbMachine). Its methods
/// fail as those of a [`Table`] do.
#[derive(Debug, Serialize, Deserialize)]
#[serde(bound(serialize = "", deserialize = "K: Ord + Serialize + DeserializeOwned"))]
pub struct Timers<K> {
    pub(crate) by_key: Table<K, u64>,
    pub(crate) by_time: Table<(u64, K), ()>,
}

impl<K: Ord + Clone + Serialize + DeserializeOwned> Timers<K> {
    /// Sets or moves the timer of a key.
    pub fn set(&mut self, key: K, time_unix_ms: u64) -> Result<(), MachineError> {
        self.cancel(&key)?;
        self.by_key.insert(&key, &time_unix_ms)?;
        self.by_time.insert(&(time_unix_ms, key), &()).map(drop)
    }

    /// Removes the timer of a key, and returns its time.
    pub fn cancel(&mut self, key: &K) -> Result<Option<u64>, MachineError> {
        let Some(time) = self.by_key.remove(key)? else { return Ok(None) };
        self.by_time.remove(&(time, key.clone()))?;
        Ok(Some(time))
    }

    /// Returns the time of a key's timer.
    pub fn get(&self, key: &K) -> Result<Option<u64>, MachineError> {
        self.by_key.get(key)
    }

    /// Returns the time of the earliest timer, for
    /// [`next_wake_up`](crate::RedbMachine::next_wake_up).
    pub fn next(&self) -> Result<Option<u64>, MachineError> {
        Ok(self.by_time.first()?.map(|((time, _), ())| time))
    }

    /// Removes the earliest timer unless it is after `now_unix_ms`, and returns its key. Timers of
    /// the same time come in the order of their keys.
    pub fn pop_due(&mut self, now_unix_ms: u64) -> Result<Option<K>, MachineError> {
        let due = self.by_time.first()?.filter(|((time, _), ())| *time <= now_unix_ms);
        due.map(|((_, key), ())| self.cancel(&key).map(|_| key)).transpose()
    }
}
