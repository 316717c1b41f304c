//! Waits for a condition. Those that are not `async` block their thread.

use std::time::{Duration, Instant};

/// Maximum time for one step, even on a busy machine.
pub const PATIENCE: Duration = Duration::from_secs(300);

/// The `--max-round-trip` of nodes that run beside other tests. It allows a leader about a second
/// of silence. The fault tests and drills keep the default.
pub const BUSY_ROUND_TRIP: &str = "400ms";

/// Repeats `attempt`, with pauses of `pause_ms`, until it has a result or `timeout` has passed.
pub fn poll<T>(
    timeout: Duration,
    pause_ms: u64,
    mut attempt: impl FnMut() -> Option<T>,
) -> Option<T> {
    let deadline = Instant::now() + timeout;
    loop {
        let began = Instant::now();
        match attempt() {
            None if Instant::now() < deadline => {
                // An attempt that starts a process would otherwise take a processor for itself.
                let share = (2 * began.elapsed()).min(Duration::from_millis(200));
                std::thread::sleep(share.max(Duration::from_millis(pause_ms)));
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

/// Repeats `condition` for up to [`PATIENCE`], and returns whether it came to hold.
#[must_use]
pub fn comes_true(mut condition: impl FnMut() -> bool) -> bool {
    poll(PATIENCE, 20, || condition().then_some(())).is_some()
}

/// Repeats `condition` until it holds. After [`PATIENCE`], the test fails with `what`.
pub async fn until(what: &str, condition: impl AsyncFnMut() -> bool) {
    until_within(what, PATIENCE, condition).await;
}

/// Works like [`until`] with another timeout.
pub async fn until_within(what: &str, timeout: Duration, mut condition: impl AsyncFnMut() -> bool) {
    let waiting = async {
        // Most conditions hold soon, and asking often takes processor time from the other tests.
        let mut pause = Duration::from_millis(2);
        while !condition().await {
            tokio::time::sleep(pause).await;
            pause = (2 * pause).min(Duration::from_millis(20));
        }
    };
    let held = tokio::time::timeout(timeout, Box::pin(waiting)).await;
    assert!(held.is_ok(), "not within {timeout:?}: {what}");
}

/// Repeats `attempt` until it has a result. After [`PATIENCE`], the test fails with `what`.
pub async fn until_some<T>(what: &str, mut attempt: impl AsyncFnMut() -> Option<T>) -> T {
    let mut found = None;
    until(what, async || {
        found = attempt().await;
        found.is_some()
    })
    .await;
    found.expect("the condition has held")
}

/// Yields to other tasks until `condition` holds. Unlike [`until`], it lets no paused time pass.
pub async fn spin_until(mut condition: impl FnMut() -> bool) {
    let deadline = Instant::now() + PATIENCE;
    while !condition() {
        assert!(Instant::now() < deadline, "not within {PATIENCE:?}");
        tokio::task::yield_now().await;
    }
}
