//! Bounds of the work for one command, and of the tables that are read back.

use std::io::ErrorKind;

use super::*;
use crate::consensus::sessions::snapshot::TABLE_MAX_BYTES;

const HEAD: SessionHead = SessionHead { last_used_unix_ms: 1, lowest_unacknowledged: 5 };

fn kept(sequence: u64) -> KeptReply {
    KeptReply { sequence, position: at(sequence), reply: None }
}

#[test]
fn a_session_expires_on_time_even_if_the_sweep_has_not_reached_it() {
    let mut sessions = Sessions::new(Limits { sessions: 40, ..SMALL });
    for id in 1..=40 {
        sessions.admit(at(id.into()), 0, stamp(id, 0, 1));
    }
    let decision = sessions.admit(at(41), SMALL.lifetime_ms, stamp(40, 1, 1));
    assert_eq!(decision, SessionDecision::Refuse(SessionRejection::Expired));
    assert_eq!(sessions.open.len(), 40 - SWEPT_PER_COMMAND - 1);
}

#[test]
fn a_batch_removes_only_the_records_of_replies_that_are_gone() {
    let mut table = Table::new();
    table.open(1, 1);
    table.command(1, stamp(1, 1, 1), "one");
    assert_eq!(table.sessions.admit(at(3), 1, stamp(1, 2, 2)), SessionDecision::Apply);
    let pending = PendingReply { client: client(1), sequence: 2, position: at(3), nth: 0 };
    assert_eq!(table.sessions.take_changes(vec![pending]).removed, [(client(1), 1)]);
}

#[test]
fn tables_with_different_sessions_are_not_equal() {
    let mut table = Table::new();
    table.open(1, 1);
    let before = table.sessions.clone();
    table.command(1, stamp(1, 1, 1), "one");
    assert_ne!(table.sessions, before);
}

#[test]
fn a_full_table_is_read_back_and_a_larger_one_is_not() {
    let mut sessions = Sessions::new(SMALL);
    for id in 1..=3 {
        sessions.insert(client(id), HEAD).unwrap();
        for sequence in [5, 6] {
            sessions.insert_reply(client(id), kept(sequence)).unwrap();
        }
    }
    assert!(sessions.insert_reply(client(1), kept(7)).is_err());
    assert!(sessions.insert(client(4), HEAD).is_err());
}

#[test]
fn a_reply_that_is_acknowledged_repeated_or_out_of_order_is_not_read_back() {
    let mut sessions = Sessions::new(SMALL);
    sessions.insert(client(1), HEAD).unwrap();
    let taken = [4, 6, 6, 5, 7].map(|it| sessions.insert_reply(client(1), kept(it)).is_ok());
    assert_eq!(taken, [false, true, false, false, true]);
}

#[test]
fn a_snapshot_may_announce_the_largest_table_and_no_more() {
    let failure = |length| Sessions::load(&mut std::io::empty(), length).unwrap_err().kind();
    assert_eq!(TABLE_MAX_BYTES, 536 << 20, "a replica with less would refuse others' snapshots");
    assert_eq!(failure(TABLE_MAX_BYTES), ErrorKind::UnexpectedEof);
    assert_eq!(failure(TABLE_MAX_BYTES + 1), ErrorKind::InvalidData);
}
