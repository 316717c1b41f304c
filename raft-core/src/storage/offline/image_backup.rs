//! Writes a backup that comes from no node, and has only a snapshot.

use std::io::{self, BufWriter, Write};
use std::path::Path;
use std::sync::Arc;

use raft_core_base::disk::RealDisk;
use raft_core_wire::member::ClusterId;
use telegraph_proto::raft::{BackupHead, SnapshotMeta};

use crate::runtime::clock::{SystemClock, WallClock as _};
use crate::storage::offline::backup::{BackupSummary, verify_backup};
use crate::storage::offline::backup_file::writer::BackupWriter;
use crate::storage::offline::backup_steps::write_aside;
use crate::storage::offline::error::OfflineError;
use crate::storage::snapshot::directory::SnapshotDir;
use crate::storage::snapshot::file::{BLOCK_BYTES, OpenSnapshot};

/// Creates the file completely and durably, or not at all. Blocks.
pub(crate) fn write(
    to: &Path,
    lineage: ClusterId,
    meta: SnapshotMeta,
    body: impl FnOnce(&mut dyn Write) -> io::Result<()>,
) -> Result<BackupSummary, OfflineError> {
    write_aside(to, |aside, unfinished| {
        // The head has the length and checksum of the body, which therefore goes to a file first.
        let scratch = to.with_added_extension("importing");
        let written = SnapshotDir::open(Arc::new(RealDisk), &scratch)
            .and_then(|directory| directory.build_unlisted(meta, u64::MAX, body, |_| Ok(())))
            .and_then(|snapshot| copy(snapshot, lineage, aside));
        // It is empty, and does no harm if it stays.
        let _ = std::fs::remove_dir(scratch);

        written.map_err(|source| OfflineError::io(to, source))?;
        verify_backup(unfinished)
    })
}

fn copy(mut snapshot: OpenSnapshot, lineage: ClusterId, to: impl Write) -> io::Result<()> {
    let meta = snapshot.file.meta;
    let head = BackupHead {
        // The lineage is random, and no other backup begins it.
        backup_id: lineage.into(),
        cluster_id: lineage.into(),
        time_unix_ms: SystemClock.now_unix_ms(),
        last: meta.last_applied,
        term: meta.last_applied.unwrap_or_default().term,
        schema: meta.schema.clone(),
        snapshot: Some(meta),
        ..BackupHead::default()
    };

    let mut writer = BackupWriter::begin(BufWriter::with_capacity(BLOCK_BYTES, to), &head)?;
    writer.body(&mut snapshot.body)?;
    writer.finish().map(drop)
}
