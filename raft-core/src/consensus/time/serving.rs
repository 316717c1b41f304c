//! Measures since when this leader has been able to serve callers. Its entries carry that time, so
//! that all replicas leave the time before it out of the age of idempotency keys.
//!
//! In doubt, time counts as an outage, which only keeps keys longer. The first seconds of an outage
//! may count as served, until the next look.

use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

pub(crate) const LOOK_INTERVAL: Duration = Duration::from_secs(1);

/// Time without a look, in milliseconds, after which the process counts as having been paused.
const PAUSE_MIN_MS: u64 = 3000;

/// The stretch of log time in which every look has found this node serving; `None` if the last one
/// has not.
#[derive(Debug, Default)]
pub(crate) struct Serving(Mutex<Option<Stretch>>);

#[derive(Clone, Copy, Debug)]
struct Stretch {
    term: u64,
    since_ms: u64,
    last_look_ms: u64,
}

impl Serving {
    /// Returns the beginning of the stretch if that lasts until `now_ms`, and otherwise `now_ms`.
    pub(crate) fn since(&self, term: u64, now_ms: u64) -> u64 {
        let lasts =
            |it: &Stretch| it.term == term && now_ms.saturating_sub(it.last_look_ms) < PAUSE_MIN_MS;
        self.stretch().filter(lasts).map_or(now_ms, |it| it.since_ms)
    }

    /// Records a look that has found this node serving.
    pub(crate) fn extend(&self, term: u64, now_ms: u64) {
        let since_ms = self.since(term, now_ms);
        *self.stretch() = Some(Stretch { term, since_ms, last_look_ms: now_ms });
    }

    pub(crate) fn interrupt(&self) {
        *self.stretch() = None;
    }

    fn stretch(&self) -> MutexGuard<'_, Option<Stretch>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
