//! Reports a runtime that other tasks keep so busy that the node's heartbeats are late.
//!
//! A task cannot tell that from a pause of the whole process, which has other remedies. So a thread
//! outside the runtime counts the time, and stands still whenever the process does.

use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};
use std::thread;
use std::time::Duration;

use raft_core_base::disk::threads;
use tokio::task::yield_now;
use tokio::time::{Instant, sleep};

use crate::runtime::blocking::is_simulated;
use crate::runtime::task_errors::TaskErrors;

/// Name of the report among the errors of tasks.
const TASK: &str = "runtime";

/// Ticks of the thread, and looks of the task, per maximum election timeout.
const TICKS_PER_TIMEOUT: u32 = 4;

/// Times that each look queues behind other tasks, as a heartbeat does on its way to the socket.
const TURNS_PER_LOOK: u32 = 3;

/// Time for which the report stays, so that an operator who looks into an election finds it.
const SHOWN_FOR: Duration = Duration::from_mins(10);

/// Watches the runtime on which it runs, until the node stops.
pub(super) async fn report(election_timeout: Duration, errors: TaskErrors) {
    // The metric thus has a series from the start.
    errors.clear(TASK);
    // A simulation has no other threads, and its tasks take no time.
    if is_simulated() {
        return;
    }
    let tick = election_timeout / TICKS_PER_TIMEOUT;
    let ticks = count_ticks(tick);
    errors.record(TASK, "start the thread that watches the runtime", &ticks);
    let Ok(ticks) = ticks else { return };

    let mut blocked_at = None;
    loop {
        sleep(tick).await;
        for _ in 0..TURNS_PER_LOOK {
            yield_now().await;
        }

        // One tick is the sleep itself.
        let late = ticks.swap(0, Ordering::Relaxed).saturating_sub(1);
        if late > TICKS_PER_TIMEOUT {
            blocked_at = Some(Instant::now());
            tell(&errors, tick * late);
        } else if blocked_at.take_if(|at| at.elapsed() >= SHOWN_FOR).is_some() {
            errors.clear(TASK);
        }
    }
}

/// Starts a thread that counts up after each `tick`, until the counter is dropped.
fn count_ticks(tick: Duration) -> io::Result<Arc<AtomicU32>> {
    let ticks = Arc::new(AtomicU32::new(0));
    let counter = Arc::downgrade(&ticks);
    threads::spawn("raft-watch", move || {
        loop {
            thread::sleep(tick);
            let Some(ticks) = counter.upgrade() else { return };
            ticks.fetch_add(1, Ordering::Relaxed);
        }
    })?;
    Ok(ticks)
}

fn tell(errors: &TaskErrors, blocked: Duration) {
    let blocked_ms = blocked.as_millis();
    let error = format!(
        "the node's async runtime was blocked for about {blocked_ms} ms within the last {} \
         minutes, which can cost the leadership. Start the node on a runtime of its own. If it has \
         one, give it more CPU",
        SHOWN_FOR.as_secs() / 60
    );
    if errors.fail(TASK, error) {
        tracing::warn!(
            blocked_ms,
            "the node's async runtime was blocked, which can cost the leadership; start the node \
             on a runtime of its own, or give it more CPU if it has one"
        );
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const TIMEOUT: Duration = Duration::from_millis(400);

    #[tokio::test(start_paused = true)]
    async fn a_blocked_runtime_is_reported_for_some_minutes() {
        let errors = TaskErrors::default();
        tokio::spawn(report(TIMEOUT, errors.clone()));
        while !errors.is_failing(TASK) {
            thread::sleep(TIMEOUT * 2);
            sleep(TIMEOUT).await;
        }

        sleep(SHOWN_FOR / 2).await;
        assert!(errors.is_failing(TASK));
        // A busy machine may renew the report, but not each time.
        for _ in 0..10 {
            sleep(SHOWN_FOR).await;
            if !errors.is_failing(TASK) {
                return;
            }
        }
        panic!("the report stays");
    }
}
