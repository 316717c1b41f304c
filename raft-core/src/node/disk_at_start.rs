//! Disk checks before a node starts: free space and write latency.

use raft_core_base::disk::Disk;

use crate::config::Config;
use crate::error::StartError;
use crate::storage::disk_space::WaterMarks;
use crate::storage::disk_speed::DiskCheck;
use crate::storage::reserve;
use crate::telemetry::event::Event;
use crate::telemetry::observer::Observer;

/// Configured low-disk marks.
pub(crate) fn marks(config: &Config) -> WaterMarks {
    WaterMarks::new(config.low_disk_bytes, config.low_disk_percent)
}

/// Releases the disk reserve if the disk is full, before the start writes anything. Blocks.
pub(crate) fn make_room(
    config: &Config,
    disk: &dyn Disk,
    observer: &Observer,
) -> Result<(), StartError> {
    let (dir, marks) = (&config.data_dir, marks(config));
    // On its first start a node has neither a directory nor a reserve.
    let Ok(space) = disk.space(dir) else { return Ok(()) };
    let reserve = marks.reserve_bytes(space.total_bytes);
    let full = reserve::release_if_full(disk, dir, reserve)
        .map_err(|source| StartError::Io { path: dir.clone(), source })?;
    if full {
        tracing::warn!(
            dir = %dir.display(),
            "the disk is full: deleted the reserve file in order to start; free disk space"
        );
    }
    observer.record_space(space, marks);
    Ok(())
}

/// Warns if the disk is too slow for the configured timeouts. Blocks.
pub(crate) fn check(config: &Config, disk: &dyn Disk, observer: &Observer) {
    if !config.disk_check || observer.low_disk.is_low() {
        return;
    }
    let check = match DiskCheck::run(disk, &config.data_dir) {
        Ok(check) => check,
        Err(error) => {
            tracing::warn!(
                %error,
                "failed to measure disk latency at startup; starting without this check. Check the \
                 disk if this recurs"
            );
            return;
        }
    };
    observer.metrics.disk_check.set(check.slow);
    let (heartbeat, election) = (config.heartbeat_interval, config.election_timeout_min);
    if let Some(advice) = check.advice(heartbeat, election) {
        tracing::warn!(
            writes = check.writes,
            median = ?check.median,
            slow = ?check.slow,
            heartbeat_interval = ?heartbeat,
            election_timeout_min = ?election,
            advised_heartbeat_interval = ?advice.heartbeat,
            advised_election_timeout_min = ?advice.election_min,
            "the disk is too slow for the timeouts; use a faster disk or raise the election timeout"
        );
        let (append, election_timeout_min) = (check.slow, election);
        observer.events.emit(Event::DiskSlow { append, election_timeout_min });
    }
}
