//! Compaction of the view, when it is worth it or an operator asks for it.
//!
//! sled's files grow with each change and never shrink. A copy into new files gives the space back.
//! Each manager decides for itself, and keeps serving meanwhile.

use std::io;
use std::sync::Arc;
use std::time::{Duration, Instant};

use identity_store::{IdentityReader, StoreError, ViewSize};
use raft_core::Config;
use raft_core::metric::TaskErrors;
use raft_core_base::disk::{Disk as _, RealDisk};
use tokio::task::{JoinError, spawn_blocking};
use tokio::time::sleep;
use tokio_util::sync::CancellationToken;

use crate::log_target::LOG;
use crate::telemetry::metrics::Metrics;

/// Size of the files, as a multiple of the live data, from which a compaction is worth it.
const WORTHWHILE_FACTOR: u64 = 4;

/// Size of new files as a multiple of the live data, rounded up.
const NEW_FACTOR: u64 = 3;

/// Size of the files beyond that, in bytes, so that a small view is left alone.
const IGNORED_BYTES: u64 = 32 << 20;

/// Time between two looks at the size.
const CHECK_INTERVAL: Duration = Duration::from_secs(60);

/// Minimum time from one attempt to the next.
const ATTEMPT_PAUSE: Duration = Duration::from_secs(3600);

/// Error of a compaction. The view is as it was before.
#[derive(Debug, thiserror::Error)]
pub(crate) enum CompactionError {
    #[error(
        "compacting the account database needs {needed} bytes of free space, and there are \
         {free}: free some disk space"
    )]
    NoSpace { needed: u64, free: u64 },
    #[error(
        "compaction was aborted by a shutdown, an incoming snapshot or a write error; it can be \
         run again"
    )]
    Interrupted,
    #[error(
        "compaction was not started: failed to read the free disk space: {0}; check the data \
         directory, then try again"
    )]
    Space(#[from] io::Error),
    #[error(transparent)]
    Store(#[from] StoreError),
    #[error(transparent)]
    Thread(#[from] JoinError),
}

/// Compacts the view of one manager; cheap to clone.
#[derive(Debug, Clone)]
pub(crate) struct Compactor {
    reader: IdentityReader,
    metrics: Arc<Metrics>,
    /// Names the directory, and the free space that has to remain.
    node: Arc<Config>,
    stop: CancellationToken,
}

impl Compactor {
    pub(crate) fn new(
        node: &Config,
        reader: IdentityReader,
        metrics: Arc<Metrics>,
        stop: CancellationToken,
    ) -> Self {
        Self { reader, metrics, node: Arc::new(node.clone()), stop }
    }

    /// Compacts whenever it is worth it, until the manager stops.
    pub(crate) async fn run(self, errors: TaskErrors) {
        let mut pause = CHECK_INTERVAL;
        while self.stop.run_until_cancelled(sleep(pause)).await.is_some() {
            pause = CHECK_INTERVAL;
            if self.reader.size().is_ok_and(is_worthwhile) {
                pause = ATTEMPT_PAUSE;
                let compacted = self.compact().await;
                if let Some(error) = errors.record("compaction", "compact the view", &compacted) {
                    tracing::warn!(
                        target: LOG, %error,
                        "failed to compact the account database; will retry in an hour"
                    );
                }
            } else {
                errors.clear("compaction");
            }
        }
    }

    /// Compacts now. Returns the size of the files before and after, in bytes.
    pub(crate) async fn compact(&self) -> Result<(u64, u64), CompactionError> {
        let (before, space) = (self.reader.size()?, RealDisk.space(&self.node.data_dir)?);
        let share = space.total_bytes / 100 * u64::from(self.node.low_disk_percent);
        let reserve = self.node.low_disk_bytes.min(share);
        let needed = before.live_bytes * NEW_FACTOR + reserve;
        if space.free_bytes < needed {
            return Err(CompactionError::NoSpace { needed, free: space.free_bytes });
        }
        let Self { reader, metrics, stop, .. } = self.clone();
        let (began, mut step_began) = (Instant::now(), None::<Instant>);
        // Goes on to its end, and reports it, even if the operator does not wait.
        let copying = spawn_blocking(move || {
            let is_compacted = reader.compact(|| {
                // Leaves at least half of the time to commits, which wait for each step.
                std::thread::sleep(step_began.map_or(Duration::ZERO, |at| at.elapsed()));
                step_began = Some(Instant::now());
                !stop.is_cancelled()
            })?;
            if !is_compacted {
                return Err(CompactionError::Interrupted);
            }
            metrics.view_compactions.one();
            let (before_bytes, after_bytes) = (before.disk_bytes, reader.size()?.disk_bytes);
            let seconds = began.elapsed().as_secs();
            tracing::info!(
                target: LOG, before_bytes, after_bytes, seconds, "compacted the account database"
            );
            Ok((before_bytes, after_bytes))
        });
        copying.await?
    }
}

fn is_worthwhile(size: ViewSize) -> bool {
    size.disk_bytes > size.live_bytes * WORTHWHILE_FACTOR + IGNORED_BYTES
}

#[cfg(test)]
mod tests {
    use identity_store::IdentityStore;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn only_a_view_that_is_mostly_waste_is_compacted_and_only_with_room_for_the_copy() {
        let directory = tempfile::tempdir().unwrap();
        let (_store, reader) = IdentityStore::open(directory.path(), [0; 16]).unwrap();
        let node =
            Config { data_dir: directory.path().into(), low_disk_bytes: 0, ..Config::default() };
        let compactor = Compactor::new(&node, reader, Arc::default(), CancellationToken::new());
        tokio::spawn(compactor.clone().run(TaskErrors::default()));
        sleep(3 * CHECK_INTERVAL).await;
        assert_eq!(compactor.metrics.view_compactions.get(), 0);

        let waste = std::fs::File::create(directory.path().join("view/0/blobs/1")).unwrap();
        waste.set_len(2 * IGNORED_BYTES).unwrap();
        let node = Arc::new(Config { low_disk_bytes: u64::MAX, low_disk_percent: 101, ..node });
        let refused = Compactor { node, ..compactor.clone() }.compact().await;
        assert!(matches!(refused, Err(CompactionError::NoSpace { .. })), "{refused:?}");
        sleep(3 * CHECK_INTERVAL).await;
        assert_eq!(compactor.metrics.view_compactions.get(), 1);
        assert!(!is_worthwhile(compactor.reader.size().unwrap()));
    }
}
