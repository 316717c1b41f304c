//! Opens the directory of a log.

use std::path::Path;
use std::sync::Arc;

use crate::disk::Disk;

use crate::log::wal::checked::TornTail;
use crate::log::wal::config::WalConfig;
use crate::log::wal::error::WalError;
use crate::log::wal::reader::Reader;
use crate::log::wal::recovery::{Recovered, Recovery, recover};
use crate::log::wal::shared::Shared;
use crate::log::wal::spares::Spares;
use crate::log::wal::state::WalState;
use crate::log::wal::writer::Writer;

/// Name of the file that is locked while the log is open.
pub(crate) const LOCK_NAME: &str = "wal.lock";

/// Locks and recovers the log, and builds the shared state and the writer.
pub(super) fn prepare(
    dir: &Path,
    disk: Arc<dyn Disk>,
    config: WalConfig,
) -> Result<(Writer, Arc<Shared>, Recovery), WalError> {
    let io =
        |operation, path: &Path, source| WalError::Io { operation, path: path.to_owned(), source };
    disk.create_dir(dir).map_err(|source| io("create", dir, source))?;
    disk.restrict_dir(dir);
    let lock_path = dir.join(LOCK_NAME);
    let lock = disk.lock(&lock_path).map_err(|source| io("lock", &lock_path, source))?;
    let lock = lock.ok_or(WalError::Locked { path: lock_path })?;
    let Recovered { rebuilt, active, active_start_bytes, next_group, report } =
        recover(&*disk, dir)?;
    if let Some(torn) = &report.torn_tail {
        let TornTail { file, offset, bytes } = torn;
        let file = file.display();
        tracing::warn!(
            %file,
            offset,
            bytes,
            "truncated an incomplete write at the end of the log; this is expected after a crash \
             and needs no action"
        );
    }
    if report.zeros > 0 {
        let (dir, bytes) = (dir.display(), report.zeros);
        tracing::info!(
            %dir,
            bytes,
            "truncated zero padding of the log after an unclean shutdown"
        );
    }
    let carried = rebuilt.carried.clone();
    let reader = Reader::new(Arc::clone(&disk), dir.to_owned());
    let state = WalState::new(config.clone(), rebuilt.index, rebuilt.carried);
    let shared = Arc::new(Shared::new(state, config.backlog_max_bytes, reader));
    let writer = Writer {
        shared: Arc::clone(&shared),
        disk,
        dir: dir.to_owned(),
        config,
        active,
        active_start_bytes,
        next_group,
        carried,
        usual_group_bytes: 0,
        next_buffer: Vec::new(),
        spares: Spares::default(),
        _lock: lock,
    };
    Ok((writer, shared, report))
}
