//! Says beforehand that the next snapshot will not fit on the disk, and how much room it needs.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use raft_core_base::log::LogStore;
use tokio::time::{Instant, sleep};

use crate::consensus::Engine;
use crate::runtime::tasks::blocking;
use crate::storage::disk_space::WaterMarks;
use crate::storage::log_room::needed_for_snapshot;

const TASK: &str = "snapshot";

const MIB: u64 = 1 << 20;

/// Pause between two reports.
const LOOK_INTERVAL: Duration = Duration::from_secs(1);

/// Shortest pause between two measurements.
const PAUSE: Duration = Duration::from_secs(15);

/// The pause after a long measurement is this many times as long, because that encodes the state.
const PAUSE_FACTOR: u32 = 4;

/// The disk space for the next snapshot, in bytes.
struct Room {
    needed: u64,
    free: u64,
    lacking: u64,
}

/// Runs forever.
pub(super) async fn run(engine: Engine, log: Arc<dyn LogStore>, marks: WaterMarks) {
    let mut next_measurement = Instant::now();
    loop {
        sleep(LOOK_INTERVAL).await;
        let mut room = compare(&engine, &log, marks).await;

        // Entries only raise the estimate. Unless it is measured before the report, that could ask
        // for a deletion after one was made.
        let began = Instant::now();
        if room.lacking > 0 && began >= next_measurement {
            if let Err(error) = engine.measure_snapshot().await {
                tracing::debug!(%error, "failed to measure a snapshot, so its estimate stands");
            }
            next_measurement = Instant::now() + PAUSE.max(PAUSE_FACTOR * began.elapsed());
            room = compare(&engine, &log, marks).await;
        }

        report(&engine, room);
    }
}

/// Compares the estimate of the next snapshot with the free space that was measured last.
async fn compare(engine: &Engine, log: &Arc<dyn LogStore>, marks: WaterMarks) -> Room {
    let bytes = estimate(engine, log).await;
    let space = engine.observer().low_disk.space();
    let needed = needed_for_snapshot(bytes, space, marks);
    // A disk that does not tell its size has never been measured.
    let lacking = if space.total_bytes > 0 { needed.saturating_sub(space.free_bytes) } else { 0 };
    Room { needed, free: space.free_bytes, lacking }
}

fn report(engine: &Engine, Room { needed, free, lacking }: Room) {
    let observer = engine.observer();
    observer.metrics.snapshot_lacking_bytes.set(lacking);

    let is_delayed = engine.offers().is_delayed();
    if let Some(store) = observer.store.get() {
        store.lacks_snapshot_room.store(is_delayed || lacking > 0, Ordering::Relaxed);
    }

    let state = match is_delayed {
        true => "the next one waits for disk space, so the log grows",
        false if lacking > 0 => "the next one will probably not fit on the disk",
        false => {
            observer.task_errors.clear(TASK);
            return;
        }
    };
    let why = format!(
        "{state}: it needs about {} MiB free, and {} MiB are. Enlarge the disk or delete data \
         (\"The disk is full\" in the runbook)",
        needed.div_ceil(MIB),
        free / MIB
    );
    if observer.task_errors.fail(TASK, &why) {
        tracing::warn!(why, "a snapshot lacks disk space; enlarge the disk or delete data");
    }
}

async fn estimate(engine: &Engine, log: &Arc<dyn LogStore>) -> u64 {
    let forecast = engine.forecast().clone();
    if let Some(newest) = engine.offers().newest() {
        forecast.know(newest.upto().index, newest.meta.length);
    }

    let applied = engine.applied().borrow().map_or(0, |it| it.index);
    let log = Arc::clone(log);
    blocking(move || {
        forecast.follow(&*log, applied);
        forecast.bytes()
    })
    .await
}
