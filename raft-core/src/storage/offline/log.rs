//! Dumps and verifies the log of a node that is not running.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use bytes::Bytes;
use prost::Message as _;
use raft_core_base::disk::ReadOnlyDisk;
use raft_core_base::log::read_only::{RawLogItem, ReadOnlyLog, dump};
use raft_core_base::log::{LogPosition, Record};
use raft_core_wire::member::{Member, NodeId};
use raft_core_wire::position::Position;
use telegraph_proto::raft as proto;
use telegraph_proto::raft::entry::Payload;

use crate::storage::offline::error::OfflineError;
use crate::storage::offline::locked_dir::LockedDir;
use crate::storage::offline::snapshot::{member_of, position_of, voters_of};

/// Size of the entries read at a time, in bytes.
pub(crate) const READ_BYTES: usize = 4 << 20;

/// Content of an intact log.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct LogSummary {
    /// Number of segment files.
    pub segments: u64,
    /// Total size of the segment files, in bytes.
    pub bytes: u64,
    /// Number of entries.
    pub entries: u64,
    /// First entry.
    pub first: Option<Position>,
    /// Last entry, or the purge point.
    pub last: Option<Position>,
    /// Last purged entry.
    pub purged: Option<Position>,
    /// Last vote.
    pub vote: Option<Vote>,
    /// Last entry known to be committed; it may lag.
    pub committed: Option<Position>,
    /// Remains of an interrupted write at the end. Nothing in them was acknowledged, and the next
    /// start cuts them off.
    pub torn: Option<Torn>,
    /// A segment whose creation was interrupted; the next start removes it.
    pub unfinished: Option<PathBuf>,
}

/// The remains of an interrupted write.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Torn {
    /// Path of the segment.
    pub file: PathBuf,
    /// Offset of their first byte.
    pub offset: u64,
    /// Number of bytes.
    pub bytes: u64,
}

/// A node's vote (Raft paper §5.2).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Vote {
    /// Term of the vote.
    pub term: u64,
    /// Node that got the vote; 0 for none.
    pub node_id: NodeId,
    /// Whether that node leads the term.
    pub committed: bool,
}

/// An item of a log, in the order in which it was written.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum LogItem {
    /// The start of a segment.
    Segment {
        /// Number of the segment.
        number: u64,
        /// Length of the file, in bytes.
        bytes: u64,
    },
    /// A group: the unit that one write made durable.
    Group {
        /// Number of the group.
        number: u64,
        /// `opening`, `changes` or `seal`.
        kind: &'static str,
        /// Length in bytes, header included.
        bytes: u64,
        /// Number of records in the group.
        records: u32,
    },
    /// An entry.
    Entry {
        /// Position in the log.
        position: Position,
        /// Encoded length, in bytes.
        bytes: u64,
        /// Content of the entry.
        carries: Carries,
    },
    /// A vote.
    Vote(Vote),
    /// The committed pointer.
    Committed(Position),
    /// A truncation: all entries from this index on are dropped.
    Truncated(u64),
    /// A purge: all entries up to this position are dropped, and all segments before that number.
    Purged {
        /// The last entry dropped.
        upto: Position,
        /// The oldest segment still needed.
        oldest_segment: u64,
    },
    /// The rest of this segment is unreadable, for the given reason.
    Unreadable(String),
}

/// Content of an entry.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Carries {
    /// No content: the first entry of a new leader.
    Blank,
    /// A command of the application.
    Command {
        /// Version of the command.
        version: u32,
        /// Time of the proposal, in milliseconds since 1970.
        time_unix_ms: u64,
        /// Length in bytes.
        bytes: u64,
        /// Whether it belongs to a session.
        session: bool,
    },
    /// A membership change.
    Membership {
        /// Voters; two sets while the membership is changing (joint consensus).
        voters: Vec<Vec<NodeId>>,
        /// All members.
        members: Vec<Member>,
    },
}

/// Verifies the whole log in `dir`, which is a data directory or the log directory in one. Checks
/// every byte that counts and decodes every entry.
///
/// # Errors
/// [`OfflineError::Damaged`] names the file and the offset; [`OfflineError::InUse`] while a node
/// runs.
pub fn verify_log(dir: &Path) -> Result<LogSummary, OfflineError> {
    let place = LockedDir::log(dir)?;
    summarise(&open(&place)?, place.path())
}

/// Passes every item of the log to `show`, file by file and even after damage, then verifies the
/// log like [`verify_log`]. `show` gets the file, the offset in it, and the item.
///
/// # Errors
/// The errors of [`verify_log`]; the readable items were passed to `show` before.
pub fn dump_log(
    dir: &Path,
    show: &mut dyn FnMut(&Path, u64, LogItem),
) -> Result<LogSummary, OfflineError> {
    let place = LockedDir::log(dir)?;
    dump(&ReadOnlyDisk, place.path(), &mut |file, offset, item| {
        show(file, offset, item_of(item));
    })?;
    summarise(&open(&place)?, place.path())
}

pub(crate) fn open(place: &LockedDir) -> Result<ReadOnlyLog, OfflineError> {
    let log = ReadOnlyLog::open(Arc::new(ReadOnlyDisk), place.path())?;
    log.ok_or_else(|| OfflineError::refused(place.path(), "holds no log; check the path"))
}

/// Decodes the log's committed pointer.
pub(crate) fn committed_of(
    log: &ReadOnlyLog,
    path: &Path,
) -> Result<Option<Position>, OfflineError> {
    let pointer = log.state().committed.map(proto::Position::decode).transpose();
    let pointer = pointer.map_err(|_| garbled(path, "the commit position"))?;
    Ok(pointer.map(position_of))
}

/// Decodes the log's vote.
pub(crate) fn vote_of(log: &ReadOnlyLog, path: &Path) -> Result<Option<Vote>, OfflineError> {
    let found = log.state().vote.map(proto::Vote::decode).transpose();
    Ok(found.map_err(|_| garbled(path, "the vote"))?.map(vote))
}

/// Decodes an entry and checks its position.
pub(crate) fn entry_of(record: &Record, path: &Path) -> Result<proto::Entry, OfflineError> {
    let at = proto::Position { term: record.term, index: record.index };
    let entry = proto::Entry::decode(record.payload.clone());
    let sound = entry.ok().filter(|entry| entry.position == Some(at) && entry.payload.is_some());
    sound.ok_or_else(|| garbled(path, &format!("entry {}", record.index)))
}

fn summarise(log: &ReadOnlyLog, path: &Path) -> Result<LogSummary, OfflineError> {
    let mut next = log.first().map_or(0, |first| first.index);
    loop {
        let records = log.read(next, u64::MAX, READ_BYTES);
        let records = records.map_err(|source| OfflineError::of_read(path, 0, source))?;
        let Some(last) = records.last() else { break };
        next = last.index.saturating_add(1);
        for record in &records {
            entry_of(record, path)?;
        }
    }
    let state = log.state();
    let (segments, bytes) = log.segments();
    Ok(LogSummary {
        segments,
        bytes,
        entries: log.entries(),
        first: log.first().map(place),
        last: state.last.map(place),
        purged: state.purged.map(place),
        vote: vote_of(log, path)?,
        committed: committed_of(log, path)?,
        torn: log.torn_tail.clone().map(|torn| Torn {
            file: torn.file,
            offset: torn.offset,
            bytes: torn.bytes,
        }),
        unfinished: log.unfinished.clone(),
    })
}

fn item_of(stored: RawLogItem<'_>) -> LogItem {
    let unreadable = |what: &str| LogItem::Unreadable(format!("{what} is corrupt"));
    match stored {
        RawLogItem::Segment { number, bytes } => LogItem::Segment { number, bytes },
        RawLogItem::Group { number, kind, bytes, records } => {
            LogItem::Group { number, kind, bytes, records }
        }
        RawLogItem::Entry(position, payload) => match carries(payload) {
            Some(carries) => {
                let bytes = payload.len() as u64;
                LogItem::Entry { position: place(position), bytes, carries }
            }
            None => unreadable("an entry"),
        },
        RawLogItem::Vote(payload) => proto::Vote::decode(payload)
            .map_or_else(|_| unreadable("a vote"), |decoded| LogItem::Vote(vote(decoded))),
        RawLogItem::Committed(payload) => proto::Position::decode(payload).map_or_else(
            |_| unreadable("a commit position"),
            |at| LogItem::Committed(position_of(at)),
        ),
        RawLogItem::Truncated(from) => LogItem::Truncated(from),
        RawLogItem::Purged { upto, oldest_segment } => {
            LogItem::Purged { upto: place(upto), oldest_segment }
        }
        RawLogItem::Unreadable(why) => LogItem::Unreadable(why),
    }
}

fn carries(encoded: &[u8]) -> Option<Carries> {
    let entry = proto::Entry::decode(Bytes::copy_from_slice(encoded)).ok()?;
    Some(match entry.payload? {
        Payload::Blank(_) => Carries::Blank,
        Payload::Command(command) => Carries::Command {
            version: command.version,
            time_unix_ms: command.time_unix_ms,
            bytes: command.payload.len() as u64,
            session: command.session.is_some(),
        },
        Payload::Membership(membership) => Carries::Membership {
            voters: voters_of(&membership),
            members: membership.members.into_iter().map(member_of).collect(),
        },
    })
}

fn vote(vote: proto::Vote) -> Vote {
    Vote { term: vote.term, node_id: vote.node_id, committed: vote.committed }
}

fn place(at: LogPosition) -> Position {
    Position { term: at.term, index: at.index }
}

fn garbled(path: &Path, what: &str) -> OfflineError {
    OfflineError::damaged(path, 0, format!("{what} passes its checksum, but cannot be decoded"))
}
