//! The typed state, which the adapter changes and readers look at.

use std::io::{self, Write};
use std::sync::{Arc, OnceLock, PoisonError, RwLock, TryLockError};

use raft_core_wire::answer::Answer;
use raft_core_wire::position::Position;
use tokio::sync::{Mutex, Notify, OwnedMutexGuard};
use tokio::time::Instant;

use crate::state_machine::MachineError;
use crate::telemetry::metrics::Metrics;

/// The state. Only the adapter changes it; readers have shared access. Cheap to clone.
///
/// - Only snapshots hold further references to the state itself. Readers access it under the lock.
/// - Tasks never block on the lock: a few that wait for a slow command would halt the runtime. Nor
///   do they queue for it, because one that is not polled would then hold up all commands.
#[derive(Debug)]
pub(crate) struct Shared<M> {
    inner: Arc<Inner<M>>,
}

#[derive(Debug)]
struct Inner<M> {
    held: RwLock<AppliedState<M>>,
    /// Notified when a [`Writer`] is dropped.
    released: Notify,
    long_turn: Arc<Mutex<()>>,
    /// Held while the state is copied.
    copying: std::sync::Mutex<()>,
    metrics: OnceLock<Arc<Metrics>>,
}

#[derive(Debug)]
struct AppliedState<M> {
    state: Arc<M>,
    /// Last command applied, or the last entry of the snapshot that was restored since.
    upto: Position,
}

impl<M> Clone for Shared<M> {
    fn clone(&self) -> Shared<M> {
        Shared { inner: Arc::clone(&self.inner) }
    }
}

impl<M> Shared<M> {
    pub(super) fn new(state: M) -> Shared<M> {
        let held = RwLock::new(AppliedState { state: Arc::new(state), upto: Position::default() });
        let inner = Inner {
            held,
            released: Notify::new(),
            long_turn: Arc::default(),
            copying: std::sync::Mutex::default(),
            metrics: OnceLock::new(),
        };
        Shared { inner: Arc::new(inner) }
    }

    /// Sets the metrics of the node that runs this state.
    pub(super) fn report_to(&self, metrics: &Arc<Metrics>) {
        self.inner.metrics.get_or_init(|| Arc::clone(metrics));
    }

    /// Blocks until no command is being applied, and reads the state. Returns `None` after a
    /// command has panicked: the state may then be partly changed, and the node stops.
    pub(crate) fn look<T>(&self, look: impl FnOnce(&M) -> T) -> Option<Answer<T>> {
        let held = self.inner.held.read().ok()?;
        Some(Answer { position: held.upto, value: look(&held.state) })
    }

    /// Works like [`look`](Shared::look) without blocking.
    pub(super) async fn look_when_free<T>(&self, look: impl FnOnce(&M) -> T) -> Option<Answer<T>> {
        loop {
            // Created first, so that no release is missed.
            let released = self.inner.released.notified();
            match self.inner.held.try_read() {
                Ok(held) => return Some(Answer { position: held.upto, value: look(&held.state) }),
                Err(TryLockError::Poisoned(_)) => return None,
                Err(TryLockError::WouldBlock) => {}
            }
            released.await;
        }
    }

    /// Waits until no other long read runs or is queued, so that commands wait for at most one.
    pub(super) async fn long_turn(&self) -> OwnedMutexGuard<()> {
        Arc::clone(&self.inner.long_turn).lock_owned().await
    }

    /// Returns the present state, for a snapshot.
    pub(super) fn capture(&self) -> Result<Arc<M>, MachineError> {
        Ok(Arc::clone(&self.inner.held.read().map_err(|_| panicked())?.state))
    }

    /// Makes a snapshot's output pause while the state is copied. Commands wait for that copy, and
    /// the snapshot would compete with it for processors and fresh pages.
    pub(super) fn giving_way(&self, to: impl Write) -> impl Write {
        GivingWay { copying: &self.inner.copying, to }
    }

    pub(super) fn writer(&self) -> Writer<'_, M> {
        Writer(self)
    }
}

/// Time for a clone of the state from which callers notice it.
const SLOW_CLONE: std::time::Duration = std::time::Duration::from_millis(250);

struct GivingWay<'a, W> {
    copying: &'a std::sync::Mutex<()>,
    to: W,
}

impl<W: Write> Write for GivingWay<'_, W> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        drop(self.copying.lock());
        self.to.write(bytes)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.to.flush()
    }
}

/// Access for changes. Wakes the waiting readers when it is dropped, also by a panic.
pub(super) struct Writer<'a, M>(&'a Shared<M>);

impl<M: Clone> Writer<'_, M> {
    /// Returns whether a change would wait neither for a reader nor for a copy.
    pub(super) fn is_free(&self) -> bool {
        self.0.inner.held.try_write().is_ok_and(|held| Arc::strong_count(&held.state) == 1)
    }

    /// Replaces the state with a copy if a snapshot still shares it. Readers are not blocked during
    /// the copy.
    pub(super) fn unshare(&self) -> Result<(), MachineError> {
        let held = self.0.inner.held.read().map_err(|_| panicked())?;
        if Arc::strong_count(&held.state) == 1 {
            return Ok(());
        }
        let _copying = self.0.inner.copying.lock();
        let began = Instant::now();
        let (copy, upto) = (M::clone(&held.state), held.upto);
        drop(held);
        self.0.writer().replace(copy, upto);
        if let Some(metrics) = self.0.inner.metrics.get() {
            metrics.state_clone.time(began.elapsed());
        }
        if began.elapsed() > SLOW_CLONE {
            tracing::warn!(
                took = ?began.elapsed(),
                "commands waited while the state was cloned for a snapshot; to avoid that, see \
                 \"A large state in memory\" in the recipes of raft-core's guide"
            );
        }
        Ok(())
    }

    /// Changes the state by the command at `position`.
    pub(super) fn change<T>(
        &self,
        position: Position,
        change: impl FnOnce(&mut M) -> T,
    ) -> Result<T, MachineError> {
        let mut held = self.0.inner.held.write().map_err(|_| panicked())?;
        held.upto = position;
        Ok(change(Arc::make_mut(&mut held.state)))
    }

    /// Replaces the state. Readers do not wait until the former one is freed.
    pub(super) fn replace(self, state: M, upto: Position) {
        let lock = &self.0.inner.held;
        let mut held = lock.write().unwrap_or_else(PoisonError::into_inner);
        let former = std::mem::replace(&mut *held, AppliedState { state: Arc::new(state), upto });
        lock.clear_poison();
        drop((held, self));
        drop(former);
    }
}

impl<M> Drop for Writer<'_, M> {
    fn drop(&mut self) {
        self.0.inner.released.notify_waiters();
    }
}

fn panicked() -> MachineError {
    MachineError::new("it panicked while it applied a command")
}

#[cfg(test)]
mod tests {
    use std::sync::Barrier;

    use super::*;

    #[test]
    fn a_slow_clone_is_reported_with_the_name_of_its_recipe() {
        struct Slow;
        impl Clone for Slow {
            fn clone(&self) -> Slow {
                std::thread::sleep(SLOW_CLONE * 2);
                Slow
            }
        }
        let log = tempfile::NamedTempFile::new().unwrap();
        let subscriber = tracing_subscriber::fmt().with_writer(log.reopen().unwrap()).finish();
        let shared = Shared::new(Slow);
        let _captured = shared.capture().unwrap();
        tracing::subscriber::with_default(subscriber, || shared.writer().unshare().unwrap());
        let warning = std::fs::read_to_string(log).unwrap();
        let recipe = warning.split('"').nth(1).unwrap();
        assert!(
            include_str!("../../../docs/library/recipes.md").contains(&format!("# {recipe}\n"))
        );
    }

    #[test]
    fn a_snapshot_writes_nothing_until_a_copy_that_has_begun_is_in_place() {
        static BEGUN: Barrier = Barrier::new(2);
        struct Large(Vec<u8>);
        impl Clone for Large {
            fn clone(&self) -> Large {
                BEGUN.wait();
                Large(self.0.clone())
            }
        }
        let shared = Shared::new(Large(vec![1; 32 << 20]));
        let captured = shared.capture().unwrap();
        std::thread::scope(|scope| {
            scope.spawn(|| shared.writer().unshare().unwrap());
            BEGUN.wait();
            shared.giving_way(io::sink()).write_all(b"image").unwrap();
            assert_eq!(Arc::strong_count(&captured), 1);
        });
    }
}
