//! Timers that the callers' commands set and cancel, and that only wake-ups fire.

use std::time::Duration;

use raft_core::leader::{Timers, WakeUp};
use raft_core::state_machine::Entry;
use serde::{Deserialize, Serialize};

/// Longest time of a timer: enough to outlast an election or a snapshot.
pub(crate) const LONGEST: Duration = Duration::from_millis(1500);

const WAKE_UP: &str = "wake up";

/// The part of a member's state. A timer is named by the index of the command that set it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize, Serialize)]
pub(crate) struct Alarms {
    pub(crate) timers: Timers<u64>,
    /// Timers that have fired, each with the index of its wake-up.
    pub(crate) fired: Vec<(u64, u64)>,
    /// Number of wake-ups that found no timer due.
    pub(crate) futile: usize,
}

pub(crate) fn is_wake_up(entry: &Entry) -> bool {
    entry.payload == WAKE_UP
}

impl Alarms {
    pub(crate) fn apply(&mut self, entry: &Entry) {
        let (index, now) = (entry.position.index, entry.time_unix_ms);
        if is_wake_up(entry) {
            return self.fire(index, now);
        }
        // Disasters write words, and need a cluster that is idle otherwise.
        if entry.payload.first().is_none_or(u8::is_ascii_alphabetic) {
            return;
        }
        if index % 12 == 0 {
            self.timers.set(index, now + index * 37 % LONGEST.as_millis() as u64);
        } else if index % 60 == 7 {
            self.timers.cancel(&(index - 7));
        }
    }

    pub(crate) fn next(&self) -> Option<WakeUp> {
        self.timers.next().map(|time| WakeUp::new(time, WAKE_UP))
    }

    fn fire(&mut self, index: u64, now: u64) {
        let (before, fired) = (self.timers.clone(), self.fired.len());
        while let Some(timer) = self.timers.pop_due(now) {
            assert!(before.get(&timer).is_some_and(|due| due <= now), "timer {timer} fires early");
            assert!(self.fired.iter().all(|it| it.0 != timer), "timer {timer} fires twice");
            self.fired.push((timer, index));
        }
        self.futile += usize::from(fired == self.fired.len());
    }
}
