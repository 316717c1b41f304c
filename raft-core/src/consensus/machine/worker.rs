//! Runs a state machine on its own thread.
//!
//! Every operation on the machine is a job, and jobs run one after the other. The machine may block
//! on disk access without delaying consensus. If it promises not to block, entries are applied
//! inline instead: on the calling task, which saves two wake-ups of threads per batch.

#[cfg(test)]
mod tests;

use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;
use std::{fmt, io, thread};

use raft_core_base::disk::threads::{self, Thread};
use tokio::sync::{mpsc, oneshot, watch};
use tracing::{Instrument as _, Span};

use crate::consensus::machine::preload::Preload;
use crate::runtime::applying::{catching, install_panic_hook};
use crate::runtime::blocking::{is_simulated, spawn_blocking};
use crate::runtime::fatal_error::FatalError;
use crate::state_machine::typed_support;
use crate::state_machine::{
    ImageCheck, KeyValue, MachineError, OnDiskStateMachine, SnapshotWriter, StoreDisk,
};
use crate::types::typed_support::{FreesSpace, TypedSupport};

/// One state of the machine.
pub(crate) struct Captured {
    pub(crate) records: Vec<KeyValue>,
    pub(crate) image: SnapshotWriter,
    /// Whoever keeps the image must run this on it.
    pub(crate) check: Option<ImageCheck>,
}

/// Maximum number of queued jobs. openraft submits one at a time, in addition to a possible
/// snapshot.
const JOBS: usize = 4;

/// Number of entries applied inline after which other tasks get a turn. A backlog would otherwise
/// be applied without a break.
const INLINE_ENTRIES: usize = 256;

/// Size of the thread's stack, of which only the part in use takes memory. A caller's value can
/// make a store recurse: SQLite does so for each of up to 25,000 wildcards in a `LIKE` pattern.
const STACK_BYTES: usize = 16 << 20;

type Job = Box<dyn FnOnce(&mut Slot) + Send>;

/// The machine, or `None` once it has stopped or panicked.
type Slot = Option<Box<dyn OnDiskStateMachine>>;

/// Handle of the machine; cheap to clone.
#[derive(Clone)]
pub(crate) struct Machine {
    shared: Arc<Shared>,
    /// Locked while an image exists, of which a machine is promised at most one.
    image: Arc<tokio::sync::Mutex<()>>,
    pub(crate) preload: Preload,
    /// `None` unless the machine is typed.
    pub(crate) typed: Option<Arc<TypedSupport>>,
    pub(crate) frees_space: Option<FreesSpace>,
    pub(crate) disk: Option<StoreDisk>,
    /// Time that the test kit adds for each entry.
    pub(crate) apply_time: Option<watch::Receiver<Duration>>,
}

struct Shared {
    /// Locked while a job runs.
    slot: Arc<Mutex<Slot>>,
    /// Entries applied inline since the last yield.
    inline_entries: AtomicUsize,
    jobs: Mutex<Option<mpsc::Sender<Job>>>,
    halted: Arc<AtomicBool>,
    /// Receives a panic.
    fatal_error: FatalError,
    worker: Mutex<Option<Worker>>,
}

/// Runs the jobs.
enum Worker {
    Thread(Thread<()>),
    /// On the thread of a simulated cluster.
    Task(tokio::task::JoinHandle<()>),
}

impl fmt::Debug for Machine {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Machine").finish_non_exhaustive()
    }
}

impl Machine {
    /// Moves a machine to its own thread. Fails if no thread can be created.
    pub(crate) fn start(
        mut machine: impl OnDiskStateMachine,
        fatal_error: FatalError,
    ) -> io::Result<Machine> {
        install_panic_hook();
        let typed = typed_support(&mut machine);
        let frees_space = machine.frees_space();
        let disk = machine.disk();
        let (jobs, mut waiting) = mpsc::channel::<Job>(JOBS);
        let halted = Arc::new(AtomicBool::new(false));
        let slot = Arc::new(Mutex::new(Slot::Some(Box::new(machine))));
        let (stop, owned) = (Arc::clone(&halted), Arc::clone(&slot));
        let goes_on = move |job: Option<Job>| {
            let (mut slot, is_open) = (lock(&owned), job.is_some());
            match job.filter(|_| !stop.load(Ordering::Acquire)) {
                Some(job) => job(&mut slot),
                // A loader may use the machine's files until the queue is closed.
                None if is_open => {}
                None => *slot = None,
            }
            is_open
        };
        let node = Span::current();
        let worker = if is_simulated() {
            let work = async move { while goes_on(waiting.recv().await) {} };
            Worker::Task(tokio::spawn(work.instrument(node)))
        } else {
            let work = move || while goes_on(waiting.blocking_recv()) {};
            let builder =
                thread::Builder::new().name("raft-machine".into()).stack_size(STACK_BYTES);
            Worker::Thread(threads::spawn_with(builder, move || node.in_scope(work))?)
        };
        let (jobs, worker) = (Mutex::new(Some(jobs)), Mutex::new(Some(worker)));
        let shared =
            Shared { slot, inline_entries: AtomicUsize::new(0), jobs, halted, fatal_error, worker };
        Ok(Machine {
            shared: Arc::new(shared),
            image: Arc::default(),
            preload: Preload::new(),
            typed,
            frees_space,
            disk,
            apply_time: None,
        })
    }

    /// Runs a job and returns its result. Fails if the machine has stopped or panicked.
    pub(crate) async fn run<T: Send + 'static>(
        &self,
        job: impl FnOnce(&mut dyn OnDiskStateMachine) -> T + Send + 'static,
    ) -> io::Result<T> {
        let jobs = lock(&self.shared.jobs).clone().ok_or_else(gone)?;
        let (done, result) = oneshot::channel();
        let fatal_error = self.shared.fatal_error.clone();
        let job = Box::new(move |slot: &mut Slot| {
            let _ = done.send(perform(slot, &fatal_error, job));
        });
        jobs.send(job).await.map_err(|_| gone())?;
        drop(jobs);
        result.await.map_err(|_| gone())?
    }

    /// Captures the records and an image of the same state, once the last image is checked or
    /// dropped. It is a single job, so that no entry is applied between the two.
    pub(crate) async fn capture(&self) -> io::Result<Result<Captured, MachineError>> {
        let only_image = Arc::new(Arc::clone(&self.image).lock_owned().await);
        self.run(move |machine| {
            let records = machine.records()?;
            let check = machine.internal().defer_image_check().map(|check| -> ImageCheck {
                let only_image = Arc::clone(&only_image);
                Box::new(move |bytes| {
                    let _only_image = only_image;
                    check(bytes)
                })
            });

            let image = machine.snapshot()?;
            let guarded: SnapshotWriter = Box::new(move |to| {
                let _only_image = only_image;
                image(to)
            });
            Ok(Captured { records, image: guarded, check })
        })
        .await
    }

    /// Runs a job that applies a number of entries: inline if the machine allows it and is idle,
    /// and otherwise like [`run`](Machine::run).
    pub(crate) async fn run_apply<T: Send + 'static>(
        &self,
        entries: usize,
        job: impl FnOnce(&mut dyn OnDiskStateMachine) -> T + Send + 'static,
    ) -> io::Result<T> {
        if let Some(apply_time) = &self.apply_time {
            Box::pin(delay(apply_time, entries)).await;
        }
        let inline_entries = &self.shared.inline_entries;
        if inline_entries.load(Ordering::Relaxed) >= INLINE_ENTRIES {
            inline_entries.store(0, Ordering::Relaxed);
            tokio::task::yield_now().await;
        }
        if let Ok(mut slot) = self.shared.slot.try_lock()
            && slot.as_ref().is_some_and(|machine| machine.applies_inline())
            && lock(&self.shared.jobs).is_some()
            && !self.shared.halted.load(Ordering::Acquire)
        {
            inline_entries.fetch_add(entries, Ordering::Relaxed);
            return perform(&mut slot, &self.shared.fatal_error, job);
        }
        self.run(job).await
    }

    /// Returns the time that the test kit adds to the work on this many entries.
    pub(crate) fn added_time(&self, entries: usize) -> Duration {
        let each = self.apply_time.as_ref().map_or(Duration::ZERO, |time| *time.borrow());
        each.saturating_mul(u32::try_from(entries).unwrap_or(u32::MAX))
    }

    /// Returns the number of queued jobs and the capacity of the queue.
    pub(crate) fn waiting(&self) -> (u64, u64) {
        let free = lock(&self.shared.jobs).as_ref().map_or(JOBS, mpsc::Sender::capacity);
        (JOBS.saturating_sub(free) as u64, JOBS as u64)
    }

    /// Stops the thread and drops the machine. The current job is completed. Queued jobs are
    /// completed as well, or dropped if `halting` is set. Returns `false` if dropping panics.
    pub(crate) async fn stop(&self, halting: bool) -> bool {
        if halting {
            self.shared.halted.store(true, Ordering::Release);
        }
        self.preload.close().await;
        drop(lock(&self.shared.jobs).take());
        let worker = lock(&self.shared.worker).take();
        let panicked = match worker {
            None => false,
            Some(Worker::Task(task)) => task.await.is_err_and(|error| error.is_panic()),
            Some(Worker::Thread(thread)) => {
                spawn_blocking(move || thread.join().is_err()).await.unwrap_or(false)
            }
        };
        if panicked {
            tracing::error!(
                "the state machine panicked while it was dropped; check its `Drop` code"
            );
        }
        !panicked
    }
}

/// Waits for each entry in turn, so that a change of the time also affects the running batch.
async fn delay(apply_time: &watch::Receiver<Duration>, entries: usize) {
    for _ in 0..entries {
        let time = *apply_time.borrow();
        if time.is_zero() {
            return;
        }
        tokio::time::sleep(time).await;
    }
}

/// Runs a job. A panic drops the machine, whose state may be changed in part.
fn perform<T>(
    slot: &mut Slot,
    fatal_error: &FatalError,
    job: impl FnOnce(&mut dyn OnDiskStateMachine) -> T,
) -> io::Result<T> {
    let mut machine = slot.take().ok_or_else(gone)?;
    let (result, machine) = catching(|| (job(&mut *machine), machine)).map_err(|panic| {
        tracing::error!(
            %panic,
            "the state machine panicked; the node stops: keep its data and fix the panic"
        );
        let error = io::Error::other(panic.to_string());
        fatal_error.record(Arc::new(MachineError::new(panic)));
        error
    })?;
    *slot = Some(machine);
    Ok(result)
}

fn lock<T>(mutex: &Mutex<T>) -> std::sync::MutexGuard<'_, T> {
    // Values are only taken, replaced or cloned under the lock, so a panic leaves it consistent.
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

fn gone() -> io::Error {
    io::Error::other("the state machine has stopped")
}
