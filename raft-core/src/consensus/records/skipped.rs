//! Records which committed commands were skipped, because the log does not show this.
//!
//! A command of a session is skipped if it was already applied or is rejected. This depends on the
//! state of the session at that time, which a later reader of the log does not have. The decision
//! is therefore recorded in the transaction of the batch, for as long as the log contains the
//! entry.
//!
//! | key | value |
//! |---|---|
//! | `noted` | encoded `Position` after which skipped entries are recorded |
//! | `skip/`, index (8 bytes, big-endian) | one byte, 1: the command there was not applied |

use std::collections::BTreeSet;

use prost::Message as _;
use raft_core_wire::position::Position;
use telegraph_proto::raft as proto;

use crate::consensus::adapter::wire::{Malformed, read_position, wire_position};

const NOTED: &[u8] = b"noted";
const SKIP: &[u8] = b"skip/";
const NOT_APPLIED: [u8; 1] = [1];

/// Maximum number of records removed with one batch, so that no transaction has to remove all of
/// them. A batch adds at most as many.
const SWEPT_PER_BATCH: usize = 1024;

/// Key of a record and its new value, or `None` if the record is removed.
type RecordChange = (Vec<u8>, Option<Vec<u8>>);

/// Skipped entries that the log still contains, at 8 bytes each.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Skipped {
    /// For the entries up to this one, it is not known which were skipped.
    noted_after: Position,
    /// Value of `noted_after` in the stored records.
    recorded: Option<Position>,
    indexes: BTreeSet<u64>,
}

/// Changes that a batch makes to the records of skipped entries.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct SkippedChange {
    noted_after: Option<Position>,
    gone: Vec<u64>,
    new: Vec<u64>,
}

impl Skipped {
    /// Creates the state after a snapshot is installed, when its position is already in the
    /// records. It is not known which of the entries in the snapshot were skipped.
    pub(crate) fn after(snapshot: Position) -> Skipped {
        Skipped { noted_after: snapshot, recorded: Some(snapshot), indexes: BTreeSet::new() }
    }

    /// Decodes the records stored with a state that contains the entries up to `applied`. Other
    /// records are ignored.
    pub(crate) fn read(
        records: &[(Vec<u8>, Vec<u8>)],
        applied: Option<Position>,
    ) -> Result<Skipped, Malformed> {
        let mut skipped = Skipped::default();
        for (key, value) in records {
            if key == NOTED {
                skipped.recorded = Some(read_position(proto::Position::decode(value.as_slice())?));
            } else if let Some(index) = key.strip_prefix(SKIP) {
                let index = <[u8; 8]>::try_from(index)
                    .map_err(|_| Malformed("the key of a skipped entry is not 8 bytes".into()))?;
                if value[..] != NOT_APPLIED {
                    return Err(Malformed("a skipped entry is marked in an unknown way".into()));
                }
                skipped.indexes.insert(u64::from_be_bytes(index));
            }
        }
        // There is no such record if an older program wrote the state, or if the state is new.
        skipped.noted_after = skipped.recorded.or(applied).unwrap_or_default();
        Ok(skipped)
    }

    /// Encodes all records.
    pub(crate) fn to_records(&self) -> Vec<RecordChange> {
        let all = SkippedChange {
            noted_after: Some(self.noted_after),
            gone: Vec::new(),
            new: self.indexes.iter().copied().collect(),
        };
        let mut records = Vec::new();
        all.append_records(&mut records);
        records
    }

    /// Returns the last entry for which it is not known whether it was skipped.
    pub(crate) fn noted_after(&self) -> Position {
        self.noted_after
    }

    /// Marks the entries up to `to` as unknown.
    pub(crate) fn leap(&mut self, to: Position) {
        self.noted_after = self.noted_after.max(to);
    }

    /// Returns the skipped entries from `first` to `last`.
    pub(crate) fn among(&self, first: u64, last: u64) -> BTreeSet<u64> {
        match first <= last {
            true => self.indexes.range(first..=last).copied().collect(),
            false => BTreeSet::new(),
        }
    }

    /// Returns the changes for a batch that skips the entries `new`, while the log is purged up to
    /// `purged`.
    pub(crate) fn step(&self, new: Vec<u64>, purged: Option<u64>) -> SkippedChange {
        let changed = self.recorded != Some(self.noted_after);
        let gone = self.indexes.iter().copied().take(SWEPT_PER_BATCH);
        SkippedChange {
            noted_after: changed.then_some(self.noted_after),
            gone: gone.take_while(|index| Some(*index) <= purged).collect(),
            new,
        }
    }

    /// Applies the changes that a batch has recorded.
    pub(crate) fn keep(&mut self, step: SkippedChange) {
        self.recorded = step.noted_after.or(self.recorded);
        for index in step.gone {
            self.indexes.remove(&index);
        }
        self.indexes.extend(step.new);
    }
}

impl SkippedChange {
    /// Returns this change with further skipped entries.
    pub(crate) fn with(&self, more: impl Iterator<Item = u64>) -> SkippedChange {
        let mut change = self.clone();
        change.new.extend(more);
        change
    }

    /// Appends the changed records to those of the batch.
    pub(crate) fn append_records(&self, records: &mut Vec<RecordChange>) {
        let noted = self.noted_after.map(|at| wire_position(at).encode_to_vec());
        records.extend(noted.map(|noted| (NOTED.to_vec(), Some(noted))));
        records.extend(self.gone.iter().map(|index| (key(*index), None)));
        records.extend(self.new.iter().map(|index| (key(*index), Some(NOT_APPLIED.to_vec()))));
    }
}

fn key(index: u64) -> Vec<u8> {
    [SKIP, &index.to_be_bytes()].concat()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::consensus::tests::kept;

    fn at(index: u64) -> Position {
        Position { term: 7, index }
    }

    /// Fixes the format: records written by any earlier version must remain readable.
    #[test]
    fn a_change_of_the_notes_records_breaks_every_state_machine_written_so_far() {
        let golden = [
            ("6e6f746564", "080710ac02"),
            ("736b69702f000000000000012d", "01"),
            ("736b69702f000000000000012e", "01"),
        ];
        let mut skipped = Skipped::after(at(300));
        skipped.keep(skipped.step(vec![302, 301], None));
        let written = kept(&skipped.to_records());
        let readable = written.iter().map(|(key, value)| (hex::encode(key), hex::encode(value)));
        let golden_text = golden.map(|(key, value)| (key.to_owned(), value.to_owned()));
        assert_eq!(readable.collect::<Vec<_>>(), golden_text);
        let golden = golden.map(|(key, value)| (hex::decode(key), hex::decode(value)));
        let golden = golden.map(|(key, value)| (key.unwrap(), value.unwrap()));
        assert_eq!(Skipped::read(&golden, Some(at(400))).unwrap(), skipped);
    }

    #[test]
    fn garbled_notes_are_an_error() {
        for (key, value) in [
            (&b"noted"[..], &[0xff; 5][..]),
            (b"skip/1", &[1]),
            (b"skip/12345678", &[]),
            (b"skip/12345678", &[2]),
        ] {
            assert!(Skipped::read(&[(key.to_vec(), value.to_vec())], None).is_err());
        }
    }

    #[test]
    fn of_a_state_without_notes_nothing_is_known_unless_it_is_fresh() {
        let fresh = Skipped::read(&[], None).unwrap();
        assert_eq!(fresh.noted_after(), Position::default());
        let mut old = Skipped::read(&[], Some(at(9))).unwrap();
        assert_eq!(old.noted_after(), at(9));
        // The position is recorded with the next batch only.
        let step = old.step(vec![10], None);
        assert_eq!(step.noted_after, Some(at(9)));
        old.keep(step);
        assert_eq!(
            old.step(vec![11], None),
            SkippedChange { new: vec![11], ..SkippedChange::default() }
        );
        assert_eq!(Skipped::read(&kept(&old.to_records()), Some(at(10))).unwrap(), old);
    }

    #[test]
    fn a_note_goes_when_the_log_lets_go_of_the_entry() {
        let mut skipped = Skipped::default();
        skipped.keep(skipped.step((1..=3000).collect(), None));
        assert_eq!(skipped.among(5, 7), BTreeSet::from([5, 6, 7]));
        for purged in [Some(1500), Some(1500), Some(1500)] {
            let step = skipped.step(Vec::new(), purged);
            assert!(step.gone.len() <= SWEPT_PER_BATCH);
            skipped.keep(step);
        }
        assert_eq!(skipped.among(0, u64::MAX), (1501..=3000).collect());
        assert_eq!(skipped.among(7, 5), BTreeSet::new());
    }
}
