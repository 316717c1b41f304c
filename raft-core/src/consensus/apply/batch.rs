//! Decides the outcome of each entry in a batch of committed entries, before the state machine
//! applies the batch. Proposers receive the outcomes afterwards.

#[cfg(test)]
mod tests;

use std::collections::BTreeMap;

use bytes::Bytes;
use raft_core_wire::member::ClusterId;
use raft_core_wire::position::Position;
use raft_core_wire::typed_reply::is_void;
use telegraph_proto::raft as proto;
use thiserror::Error;

use crate::consensus::adapter::types::{LogEntry, LogId, Payload, position};
use crate::consensus::adapter::wire::Malformed;
use crate::consensus::admission::outcome::{ComparedRequest, ProposalOutcome, SessionRejection};
use crate::consensus::apply::replies::repeats::Repeat;
use crate::consensus::records::engine_records::{EngineRecords, EngineState};
use crate::consensus::sessions::record::RecordChange;
use crate::consensus::sessions::{PendingReply, SessionDecision, Sessions};
use crate::state_machine::Entry;
use crate::storage::replies::record::ReplyRecord;
use crate::types::entry_kind::{EngineEntry, EntryKind, SessionStamp, row_sums};
use crate::types::level::{Level, Readable};
use crate::types::store_link::Circumstances;

/// Error for a committed entry that this node cannot apply, or for a state to which such entries
/// were applied. All voters could apply them when they were proposed, so this node runs an older
/// program than any of them did.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Error)]
pub(crate) enum NewerVersion {
    #[error(
        "the {what} at {position} has version {version}, and this node reads versions up to \
         {readable}: start it with a newer program"
    )]
    OfService { what: &'static str, position: Position, version: u32, readable: u32 },
    #[error(
        "the {what} at {position} has level {level}, and this release of raft-core applies levels \
         up to {readable}: start it with a newer program"
    )]
    OfEngine { what: &'static str, position: Position, level: Level, readable: Level },
}

impl NewerVersion {
    /// Fails if the highest command version or the level of a state is beyond `readable`.
    pub(crate) fn check_state(
        records: &EngineRecords,
        readable: Readable,
    ) -> Result<(), NewerVersion> {
        let EngineRecords { applied, version, level, .. } = *records;
        let position = applied.map(position).unwrap_or_default();
        NewerVersion::check("state", position, Readable { version, level }, readable)
    }

    fn check(
        what: &'static str,
        position: Position,
        Readable { version, level }: Readable,
        readable: Readable,
    ) -> Result<(), NewerVersion> {
        if level > readable.level {
            return Err(NewerVersion::OfEngine { what, position, level, readable: readable.level });
        }
        if version > readable.version {
            let readable = readable.version;
            return Err(NewerVersion::OfService { what, position, version, readable });
        }
        Ok(())
    }
}

/// Reason why the outcome of an entry cannot be decided.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
pub(crate) enum BatchError {
    /// The command requires a newer program.
    #[error(transparent)]
    NewerVersion(#[from] NewerVersion),
    /// The bytes cannot be decoded as a command, although they could when the entry was received.
    #[error("the command at {0} is damaged: {1}; replace this node with a new one")]
    Damaged(Position, Malformed),
}

/// Batch with the decisions made so far.
#[derive(Debug, Default)]
pub(crate) struct DecidedBatch {
    /// Commands for the state machine: those that were not applied before.
    pub(crate) entries: Vec<Entry>,
    /// Commands among `entries` whose replies are to be stored.
    pub(crate) pending: Vec<PendingReply>,
    /// Indexes of the skipped commands, in order. Only those of the service are included.
    pub(crate) skipped: Vec<u64>,
    /// Positions of the same commands.
    skipped_at: Vec<Position>,
    /// Skipped commands whose replies the sessions do not have.
    pub(crate) repeats: Vec<Repeat>,
    /// The cluster whose members are to compare their rows after this batch, which then ends.
    pub(crate) compares_rows: Option<ClusterId>,
    /// What members have found in such a comparison.
    pub(crate) row_sums: Vec<proto::RowSums>,
    /// Whether the batch has added to the term gaps, or has raised the version or the level.
    has_rare_change: bool,
    answers: Vec<EntryReply>,
    /// Repeated keys whose requests could be compared, by their place in `answers`.
    compared: BTreeMap<usize, ComparedRequest>,
}

/// Outcome of an entry in the batch.
#[derive(Debug)]
enum EntryReply {
    /// The outcome is known without the state machine.
    Now(ProposalOutcome),
    /// The outcome is the state machine's reply to the entry at this index of `entries`.
    Reply(usize),
    /// The outcome is the reply to the same command at an earlier position, which may be in this
    /// batch.
    First(Position),
}

impl DecidedBatch {
    /// Decides the outcome of the next entry and updates `engine_state`. Fails on an entry that is
    /// beyond `readable`; then no entry of the batch may be applied.
    pub(crate) fn add(
        &mut self,
        entry: LogEntry,
        engine_state: &mut EngineState,
        readable: Readable,
    ) -> Result<(), BatchError> {
        assert!(
            engine_state.records.applied.is_none_or(|applied| entry.id.index > applied.index),
            "entries are applied in order and once"
        );
        let at = position(entry.id);
        if let Some(last) = engine_state.records.applied.replace(entry.id) {
            self.has_rare_change |= engine_state.records.term_gaps.note(position(last), at);
        }
        let answer = match entry.payload {
            Payload::Blank => EntryReply::Now(ProposalOutcome::default()),
            Payload::Membership(membership) => {
                engine_state.records.set_membership(entry.id, membership);
                EntryReply::Now(ProposalOutcome::default())
            }
            Payload::Normal(proposal) => {
                let command = proposal.command().map_err(|why| BatchError::Damaged(at, why))?;
                let kind = EntryKind::of(&command);
                let needed = Readable { version: command.version, level: kind.level() };
                NewerVersion::check("command", at, needed, readable)?;

                let answer = self.command(at, kind, command, engine_state);
                if kind.is_of_service() && !matches!(answer, EntryReply::Reply(_)) {
                    self.skipped.push(at.index);
                    self.skipped_at.push(at);
                }
                answer
            }
        };
        self.answers.push(answer);
        Ok(())
    }

    /// Encodes the records that the batch has changed. `membership` is that before the batch.
    pub(crate) fn changed_records(
        &self,
        records: &EngineRecords,
        membership: Option<LogId>,
    ) -> Vec<RecordChange> {
        if self.has_rare_change { records.to_records() } else { records.records_since(membership) }
    }

    /// Returns the indexes of the commands that a typed machine has refused as a whole, although
    /// the log does not show it.
    pub(crate) fn refused<'a>(&'a self, replies: &'a [Bytes]) -> impl Iterator<Item = u64> + 'a {
        let answered = self.entries.iter().zip(replies);
        let refused = answered.filter(|(it, reply)| is_refused(it, reply));
        refused.map(|(entry, _)| entry.position.index)
    }

    /// Returns what became of each command, in order, given the replies of a typed machine.
    pub(crate) fn reply_records(&self, replies: &[Bytes]) -> Vec<ReplyRecord> {
        let answered = self.entries.iter().zip(replies).map(|(entry, reply)| ReplyRecord {
            position: entry.position,
            reply: (!is_refused(entry, reply)).then(|| reply.clone()),
        });
        let skipped = self.skipped_at.iter().map(|&position| ReplyRecord { position, reply: None });
        let mut records = Vec::from_iter(answered.chain(skipped));
        records.sort_by_key(|record| record.position);
        records
    }

    /// Answers a repetition with a reply that was kept outside the sessions.
    pub(crate) fn answer(&mut self, repeat: Repeat, reply: Bytes) {
        self.answers[repeat.nth] = EntryReply::Now(ProposalOutcome::Replayed(repeat.first, reply));
    }

    /// Returns the outcomes of all entries in order, given the replies of the state machine.
    pub(crate) fn outcomes(self, replies: Vec<Bytes>) -> impl Iterator<Item = ProposalOutcome> {
        let DecidedBatch { entries, answers, compared, .. } = self;
        let outcomes = answers.into_iter().map(move |answer| match answer {
            EntryReply::Now(outcome) => outcome,
            EntryReply::Reply(nth) => {
                ProposalOutcome::Applied(replies.get(nth).cloned().unwrap_or_default())
            }
            EntryReply::First(first) => {
                let nth = entries.binary_search_by_key(&first, |entry| entry.position).ok();
                match nth.and_then(|nth| replies.get(nth)) {
                    Some(reply) => ProposalOutcome::Replayed(first, reply.clone()),
                    None => ProposalOutcome::Refused(SessionRejection::Forgotten),
                }
            }
        });
        outcomes.enumerate().map(move |(nth, outcome)| match compared.get(&nth) {
            Some(request) => outcome.of_request(*request),
            None => outcome,
        })
    }

    fn command(
        &mut self,
        at: Position,
        kind: EntryKind,
        command: proto::Command,
        engine_state: &mut EngineState,
    ) -> EntryReply {
        let EngineState { records, sessions, .. } = engine_state;
        self.has_rare_change |= command.version > records.version || kind.level() > records.level;
        records.version = records.version.max(command.version);

        let before_ms = records.time_unix_ms;
        let time_unix_ms = records.advance_time(command.time_unix_ms);
        if before_ms > 0 {
            let served_from = command.serving_since_unix_ms.clamp(before_ms, time_unix_ms);
            sessions.add_outage(served_from - before_ms);
        }

        self.row_sums.extend(row_sums(&command));
        let mut entry = Entry::new(at, time_unix_ms, command.version, command.payload);
        entry.decodable = command.decodable;
        entry.circumstances = Circumstances {
            level: records.level,
            date_unix_ms: if command.date_unix_ms > 0 {
                command.date_unix_ms
            } else {
                time_unix_ms
            },
            has_mixed_builds: command.has_mixed_builds,
        };
        match kind {
            EntryKind::Plain => return self.pass_on(entry),
            EntryKind::InSession(stamp)
            | EntryKind::Keyed { stamp, .. }
            | EntryKind::Opening(stamp)
            | EntryKind::KeyOpening(stamp) => return self.in_session(entry, kind, stamp, sessions),
            EntryKind::Tick => {
                return EntryReply::Now(ProposalOutcome::Refused(SessionRejection::Expired));
            }
            EntryKind::Engine(EngineEntry::StrictMode) => {
                // A machine without tables skips what nobody could decode.
                let switch = Entry { decodable: Some(false), enables_strict_mode: true, ..entry };
                return self.pass_on(switch);
            }
            EntryKind::Engine(EngineEntry::AcceptClock) => {
                records.time_unix_ms = time_unix_ms.max(command.time_unix_ms);
                sessions.add_outage(command.time_unix_ms.saturating_sub(time_unix_ms));
            }
            EntryKind::Engine(EngineEntry::KeyLimits(limits)) => sessions.set_key_limits(limits),
            EntryKind::Engine(EngineEntry::NewRules) => sessions.enable_new_rules(),
            EntryKind::Engine(EngineEntry::BeginLevel(level)) => {
                records.level = records.level.max(level);
            }
            EntryKind::Engine(EngineEntry::CompareRows(cluster)) => {
                self.compares_rows = Some(cluster);
            }
            EntryKind::Engine(EngineEntry::RowSums) => {}
        }
        EntryReply::Now(ProposalOutcome::default())
    }

    /// Decides about an entry of a session or of a key.
    fn in_session(
        &mut self,
        entry: Entry,
        kind: EntryKind,
        stamp: SessionStamp,
        sessions: &mut Sessions,
    ) -> EntryReply {
        let Entry { position, time_unix_ms, .. } = entry;
        let nth = self.entries.len();
        let keyed = sessions.admit_key(position, time_unix_ms, kind, nth);
        if let Some(SessionDecision::Replay(first, _)) = keyed
            && let Some(is_same) = sessions.is_same_request(kind)
        {
            self.compared.insert(self.answers.len(), ComparedRequest { first, is_same });
        }

        let outcome = match keyed.unwrap_or_else(|| sessions.admit(position, time_unix_ms, stamp)) {
            SessionDecision::Apply => {
                let SessionStamp { client, sequence, .. } = stamp;
                self.pending.push(PendingReply { client, sequence, position, nth });
                return self.pass_on(entry);
            }
            SessionDecision::Replay(first, None) => {
                let nth = self.answers.len();
                self.repeats.push(Repeat { nth, session: stamp.client.into(), first });
                return EntryReply::First(first);
            }
            SessionDecision::Replay(first, Some(reply)) => ProposalOutcome::Replayed(first, reply),
            SessionDecision::Open(false) => ProposalOutcome::default(),
            SessionDecision::Open(true) => ProposalOutcome::Replayed(position, Bytes::new()),
            SessionDecision::Refuse(rejection) => ProposalOutcome::Refused(rejection),
        };
        EntryReply::Now(outcome)
    }

    /// Adds an entry to those for the state machine, whose reply is then its outcome.
    fn pass_on(&mut self, entry: Entry) -> EntryReply {
        self.entries.push(entry);
        EntryReply::Reply(self.entries.len() - 1)
    }
}

fn is_refused(entry: &Entry, reply: &[u8]) -> bool {
    is_void(reply) && entry.decodable != Some(false)
}
