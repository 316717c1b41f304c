//! Parts of a cluster that is simulated on one thread, in virtual time.

use std::path::Path;
use std::sync::{Arc, Weak};
use std::time::Duration;

use raft_core_base::disk::Disk;
use raft_core_base::log::Wal;
use tokio::sync::{oneshot, watch};
use tokio::time::sleep;

use crate::config::Config;
use crate::error::StartError;
use crate::runtime::random::RandomSource;
use crate::storage::log_opener::{LogOpener, OpenedLog, open_wal};

/// Longest time that a sound disk takes for one group of log entries.
const SLOWEST_WRITE: Duration = Duration::from_millis(4);

/// Longest time that a member's disk takes for one group of log entries; `None` while it hangs.
#[derive(Debug)]
pub(crate) struct WriteTime(watch::Sender<Option<Duration>>);

impl Default for WriteTime {
    fn default() -> WriteTime {
        WriteTime(watch::Sender::new(Some(SLOWEST_WRITE)))
    }
}

impl WriteTime {
    pub(crate) fn set(&self, longest: Option<Duration>) {
        self.0.send_replace(longest);
    }

    /// Waits as long as the disk would take for a write, which is `share` of 255 of the longest
    /// time.
    async fn pass(&self, share: u8) {
        loop {
            let longest = *self.0.borrow();
            if let Some(longest) = longest {
                return sleep(longest * u32::from(share) / 255).await;
            }
            let _ = self.0.subscribe().wait_for(Option::is_some).await;
        }
    }
}

/// Makes the clusters that this thread creates from now on independent of the machine: their nodes
/// use no other thread and no file, and their clocks follow tokio's. The thread needs a runtime of
/// its own with paused time (`start_paused`), and
/// [`LogKind::Simulated`](crate::testing::LogKind::Simulated). The state machines must keep their
/// state in memory: the directories that they get do not exist.
pub fn simulate_on_this_thread() {
    crate::runtime::blocking::simulate_on_this_thread();
}

/// Opens write-ahead logs that a task writes, after a random time for each group.
#[derive(Debug)]
pub(crate) struct SteppedWals {
    /// Disk of the logs.
    pub(crate) disk: Arc<dyn Disk>,
    /// Source of the times.
    pub(crate) random: Arc<dyn RandomSource>,
    /// Longest of the times.
    pub(crate) write_time: Arc<WriteTime>,
}

impl LogOpener for SteppedWals {
    fn exists(&self, path: &Path) -> bool {
        self.disk.is_dir(path)
    }

    fn open(&self, path: &Path, config: &Config) -> Result<OpenedLog, StartError> {
        let (wal, opened) = open_wal(Wal::open_stepped, path, &self.disk, config)?;
        let (random, write_time) = (Arc::clone(&self.random), Arc::clone(&self.write_time));
        tokio::spawn(write(Arc::downgrade(&wal), random, write_time));
        Ok(opened)
    }
}

/// Writes what is submitted to a log, until the log is dropped.
async fn write(log: Weak<Wal>, random: Arc<dyn RandomSource>, write_time: Arc<WriteTime>) {
    loop {
        let (changed, has_changed) = oneshot::channel();
        let Some(open) = log.upgrade() else { return };
        open.on_change(Box::new(move || changed.send(()).unwrap_or_default()));
        drop(open);
        let mut has_work = true;
        while has_work {
            let mut share = [0];
            // Without randomness, every write takes no time.
            let _ = random.fill(&mut share);
            write_time.pass(share[0]).await;
            has_work = log.upgrade().is_some_and(|log| log.step());
        }
        if has_changed.await.is_err() {
            return;
        }
    }
}
