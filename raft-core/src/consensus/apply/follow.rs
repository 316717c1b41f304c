//! Reads applied commands from the log, for subscribers.
//!
//! - An entry is returned only after the state machine has applied it, so it can never be taken
//!   back.
//! - A command that was skipped, because its session had already applied it or rejected it, is not
//!   returned.
//! - A loaded snapshot does not say which of its commands were skipped. These are returned only as
//!   far as the reply store knows that, and only from a log that has the snapshot's last entry.
//!   Any other log may have entries that were never committed.

#[cfg(test)]
mod tests;

use std::io;
use std::sync::Arc;

use bytes::Bytes;
use raft_core_base::log::{LogPosition, LogStore, Record};
use raft_core_wire::id::SessionId;
use raft_core_wire::position::Position;
use tokio::sync::watch;

use crate::consensus::adapter::log::{damaged, entry_of};
use crate::consensus::adapter::types::Payload;
use crate::consensus::apply::progress::Progress;
use crate::runtime::blocking::spawn_blocking;
use crate::storage::replies::ReplyPage;
use crate::types::applied_command::AppliedCommand;
use crate::types::entry_kind::EntryKind;

/// Maximum number of bytes of commands held in memory for one subscriber; a single longer command
/// is held nevertheless. The limit is large enough to read the disk in few steps.
pub(crate) const HELD_BYTES: usize = 256 << 10;

/// Reader of the applied commands in the log; cheap to clone.
#[derive(Clone)]
pub(crate) struct LogFollower {
    log: Arc<dyn LogStore>,
    progress: Arc<Progress>,
}

/// Consecutive part of the log.
#[derive(Debug)]
pub(crate) struct AppliedRange {
    /// Applied commands in this part.
    pub(crate) changes: Vec<AppliedCommand>,
    /// Position of the last entry in this part.
    pub(crate) last: Position,
    /// For the commands up to this index, [`LogFollower::was_skipped`] has to be asked.
    pub(crate) unsure_upto: u64,
}

/// Reason why the entries after a position cannot be read.
#[derive(Debug)]
pub(crate) enum FollowError {
    /// Entries after the position were purged. Entries after the contained position are available.
    Purged(Position),
    /// The position does not belong to this log.
    OtherLog,
    /// The log cannot be read.
    Io(io::Error),
}

impl LogFollower {
    /// Creates a reader of a log whose entries up to `applied` are in the state machine.
    pub(crate) fn new(
        log: Arc<dyn LogStore>,
        progress: Arc<Progress>,
        applied: Option<Position>,
    ) -> io::Result<LogFollower> {
        let changes = LogFollower { log, progress };
        if let Some(applied) = applied
            && changes.term_at(applied.index)? != Some(applied.term)
        {
            // The state comes from a snapshot, and the process ended before the log was purged up
            // to it.
            changes.progress.skipped().leap(applied);
        }
        Ok(changes)
    }

    fn term_at(&self, index: u64) -> io::Result<Option<u64>> {
        if let Some(purged) = self.log.state().purged.filter(|purged| purged.index == index) {
            return Ok(Some(purged.term));
        }
        let records = self.log.read(index, index.saturating_add(1), 0)?;
        Ok(records.first().map(|record| record.term))
    }

    /// Returns a receiver that follows the position of the last applied entry.
    pub(crate) fn applied(&self) -> watch::Receiver<Option<Position>> {
        self.progress.applied.subscribe()
    }

    /// Returns the reply of a typed machine to an applied command, if it is still kept.
    pub(crate) async fn reply_to(
        &self,
        command: Position,
        page: &mut ReplyPage,
    ) -> Result<Option<Bytes>, FollowError> {
        self.progress.reply_to(command, page).await.map_err(FollowError::Io)
    }

    /// Returns where the command was applied that a session has recently repeated.
    pub(crate) fn first_of(&self, session: SessionId) -> Option<Position> {
        self.progress.repeats.first_of(session)
    }

    /// Returns whether a command that a loaded snapshot covers was skipped.
    pub(crate) async fn was_skipped(
        &self,
        command: Position,
        page: &mut ReplyPage,
    ) -> Result<bool, FollowError> {
        let record = match &self.progress.store {
            Some(store) => store.find(command, page).await.map_err(FollowError::Io)?,
            None => None,
        };
        Ok(record.ok_or_else(|| FollowError::Purged(self.oldest()))?.reply.is_none())
    }

    /// Returns the command at a position, if the log has it.
    pub(crate) async fn command_at(&self, at: Position) -> Option<AppliedCommand> {
        let record = self.records(at.index, at.index.saturating_add(1)).await.ok()?.pop()?;
        change(record).ok()?.filter(|command| command.position == at)
    }

    /// Returns whether the log has failed, and the node with it.
    pub(crate) fn has_failed(&self) -> bool {
        self.log.failed().is_some()
    }

    /// Reads some of the entries after `after`, up to `applied`, but at least one if there is any.
    /// Checks first whether `after` is in this log, unless `is_known`.
    pub(crate) async fn read(
        &self,
        after: Position,
        is_known: bool,
        applied: Position,
    ) -> Result<AppliedRange, FollowError> {
        let is_known = is_known || after == Position::default();
        if !is_known && (after.index > applied.index || self.progress.is_in_term_gap(after)) {
            return Err(FollowError::OtherLog);
        }

        let from = after.index.saturating_add(u64::from(is_known));
        let to = applied.index.saturating_add(1);
        let mut records = self.records(from, to).await.map_err(FollowError::Io)?;
        let last = records.last().map_or(0, |record| record.index);
        let skipped = self.progress.skipped().among(after.index, last);
        // Determined only after the entries were read. Entries purged meanwhile may be missing from
        // them, as well as from the records of skipped commands, which are removed after the
        // entries.
        let noted = self.oldest();
        let reaches_back = after.index < noted.index
            && self.progress.store.is_some()
            && self.has_entry(noted).await.map_err(FollowError::Io)?;
        let oldest = if reaches_back { self.purged() } else { noted };
        if after.index < oldest.index {
            return Err(FollowError::Purged(self.oldest()));
        }
        if !is_known {
            let here = records.first().is_some_and(|first| first.index == after.index);
            let here = here.then(|| records.remove(0).term);
            let found = match here {
                // The term from the snapshot takes precedence over an entry that the log still
                // contains.
                _ if after.index == oldest.index => oldest.term,
                Some(term) => term,
                None => return Err(FollowError::Io(gap(after.index))),
            };
            if found != after.term {
                return Err(FollowError::OtherLog);
            }
        }
        let mut stretch = AppliedRange {
            changes: Vec::with_capacity(records.len()),
            last: after,
            unsure_upto: noted.index,
        };
        for record in records {
            if record.index != stretch.last.index.saturating_add(1) {
                return Err(FollowError::Io(gap(record.index)));
            }
            stretch.last = Position { term: record.term, index: record.index };
            if skipped.contains(&record.index) {
                continue;
            }
            stretch.changes.extend(change(record).map_err(FollowError::Io)?);
        }
        Ok(stretch)
    }

    async fn has_entry(&self, at: Position) -> io::Result<bool> {
        let records = self.records(at.index, at.index.saturating_add(1)).await?;
        Ok(records.first().is_some_and(|it| (it.term, it.index) == (at.term, at.index)))
    }

    async fn records(&self, from: u64, to: u64) -> io::Result<Vec<Record>> {
        if let Some(records) = self.log.read_cached(from, to, HELD_BYTES)? {
            return Ok(records);
        }
        let log = Arc::clone(&self.log);
        spawn_blocking(move || log.read(from, to, HELD_BYTES)).await.map_err(io::Error::other)?
    }

    /// Returns the position after which all entries are available, even without the reply store.
    fn oldest(&self) -> Position {
        self.purged().max(self.progress.skipped().noted_after())
    }

    fn purged(&self) -> Position {
        let purged =
            self.log.state().purged.map(|LogPosition { index, term }| Position { term, index });
        purged.unwrap_or_default()
    }
}

/// Returns the command of an entry, or `None` for entries that only the engine uses.
pub(crate) fn change(record: Record) -> io::Result<Option<AppliedCommand>> {
    let position = Position { term: record.term, index: record.index };
    let Payload::Normal(proposal) = entry_of(record)?.payload else { return Ok(None) };
    let command = proposal.command().map_err(damaged)?;
    let kind = EntryKind::of(&command);
    if !kind.is_of_service() {
        return Ok(None);
    }

    let session = kind.stamp().map(|stamp| (stamp.client.into(), stamp.sequence));
    let (time_unix_ms, version) = (command.time_unix_ms, command.version);
    let (payload, is_void) = (command.payload, command.decodable == Some(false));
    Ok(Some(AppliedCommand { position, time_unix_ms, version, session, payload, is_void }))
}

fn gap(index: u64) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, format!("the log has a gap at entry {index}"))
}
