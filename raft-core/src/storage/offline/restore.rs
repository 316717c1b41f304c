//! Creates a data directory from a backup: a member of a new cluster with the state of the old one.
//!
//! The order of the steps ensures that no node starts from an incomplete directory. The identity is
//! written first and states that there is a log; the log gets its name last. If a restore was
//! interrupted, empty the directory and start again.

use std::path::{Path, PathBuf};
use std::sync::{Arc, mpsc};
use std::{fs, io};

use bytes::Bytes;
use prost::Message as _;
use raft_core_base::disk::{Disk as _, RealDisk};
use raft_core_base::log::{Durable, LogPosition, LogStore as _, Record, Wal, WalConfig};
use raft_core_wire::member::{ClusterId, Member, NodeId, derived_cluster_id};
use raft_core_wire::position::Position;
use telegraph_proto::raft as proto;
use telegraph_proto::raft::BackupHead;
use telegraph_proto::raft::entry::Payload;

use crate::config::Config;
use crate::identity::restore_point::RestorePoint;
use crate::identity::text_file::DataFiles;
use crate::identity::{DataDir, Identity, hold, schema_file};
use crate::runtime::clock::{SystemClock, WallClock as _};
use crate::storage::offline::backup::{BackupSummary, lineage_of, read_head, verify_backup};
use crate::storage::offline::backup_file::reader::{BackupItem, BackupReader};
use crate::storage::offline::backup_steps::split_reply;
use crate::storage::offline::error::{OfflineError, of_start};
use crate::storage::offline::locked_dir::lock_data_dir;
use crate::storage::replies::restored::RestoredReplies;
use crate::storage::snapshot::directory::SnapshotDir;

/// Name of the log until it is complete.
const STAGED_LOG: &str = "log.restoring";

/// Directory that an empty file system may contain.
const LOST_AND_FOUND: &str = "lost+found";

/// Size of the entries appended at a time, in bytes.
const BATCH_BYTES: usize = 4 << 20;

/// More elections than a cluster has after a backup.
const LOST_TERMS_MAX: u64 = 1 << 20;

/// Settings of the node to restore.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Restore {
    /// Data directory of the node, which must be empty or missing.
    pub data_dir: PathBuf,
    /// Id of the node, one of `members`.
    pub node_id: NodeId,
    /// All members of the new cluster, the same for every restored node. All of them are voters.
    pub members: Vec<Member>,
    /// Number of earlier clusters that were restored from this backup and have run; 0 at first. It
    /// gives each of them a different cluster id.
    pub attempt: u64,
}

/// Result of a restore.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Restored {
    /// Id of the new cluster: the same for every node restored from the same backup with the same
    /// members and attempt, and for no other.
    pub cluster_id: ClusterId,
    /// Id of the cluster in which its history began
    /// ([`Node::lineage_id`](crate::Node::lineage_id)).
    pub lineage_id: ClusterId,
    /// Content of the backup.
    pub backup: BackupSummary,
}

/// Creates the data directory of a node of a **new** cluster, with the given members and the state
/// of the backup. Everything is durable when this returns. The new cluster keeps the lineage id of
/// the old one, so signatures made for it stay valid.
///
/// Call it once for each member, with the same backup and the same members. Then start the nodes as
/// usual, with that list of members; the cluster is already formed.
///
/// A node that is started with an [`Assembly`](crate::membership::Assembly) instead takes no writes
/// until a majority of the expected voters have joined
/// ([`Node::awaited_voters`](crate::Node::awaited_voters)). [`lift_hold`] overrides that.
///
/// The new cluster replaces no store that is ahead of the backup, unless you call
/// [`give_up_later_writes`].
///
/// # Errors
/// [`OfflineError::Damaged`] if the backup is damaged, before anything is written;
/// [`OfflineError::Refused`] if the directory is not empty or the members are invalid.
pub fn restore(from: &Path, restore: &Restore) -> Result<Restored, OfflineError> {
    check_members(restore)?;
    check_empty(&restore.data_dir)?;
    restore_into(from, restore)
}

/// Returns the id of the cluster that [`restore`] would create. Changes nothing.
///
/// # Errors
/// If the head of the backup cannot be read.
pub fn restored_cluster_id(from: &Path, restore: &Restore) -> Result<ClusterId, OfflineError> {
    Ok(cluster_id(&read_head(from)?, restore))
}

/// Lets a restored or recovered node take writes without waiting for other voters. **If another
/// cluster of the service runs, both then acknowledge writes.**
///
/// # Errors
/// [`OfflineError::InUse`] while the node runs.
pub fn lift_hold(data_dir: &Path) -> Result<(), OfflineError> {
    let _lock = lock_data_dir(data_dir)?;
    let files = DataFiles::new(Arc::new(RealDisk), data_dir);
    hold::set(&files, false).map_err(|source| OfflineError::io(data_dir, source))
}

/// Lets the cluster of a directory that was just restored replace stores that have later writes.
///
/// # Errors
/// [`OfflineError::InUse`] while the node runs.
pub fn give_up_later_writes(data_dir: &Path) -> Result<(), OfflineError> {
    let _lock = lock_data_dir(data_dir)?;
    let files = DataFiles::new(Arc::new(RealDisk), data_dir);
    RestorePoint::Chosen.write(&files).map_err(|source| OfflineError::io(data_dir, source))
}

/// Works like [`restore`], in a directory that may contain files of no node.
pub(crate) fn restore_into(from: &Path, restore: &Restore) -> Result<Restored, OfflineError> {
    let backup = verify_backup(from)?;
    let mut reader = BackupReader::open(from)?;
    let head = reader.head.clone();
    let (data_dir, identity) = (&restore.data_dir, new_identity(&head, restore)?);
    let directory =
        DataDir::create(data_dir, identity).map_err(|error| of_start(data_dir, error))?;
    schema_file::restore(&directory.files, &head.schema)
        .map_err(|error| of_start(data_dir, error))?;
    hold::set(&directory.files, true).map_err(|source| OfflineError::io(data_dir, source))?;
    let leftover = restore_snapshot(&mut reader, &directory.snapshots_path(), restore)?;
    let staged = data_dir.join(STAGED_LOG);
    restore_log(reader, leftover, &staged, &directory.files, restore)?;
    let named = RealDisk.rename(&staged, &data_dir.join("log"));
    let named = named.and_then(|()| RealDisk.sync_dir(data_dir));
    named.map_err(|source| OfflineError::io(data_dir, source))?;
    let (cluster_id, lineage_id) = (identity.cluster_id, identity.lineage_id());
    Ok(Restored { cluster_id, lineage_id, backup })
}

/// Fails if the members are invalid, or the node is none of them.
pub(crate) fn check_members(restore: &Restore) -> Result<(), OfflineError> {
    let data_dir = &restore.data_dir;
    let config = Config {
        node_id: restore.node_id,
        data_dir: data_dir.clone(),
        members: restore.members.clone(),
        allow_plaintext: true,
        ..Config::default()
    };
    config.validate().map_err(|error| OfflineError::refused(data_dir, error.to_string()))
}

fn check_empty(data_dir: &Path) -> Result<(), OfflineError> {
    let entries = match fs::read_dir(data_dir) {
        Ok(entries) => entries,
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(()),
        Err(source) => return Err(OfflineError::io(data_dir, source)),
    };
    for entry in entries {
        let entry = entry.map_err(|source| OfflineError::io(data_dir, source))?;
        // A socket holds no data. That of the operator's commands is there before its node starts.
        let kind = entry.file_type().map_err(|source| OfflineError::io(data_dir, source))?;
        let may_hold_data = kind.is_file() || kind.is_dir() || kind.is_symlink();
        if may_hold_data && entry.file_name() != LOST_AND_FOUND {
            let why = "is not empty; restore into a new or empty directory";
            return Err(OfflineError::refused(data_dir, why));
        }
    }
    Ok(())
}

/// Derives the id of the new cluster. A list of members alone never leads to this id, so the new
/// cluster accepts neither nodes of the old one nor nodes that start without a backup.
fn cluster_id(head: &BackupHead, restore: &Restore) -> ClusterId {
    let attempt = restore.attempt.to_be_bytes();
    let context: [&[u8]; 4] =
        [b"telegraph raft restored cluster 1\0", &head.backup_id, &head.cluster_id, &attempt];
    derived_cluster_id(&context, &restore.members)
}

fn new_identity(head: &BackupHead, restore: &Restore) -> Result<Identity, OfflineError> {
    let mut incarnation = [0; 16];
    getrandom::fill(&mut incarnation)
        .map_err(|error| OfflineError::io(&restore.data_dir, io::Error::other(error)))?;
    Ok(Identity {
        cluster_id: cluster_id(head, restore),
        node_id: restore.node_id,
        incarnation,
        restored: lineage_of(head).try_into().ok(),
    })
}

/// Returns the first membership of the new cluster, in which all members vote.
fn membership(members: &[Member]) -> proto::Membership {
    let mut sorted: Vec<&Member> = members.iter().collect();
    sorted.sort_by_key(|member| member.id);
    proto::Membership {
        voter_sets: vec![proto::VoterSet { node_ids: sorted.iter().map(|m| m.id).collect() }],
        members: sorted
            .into_iter()
            .map(|member| proto::Member {
                node_id: member.id,
                address: member.address.clone(),
                name: member.name.clone(),
                service_address: member.service_address.clone(),
                ..proto::Member::default()
            })
            .collect(),
        tombstones: Vec::new(),
    }
}

/// Writes the snapshot with the new membership, if there is one. Returns the part of the backup
/// that was read after it.
fn restore_snapshot(
    reader: &mut BackupReader,
    directory: &Path,
    restore: &Restore,
) -> Result<Option<BackupItem>, OfflineError> {
    let wrong = |source| OfflineError::io(directory, source);
    let snapshots = SnapshotDir::open(Arc::new(RealDisk), directory).map_err(wrong)?;
    let Some(meta) = reader.head.snapshot.clone() else { return reader.next() };
    let meta = proto::SnapshotMeta {
        id: format!("restored-{}", meta.id),
        membership: Some(proto::StoredMembership {
            position: meta.last_applied,
            membership: Some(membership(&restore.members)),
        }),
        ..meta
    };
    let mut leftover = None;
    let built = snapshots.build::<io::Error>(meta, |to| {
        loop {
            match reader.next().map_err(io::Error::other)? {
                Some(BackupItem::Body(chunk)) => to.write_all(&chunk)?,
                other => {
                    leftover = other;
                    return Ok(());
                }
            }
        }
    });
    built.map_err(wrong)?;
    Ok(leftover)
}

/// Creates the log: purged up to the snapshot, then the entries after it. Stores their replies, and
/// the restore point.
fn restore_log(
    mut reader: BackupReader,
    leftover: Option<BackupItem>,
    path: &Path,
    files: &DataFiles,
    restore: &Restore,
) -> Result<(), OfflineError> {
    let wrong = |source| OfflineError::io(path, source);
    let (log, _) = Wal::open(path, Arc::new(RealDisk), WalConfig::default())?;
    let head = reader.head.clone();
    if let Some(at) = head.snapshot.as_ref().and_then(|snapshot| snapshot.last_applied) {
        let upto = LogPosition { index: at.index, term: at.term };
        durably(|done| log.purge(upto, done)).map_err(wrong)?;
    }
    let mut rewriter = Rewriter { formed: head.snapshot.is_some(), restore };
    let mut replies = RestoredReplies::begin(files, &head).map_err(wrong)?;
    let (mut part, mut batch, mut bytes) = (leftover, Vec::new(), 0);
    let mut time_unix_ms = head.snapshot.as_ref().map_or(0, |snapshot| snapshot.time_unix_ms);
    let mut history = head.snapshot.as_ref().and_then(|snapshot| snapshot.history_sum);
    while let Some(BackupItem::Entry(entry, encoded)) = part {
        if let Some(Payload::Command(command)) = &entry.payload {
            time_unix_ms = time_unix_ms.max(command.time_unix_ms);
            history = None;
        }
        let (encoded, reply) = split_reply(encoded);
        let record = rewriter.record(entry, encoded);
        if let (Some(replies), Some(reply), 1..) = (&mut replies, reply, record.index) {
            replies
                .add(Position { term: record.term, index: record.index }, reply)
                .map_err(wrong)?;
        }
        bytes += record.payload.len();
        batch.push(record);
        if bytes >= BATCH_BYTES {
            let full = std::mem::take(&mut batch);
            durably(|done| log.append(full, done)).map_err(wrong)?;
            bytes = 0;
        }
        part = reader.next()?;
    }
    durably(|done| log.append(batch, done)).map_err(wrong)?;
    replies.map_or(Ok(()), RestoredReplies::finish).map_err(wrong)?;
    if !rewriter.formed {
        return Err(OfflineError::refused(
            path,
            "the backup contains no membership; restore from a different backup",
        ));
    }

    let proto::Position { term, index } = head.last.unwrap_or_default();
    let point = RestorePoint::Newest { last: Position { term, index }, time_unix_ms, history };
    point.write(files).map_err(wrong)?;

    // Everything in a backup counts as committed, and the new cluster has given no vote yet. Its
    // terms begin above every term that the old cluster can have reached, since an election takes
    // longer than a millisecond. So no log position is assigned twice.
    log.save_committed(head.last.unwrap_or_default().encode_to_vec().into());
    let term = match SystemClock.now_unix_ms() {
        now if now > head.term => now,
        // The clock is behind the one from which the old cluster took its terms.
        now => head.term.saturating_add(LOST_TERMS_MAX + now % LOST_TERMS_MAX),
    };
    let vote = proto::Vote { term, node_id: 0, committed: false };
    durably(|done| log.save_vote(vote.encode_to_vec().into(), done)).map_err(wrong)?;
    log.close().map_err(wrong)
}

/// Replaces the members of the old cluster in the entries.
struct Rewriter<'a> {
    /// Whether the new membership is in the snapshot or in an earlier entry.
    formed: bool,
    restore: &'a Restore,
}

impl Rewriter<'_> {
    /// Converts an entry for the new log. Later membership changes of the old cluster become blank
    /// entries, so that all log positions stay the same.
    fn record(&mut self, mut entry: proto::Entry, mut encoded: Bytes) -> Record {
        if let Some(Payload::Membership(_)) = entry.payload {
            entry.payload = Some(if self.formed {
                Payload::Blank(proto::Blank {})
            } else {
                Payload::Membership(membership(&self.restore.members))
            });
            self.formed = true;
            encoded = entry.encode_to_vec().into();
        }
        let at = entry.position.unwrap_or_default();
        Record { index: at.index, term: at.term, payload: encoded }
    }
}

/// Makes one change to the log and waits until it is durable.
fn durably(change: impl FnOnce(Durable)) -> io::Result<()> {
    let (sender, receiver) = mpsc::sync_channel(1);
    change(Box::new(move |result| {
        let _ = sender.send(result);
    }));
    receiver.recv().map_err(io::Error::other)?
}
