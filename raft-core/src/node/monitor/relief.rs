//! Writes a snapshot while the disk is low, so that the log can be purged. Otherwise a disk that
//! the log has filled would stay low: only commands make a snapshot due, and they are refused.

use std::io::{self, Write};
use std::sync::Arc;
use std::time::Duration;

use raft_core_log::LogStore;
use tokio::time::sleep;

use crate::consensus::Engine;
use crate::consensus::apply::machine::Machine;
use crate::runtime::blocking::spawn_blocking;

/// Pause after an attempt, which may have encoded much of the state.
const PAUSE: Duration = Duration::from_secs(30);

/// Runs until consensus has stopped.
pub(super) async fn run(engine: Engine, machine: Machine, log: Arc<dyn LogStore>) {
    let low_disk = &engine.observer().low_disk;
    loop {
        // After the first measurement, the log is purged up to the last snapshot. That may suffice.
        low_disk.measured_low().await;
        low_disk.measured_low().await;
        let applied = *engine.applied().borrow();
        let snapshot = engine.summary().borrow().snapshot;
        // A purge frees only whole segments, and never the newest.
        if log.stats().segments <= 1 || applied <= snapshot {
            continue;
        }
        // A snapshot that filled the disk would stop the node at its next append.
        if fits(&machine, low_disk.space().free_bytes / 2).await {
            tracing::info!("low disk space: writing a snapshot, to purge the log");
            if !engine.want_snapshot().await {
                return;
            }
        } else {
            tracing::warn!(
                "low disk space: a snapshot does not fit, so the log cannot be purged; free some \
                 space or enlarge the disk"
            );
        }
        sleep(PAUSE).await;
    }
}

/// Returns whether a snapshot would have at most `limit` bytes. Nothing is written to disk.
async fn fits(machine: &Machine, limit: u64) -> bool {
    let captured = machine.run(|machine| Some((machine.records().ok()?, machine.snapshot().ok()?)));
    let Ok(Some((records, image))) = captured.await else { return false };
    let measure = move || {
        let record_bytes = records.iter().map(|(key, value)| (key.len() + value.len()) as u64);
        let left = limit.checked_sub(record_bytes.sum());
        left.is_some_and(|left| image(&mut Room { left }).is_ok())
    };
    spawn_blocking(measure).await.unwrap_or(false)
}

/// Discards bytes, and fails once they are too many.
struct Room {
    left: u64,
}

impl Write for Room {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.left = self.left.checked_sub(bytes.len() as u64).ok_or(io::ErrorKind::StorageFull)?;
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}
