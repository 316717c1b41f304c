//! Creates a backup of a stopped node, and verifies backups.

use std::fs::File;
use std::io::{self, BufWriter, Read, Write};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use raft_core_base::disk::ReadOnlyDisk;
use raft_core_base::log::read_only::ReadOnlyLog;
use raft_core_wire::member::{ClusterId, NodeId};
use raft_core_wire::position::Position;
use telegraph_proto::raft as proto;
use telegraph_proto::raft::BackupHead;

use crate::identity::text_file::DataFiles;
use crate::identity::{Identity, read_identity};
use crate::storage::log_room::NodeDisks;
use crate::storage::offline::backup_file::reader::BackupReader;
use crate::storage::offline::backup_file::writer::BackupWriter;
use crate::storage::offline::backup_steps::{copy_entries, new_head, write_aside};
use crate::storage::offline::error::{OfflineError, of_start};
use crate::storage::offline::locked_dir::{LockedDir, check_directory, lock_data_dir};
use crate::storage::offline::log::{READ_BYTES, committed_of, open, vote_of};
use crate::storage::offline::snapshot::{SnapshotSummary, newest_sound, position_of, summary};
use crate::storage::replies::earlier::EarlierReplies;
use crate::storage::snapshot::file::SnapshotFile;

/// Size of the write buffer, in bytes.
const BLOCK_BYTES: usize = 256 << 10;

/// Attempts to open the newest snapshot of a running node. An attempt fails if a newer snapshot
/// replaces it meanwhile.
const ATTEMPTS: u32 = 3;

/// Content of a backup.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct BackupSummary {
    /// Random id of the backup. A cluster restored from it derives its own id from this.
    pub backup_id: [u8; 16],
    /// Id of the cluster that was backed up.
    pub cluster_id: ClusterId,
    /// Id of the cluster in which its history began; `cluster_id`, unless the cluster was restored
    /// itself.
    pub lineage_id: ClusterId,
    /// Id of the node from which it was taken.
    pub node_id: NodeId,
    /// Time of the backup in milliseconds since 1970, by that node's clock.
    pub time_unix_ms: u64,
    /// Snapshot in the backup; `None` if the entries begin with the cluster's first.
    pub snapshot: Option<SnapshotSummary>,
    /// Number of entries after the snapshot.
    pub entries: u64,
    /// Last entry in the backup.
    pub last: Position,
    /// Highest term that the node had seen.
    pub term: u64,
    /// Newer snapshots of that node that were damaged and therefore skipped. Only set when the
    /// backup is created.
    pub passed_over: Vec<PathBuf>,
    /// Whether that node was fenced, so that the state may be wrong.
    pub is_fenced: bool,
}

/// Part of the log after the snapshot that a backup contains.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub enum Tail {
    /// The entries that this node knew to be committed. After a kill, the last acknowledged
    /// entries may be missing, however long ago they were written.
    #[default]
    Committed,
    /// All entries of the node's log, including those acknowledged in the last moments and those
    /// that were perhaps never committed. Use it on the node with the longest log if all nodes are
    /// lost.
    Whole,
}

/// Backs up the data directory of a node that is not running: writes its newest intact snapshot and
/// the entries after it to a new file, which is durable when this returns.
///
/// # Errors
/// [`OfflineError::InUse`] while a node runs, [`OfflineError::Damaged`] if the log is damaged or no
/// intact snapshot covers its purged entries, [`OfflineError::Refused`] if the file exists or
/// nothing was ever committed on this node. No file is created in these cases.
pub fn backup(data_dir: &Path, to: &Path, tail: Tail) -> Result<BackupSummary, OfflineError> {
    backup_log(data_dir, to, None, tail, None)
}

/// Works like [`backup`], and leaves out the entry at `position` and all later ones. Restore it to
/// get past a command on which [`apply` panics](crate::guide::operations#a-panic-in-apply).
///
/// # Errors
/// Also [`OfflineError::Refused`] if the log lacks that entry, or a snapshot already contains it.
pub fn backup_before(
    data_dir: &Path,
    to: &Path,
    position: Position,
) -> Result<BackupSummary, OfflineError> {
    backup_log(data_dir, to, None, Tail::Whole, Some(position))
}

/// Works like [`backup`] with the whole log, or like [`backup_before`], and writes to a stream.
pub fn backup_to_stream(
    data_dir: &Path,
    to: &mut dyn Write,
    before: Option<Position>,
) -> Result<BackupSummary, OfflineError> {
    backup_log(data_dir, Path::new("the backup's stream"), Some(to), Tail::Whole, before)
}

/// With a `stream`, `to` only names it in errors.
fn backup_log(
    data_dir: &Path,
    to: &Path,
    stream: Option<&mut dyn Write>,
    tail: Tail,
    before: Option<Position>,
) -> Result<BackupSummary, OfflineError> {
    check_directory(data_dir)?;
    let files = DataFiles::new(Arc::new(ReadOnlyDisk), data_dir);
    let found = read_identity(&files);
    let found = found.map_err(|error| of_start(files.file("identity").path(), error))?;
    let Some((identity, _)) = found else {
        return Err(OfflineError::refused(
            data_dir,
            "holds no identity: no node was started here; check the path",
        ));
    };
    let _lock = lock_data_dir(data_dir)?;
    let dir = LockedDir::log(&data_dir.join("log"))?;
    let log = open(&dir)?;
    let (snapshot, passed_over) = newest_sound(files.disk(), &data_dir.join("snapshots"))?;
    let mut source = BackupContent::new(&log, dir.path(), snapshot, tail, before)?;
    source.replies = EarlierReplies::open(&files, &identity.incarnation);
    let head = head_of(&files, identity, &source).map_err(|source| OfflineError::io(to, source))?;
    match stream {
        Some(stream) => source.write(stream, to, &head, &mut |_, _| {})?,
        None => write_aside(to, |aside, _| source.write(aside, to, &head, &mut |_, _| {}))?,
    }
    Ok(BackupSummary { passed_over, ..summary_of(&head) })
}

/// Reads a whole backup, compares every checksum, and returns a summary of its content.
///
/// # Errors
/// [`OfflineError::Damaged`] names the offset; [`OfflineError::Refused`] if a later version wrote
/// its format.
pub fn verify_backup(file: &Path) -> Result<BackupSummary, OfflineError> {
    verify_stream(&mut File::open(file).map_err(|source| OfflineError::io(file, source))?, file)
}

/// Works like [`verify_backup`] on a stream, which errors call `name`.
pub fn verify_stream(from: &mut dyn Read, name: &Path) -> Result<BackupSummary, OfflineError> {
    let mut reader = BackupReader::new(from, name)?;
    while reader.next()?.is_some() {}
    Ok(summary_of(&reader.head))
}

/// Reads only the head of a backup.
pub(crate) fn read_head(file: &Path) -> Result<BackupHead, OfflineError> {
    Ok(BackupReader::open(file)?.head)
}

/// Backs up a node that may be running: copies its newest snapshot to a new file, which is durable
/// when this returns. Have the node write a snapshot first
/// ([`Node::take_snapshot`](crate::Node::take_snapshot)). `term` is the highest term that the node
/// has seen ([`Status::term`](crate::Status::term)).
///
/// `progress` is called for each block with the number of bytes that were copied, and of all bytes.
/// It may sleep, to leave the disk to others.
///
/// # Errors
/// [`OfflineError::Refused`] if the file exists, or if there is no snapshot. No file is created in
/// case of an error.
pub fn backup_newest_snapshot(
    data_dir: &Path,
    term: u64,
    to: &Path,
    progress: &mut dyn FnMut(u64, u64),
) -> Result<BackupSummary, OfflineError> {
    let files = DataFiles::new(Arc::new(ReadOnlyDisk), data_dir);
    let found = read_identity(&files);
    let found = found.map_err(|error| of_start(files.file("identity").path(), error))?;
    let Some((identity, _)) = found else {
        return Err(OfflineError::refused(
            data_dir,
            "holds no identity: no node was started here; check the path",
        ));
    };
    backup_snapshot(&files, &NodeDisks::assumed(data_dir), identity, term, to, progress)
}

/// Works like [`backup_newest_snapshot`], with files that may be on a simulated disk.
pub(crate) fn backup_snapshot(
    files: &DataFiles,
    disks: &NodeDisks,
    identity: Identity,
    term: u64,
    to: &Path,
    progress: &mut dyn FnMut(u64, u64),
) -> Result<BackupSummary, OfflineError> {
    let mut attempts = ATTEMPTS;
    loop {
        attempts -= 1;
        match copy_snapshot(files, disks, identity, term, to, progress) {
            // A newer snapshot has replaced this one meanwhile.
            Err(OfflineError::Io { source, path })
                if attempts > 0 && path != to && source.kind() == io::ErrorKind::NotFound => {}
            other => return other,
        }
    }
}

fn copy_snapshot(
    files: &DataFiles,
    disks: &NodeDisks,
    identity: Identity,
    term: u64,
    to: &Path,
    progress: &mut dyn FnMut(u64, u64),
) -> Result<BackupSummary, OfflineError> {
    let snapshots = files.directory().join("snapshots");
    let (newest, passed_over) = newest_sound(files.disk(), &snapshots)?;
    let Some((snapshot, last)) =
        newest.and_then(|file| Some((file.clone(), file.meta.last_applied?)))
    else {
        return Err(OfflineError::refused(
            &snapshots,
            "there is no snapshot to back up; check the disk and retry",
        ));
    };
    let term = term.max(last.term);
    let source = BackupContent {
        log: None,
        snapshot: Some(snapshot),
        from: 0,
        to: 0,
        last,
        term,
        replies: None,
    };
    let head = head_of(files, identity, &source).map_err(|source| OfflineError::io(to, source))?;
    let floor = disks.backup_floor(to);
    write_aside(to, |aside, _| source.write(aside.above(floor), to, &head, progress))?;
    Ok(BackupSummary { passed_over, ..summary_of(&head) })
}

/// Reader that reports how much was read.
struct Watched<'a, R> {
    from: R,
    read: u64,
    all: u64,
    progress: &'a mut dyn FnMut(u64, u64),
}

impl<R: Read> Read for Watched<'_, R> {
    fn read(&mut self, to: &mut [u8]) -> io::Result<usize> {
        let read = self.from.read(to)?;
        self.read = self.read.saturating_add(read as u64);
        (self.progress)(self.read, self.all);
        Ok(read)
    }
}

/// Content of a backup to write: the snapshot, and the entries `from..to` of the log.
struct BackupContent<'a> {
    log: Option<(&'a ReadOnlyLog, &'a Path)>,
    snapshot: Option<SnapshotFile>,
    from: u64,
    to: u64,
    last: proto::Position,
    term: u64,
    replies: Option<EarlierReplies>,
}

impl<'a> BackupContent<'a> {
    fn new(
        log: &'a ReadOnlyLog,
        path: &'a Path,
        snapshot: Option<SnapshotFile>,
        tail: Tail,
        before: Option<Position>,
    ) -> Result<BackupContent<'a>, OfflineError> {
        let base = snapshot.as_ref().and_then(|file| file.meta.last_applied);
        let state = log.state();
        if let Some(purged) =
            state.purged.filter(|purged| base.is_none_or(|base| base.index < purged.index))
        {
            let why = format!("no intact snapshot covers the log up to entry {}", purged.index);
            return Err(OfflineError::damaged(path, 0, why));
        }
        let end = match (before, tail) {
            (Some(at), _) if base.is_some_and(|base| base.index >= at.index) => {
                let why = format!("a snapshot already contains {at}; use an earlier backup");
                return Err(OfflineError::refused(path, why));
            }
            (Some(at), _)
                if log_position(log, path, Some(at.index))?.map(position_of) != before =>
            {
                let why = format!("the log has no entry {at}; use a node that has reported it");
                return Err(OfflineError::refused(path, why));
            }
            (Some(at), _) => at.index.checked_sub(1),
            (None, Tail::Committed) => committed_of(log, path)?.map(|at| at.index),
            (None, Tail::Whole) => state.last.map(|last| last.index),
        };
        let first = log.first().map_or(0, |first| first.index);
        let from = base.map_or(first, |base| base.index.saturating_add(1));
        let behind = log_position(log, path, end.filter(|end| *end >= from))?;
        let Some(last) = behind.or(base) else {
            return Err(OfflineError::refused(
                path,
                "nothing was committed here yet, as far as this node knows; back up another node",
            ));
        };
        let to = behind.map_or(from, |last| last.index.saturating_add(1));
        let term = vote_of(log, path)?.map_or(0, |vote| vote.term).max(last.term);
        Ok(BackupContent { log: Some((log, path)), snapshot, from, to, last, term, replies: None })
    }

    fn write(
        self,
        aside: impl Write,
        to: &Path,
        head: &BackupHead,
        progress: &mut dyn FnMut(u64, u64),
    ) -> Result<(), OfflineError> {
        let wrong = |source| OfflineError::io(to, source);
        let buffered = BufWriter::with_capacity(BLOCK_BYTES, aside);
        let mut writer = BackupWriter::begin(buffered, head).map_err(wrong)?;
        if let Some(snapshot) = &self.snapshot {
            let body = snapshot.body_from(0);
            let from = body.map_err(|source| OfflineError::io(&snapshot.path, source))?;
            let mut body = Watched { from, read: 0, all: snapshot.meta.length, progress };
            writer.body(&mut body).map_err(wrong)?;
        }
        if let Some((log, path)) = self.log {
            let read = |from| log.read(from, self.to, READ_BYTES);
            copy_entries(head, self.replies, read, path, |entry| {
                writer.entry(entry).map_err(wrong)
            })?;
        }
        let mut buffered = writer.finish().map_err(wrong)?;
        buffered.flush().map_err(wrong)
    }
}

/// Returns the position of the entry at `index`; `None` if the log has no such entry.
fn log_position(
    log: &ReadOnlyLog,
    path: &Path,
    index: Option<u64>,
) -> Result<Option<proto::Position>, OfflineError> {
    let Some(index) = index else { return Ok(None) };
    let records = log.read(index, index.saturating_add(1), 0);
    let records = records.map_err(|source| OfflineError::of_read(path, 0, source))?;
    let found = records.first().filter(|record| record.index == index);
    Ok(found.map(|record| proto::Position { term: record.term, index }))
}

fn head_of(
    files: &DataFiles,
    identity: Identity,
    source: &BackupContent<'_>,
) -> io::Result<BackupHead> {
    Ok(BackupHead {
        snapshot: source.snapshot.as_ref().map(|file| file.meta.clone()),
        entries: source.to.saturating_sub(source.from),
        last: Some(source.last),
        term: source.term,
        ..new_head(files, identity, source.replies.as_ref())?
    })
}

pub(in crate::storage) fn summary_of(head: &BackupHead) -> BackupSummary {
    let id = |bytes: &[u8]| ClusterId::try_from(bytes).unwrap_or_default();
    BackupSummary {
        backup_id: head.backup_id.as_ref().try_into().unwrap_or_default(),
        cluster_id: id(&head.cluster_id),
        lineage_id: id(lineage_of(head)),
        node_id: head.node_id,
        time_unix_ms: head.time_unix_ms,
        snapshot: head.snapshot.as_ref().map(summary),
        entries: head.entries,
        last: head.last.map(position_of).unwrap_or_default(),
        term: head.term,
        passed_over: Vec::new(),
        is_fenced: head.is_fenced,
    }
}

/// Returns the id of the cluster in which the history in a backup began.
pub(crate) fn lineage_of(head: &BackupHead) -> &[u8] {
    if head.lineage_id.is_empty() { &head.cluster_id } else { &head.lineage_id }
}
