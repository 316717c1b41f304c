//! Saves and reports the gap between this node's wall clock and log time.

use std::time::Duration;

use tokio::time::sleep;

use crate::consensus::Engine;
use crate::identity::text_file::DataFiles;

/// Time between two checks. A step in the last one before all nodes crash counts as their outage.
const INTERVAL: Duration = Duration::from_secs(1);

/// Runs until the node stops.
pub(super) async fn watch(engine: Engine, files: DataFiles) {
    let errors = &engine.observer().task_errors;
    let mut had_gap = false;
    loop {
        sleep(INTERVAL).await;
        let Some(time) = engine.log_time() else { continue };
        let (gap_ms, has_gap) = (time.gap_ms, time.has_lasting_gap());
        if has_gap && !had_gap {
            tracing::warn!(
                gap_seconds = gap_ms / 1000,
                "the system clock differs from log time (the cluster's clock); lifetimes are \
                 unaffected, but dates in the log may be wrong. Correct the system clock, or see \
                 `Node::accept_clock` if it is right and log time is behind"
            );
        }
        had_gap = has_gap;
        let saved = engine.save_clock(&files, false).await;
        if let Some(error) = errors.record("clock-file", "save the offset of the clock", &saved) {
            tracing::warn!(
                %error,
                "failed to persist the offset between the system clock and the cluster's clock; \
                 will retry, check the disk if this repeats"
            );
        }
    }
}
