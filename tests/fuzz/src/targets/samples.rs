//! Valid messages of `raft.proto`, from which several targets start.

use bytes::Bytes;
use prost::Message as _;
use telegraph_proto::raft::entry::Payload;
use telegraph_proto::raft::{self as proto, Position};

pub(crate) fn at(index: u64) -> Option<Position> {
    Some(Position { term: index.min(1), index })
}

/// Returns the vote of node 2 as the leader of term 1.
pub(crate) fn vote() -> Option<proto::Vote> {
    Some(proto::Vote { term: 1, node_id: 2, committed: true })
}

pub(crate) fn member(node_id: u64) -> proto::Member {
    proto::Member {
        node_id,
        address: format!("node-{node_id}:7000"),
        name: format!("m{node_id}"),
        incarnation: vec![node_id as u8; 16].into(),
        signing_key: vec![5; 32].into(),
        service_address: "host:443".into(),
        readable_version: 1,
        level: 1,
    }
}

pub(crate) fn hello() -> proto::HelloReply {
    proto::HelloReply {
        member: Some(member(2)),
        met: vec![member(3)],
        time_unix_ms: 1,
        applied: at(1),
        voters: 3,
        rules: 2,
        release: 1,
        ..Default::default()
    }
}

pub(crate) fn appended(result: proto::append_reply::Result) -> proto::AppendReply {
    let window = Some(proto::AuditWindow { since: 1, upto: 2 });
    proto::AppendReply {
        result: Some(result),
        time_unix_ms: 1,
        log_clock_unix_ms: 1,
        log_clock_term: 1,
        log_floor_unix_ms: 1,
        log_floor_applied_unix_ms: 1,
        audit: Some(proto::AuditReport {
            window,
            epoch: 1,
            kind: 1,
            checksum: 1,
            replies: 1,
            state: 1,
        }),
        ..Default::default()
    }
}

pub(crate) fn membership() -> proto::Membership {
    // The node under test draws its own incarnation.
    let first = proto::Member { incarnation: Bytes::new(), ..member(1) };
    let voter_sets = vec![proto::VoterSet { node_ids: vec![1, 2] }];
    proto::Membership { voter_sets, members: vec![first, member(2)], tombstones: vec![9] }
}

pub(crate) fn command(sequence: u64) -> proto::Command {
    let session = proto::Session {
        client_id: vec![7; 16].into(),
        sequence,
        lowest_unacknowledged: 1,
        ..Default::default()
    };
    let payload = Bytes::from_static(b"\x00\x01k\x01v");
    proto::Command {
        version: 1,
        time_unix_ms: 1000,
        session: Some(session),
        payload,
        ..Default::default()
    }
}

/// Returns five entries from `first` on: a membership, a blank, and a session with a repetition.
pub(crate) fn entries(first: u64) -> Vec<Bytes> {
    let payloads = [Payload::Membership(membership()), Payload::Blank(proto::Blank {})];
    let payloads = payloads.into_iter().chain([0, 1, 1].map(command).map(Payload::Command));
    let entry = |(index, payload)| proto::Entry { position: at(index), payload: Some(payload) };
    (first..).zip(payloads).map(|it| entry(it).encode_to_vec().into()).collect()
}

pub(crate) fn append() -> proto::AppendRequest {
    let (entries, leader_commit) = (entries(0), at(4));
    proto::AppendRequest { vote: vote(), entries, leader_commit, ..Default::default() }
}

pub(crate) fn session_table() -> Vec<u8> {
    let reply = |sequence| proto::SessionReply {
        sequence,
        position: at(3),
        reply: "done".into(),
        omitted: sequence == 2,
    };
    let session = proto::SessionState {
        client_id: vec![7; 16].into(),
        last_used_unix_ms: 900,
        lowest_unacknowledged: 1,
        replies: vec![reply(1), reply(2)],
    };
    proto::SessionTable { sessions: vec![session] }.encode_to_vec()
}

/// Returns [`session_table`] behind a table of keys with the rules of 0.1.2. Its only key has the
/// hash of a request.
pub(crate) fn keys_and_sessions() -> Vec<u8> {
    let mut table = vec![0];
    table.extend([(1 << 31) | 100, 300].map(u32::to_be_bytes).concat());
    table.extend([31, 1, 50].map(u64::to_be_bytes).concat());
    table.extend([8; 16]);
    table.extend([(1 << 63) | 800, 1, 3, 77].map(u64::to_be_bytes).concat());
    table.extend(b"\0\x04done");
    table.extend(session_table());
    table
}

pub(crate) fn term_gaps() -> proto::TermGaps {
    proto::TermGaps { gaps: vec![proto::TermGap { last: at(0), next_term: 1 }] }
}

/// Returns the head of a snapshot up to entry 9, without the fields that [`fit`] sets.
pub(crate) fn snapshot_meta() -> proto::SnapshotMeta {
    let membership = proto::StoredMembership { position: at(0), membership: Some(membership()) };
    proto::SnapshotMeta {
        id: "snapshot".into(),
        last_applied: at(9),
        membership: Some(membership),
        version: 1,
        time_unix_ms: 900,
        command_version: 1,
        history_sum: Some(5),
        term_gaps: Some(term_gaps()),
        ..Default::default()
    }
}

/// Sets the lengths and the checksum that are still 0 to those of a body, and returns the body.
pub(crate) fn fit(meta: &mut proto::SnapshotMeta, sessions: &[u8], image: &[u8]) -> Vec<u8> {
    let body = [sessions, image].concat();
    for (field, value) in [(&mut meta.length, &*body), (&mut meta.session_bytes, sessions)] {
        if *field == 0 {
            *field = value.len() as u64;
        }
    }
    meta.checksum ^= crc32c::crc32c(&body);
    body
}

/// Returns the commands that accept a clock and enable strict mode.
pub(crate) fn engine_commands() -> [proto::Command; 2] {
    [true, false].map(|accepts_clock| {
        let session = proto::Session {
            client_id: vec![0; 16].into(),
            accepts_clock,
            enables_strict_mode: !accepts_clock,
            ..Default::default()
        };
        proto::Command { session: Some(session), payload: Bytes::new(), ..command(0) }
    })
}

/// Returns the switch to the rules of 0.1.2. After an outage, a key follows with its request, with
/// the same one again, and with another.
pub(crate) fn keyed_commands() -> [proto::Command; 4] {
    let rules =
        proto::Session { client_id: vec![0; 16].into(), enables_rules: 2, ..Default::default() };
    let switch = proto::Command { session: Some(rules), payload: Bytes::new(), ..command(0) };
    let keyed = |hash| {
        let session = Some(proto::Session {
            client_id: vec![8; 16].into(),
            sequence: 1,
            lowest_unacknowledged: 1,
            is_key: true,
            request_hash: Some(hash),
            ..Default::default()
        });
        proto::Command { session, time_unix_ms: 3000, serving_since_unix_ms: 2000, ..command(1) }
    };
    [switch, keyed(77), keyed(77), keyed(78)]
}

/// Returns [`entries`], followed by those of [`engine_commands`] and [`keyed_commands`].
pub(crate) fn all_entries(first: u64) -> Vec<Bytes> {
    let mut all = entries(first);
    for command in engine_commands().into_iter().chain(keyed_commands()) {
        let (position, payload) = (at(first + all.len() as u64), Some(Payload::Command(command)));
        all.push(proto::Entry { position, payload }.encode_to_vec().into());
    }
    all
}
