//! Timers as part of a replicated state.

use std::borrow::Borrow;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use raft_core_wire::command::Command;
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
    pub(crate) spacing: Duration,
    pub(crate) is_migration: bool,
}

impl WakeUp {
    /// Creates a wake-up. One in the past is proposed at once.
    pub fn new(time_unix_ms: u64, command: impl Into<Command>) -> WakeUp {
        WakeUp {
            time_unix_ms,
            command: command.into(),
            spacing: Duration::ZERO,
            is_migration: false,
        }
    }

    /// Makes the leader also wait this long, in real time, after its election and its last wake-up.
    /// A new leader does not wait with a wake-up that is overdue by as much.
    #[must_use]
    pub fn at_most_every(self, spacing: Duration) -> WakeUp {
        WakeUp { spacing, ..self }
    }

    /// Makes the leader wait until all members read the command, and the store has rehearsed it.
    #[doc(hidden)]
    #[must_use]
    pub fn migrating(self) -> WakeUp {
        WakeUp { is_migration: true, ..self }
    }
}

/// At most one deadline for each key, in log time ([`Context::time_unix_ms`](crate::Context)). Keep
/// it in the state; it is stored like `(BTreeMap<K, u64>, u64)`. Methods take logarithmic time.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Timers<K> {
    by_key: BTreeMap<K, u64>,
    by_time: BTreeSet<(u64, K)>,
    /// Time of the last `pop_due`. Nothing reads it, but it is part of the stored state, which all
    /// members must have alike.
    checked_unix_ms: u64,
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

    /// Returns the time of the earliest timer, for
    /// [`next_wake_up`](crate::StateMachine::next_wake_up).
    #[must_use]
    pub fn next(&self) -> Option<u64> {
        self.by_time.first().map(|(time, _)| *time)
    }

    /// Returns all keys with their times, in the order of the keys.
    pub fn iter(&self) -> impl Iterator<Item = (&K, u64)> {
        self.by_key.iter().map(|(key, time)| (key, *time))
    }

    /// Removes the earliest timer unless it is after `now_unix_ms`, and returns its key. Timers of
    /// the same time come in the order of their keys.
    pub fn pop_due(&mut self, now_unix_ms: u64) -> Option<K> {
        self.checked_unix_ms = now_unix_ms / 1000 * 1000;
        self.next().filter(|time| *time <= now_unix_ms)?;
        let (_, key) = self.by_time.pop_first()?;
        self.by_key.remove(&key);
        Some(key)
    }
}

impl<K> Default for Timers<K> {
    fn default() -> Timers<K> {
        Timers { by_key: BTreeMap::new(), by_time: BTreeSet::new(), checked_unix_ms: 0 }
    }
}

impl<K: Serialize> Serialize for Timers<K> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        (&self.by_key, self.checked_unix_ms).serialize(serializer)
    }
}

impl<'de, K: Deserialize<'de> + Ord + Clone> Deserialize<'de> for Timers<K> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Timers<K>, D::Error> {
        let (by_key, checked_unix_ms) = <(BTreeMap<K, u64>, u64)>::deserialize(deserializer)?;
        let by_time = by_key.iter().map(|(key, time)| (*time, key.clone())).collect();
        Ok(Timers { by_key, by_time, checked_unix_ms })
    }
}
