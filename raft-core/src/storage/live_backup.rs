//! Writes the backup that a running node has begun: a fresh image or its last snapshot, and the log
//! after that.

use std::fmt;
use std::io::{self, BufWriter, Read, Write};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use bytes::Bytes;
use prost::Message as _;
use raft_core_base::log::{LogStore, Record};
use raft_core_wire::position::Position;
use telegraph_proto::raft::entry::Payload;
use telegraph_proto::raft::{self as proto, BackupHead};

use crate::error::ReadError;
use crate::identity::Identity;
use crate::identity::text_file::DataFiles;
use crate::runtime::blocking::spawn_blocking;
use crate::storage::log_room::NodeDisks;
use crate::storage::offline::backup::{BackupSummary, summary_of, verify_backup};
use crate::storage::offline::backup_file::writer::BackupWriter;
use crate::storage::offline::backup_steps::{copy_entries, log_has_changed, new_head, write_aside};
use crate::storage::offline::contents::proposal_in;
use crate::storage::offline::error::OfflineError;
use crate::storage::offline::log::{READ_BYTES, entry_of};
use crate::storage::replies::earlier::EarlierReplies;
use crate::storage::snapshot::file::{BLOCK_BYTES, OpenSnapshot};
use crate::storage::snapshot::offer::{LogPin, SnapshotOffers};

/// A backup from [`Node::begin_backup`](crate::Node::begin_backup), whose content is fixed. While
/// one with entries exists, the node does not purge its log, unless its disk is low.
#[must_use = "nothing is written until `save` or `write_to` is called"]
pub struct PendingBackup {
    head: BackupHead,
    /// An open file, which outlasts the removal of the snapshot.
    body: Box<dyn Read + Send>,
    log: Arc<dyn LogStore>,
    log_path: PathBuf,
    disks: NodeDisks,
    estimated_bytes: u64,
    unconfirmed: Option<ReadError>,
    pub(crate) why_no_image: Option<String>,
    replies: Option<EarlierReplies>,
    /// The node's vote at the beginning. One leader replaces an entry at most once, so the entries
    /// belong to one log if this and the last entry stay the same.
    vote: Option<Bytes>,
    _pin: Option<LogPin>,
}

/// The parts of a running node that a backup needs.
pub(crate) struct BackupSource {
    pub(crate) files: DataFiles,
    pub(crate) disks: NodeDisks,
    pub(crate) identity: Identity,
    pub(crate) log: Arc<dyn LogStore>,
    pub(crate) offers: SnapshotOffers,
    pub(crate) members: Vec<proto::Member>,
    pub(crate) term: u64,
    pub(crate) replies: Option<EarlierReplies>,
    /// Result of a linearizable read.
    pub(crate) confirmed: Result<Position, ReadError>,
}

impl PendingBackup {
    /// Returns the reason why no quorum has confirmed that the backup has all acknowledged writes.
    /// It then has the node's whole log, including writes whose callers got no answer.
    #[must_use]
    pub fn unconfirmed(&self) -> Option<&ReadError> {
        self.unconfirmed.as_ref()
    }

    /// Returns why [`Node::begin_fresh_backup`](crate::Node::begin_fresh_backup) has taken the last
    /// snapshot and the log instead of a fresh image.
    #[must_use]
    pub fn why_no_image(&self) -> Option<&str> {
        self.why_no_image.as_deref()
    }

    /// Returns the position of the last entry in the backup.
    #[must_use]
    pub fn last(&self) -> Position {
        let proto::Position { term, index } = self.head.last.unwrap_or_default();
        Position { term, index }
    }

    /// Returns about how large the backup will be.
    #[must_use]
    pub fn estimated_bytes(&self) -> u64 {
        self.estimated_bytes
    }

    /// Writes the backup to a new file, which is durable when this returns.
    ///
    /// # Errors
    /// If the file exists, if it would make a disk of the node low, and as
    /// [`write_to`](PendingBackup::write_to). No file is created then.
    pub async fn save(self, to: impl Into<PathBuf>) -> Result<BackupSummary, OfflineError> {
        let to = to.into();
        let name = to.clone();
        let saving = spawn_blocking(move || {
            let floor = self.disks.backup_floor(&to);
            write_aside(&to, |aside, _| {
                floor.check(self.estimated_bytes).map_err(|error| OfflineError::io(&to, error))?;
                self.write(&mut aside.above(floor), &to)
            })
        });
        saving.await.map_err(|error| OfflineError::io(&name, error.into()))?
    }

    /// Writes the bytes of the backup's file to a stream. Blocks.
    ///
    /// # Errors
    /// If a read or write fails, or the node has had to drop entries meanwhile. The stream then
    /// lacks its end, and cannot be restored.
    pub fn write_to(self, to: &mut dyn Write) -> Result<BackupSummary, OfflineError> {
        self.write(to, Path::new("the backup's stream"))
    }

    fn write(mut self, to: &mut dyn Write, name: &Path) -> Result<BackupSummary, OfflineError> {
        let wrong = |source| OfflineError::io(name, source);
        let buffered = BufWriter::with_capacity(BLOCK_BYTES, to);
        let mut writer = BackupWriter::begin(buffered, &self.head).map_err(wrong)?;
        writer.body(&mut self.body).map_err(wrong)?;
        let end = self.head.last.unwrap_or_default().index + 1;
        let read = |from| self.log.read(from, end, READ_BYTES);
        copy_entries(&self.head, self.replies, read, &self.log_path, |entry| {
            writer.entry(entry).map_err(wrong)
        })?;
        if self.unconfirmed.is_some() && self.log.state().vote != self.vote {
            return Err(log_has_changed(&self.log_path));
        }
        writer.finish().map_err(wrong)?;
        Ok(summary_of(&self.head))
    }
}

/// Saves the bytes from [`PendingBackup::write_to`] in a new file, durably. Blocks.
///
/// # Errors
/// If the file exists, or the bytes are not a whole backup. No file is created then.
pub fn save_stream(from: &mut dyn Read, to: &Path) -> Result<BackupSummary, OfflineError> {
    write_aside(to, |aside, unfinished| {
        let mut aside = BufWriter::with_capacity(BLOCK_BYTES, aside);
        let copied = io::copy(from, &mut aside).and_then(|_| aside.flush());
        copied.map_err(|source| OfflineError::io(to, source))?;
        verify_backup(unfinished)
    })
}

/// Returns whether a log begins with the cluster's first entry, and has no command of the
/// application. Blocks.
pub(crate) fn is_unused(log: &dyn LogStore) -> bool {
    let mut next = 0;
    while log.state().purged.is_none()
        && let Ok(records) = log.read(next, u64::MAX, READ_BYTES)
    {
        let Some(last) = records.last() else { return true };
        next = last.index + 1;
        let entries = records.into_iter().filter_map(|it| proto::Entry::decode(it.payload).ok());
        if entries.filter_map(|it| it.payload).any(|it| proposal_in(it).is_some()) {
            break;
        }
    }
    false
}

/// Returns the size of the entries after `after` and up to `applied`. It is `None` if some were
/// purged, or if this log has another entry in the place of `after`. Blocks.
pub(crate) fn bytes_after(log: &dyn LogStore, after: Position, applied: Position) -> Option<u64> {
    if after.index > applied.index {
        return Some(0);
    }
    let term = match log.state().purged {
        Some(purged) if purged.index == after.index => purged.term,
        _ => record_at(log, after.index)?.term,
    };
    if term != after.term {
        return None;
    }
    log.bytes_between(after.index + 1, applied.index + 1).ok()
}

/// Returns the position that a log has at the index of `last`, and the time of its last command
/// after `after` and up to there. It is `None` if that entry was purged or is beyond `committed`.
/// Blocks.
pub(crate) fn end_of_range(
    log: &dyn LogStore,
    after: Position,
    last: Position,
    committed: Position,
) -> Option<(Position, Option<u64>)> {
    // Just after a snapshot was installed, the log can still hold entries that were never
    // committed. One that has the committed entry has none of those before it.
    if last.index > committed.index || record_at(log, committed.index)?.term != committed.term {
        return None;
    }

    let own = Position { term: record_at(log, last.index)?.term, index: last.index };
    let records = (after.index + 1..=last.index).rev().map_while(|index| record_at(log, index));
    let mut entries = records.map_while(|record| entry_of(&record, Path::new("log")).ok());
    let time_unix_ms = entries.find_map(|entry| match entry.payload {
        Some(Payload::Command(command)) => Some(command.time_unix_ms),
        _ => None,
    });
    Some((own, time_unix_ms))
}

fn record_at(log: &dyn LogStore, index: u64) -> Option<Record> {
    log.read(index, index + 1, 0).ok()?.pop().filter(|record| record.index == index)
}

impl BackupSource {
    /// Fixes the content of the backup, which begins with `image` or the last snapshot. Blocks.
    pub(crate) fn open(self, image: Option<OpenSnapshot>) -> Result<PendingBackup, OfflineError> {
        // A purge that was decided before the pin ends at the snapshot that is opened after it.
        let pin = self.offers.pin_log();
        let snapshot = if image.is_some() { image } else { self.open_snapshot()? };
        let replies = self.replies;
        let base = snapshot.as_ref().map(|it| it.file.upto());
        let log_path = self.files.directory().join("log");
        let unreadable = |source| OfflineError::of_read(&log_path, 0, source);
        let state = self.log.state();
        let end = match &self.confirmed {
            Ok(applied) => Some(*applied),
            // The leader may have acknowledged entries without telling this node.
            Err(_) => state.last.map(|last| Position { term: last.term, index: last.index }),
        };
        let Some(last) =
            end.filter(|end| base.is_none_or(|it| end.index > it.index && *end > it)).or(base)
        else {
            return Err(OfflineError::refused(&log_path, "is empty; back up another node"));
        };
        let from = base.map_or(0, |base| base.index + 1);
        let head = BackupHead {
            snapshot: snapshot.as_ref().map(|it| it.file.meta.clone()),
            entries: last.index + 1 - from,
            last: Some(proto::Position { term: last.term, index: last.index }),
            term: self.term.max(last.term),
            members: self.members,
            ..new_head(&self.files, self.identity, replies.as_ref()).map_err(unreadable)?
        };
        let entry_bytes = self.log.bytes_between(from, last.index + 1).map_err(unreadable)?;
        Ok(PendingBackup {
            estimated_bytes: entry_bytes + head.snapshot.as_ref().map_or(0, |meta| meta.length),
            head,
            body: snapshot.map_or(Box::new(io::empty()), |it| it.body),
            log: self.log,
            log_path,
            disks: self.disks,
            unconfirmed: self.confirmed.err(),
            why_no_image: None,
            replies,
            vote: state.vote,
            // An image needs no log, and its upload may hang.
            _pin: (from <= last.index).then_some(pin),
        })
    }

    /// Fixes the content of a piece, and finds the time of its last command. Blocks.
    pub(crate) fn open_piece(
        self,
        after: Position,
        applied: Position,
        max_bytes: u64,
    ) -> Result<(PendingBackup, Option<u64>), OfflineError> {
        let log_path = self.files.directory().join("log");
        let unreadable = |source| OfflineError::of_read(&log_path, 0, source);
        let gone = || OfflineError::refused(&log_path, format!("lacks the entries after {after}"));
        if after.index >= applied.index {
            return Err(gone());
        }

        let mut entries = applied.index - after.index;
        let mut bytes = bytes_after(&*self.log, after, applied).ok_or_else(gone)?;
        let from = after.index + 1;
        while bytes > max_bytes && entries > 1 {
            entries -= entries.div_ceil(8);
            bytes = self.log.bytes_between(from, from + entries).map_err(unreadable)?;
        }

        let entry_at = |index| entry_of(&record_at(&*self.log, index).ok_or_else(gone)?, &log_path);
        let mut time_unix_ms = None;
        for index in (from..from + entries).rev() {
            if let Some(Payload::Command(command)) = entry_at(index)?.payload {
                time_unix_ms = Some(command.time_unix_ms);
                break;
            }
        }

        let head = BackupHead {
            follows: Some(proto::Position { term: after.term, index: after.index }),
            entries,
            last: entry_at(after.index + entries)?.position,
            term: self.term.max(applied.term),
            members: self.members,
            ..new_head(&self.files, self.identity, self.replies.as_ref()).map_err(unreadable)?
        };
        let piece = PendingBackup {
            head,
            body: Box::new(io::empty()),
            log: self.log,
            log_path,
            disks: self.disks,
            estimated_bytes: bytes,
            unconfirmed: None,
            why_no_image: None,
            replies: self.replies,
            vote: None,
            // A store that hangs must not make the log grow. A purge only fails the piece.
            _pin: None,
        };
        Ok((piece, time_unix_ms))
    }

    fn open_snapshot(&self) -> Result<Option<OpenSnapshot>, OfflineError> {
        while let Some(file) = self.offers.newest() {
            match file.body_from(0).and_then(|body| file.verify().map(|()| body)) {
                Ok(body) => return Ok(Some(OpenSnapshot { file, body: Box::new(body) })),
                // A newer snapshot has replaced this one meanwhile.
                Err(_) if self.offers.newest().as_ref() != Some(&file) => {}
                Err(error) => {
                    self.offers.mark_damaged(&file);
                    let why = format!(
                        "the snapshot cannot be read ({error}). The node writes a new one; check \
                         the disk, and try again"
                    );
                    return Err(OfflineError::refused(&file.path, why));
                }
            }
        }
        Ok(None)
    }
}

impl fmt::Debug for PendingBackup {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("PendingBackup").field("last", &self.head.last).finish_non_exhaustive()
    }
}
