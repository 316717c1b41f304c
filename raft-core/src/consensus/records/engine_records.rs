//! Records of the engine, stored with the application's state in the same transaction.

use std::collections::BTreeSet;

use prost::Message as _;
use raft_core_wire::member::NodeId;
use telegraph_proto::raft as proto;

use crate::consensus::adapter::types::{LogId, Membership, StoredMembership, position};
use crate::consensus::adapter::wire::{
    Malformed, read_log_id_option, read_stored, read_tombstones, wire_log_id, wire_stored,
};
use crate::consensus::records::skipped::Skipped;
use crate::consensus::records::term_gaps::TermGaps;
use crate::consensus::sessions::Sessions;
use crate::runtime::planted::PlantedBug;
use crate::types::level::{Level, StoredVersion};

/// Key of the last applied entry, an encoded `Position`. Absent before the first entry.
const POSITION: &[u8] = b"position";
/// Key of the last applied membership, an encoded `StoredMembership`.
const MEMBERSHIP: &[u8] = b"membership";
/// Key of the log time in milliseconds since 1970, 8 bytes, big-endian.
const TIME: &[u8] = b"time";

/// Key of the highest applied command version, 4 bytes, big-endian. Absent for versions up to 1.
const VERSION: &[u8] = b"version";

/// Key of that version once a level has begun, because [`VERSION`] then tells the level.
const VERSION_BESIDE_LEVEL: &[u8] = b"version-beside-level";

/// Key of the sum of all commands (`history.rs`): the index of the last covered entry, then the
/// sum, each 8 bytes, big-endian. The record is ignored if that entry is not the last applied one,
/// because a program that does not maintain the sum has then applied more entries. Absent if the
/// sum is unknown.
const HISTORY: &[u8] = b"history";

/// Key of the jumps of the term, an encoded `TermGaps`. Absent if there are none.
const TERM_GAPS: &[u8] = b"term-gaps";

/// Maximum increase of log time from one command to the next, in milliseconds (one hour).
///
/// It is part of the format. A leader stays within it (`consensus/time/log_time.rs`).
pub(crate) const LEAP_MAX_MS: u64 = 60 * 60 * 1000;

/// Decoded records of the engine, except for sessions and skipped commands.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct EngineRecords {
    /// Last applied entry.
    pub(crate) applied: Option<LogId>,
    /// Last applied membership.
    pub(crate) membership: StoredMembership,
    /// Ids of former members.
    pub(crate) removed: BTreeSet<NodeId>,
    /// Log time; 0 before the first command.
    pub(crate) time_unix_ms: u64,
    /// Highest applied command version, which every voter must be able to read. 0 before the first
    /// command, and if only programs that do not store the version have applied any.
    pub(crate) version: u32,
    /// Highest level that has begun, which every member needs.
    pub(crate) level: Level,
    /// Sum of all commands given to the state machine (`history.rs`), or `None` if it is unknown.
    pub(crate) history: Option<u64>,
    pub(crate) term_gaps: TermGaps,
}

/// All records that the engine stores with the application's state.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct EngineState {
    /// Applied position and related values.
    pub(crate) records: EngineRecords,
    /// Open sessions.
    pub(crate) sessions: Sessions,
    /// Skipped commands in the log. A running applier moves them to its shared progress.
    pub(crate) skipped: Skipped,
}

impl EngineState {
    /// Decodes the records stored by a state machine. An empty list belongs to a new state machine.
    pub(crate) fn read(records: &[(Vec<u8>, Vec<u8>)]) -> Result<EngineState, Malformed> {
        let engine_records = EngineRecords::read(records)?;
        let skipped = Skipped::read(records, engine_records.applied.map(position))?;
        Ok(EngineState { records: engine_records, sessions: Sessions::read(records)?, skipped })
    }

    /// Encodes all records for the state machine.
    pub(crate) fn to_records(&self) -> Vec<(Vec<u8>, Option<Vec<u8>>)> {
        let mut records = self.records.to_records();
        records.extend(self.sessions.to_records());
        records.extend(self.skipped.to_records());
        records
    }
}

impl EngineRecords {
    /// Decodes the records stored by a state machine. An empty list belongs to a new state machine.
    pub(crate) fn read(records: &[(Vec<u8>, Vec<u8>)]) -> Result<EngineRecords, Malformed> {
        let value = |wanted: &[u8]| records.iter().find(|(key, _)| key == wanted).map(|(_, v)| v);
        let applied =
            value(POSITION).map(|bytes| proto::Position::decode(bytes.as_slice())).transpose()?;
        let membership = value(MEMBERSHIP)
            .map(|bytes| proto::StoredMembership::decode(bytes.as_slice()))
            .transpose()?;
        let removed = membership.as_ref().map(read_tombstones).unwrap_or_default();
        let time = match value(TIME) {
            Some(bytes) => <[u8; 8]>::try_from(bytes.as_slice())
                .map_err(|_| Malformed("log time is not 8 bytes".into()))?,
            None => [0; 8],
        };
        let version_at = |key| match value(key) {
            Some(bytes) => <[u8; 4]>::try_from(bytes.as_slice())
                .map(u32::from_be_bytes)
                .map_err(|_| Malformed("a command version is not 4 bytes".into())),
            None => Ok(0),
        };
        let stored = StoredVersion {
            word: version_at(VERSION)?,
            beside_level: version_at(VERSION_BESIDE_LEVEL)?,
        };
        let (version, level) = stored.read();
        let applied = read_log_id_option(applied)?;
        let history = value(HISTORY)
            .map(|bytes| <[u8; 16]>::try_from(bytes.as_slice()).map(u128::from_be_bytes))
            .transpose()
            .map_err(|_| Malformed("the sum of commands is not 16 bytes".into()))?;
        let covers = |both: &u128| applied.is_some_and(|id| u128::from(id.index) == both >> 64);
        let term_gaps = value(TERM_GAPS).map(|bytes| proto::TermGaps::decode(bytes.as_slice()));
        Ok(EngineRecords {
            term_gaps: TermGaps::read(term_gaps.transpose()?),
            applied,
            membership: read_stored(membership)?,
            removed,
            time_unix_ms: u64::from_be_bytes(time),
            version,
            level,
            // The sum is the lower half.
            history: history.filter(covers).map(|both| both as u64),
        })
    }

    /// Encodes all of these records for the state machine.
    pub(crate) fn to_records(&self) -> Vec<(Vec<u8>, Option<Vec<u8>>)> {
        let membership = wire_stored(&self.membership, &self.removed).encode_to_vec();
        let mut records = vec![(MEMBERSHIP.to_vec(), Some(membership))];
        let term_gaps = self.term_gaps.to_wire().map(|gaps| gaps.encode_to_vec());
        records.extend(term_gaps.map(|bytes| (TERM_GAPS.to_vec(), Some(bytes))));

        let StoredVersion { word, beside_level } = StoredVersion::new(self.version, self.level);
        for (key, version) in [(VERSION, word), (VERSION_BESIDE_LEVEL, beside_level)] {
            if version > 1 {
                records.push((key.to_vec(), Some(version.to_be_bytes().to_vec())));
            }
        }

        records.extend(self.passing_records());
        records
    }

    /// Encodes the records that have changed since the membership was set by the entry
    /// `since`. The membership record is omitted if it is unchanged, because it lists all
    /// members ever removed.
    pub(crate) fn records_since(&self, since: Option<LogId>) -> Vec<(Vec<u8>, Option<Vec<u8>>)> {
        match *self.membership.log_id() == since {
            true => self.passing_records(),
            false => self.to_records(),
        }
    }

    /// Encodes the records that change with every command.
    fn passing_records(&self) -> Vec<(Vec<u8>, Option<Vec<u8>>)> {
        let mut records = vec![(TIME.to_vec(), Some(self.time_unix_ms.to_be_bytes().to_vec()))];
        if let Some(applied) = self.applied {
            records.extend(self.history.map(|sum| {
                let bytes = [applied.index.to_be_bytes(), sum.to_be_bytes()].concat();
                (HISTORY.to_vec(), Some(bytes))
            }));
            records.push((POSITION.to_vec(), Some(wire_log_id(applied).encode_to_vec())));
        }
        records
    }

    /// Sets the membership of an applied entry. Members that it no longer contains count as
    /// removed. The result depends only on earlier entries, so it is the same on every replica.
    pub(crate) fn set_membership(&mut self, at: LogId, membership: Membership) {
        let gone = self.membership.membership().nodes().map(|(id, _)| *id);
        self.removed.extend(gone.filter(|id| membership.get_node(id).is_none()));
        if PlantedBug::ReusedIds.is_planted() {
            self.removed.clear();
        }
        self.membership = StoredMembership::new(Some(at), membership);
    }

    /// Advances log time to the timestamp of a command, and returns it.
    ///
    /// Log time never decreases, and increases by at most one hour per command. The first command
    /// is an exception: there is no earlier time to compare with, and replicas of older programs
    /// apply no limit to it. Its timestamp is limited only by the leader. The result depends only
    /// on earlier entries, so it is the same on every replica.
    pub(crate) fn advance_time(&mut self, stamped_unix_ms: u64) -> u64 {
        let before = self.time_unix_ms;
        let limit = if before == 0 { u64::MAX } else { before.saturating_add(LEAP_MAX_MS) };
        self.time_unix_ms = stamped_unix_ms.clamp(before, limit);
        assert!(self.time_unix_ms >= before, "log time never runs backwards");
        self.time_unix_ms
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::consensus::adapter::types::{MemberInfo, Membership, log_id};
    use raft_core_wire::position::Position;
    use std::collections::BTreeMap;

    #[test]
    fn engine_records_are_read_back_as_written() {
        assert_eq!(EngineRecords::read(&[]).unwrap(), EngineRecords::default());
        let at = log_id(Position { term: 3, index: 9 });
        let members = BTreeMap::from([(1, MemberInfo::default())]);
        let membership = Membership::new(vec![BTreeSet::from([1])], members).unwrap();
        let engine_records = EngineRecords {
            term_gaps: TermGaps::default(),
            applied: Some(at),
            membership: StoredMembership::new(Some(at), membership),
            removed: BTreeSet::from([4, 300]),
            time_unix_ms: 12,
            version: 3,
            level: Level(2),
            history: Some(7),
        };
        let kept = crate::consensus::tests::kept(&engine_records.to_records());
        assert_eq!(EngineRecords::read(&kept).unwrap(), engine_records);
    }

    #[test]
    fn garbled_records_are_an_error() {
        for key in [POSITION, MEMBERSHIP, TIME, VERSION, VERSION_BESIDE_LEVEL, HISTORY] {
            assert!(EngineRecords::read(&[(key.to_vec(), vec![0xff; 5])]).is_err());
        }
    }

    #[test]
    fn the_membership_is_written_again_only_when_an_entry_has_set_it() {
        let mut engine_records = EngineRecords::default();
        let names_membership = |records: Vec<(Vec<u8>, Option<Vec<u8>>)>| {
            records.iter().any(|(key, _)| key == MEMBERSHIP)
        };
        let before = *engine_records.membership.log_id();
        let members = BTreeMap::from([(1, MemberInfo::default())]);
        let membership = Membership::new(vec![BTreeSet::from([1])], members).unwrap();
        let at = log_id(Position { term: 1, index: 1 });
        engine_records.set_membership(at, membership);
        engine_records.applied = Some(at);
        assert!(names_membership(engine_records.records_since(before)));
        engine_records.applied = Some(log_id(Position { term: 1, index: 2 }));
        assert!(!names_membership(engine_records.records_since(Some(at))));
        // A state machine that was emptied or restored from a snapshot gets all records.
        assert!(names_membership(engine_records.to_records()));
        assert!(names_membership(engine_records.records_since(None)));
    }

    #[test]
    fn whoever_was_a_member_and_is_none_any_more_was_removed_for_ever() {
        let set = |ids: &[u64]| {
            let voters = BTreeSet::from([ids[0]]);
            let nodes = ids.iter().map(|id| (*id, MemberInfo::default()));
            Membership::new(vec![voters], nodes.collect::<BTreeMap<_, _>>()).unwrap()
        };
        let mut engine_records = EngineRecords::default();
        let steps: [(&[u64], &[u64]); 4] =
            [(&[1, 2, 3], &[]), (&[1, 3, 4], &[2]), (&[1], &[2, 3, 4]), (&[1, 2], &[2, 3, 4])];
        for (index, (members, removed)) in (1..).zip(steps) {
            engine_records.set_membership(log_id(Position { term: 1, index }), set(members));
            assert_eq!(engine_records.removed, removed.iter().copied().collect());
            assert_eq!(engine_records.membership.membership(), &set(members));
        }
    }

    #[test]
    fn log_time_never_runs_backwards_and_never_leaps_more_than_an_hour() {
        let mut engine_records = EngineRecords::default();
        assert_eq!(engine_records.advance_time(1_700_000_000_000), 1_700_000_000_000);
        assert_eq!(engine_records.advance_time(5), 1_700_000_000_000);
        assert_eq!(engine_records.advance_time(u64::MAX), 1_700_000_000_000 + LEAP_MAX_MS);
        assert_eq!(engine_records.advance_time(0), 1_700_000_000_000 + LEAP_MAX_MS);
    }
}
