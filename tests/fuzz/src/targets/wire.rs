//! Messages between members, and replies to remote clients, through their conversions.

use prost::Message as _;
use raft_core::internal::fuzzing;
use raft_core_wire::rpc::reply::{read_reply, write_reply};
use telegraph_proto::raft::{self as proto, append_reply, propose_reply};

use crate::input::{Input, seed};
use crate::targets::samples::{all_entries, append, appended, at, entries, hello, vote};

pub(crate) fn run(bytes: &[u8]) -> bool {
    let input = Input::read(bytes);
    let message = input.part(0);
    match input.kind % 5 {
        0 => fuzzing::entry(message),
        1 => proto::AppendRequest::decode(message).is_ok_and(fuzzing::append_request),
        2 => proto::AppendReply::decode(message).is_ok_and(fuzzing::append_reply),
        3 => proto::HelloReply::decode(message).is_ok_and(|it| fuzzing::hello_reply(&it)),
        _ => proto::ProposeStreamReply::decode(message)
            .map(|it| it.replies.into_iter().for_each(pass_on))
            .is_ok(),
    }
}

/// Reads a reply and passes it on, as a member does. That turns no failure into a success.
fn pass_on(tagged: proto::TaggedReply) {
    if let Ok(outcome) = read_reply(tagged.reply.and_then(|it| it.result), 1, 1) {
        let again = read_reply(write_reply(Ok(outcome.clone())).result, 1, 1);
        assert_eq!(again.expect("an outcome stays one").ok(), outcome.ok());
    }
}

pub(crate) fn seeds() -> Vec<Vec<u8>> {
    let mut seeds: Vec<_> = all_entries(0).iter().map(|entry| seed(0, [entry])).collect();
    let next = proto::AppendRequest { previous: at(4), entries: entries(5), ..append() };
    seeds.extend([append(), next].map(|it| seed(1, [it.encode_to_vec()])));
    for result in [
        append_reply::Result::Matched(proto::Matched { position: at(1) }),
        append_reply::Result::Conflict(proto::Conflict {
            expected: at(1),
            last_log: at(0),
            is_empty: false,
        }),
        append_reply::Result::HigherVote(vote().unwrap_or_default()),
    ] {
        seeds.push(seed(2, [appended(result).encode_to_vec()]));
    }
    for cluster_id in [vec![], vec![1; 16]] {
        let (cluster_id, from_incarnation) = (cluster_id.into(), vec![2; 16].into());
        let caller =
            proto::Caller { cluster_id, from_node_id: 2, from_incarnation, ..Default::default() };
        let reply = proto::HelloReply {
            caller: Some(caller),
            promised_cluster_id: vec![3; 16].into(),
            is_held: true,
            formation_veto: Some("why".into()),
            ..hello()
        };
        seeds.push(seed(3, [reply.encode_to_vec()]));
    }
    let reason = proto::proposal_refused::Reason::TooLarge.into();
    let results = [
        propose_reply::Result::Refused(proto::ProposalRefused {
            reason,
            limit_levels: 64,
            ..Default::default()
        }),
        propose_reply::Result::Applied(proto::Applied { position: at(1), ..Default::default() }),
        propose_reply::Result::Refused(proto::ProposalRefused { reason: 1, ..Default::default() }),
    ];
    let replies = results.map(|it| Some(proto::ProposeReply { result: Some(it) }));
    let replies = replies.map(|reply| proto::TaggedReply { tag: 1, reply }).to_vec();
    seeds.push(seed(4, [proto::ProposeStreamReply { replies }.encode_to_vec()]));
    seeds
}
