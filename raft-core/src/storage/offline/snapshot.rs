//! Lists and verifies the snapshots of a node, and finds the newest intact one.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::{fs, io};

use raft_core_base::disk::{Disk, ReadOnlyDisk};
use raft_core_wire::member::{Member, NodeId};
use raft_core_wire::position::Position;
use telegraph_proto::raft as proto;

use crate::storage::offline::error::OfflineError;
use crate::storage::offline::locked_dir::is_data_dir;
use crate::storage::snapshot::directory::files_in;
use crate::storage::snapshot::file::SnapshotFile;

/// Metadata of a snapshot.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct SnapshotSummary {
    /// Id of the snapshot, unique in the cluster.
    pub id: String,
    /// Last entry that it contains.
    pub last: Position,
    /// Log time of that entry, in milliseconds since 1970.
    pub time_unix_ms: u64,
    /// Voters; two sets while the membership was changing (joint consensus).
    pub voters: Vec<Vec<NodeId>>,
    /// All members.
    pub members: Vec<Member>,
    /// Version of the snapshot's format.
    pub version: u32,
    /// Length of the body, in bytes.
    pub bytes: u64,
    /// CRC32C of the body.
    pub checksum: u32,
}

/// Returns the snapshots at `path`, oldest first. `path` may be a snapshot file, a data directory
/// or a directory of snapshots.
///
/// # Errors
/// If `path` cannot be read.
pub fn snapshot_files(path: &Path) -> Result<Vec<PathBuf>, OfflineError> {
    let found = fs::metadata(path).map_err(|source| OfflineError::io(path, source))?;
    if !found.is_dir() {
        return Ok(vec![path.to_owned()]);
    }
    let directory = if is_data_dir(path) { path.join("snapshots") } else { path.to_owned() };
    list(&ReadOnlyDisk, &directory).map_err(|source| OfflineError::io(&directory, source))
}

/// Reads the head of a snapshot and checks the length of the file.
///
/// # Errors
/// [`OfflineError::Damaged`] if the file is not a complete snapshot.
pub fn snapshot(file: &Path) -> Result<SnapshotSummary, OfflineError> {
    Ok(summary(&open(&read_only(), file)?.meta))
}

/// Reads a whole snapshot and compares its checksums.
///
/// # Errors
/// [`OfflineError::Damaged`] if a byte differs.
pub fn verify_snapshot(file: &Path) -> Result<SnapshotSummary, OfflineError> {
    Ok(summary(&verify(&read_only(), file)?.meta))
}

/// Returns the newest intact snapshot in `directory`, and the newer damaged ones that were skipped.
/// Changes nothing.
pub(crate) fn newest_sound(
    disk: &Arc<dyn Disk>,
    directory: &Path,
) -> Result<(Option<SnapshotFile>, Vec<PathBuf>), OfflineError> {
    let mut damaged = Vec::new();
    let files = match list(&**disk, directory) {
        Ok(files) => files,
        Err(error) if error.kind() == io::ErrorKind::NotFound => Vec::new(),
        Err(source) => return Err(OfflineError::io(directory, source)),
    };
    for path in files.into_iter().rev() {
        match verify(disk, &path) {
            Ok(file) => return Ok((Some(file), damaged)),
            Err(OfflineError::Damaged { file, .. }) => damaged.push(file),
            Err(other) => return Err(other),
        }
    }
    Ok((None, damaged))
}

/// Converts the metadata to the public type.
pub(crate) fn summary(meta: &proto::SnapshotMeta) -> SnapshotSummary {
    let membership = meta.membership.clone().and_then(|stored| stored.membership);
    let membership = membership.unwrap_or_default();
    SnapshotSummary {
        id: meta.id.clone(),
        last: meta.last_applied.map(position_of).unwrap_or_default(),
        time_unix_ms: meta.time_unix_ms,
        voters: voters_of(&membership),
        members: membership.members.into_iter().map(member_of).collect(),
        version: meta.version,
        bytes: meta.length,
        checksum: meta.checksum,
    }
}

/// Returns the voter sets of a membership.
pub(crate) fn voters_of(membership: &proto::Membership) -> Vec<Vec<NodeId>> {
    membership.voter_sets.iter().map(|set| set.node_ids.clone()).collect()
}

/// Converts a member to the public type.
pub(crate) fn member_of(wire: proto::Member) -> Member {
    Member {
        id: wire.node_id,
        address: wire.address,
        service_address: wire.service_address,
        name: wire.name,
    }
}

/// Converts a position to the public type.
pub(crate) fn position_of(at: proto::Position) -> Position {
    Position { term: at.term, index: at.index }
}

fn read_only() -> Arc<dyn Disk> {
    Arc::new(ReadOnlyDisk)
}

fn verify(disk: &Arc<dyn Disk>, file: &Path) -> Result<SnapshotFile, OfflineError> {
    let found = open(disk, file)?;
    found.verify().map_err(|source| OfflineError::of_read(file, found.body_offset(), source))?;
    Ok(found)
}

fn open(disk: &Arc<dyn Disk>, file: &Path) -> Result<SnapshotFile, OfflineError> {
    SnapshotFile::open(disk, file).map_err(|source| OfflineError::of_read(file, 0, source))
}

/// Lists the snapshots in a directory, oldest first: their names sort like the positions in them.
fn list(disk: &dyn Disk, directory: &Path) -> io::Result<Vec<PathBuf>> {
    let mut found = files_in(disk, directory, "snap")?;
    found.sort();
    Ok(found)
}
