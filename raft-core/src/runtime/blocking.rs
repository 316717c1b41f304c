//! Blocking work: on tokio's pool, or as tasks of a thread on which a whole cluster is simulated.
//! There, other threads would make the order of events depend on the machine.

use tokio::task::JoinHandle;
use tokio_util::task::TaskTracker;

#[cfg(feature = "testing")]
thread_local! {
    static SIMULATED: std::cell::Cell<bool> = const { std::cell::Cell::new(false) };
}

/// Makes all nodes that run on this thread do their blocking work on it, too.
#[cfg(feature = "testing")]
pub(crate) fn simulate_on_this_thread() {
    SIMULATED.set(true);
}

/// Returns `true` if nodes on this thread must not use other threads.
pub(crate) fn is_simulated() -> bool {
    #[cfg(feature = "testing")]
    let simulated = SIMULATED.get();
    #[cfg(not(feature = "testing"))]
    let simulated = false;
    simulated
}

/// Runs blocking work apart from the current task.
pub(crate) fn spawn_blocking<T: Send + 'static>(
    work: impl FnOnce() -> T + Send + 'static,
) -> JoinHandle<T> {
    spawn_boxed(Box::new(work))
}

/// Takes a box, so that tokio's task is compiled once for each type of result.
fn spawn_boxed<T: Send + 'static>(work: Box<dyn FnOnce() -> T + Send>) -> JoinHandle<T> {
    match is_simulated() {
        true => tokio::spawn(async move { work() }),
        false => tokio::task::spawn_blocking(work),
    }
}

/// Runs blocking work for which `tracker` waits.
pub(crate) fn track_blocking<T: Send + 'static>(
    tracker: &TaskTracker,
    work: impl FnOnce() -> T + Send + 'static,
) -> JoinHandle<T> {
    let token = tracker.token();
    spawn_blocking(move || {
        let _token = token;
        work()
    })
}
