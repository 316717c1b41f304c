//! Priority of messages over files on the disk that both share.
//!
//! A message needs two or three syncs in quick succession. Without priority, each would wait for
//! one of a file.

use std::sync::{Mutex, PoisonError};
use std::time::{Duration, Instant};

/// Maximum time for which a file gives way at once, so that no flood of messages stops it.
pub(crate) const MAX_WAIT: Duration = Duration::from_millis(4);
/// Time after a commit within which the next step of its message is expected.
pub(crate) const GRACE: Duration = Duration::from_millis(1);

/// Time until which the disk is kept free for commits.
#[derive(Debug, Default)]
pub(crate) struct Priority(Mutex<Option<Instant>>);

impl Priority {
    pub(crate) fn reserve(&self, time: Duration) {
        *self.0.lock().unwrap_or_else(PoisonError::into_inner) = Some(Instant::now() + time);
    }

    /// Lets other threads run, and blocks while the disk is reserved.
    pub(crate) fn give_way(&self) {
        std::thread::yield_now();
        let limit = Some(Instant::now() + MAX_WAIT);
        while Some(Instant::now())
            < limit.min(*self.0.lock().unwrap_or_else(PoisonError::into_inner))
        {
            std::thread::sleep(GRACE / 5);
        }
    }
}
