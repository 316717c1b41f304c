//! The mutex around [`WalState`] and its condition variables.

use std::io;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::{Arc, Condvar, Mutex, MutexGuard, PoisonError};

use crate::log::log_store::Durable;
use crate::log::wal::reader::Reader;
use crate::log::wal::state::{Published, WalState, Work, share};

/// State shared by handles, readers and the writer.
pub(crate) struct Shared {
    state: Mutex<WalState>,
    /// Wakes the writer when there is work.
    work: Condvar,
    /// Wakes callers that `submit` blocks because the backlog is too large.
    drained: Condvar,
    backlog_max_bytes: usize,
    pub(crate) reader: Reader,
}

impl Shared {
    pub(crate) fn new(state: WalState, backlog_max_bytes: usize, reader: Reader) -> Shared {
        Shared {
            state: Mutex::new(state),
            work: Condvar::new(),
            drained: Condvar::new(),
            backlog_max_bytes,
            reader,
        }
    }

    /// Locks the log state. If a thread panicked while it held the lock, the state may be
    /// inconsistent, so the log is marked as failed.
    pub(crate) fn lock(&self) -> MutexGuard<'_, WalState> {
        self.state.lock().unwrap_or_else(after_panic)
    }

    /// Makes a change, and calls `done` once it is durable, or at once with the error if it is
    /// rejected.
    pub(crate) fn submit(
        &self,
        done: Durable,
        change: impl FnOnce(&mut WalState) -> io::Result<()>,
    ) {
        let mut state = self.lock();
        while state.backlog_bytes() > self.backlog_max_bytes && state.check_open().is_ok() {
            state = self.drained.wait(state).unwrap_or_else(after_panic);
        }
        match state.check_open().and_then(|()| change(&mut state)) {
            Ok(()) => {
                state.await_durable(done);
                let wake = std::mem::take(&mut state.writer_idle);
                let on_change = state.on_change.take();
                drop(state);
                if wake {
                    self.work.notify_one();
                }
                if let Some(on_change) = on_change {
                    on_change();
                }
            }
            Err(error) => {
                drop(state);
                done(Err(error));
            }
        }
    }

    /// Waits for work; returns `None` if the log has failed, or is closed and has no work left.
    pub(crate) fn await_work(&self, buffer: &mut Vec<u8>) -> Option<Work> {
        let mut state = self.lock();
        loop {
            if let Some(work) = state.take(buffer) {
                return Some(work);
            }
            if let Some(error) = state.failed.clone() {
                // A panic under the lock failed the log, so the pending callbacks have not been
                // called yet.
                let rest = state.abandon();
                drop(state);
                refuse(rest.waiting, &error);
                self.wake(rest.wakes);
                return None;
            }
            if state.closing {
                return None;
            }
            state.writer_idle = true;
            state = self.work.wait(state).unwrap_or_else(after_panic);
        }
    }

    /// Calls the callbacks of a durable group.
    pub(crate) fn complete(&self, published: Published) {
        for done in published.waiting {
            if catch_unwind(AssertUnwindSafe(|| done(Ok(())))).is_err() {
                self.fail(io::Error::other("a callback of the log panicked"));
            }
        }
        self.wake(published.wakes);
        if catch_unwind(AssertUnwindSafe(|| self.lock().evict())).is_err() {
            self.fail(io::Error::other("the log's cache panicked"));
        }
    }

    /// Fails the log, and calls all pending callbacks with the error.
    pub(crate) fn fail(&self, error: io::Error) {
        let mut state = self.lock();
        let error = Arc::clone(state.failed.get_or_insert_with(|| Arc::new(error)));
        let rest = state.abandon();
        drop(state);
        refuse(rest.waiting, &error);
        self.wake(rest.wakes);
        self.work.notify_all();
    }

    /// Rejects further changes; the writer ends once the accepted ones are durable.
    pub(crate) fn begin_close(&self) {
        let mut state = self.lock();
        state.closing = true;
        state.writer_idle = false;
        drop(state);
        self.work.notify_all();
        self.drained.notify_all();
    }

    /// Wakes appenders: there is room, or the log has failed.
    pub(crate) fn wake(&self, wakes: Vec<Box<dyn FnOnce() + Send>>) {
        self.drained.notify_all();
        for wake in wakes {
            wake();
        }
    }
}

/// Calls all callbacks with the log's error.
fn refuse(waiting: Vec<Durable>, error: &Arc<io::Error>) {
    for done in waiting {
        // The log has failed already. A panic in one callback must not keep the error from the
        // others.
        let _ = catch_unwind(AssertUnwindSafe(|| done(Err(share(error)))));
    }
}

fn after_panic(poisoned: PoisonError<MutexGuard<'_, WalState>>) -> MutexGuard<'_, WalState> {
    let mut state = poisoned.into_inner();
    let error = || Arc::new(io::Error::other("a thread panicked inside the log"));
    state.failed.get_or_insert_with(error);
    state
}
