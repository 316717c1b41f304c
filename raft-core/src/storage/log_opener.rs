//! Opens a node's log: the write-ahead log on a disk, or another store in tests.

#![cfg_attr(
    not(feature = "testing"),
    allow(unreachable_pub, reason = "public with the feature `testing`")
)]

use std::fmt;
use std::path::Path;
use std::sync::Arc;

use raft_core_base::disk::Disk;
use raft_core_base::log::{LogStore, Recovery, Wal, WalConfig, WalError};

use crate::config::{Config, ConfigError};
use crate::error::StartError;

/// Opens the log of a node.
pub trait LogOpener: fmt::Debug + Send + Sync + 'static {
    /// Returns whether a log exists at `path`, even if it is empty or damaged. Blocks.
    fn exists(&self, path: &Path) -> bool;

    /// Opens the log at `path`, creating it if missing, for a node with `config`. Blocks.
    /// Fails if another owner has the log open, if it is damaged, or if a disk operation fails.
    fn open(&self, path: &Path, config: &Config) -> Result<OpenedLog, StartError>;
}

/// An open log.
pub struct OpenedLog {
    /// The log.
    pub log: Arc<dyn LogStore>,
    /// Whether the log is new.
    pub created: bool,
    /// Number of bytes of a torn write that were cut off its end; nothing in them was acknowledged.
    pub cut_bytes: u64,
}

impl fmt::Debug for OpenedLog {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("OpenedLog").field("created", &self.created).finish_non_exhaustive()
    }
}

/// Opens the write-ahead log.
#[derive(Clone, Debug)]
pub struct WalOpener {
    disk: Arc<dyn Disk>,
}

impl WalOpener {
    /// Creates an opener for logs on `disk`.
    pub fn new(disk: Arc<dyn Disk>) -> WalOpener {
        WalOpener { disk }
    }
}

impl LogOpener for WalOpener {
    fn exists(&self, path: &Path) -> bool {
        self.disk.is_dir(path)
    }

    fn open(&self, path: &Path, config: &Config) -> Result<OpenedLog, StartError> {
        open_wal(Wal::open, path, &self.disk, config).map(|(_, opened)| opened)
    }
}

type OpenWal = fn(&Path, Arc<dyn Disk>, WalConfig) -> Result<(Wal, Recovery), WalError>;

/// Opens a write-ahead log with one of its constructors.
pub(crate) fn open_wal(
    open: OpenWal,
    path: &Path,
    disk: &Arc<dyn Disk>,
    config: &Config,
) -> Result<(Arc<Wal>, OpenedLog), StartError> {
    let (defaults, low_disk_bytes) = (WalConfig::default(), config.low_disk_bytes);
    let settings = WalConfig {
        segment_bytes: config.segment_bytes,
        spare_segments: config.spare_segments,
        spare_min_free_bytes: defaults.spare_min_free_bytes.max(low_disk_bytes.saturating_mul(2)),
        ..defaults
    };
    let (wal, recovery) =
        open(path, Arc::clone(disk), settings).map_err(|error| of_log(path, error))?;
    let wal = Arc::new(wal);
    let cut_bytes = recovery.torn_tail.map_or(0, |torn| torn.bytes);
    Ok((Arc::clone(&wal), OpenedLog { log: wal, created: recovery.created, cut_bytes }))
}

fn of_log(path: &Path, error: WalError) -> StartError {
    match error {
        WalError::Locked { path } => StartError::Locked { path },
        WalError::Io { path, source, .. } => StartError::Io { path, source },
        WalError::Config(why) => ConfigError { field: "segment_bytes", why }.into(),
        damage => StartError::Damaged(format!("{}: {damage}", path.display()).into()),
    }
}

#[cfg(test)]
mod tests {
    use raft_core_base::disk::sim::SimDisk;
    use raft_core_base::log::{LogPosition, Record};

    use super::*;

    /// Returns whether a log with these settings recycles a file on a disk of 8 GiB.
    fn recycles(config: Config) -> bool {
        let disk = SimDisk::new(1);
        disk.set_capacity(8 << 30);
        let disk: Arc<dyn Disk> = Arc::new(disk);
        let config = Config { segment_bytes: 4096, ..config };
        let (wal, _) = open_wal(Wal::open_stepped, Path::new("log"), &disk, &config).unwrap();
        for index in 1..=20 {
            let record = Record { index, term: 1, payload: vec![1; 1000].into() };
            wal.append(vec![record], Box::new(drop));
            wal.purge(LogPosition { index, term: 1 }, Box::new(drop));
            while wal.step() {}
        }
        wal.stats().recycled_segments > 0
    }

    #[test]
    fn files_are_recycled_only_if_the_settings_and_the_free_space_allow_it() {
        assert!(recycles(Config::default()));
        assert!(!recycles(Config { spare_segments: 0, ..Config::default() }));
        assert!(!recycles(Config { low_disk_bytes: 5 << 30, ..Config::default() }));
    }
}
