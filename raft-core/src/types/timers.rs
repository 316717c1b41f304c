//! Timers as part of a replicated state.

use std::borrow::Borrow;
use std::collections::{BTreeMap, BTreeSet};

use raft_core_types::command::Command;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

/// A command that the leader is to propose at a time; see
/// [`next_wake_up`](crate::state_machine::OnDiskStateMachine::next_wake_up).
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct WakeUp {
    /// Log time, in milliseconds since 1970.
    pub time_unix_ms: u64,
    /// Command whose `apply` handles what is due.
    pub command: Command,
}

impl WakeUp {
    /// Creates a wake-up. One in the past is proposed at once.
    pub fn new(time_unix_ms: u64, command: impl Into<Command>) -> WakeUp {
        WakeUp { time_unix_ms, command: command.into() }
    }
}

/// At most one deadline for each key, in log time ([`Context::time_unix_ms`](crate::Context)). Keep
/// it in the state; it is stored like a `BTreeMap<K, u64>`. Each method takes logarithmic time.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Timers<K> {
    by_key: BTreeMap<K, u64>,
    by_time: BTreeSet<(u64, K)>,
}

impl<K: Ord + Clone> Timers<K> {
    /// Sets or moves the timer of a key.
    pub fn set(&mut self, key: K, time_unix_ms: u64) {
        self.cancel(&key);
        self.by_key.insert(key.clone(), time_unix_ms);
        self.by_time.insert((time_unix_ms, key));
    }

    /// Removes the timer of a key, and returns its time.
    pub fn cancel<Q: Ord + ?Sized>(&mut self, key: &Q) -> Option<u64>
    where
        K: Borrow<Q>,
    {
        let (key, time) = self.by_key.remove_entry(key)?;
        self.by_time.remove(&(time, key));
        Some(time)
    }

    /// Returns the time of a key's timer.
    pub fn get<Q: Ord + ?Sized>(&self, key: &Q) -> Option<u64>
    where
        K: Borrow<Q>,
    {
        self.by_key.get(key).copied()
    }

    /// Returns the time of the earliest timer.
    #[must_use]
    pub fn next(&self) -> Option<u64> {
        self.by_time.first().map(|(time, _)| *time)
    }

    /// Removes the earliest timer unless it is after `now_unix_ms`, and returns its key. Timers of
    /// the same time come in the order of their keys.
    pub fn pop_due(&mut self, now_unix_ms: u64) -> Option<K> {
        self.next().filter(|time| *time <= now_unix_ms)?;
        let (_, key) = self.by_time.pop_first()?;
        self.by_key.remove(&key);
        Some(key)
    }
}

impl<K> Default for Timers<K> {
    fn default() -> Timers<K> {
        Timers { by_key: BTreeMap::new(), by_time: BTreeSet::new() }
    }
}

impl<K: Serialize> Serialize for Timers<K> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        self.by_key.serialize(serializer)
    }
}

impl<'de, K: Deserialize<'de> + Ord + Clone> Deserialize<'de> for Timers<K> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Timers<K>, D::Error> {
        let by_key = BTreeMap::<K, u64>::deserialize(deserializer)?;
        let by_time = by_key.iter().map(|(key, time)| (*time, key.clone())).collect();
        Ok(Timers { by_key, by_time })
    }
}
