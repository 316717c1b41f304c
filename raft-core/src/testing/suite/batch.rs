//! Commands in the form in which a machine gets them: in batches, with positions, times and
//! records.

use std::collections::BTreeMap;

use raft_core_base::disk::sim::Random;
use raft_core_wire::command::Command;
use raft_core_wire::position::Position;

use crate::state_machine::Entry;

/// Maximum number of entries in a batch. Some batches are empty, as when the log has only entries
/// of the engine.
const BATCH_MAX: u64 = 7;

/// Maximum advance of the log time between two entries, in milliseconds. It is as large as the
/// engine permits, so that state with an expiry time does expire.
const STEP_MAX_MS: u64 = 60 * 60 * 1000;

/// Records as a machine holds them.
pub(super) type StoredRecords = BTreeMap<Vec<u8>, Vec<u8>>;

/// One call of `apply`.
#[derive(Clone, Debug)]
pub(super) struct Batch {
    pub(super) entries: Vec<Entry>,
    pub(super) records: Vec<(Vec<u8>, Option<Vec<u8>>)>,
}

impl Batch {
    /// Applies the record changes of this batch.
    pub(super) fn change(&self, held: &mut StoredRecords) {
        for (key, value) in &self.records {
            match value {
                Some(value) => held.insert(key.clone(), value.clone()),
                None => held.remove(key),
            };
        }
    }
}

/// Divides commands into batches.
pub(super) fn batches(commands: &[Command], random: &mut Random) -> Vec<Batch> {
    let mut batches = Vec::new();
    let mut at = Position { term: 1, index: 1 };
    let mut time_unix_ms = 1_700_000_000_000;
    let mut rest = commands;
    while !rest.is_empty() {
        let size = random.below(BATCH_MAX + 1).min(rest.len() as u64) as usize;
        let (now, later) = rest.split_at(size);
        rest = later;
        let entries = now
            .iter()
            .map(|command| {
                // Gaps stand for entries of the engine.
                at.index += 1 + random.below(2);
                at.term += u64::from(random.below(10) == 0);
                let hurry = if random.below(8) == 0 { STEP_MAX_MS } else { 2000 };
                time_unix_ms += random.below(hurry);
                let Command { payload, version } = command.clone();
                Entry::new(at, time_unix_ms, version, payload)
            })
            .collect();
        at.index += 1;
        batches.push(Batch { entries, records: records(at, random) });
    }
    batches
}

/// Generates record changes: one that occurs in every batch, like the engine's position, and some
/// that come and go.
fn records(at: Position, random: &mut Random) -> Vec<(Vec<u8>, Option<Vec<u8>>)> {
    let mut records = vec![(b"position".to_vec(), Some(at.to_string().into_bytes()))];
    for name in [&b"a"[..], b"b", b"\0\xff", b""] {
        let key = [b"record/".as_slice(), name].concat();
        match random.below(5) {
            0 => records.push((key, None)),
            1 => records.push((key, Some(Vec::new()))),
            2 => records.push((key, Some(random.number().to_be_bytes().to_vec()))),
            _ => {}
        }
    }
    records
}
