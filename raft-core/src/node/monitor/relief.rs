//! Writes a snapshot while the disk is low, so that the log can be purged. Otherwise a disk that
//! the log has filled would stay low: only commands make a snapshot due, and they are refused.

use std::io::{self, Write};
use std::sync::Arc;
use std::time::Duration;

use raft_core_base::log::LogStore;
use tokio::time::sleep;

use crate::consensus::Engine;
use crate::consensus::machine::worker::{Captured, Machine};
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
        if applied <= snapshot {
            continue;
        }
        // A snapshot that filled the disk would stop the node at its next append.
        let room = low_disk.space().free_bytes / 2;
        // A purge frees only whole segments, and never the newest. Without one, a snapshot helps
        // only if commands have made the state clearly smaller than the last.
        let frees_log = log.stats().segments > 1;
        let limit = match engine.offers().newest() {
            _ if frees_log => room,
            Some(last) => room.min(last.meta.length / 2),
            None => continue,
        };
        match size_within(&machine, limit).await {
            Ok(Some(bytes)) => {
                // This wakes a snapshot that has waited since the state was larger.
                engine.forecast().know(applied.map_or(0, |it| it.index), bytes);
                tracing::info!(
                    "low disk space: writing a snapshot, to purge the log and the last one"
                );
                if !engine.want_snapshot().await {
                    return;
                }
            }
            Ok(None) if !frees_log => {}
            Ok(None) => tracing::warn!(
                "low disk space: a snapshot does not fit, so the log cannot be purged; free some \
                 space or enlarge the disk"
            ),
            Err(error) => tracing::warn!(
                %error,
                "low disk space: failed to measure a snapshot, so the log cannot be purged; will \
                 retry, check the state machine's files if this repeats"
            ),
        }
        sleep(PAUSE).await;
    }
}

/// Returns the size of a snapshot, if that is at most `limit`. The image is not written to disk.
async fn size_within(machine: &Machine, limit: u64) -> io::Result<Option<u64>> {
    let Captured { records, image, .. } = machine.capture().await?.map_err(io::Error::other)?;
    let measure = move || {
        let record_bytes = records.iter().map(|(key, value)| (key.len() + value.len()) as u64);
        let mut room = Room { left: limit.checked_sub(record_bytes.sum()) };
        let written = image(&mut room);
        let Some(left) = room.left else { return Ok(None) };
        written.map(|()| Some(limit - left)).map_err(io::Error::other)
    };
    spawn_blocking(measure).await.map_err(io::Error::other)?
}

/// Discards bytes, and fails once they are too many.
struct Room {
    /// `None` from then on.
    left: Option<u64>,
}

impl Write for Room {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.left = self.left.and_then(|left| left.checked_sub(bytes.len() as u64));
        self.left.map(|_| bytes.len()).ok_or_else(|| io::ErrorKind::StorageFull.into())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}
