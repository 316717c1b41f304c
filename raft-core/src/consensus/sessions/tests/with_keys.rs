//! The table of sessions beside that of keys.

use prost::Message as _;
use telegraph_proto::raft as proto;

use super::*;
use crate::consensus::adapter::types::Proposal;
use crate::telemetry::metrics::Metrics;
use crate::types::entry_kind::EngineEntry;

#[test]
fn idle_sessions_count_as_room_until_they_are_used_or_replaced() {
    let (mut table, metrics) = (Table::new(), Metrics::default());
    let rooms = [(1, 1), (1, 2), (9, 3), (25, 3), (25, 1), (25, 4), (200, 5)].map(|(time, id)| {
        table.open(time, id);
        table.sessions.report(time, &metrics);
        metrics.sessions_room.get()
    });
    assert_eq!(rooms, [2, 1, 0, 2, 1, 0, 2]);
}

#[test]
fn a_program_without_the_table_of_keys_reads_neither_entry_nor_records_nor_snapshot() {
    let limits = proto::KeyLimits { keys: 5, keep_seconds: 1 };
    let command = EngineEntry::KeyLimits(limits).command();
    let proposal = Proposal::new(&command);
    assert_eq!(proposal.command().unwrap(), command);
    assert_eq!(proto::Command::decode(proposal.0).unwrap().version, u32::MAX);

    let mut table = Table::new();
    table.sessions.set_key_limits(limits);
    table.open(1, 1);
    table.check();
    assert!(table.records.iter().any(|(key, value)| record::parse(key, value).is_err()));
    let mut image = Vec::new();
    table.sessions.write(&mut image).unwrap();
    assert!(proto::SessionTable::decode(image.as_slice()).is_err());
}
