//! Entry points for `tests/fuzz` that need the engine's types. Each panics if a property is
//! violated, and returns `true` if the input was accepted.

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;

use bytes::Bytes;
use openraft::entry::RaftEntry as _;
use raft_core_base::disk::Disk;
use telegraph_proto::raft as proto;

use crate::consensus::adapter::types::LogEntry;
use crate::consensus::adapter::wire::{decode_entry, encode_entry};
use crate::consensus::apply::batch::DecidedBatch;
use crate::consensus::apply::records_of;
use crate::consensus::records::engine_records::EngineState;
use crate::consensus::replication::append_in::read_append;
use crate::consensus::replication::append_stream::{read_reply, wire_request};
use crate::consensus::sessions::Sessions;
use crate::storage::snapshot::file::SnapshotFile;
use crate::types::level::Readable;

type Stored = BTreeMap<Vec<u8>, Vec<u8>>;

/// Decodes an entry. Encoded anew from its parts, it is the same entry.
pub fn entry(encoded: Bytes) -> bool {
    let Ok(entry) = decode_entry(encoded) else { return false };
    let anew = |entry: LogEntry| encode_entry(&LogEntry::new(entry.id, entry.payload));
    let once = anew(entry);
    assert_eq!(anew(decode_entry(once.clone()).expect("an encoded entry decodes")), once);
    true
}

/// Decodes an append from the leader that its vote names. Sent on, it is the same append.
pub fn append_request(request: proto::AppendRequest) -> bool {
    let from = request.vote.unwrap_or_default().node_id;
    let Ok(append) = read_append(from, request) else { return false };
    let mut previous = append.prev_log_id;
    for entry in &append.entries {
        assert_eq!(entry.id.index, previous.map_or(0, |id| id.index + 1), "a gap");
        assert!(previous.replace(entry.id) < Some(entry.id), "a term falls");
    }
    let once = wire_request(&append);
    let again = read_append(from, once.clone()).expect("an encoded append decodes");
    assert_eq!(wire_request(&again), once);
    true
}

/// Decodes the reply to an append.
pub fn append_reply(reply: proto::AppendReply) -> bool {
    read_reply(reply).is_ok()
}

/// Reads a snapshot as a start does. The records that it yields are accepted by the next start.
pub fn snapshot(disk: &Arc<dyn Disk>, path: &Path) -> bool {
    let read = || {
        let file = SnapshotFile::open(disk, path).ok()?;
        file.verify().ok()?;
        let records = records_of(&file).ok()?;
        let sessions = Sessions::load(&mut file.body_from(0).ok()?, file.meta.session_bytes);
        Some(EngineState { records, sessions: sessions.ok()?, ..EngineState::default() })
    };
    read().inspect(check_state).is_some()
}

/// Reads the engine's records, and applies entries. The stored sessions follow those in memory.
pub fn records(mut stored: Stored, entries: &[Bytes]) -> bool {
    let Ok(mut state) = EngineState::read(&Vec::from_iter(stored.clone())) else { return false };
    for batch in entries.chunks(3) {
        let mut decided = DecidedBatch::default();
        for entry in batch.iter().filter_map(|encoded| decode_entry(encoded.clone()).ok()) {
            let is_next = state.records.applied.is_none_or(|id| id.index < entry.id.index);
            if is_next && decided.add(entry, &mut state, Readable::upto(u32::MAX)).is_err() {
                return false;
            }
        }
        let changes = state.sessions.take_changes(std::mem::take(&mut decided.pending));
        let replies: Vec<Bytes> = decided.entries.iter().map(|it| it.payload.clone()).collect();
        let mut changed = Vec::new();
        changes.append_records(&replies, &mut changed);
        state.sessions.keep(&changes, &replies);
        store(&mut stored, changed);
    }
    assert_eq!(Sessions::read(&Vec::from_iter(stored)).as_ref(), Ok(&state.sessions));
    check_state(&state);
    true
}

/// Checks that a state survives both of its encodings: as records, and in a snapshot.
fn check_state(state: &EngineState) {
    let mut stored = Stored::new();
    store(&mut stored, state.to_records());
    let again = EngineState::read(&Vec::from_iter(stored)).expect("written records are read");
    assert_eq!(again.to_records(), state.to_records());
    let mut table = Vec::new();
    state.sessions.write(&mut table).expect("memory takes every write");
    let loaded = Sessions::load(&mut table.as_slice(), state.sessions.encoded_len());
    assert_eq!(loaded.expect("a written table is read"), state.sessions);
}

fn store(stored: &mut Stored, changes: Vec<(Vec<u8>, Option<Vec<u8>>)>) {
    for (key, value) in changes {
        match value {
            Some(value) => stored.insert(key, value),
            None => stored.remove(&key),
        };
    }
}
