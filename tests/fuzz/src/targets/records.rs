//! The engine's records in a state machine, and entries that are applied to them. The first part
//! holds keys and values in turn; the others are entries.

use prost::Message as _;
use telegraph_proto::raft as proto;

use crate::input::{Input, seed};
use crate::targets::samples::{all_entries, at, snapshot_meta, term_gaps};

pub(crate) fn run(bytes: &[u8]) -> bool {
    let input = Input::read(bytes);
    let stored = Input::read(&input.part(0)).parts;
    let stored = stored.chunks_exact(2).map(|pair| (pair[0].to_vec(), pair[1].to_vec()));
    raft_core::internal::fuzzing::records(stored.collect(), input.parts_from(1))
}

pub(crate) fn seeds() -> Vec<Vec<u8>> {
    let position = at(9).unwrap_or_default().encode_to_vec();
    let session = proto::SessionState { lowest_unacknowledged: 1, ..Default::default() };
    let reply = proto::SessionReply { position: at(3), reply: "done".into(), ..Default::default() };
    let pairs = [
        [b"position".to_vec(), position.clone()],
        [b"membership".to_vec(), snapshot_meta().membership.unwrap_or_default().encode_to_vec()],
        [b"time".to_vec(), 900_u64.to_be_bytes().to_vec()],
        [b"version".to_vec(), 2_u32.to_be_bytes().to_vec()],
        [b"history".to_vec(), (9_u128 << 64 | 5).to_be_bytes().to_vec()],
        [b"term-gaps".to_vec(), term_gaps().encode_to_vec()],
        [b"noted".to_vec(), position],
        [[&b"skip/"[..], &8_u64.to_be_bytes()].concat(), vec![1]],
        [[&b"session/"[..], &[7; 16]].concat(), session.encode_to_vec()],
        [[&b"reply/"[..], &[7; 16], &2_u64.to_be_bytes()].concat(), reply.encode_to_vec()],
    ];
    let with = |stored: Vec<u8>| seed(0, [stored.into()].into_iter().chain(all_entries(10)));
    vec![with(Vec::new()), with(seed(0, pairs.as_flattened()))]
}
