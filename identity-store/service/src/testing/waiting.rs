//! Waits that block their thread.

use std::time::{Duration, Instant};

/// Maximum time for one step, even on a busy machine.
pub const PATIENCE: Duration = Duration::from_secs(300);

/// Repeats `attempt`, with pauses of `pause_ms`, until it has a result or `timeout` has passed.
pub fn poll<T>(
    timeout: Duration,
    pause_ms: u64,
    mut attempt: impl FnMut() -> Option<T>,
) -> Option<T> {
    let deadline = Instant::now() + timeout;
    loop {
        match attempt() {
            None if Instant::now() < deadline => {
                std::thread::sleep(Duration::from_millis(pause_ms))
            }
            result => return result,
        }
    }
}

/// Repeats `condition` until it holds. After `timeout`, the test fails with `what`.
#[track_caller]
pub fn wait_until(what: &str, timeout: Duration, mut condition: impl FnMut() -> bool) {
    let held = poll(timeout, 50, || condition().then_some(()));
    assert!(held.is_some(), "not within {timeout:?}: {what}");
}

/// Repeats `attempt` until it has a result. After [`PATIENCE`], the test fails with `what`.
pub fn eventually<T>(what: &str, attempt: impl FnMut() -> Option<T>) -> T {
    poll(PATIENCE, 50, attempt).unwrap_or_else(|| panic!("not within {PATIENCE:?}: {what}"))
}
