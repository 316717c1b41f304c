//! Knows which transactions of this node read the database, and can hold back new ones.
//!
//! SQLite reuses its WAL only at a moment when nobody reads from it. Overlapping reads leave no
//! such moment, unless the new ones wait for the old ones.

use std::sync::{Arc, Condvar, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

#[derive(Default)]
pub(crate) struct Gate {
    inside: Mutex<Inside>,
    changed: Condvar,
}

#[derive(Default)]
struct Inside {
    /// When each open read has begun, oldest first.
    reads: Vec<Instant>,
    snapshots: usize,
    /// The gate opens by itself at this time, whatever keeps the checkpoint.
    closed_until: Option<Instant>,
}

/// Counts a transaction as open, until it is dropped.
pub(crate) struct Pass {
    gate: Arc<Gate>,
    /// `None` for a snapshot.
    began: Option<Instant>,
}

/// Holds back new reads, until it is dropped or its time is over.
pub(crate) struct Closed<'a>(&'a Gate);

impl Gate {
    /// Waits while the gate is closed.
    pub(crate) fn admit_read(self: &Arc<Gate>) -> Pass {
        let mut inside = self.lock();
        while let Some(left) = inside.time_closed() {
            inside = self.wait(inside, left);
        }
        let began = Instant::now();
        inside.reads.push(began);
        Pass { gate: Arc::clone(self), began: Some(began) }
    }

    pub(crate) fn admit_snapshot(self: &Arc<Gate>) -> Pass {
        self.lock().snapshots += 1;
        Pass { gate: Arc::clone(self), began: None }
    }

    pub(crate) fn has_snapshot(&self) -> bool {
        self.lock().snapshots > 0
    }

    /// Closes the gate for at most `patience`. Returns `None` if a read has already run for longer,
    /// because the others would probably wait for it in vain.
    pub(crate) fn close(&self, patience: Duration) -> Option<Closed<'_>> {
        let mut inside = self.lock();
        if inside.reads.first().is_some_and(|oldest| oldest.elapsed() > patience) {
            return None;
        }
        inside.closed_until = Some(Instant::now() + patience);
        Some(Closed(self))
    }

    fn lock(&self) -> MutexGuard<'_, Inside> {
        self.inside.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn wait<'a>(&self, inside: MutexGuard<'a, Inside>, time: Duration) -> MutexGuard<'a, Inside> {
        self.changed.wait_timeout(inside, time).unwrap_or_else(PoisonError::into_inner).0
    }
}

impl Inside {
    fn time_closed(&self) -> Option<Duration> {
        self.closed_until?.checked_duration_since(Instant::now())
    }
}

impl Closed<'_> {
    /// Waits until the open reads have ended. Returns `false` if the time is over first, or once
    /// `goes_on` says so, which is asked after each `pause`.
    pub(crate) fn drain(&self, pause: Duration, goes_on: impl Fn() -> bool) -> bool {
        let mut inside = self.0.lock();
        while !inside.reads.is_empty() {
            let Some(left) = inside.time_closed().filter(|_| goes_on()) else { return false };
            inside = self.0.wait(inside, left.min(pause));
        }
        true
    }
}

impl Drop for Closed<'_> {
    fn drop(&mut self) {
        self.0.lock().closed_until = None;
        self.0.changed.notify_all();
    }
}

impl Pass {
    /// Returns for how long a read has been open.
    pub(crate) fn age(&self) -> Duration {
        self.began.map_or(Duration::ZERO, |began| began.elapsed())
    }
}

impl Drop for Pass {
    fn drop(&mut self) {
        let mut inside = self.gate.lock();
        match inside.reads.iter().position(|began| Some(*began) == self.began) {
            Some(nth) => _ = inside.reads.remove(nth),
            None => inside.snapshots -= 1,
        }
        if inside.reads.is_empty() && inside.closed_until.is_some() {
            self.gate.changed.notify_all();
        }
    }
}
