//! Joins a backup and the pieces of the log after it into one ordinary backup, which ends at a
//! chosen moment. For `raft-core-ops`; no part of the API. All methods block.
//!
//! The head of a backup states where it ends, so the content first goes to a spool file: the body
//! of the snapshot, and then each entry behind its length and the salt of its reply.
//!
//! # Invariants
//!
//! - The entries have no gap, and are of one cluster.
//! - A file counts only once it was verified to its end. After an error, another can be tried.
//! - Only one entry is in memory at a time.

use std::fs::File;
use std::io::{self, BufReader, BufWriter, Read, Seek as _, SeekFrom, Write};
use std::path::Path;

use raft_core_wire::position::Position;
use sha2::{Digest as _, Sha256};
use telegraph_proto::raft::entry::Payload;
use telegraph_proto::raft::{self as proto, BackupHead};

use crate::storage::offline::backup_file::reader::{BackupItem, BackupReader};
use crate::storage::offline::backup_file::writer::BackupWriter;
use crate::storage::offline::backup_steps::split_reply;
use crate::storage::offline::error::OfflineError;
use crate::storage::offline::snapshot::position_of;
use crate::storage::snapshot::file::BLOCK_BYTES;

/// A place in the log.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Point {
    /// Position of an entry.
    Position(Position),
    /// Log time, in milliseconds since 1970.
    Time(u64),
}

/// Where a joined backup ends.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Moment {
    /// Excludes the point.
    Before(Point),
    /// Includes the point.
    Until(Point),
    /// Includes all that there is.
    Latest,
}

impl Moment {
    /// Returns the point, unless this is the latest moment.
    #[must_use]
    pub fn point(self) -> Option<Point> {
        match self {
            Moment::Before(point) | Moment::Until(point) => Some(point),
            Moment::Latest => None,
        }
    }

    /// Returns whether an entry with this index and time belongs to the state of this moment.
    #[must_use]
    pub fn includes(self, index: u64, time_unix_ms: u64) -> bool {
        match self {
            Moment::Before(Point::Position(end)) => index < end.index,
            Moment::Until(Point::Position(end)) => index <= end.index,
            Moment::Before(Point::Time(end)) => time_unix_ms < end,
            Moment::Until(Point::Time(end)) => time_unix_ms <= end,
            Moment::Latest => true,
        }
    }
}

/// How far a [`Join`] has come.
#[derive(Clone, Copy, Debug, Default)]
pub struct Reached {
    /// The last entry that is included.
    pub last: Position,
    /// Log time of the last command that is included; 0 if there is none.
    pub time_unix_ms: u64,
    /// The first entry that is left out, once it was seen.
    pub next: Option<Position>,
    /// The last entry whose reply is left out, because a later piece has edited types.
    pub unchecked: Option<Position>,
}

/// A backup to which pieces are being added.
#[derive(Debug)]
pub struct Join {
    moment: Moment,
    /// Head of the result, as far as the verified files reach.
    head: BackupHead,
    reached: Reached,
    spool: File,
    spool_bytes: u64,
}

impl Join {
    /// Reads a backup, which errors call `name`. Returns `None` if it begins after the moment.
    pub fn begin(
        backup: &mut dyn Read,
        name: &Path,
        moment: Moment,
        spool: File,
    ) -> Result<Option<Join>, OfflineError> {
        let reader = BackupReader::new(backup, name)?;
        let snapshot = reader.head.snapshot.clone().unwrap_or_default();
        let last = snapshot.last_applied.map(position_of).unwrap_or_default();
        if !moment.includes(last.index, snapshot.time_unix_ms) {
            return Ok(None);
        }

        let head = BackupHead { entries: 0, last: snapshot.last_applied, ..reader.head.clone() };
        let reached = Reached { last, time_unix_ms: snapshot.time_unix_ms, ..Reached::default() };
        let mut join = Join { moment, head, reached, spool, spool_bytes: 0 };
        join.take(reader, name)?;
        Ok(join.head.last.is_some().then_some(join))
    }

    /// Returns how far the files reach so far.
    #[must_use]
    pub fn reached(&self) -> Reached {
        self.reached
    }

    /// Returns whether no further piece can belong to the moment.
    #[must_use]
    pub fn is_complete(&self) -> bool {
        let is_at_end = matches!(
            self.moment,
            Moment::Until(Point::Position(end)) if end.index == self.reached.last.index
        );
        is_at_end || self.reached.next.is_some()
    }

    /// Adds a piece, which may overlap what was read before.
    pub fn add(&mut self, piece: &mut dyn Read, name: &Path) -> Result<(), OfflineError> {
        let reader = BackupReader::of_any_kind(piece, name)?;
        let head = &reader.head;
        let (Some(follows), None) = (head.follows, &head.snapshot) else {
            return Err(OfflineError::refused(name, "is not an archive segment"));
        };

        // A list of members leads to the same cluster id each time it is installed. But within one
        // cluster, a node's id never passes to another data directory.
        let is_other_directory = |theirs: &proto::Member| {
            let ours = self.head.members.iter().find(|it| it.node_id == theirs.node_id);
            let ours = ours.map(|it| &it.incarnation).filter(|it| !it.is_empty());
            !theirs.incarnation.is_empty() && ours.is_some_and(|it| *it != theirs.incarnation)
        };
        if head.cluster_id != self.head.cluster_id || head.members.iter().any(is_other_directory) {
            return Err(OfflineError::refused(name, "is of another history than the backup"));
        }

        let last = self.reached.last;
        if follows.index > last.index || head.last.unwrap_or_default().index <= last.index {
            return Err(OfflineError::refused(name, format!("lacks the entry after {last}")));
        }
        self.check_seam(position_of(follows), name)?;
        self.take(reader, name)
    }

    /// Two logs that agree in one position agree in all earlier entries (Raft paper §5.3).
    fn check_seam(&self, at: Position, name: &Path) -> Result<(), OfflineError> {
        let last = self.reached.last;
        if at.index == last.index && at != last {
            let why = format!("is of another history, which has {at} in the place of {last}");
            return Err(OfflineError::refused(name, why));
        }
        Ok(())
    }

    fn take(
        &mut self,
        mut reader: BackupReader<&mut dyn Read>,
        name: &Path,
    ) -> Result<(), OfflineError> {
        let mut spool = BufWriter::with_capacity(BLOCK_BYTES, &self.spool);
        spool.seek(SeekFrom::Start(self.spool_bytes)).map_err(no_room)?;
        let mut reached = self.reached;
        let mut entries = 0;

        while let Some(item) = reader.next()? {
            let (entry, encoded) = match item {
                BackupItem::Entry(entry, encoded) => (entry, encoded),
                BackupItem::Body(chunk) => {
                    spool.write_all(&chunk).map_err(no_room)?;
                    continue;
                }
            };
            let at = position_of(entry.position.unwrap_or_default());
            if self.head.last.is_some_and(|known| at.index <= known.index) {
                self.check_seam(at, name)?;
                continue;
            }

            let mut time_unix_ms = reached.time_unix_ms;
            if let Some(Payload::Command(command)) = &entry.payload {
                time_unix_ms = time_unix_ms.max(command.time_unix_ms);
            }
            if reached.next.is_some() || !self.moment.includes(at.index, time_unix_ms) {
                reached.next.get_or_insert(at);
                continue;
            }

            let numbers = [encoded.len() as u32, reader.head.reply_salt].map(u32::to_le_bytes);
            spool.write_all(numbers.as_flattened()).map_err(no_room)?;
            spool.write_all(&encoded).map_err(no_room)?;
            reached = Reached { last: at, time_unix_ms, ..reached };
            entries += 1;
        }

        spool.flush().map_err(no_room)?;
        self.spool_bytes = spool.stream_position().map_err(no_room)?;
        drop(spool);

        let salts = [self.head.reply_salt, reader.head.reply_salt];
        if entries > 0 && self.head.entries > 0 && !salts.contains(&0) && salts[0] != salts[1] {
            reached.unchecked = Some(self.reached.last);
        }
        self.reached = reached;
        if entries > 0 {
            self.extend_head(reader.head, entries);
        }
        Ok(())
    }

    /// The types of the newest file read all earlier entries, as they did on its node.
    fn extend_head(&mut self, newer: BackupHead, entries: u64) {
        let Position { term, index } = self.reached.last;
        self.head.last = Some(proto::Position { term, index });
        self.head.entries += entries;
        self.head.term = self.head.term.max(newer.term);
        self.head.schema = newer.schema;
        if self.reached.time_unix_ms > 0 {
            self.head.time_unix_ms = self.reached.time_unix_ms;
        }
        if newer.reply_salt != 0 {
            self.head.reply_salt = newer.reply_salt;
            self.head.reply_origin = newer.reply_origin;
        }
    }

    /// Writes the joined backup.
    pub fn finish(self, to: &mut dyn Write) -> Result<(), OfflineError> {
        self.write(to).map_err(no_room)
    }

    fn write(mut self, to: &mut dyn Write) -> io::Result<()> {
        // Members that are restored one by one get the same cluster id only for the same state.
        let end = self.reached.last.to_string();
        let id = Sha256::new_with_prefix(&self.head.backup_id).chain_update(end).finalize();
        self.head.backup_id = id[..16].to_vec().into();

        self.spool.rewind()?;
        let mut spool = BufReader::with_capacity(BLOCK_BYTES, self.spool);
        let mut writer =
            BackupWriter::begin(BufWriter::with_capacity(BLOCK_BYTES, to), &self.head)?;
        let body_bytes = self.head.snapshot.as_ref().map_or(0, |it| it.length);
        writer.body(&mut spool.by_ref().take(body_bytes))?;

        for _ in 0..self.head.entries {
            let mut numbers = [[0; 4]; 2];
            spool.read_exact(numbers.as_flattened_mut())?;
            let [length, salt] = numbers.map(u32::from_le_bytes);
            let mut encoded = vec![0; length as usize];
            spool.read_exact(&mut encoded)?;

            // A reply with another salt is of a type that was edited since, and could be misread.
            if salt == self.head.reply_salt {
                writer.entry(&encoded)?;
            } else {
                writer.entry(&split_reply(encoded.into()).0)?;
            }
        }
        writer.finish().map(drop)
    }
}

fn no_room(source: io::Error) -> OfflineError {
    OfflineError::io(Path::new("the temporary copy"), source)
}
