//! A snapshot file. The parts are its head, its table of sessions and its image.

use std::path::Path;
use std::sync::Arc;

use prost::Message as _;
use raft_core_base::disk::Disk;
use raft_core_base::disk::sim::SimDisk;
use telegraph_proto::raft::SnapshotMeta;

use crate::input::Input;
use crate::targets::samples::{fit, keys_and_sessions, session_table, snapshot_meta};

pub(crate) fn run(bytes: &[u8]) -> bool {
    let input = Input::read(bytes);
    let (mut head, body) = match SnapshotMeta::decode(input.part(0)) {
        Ok(mut meta) => {
            let body = fit(&mut meta, &input.part(1), &input.part(2));
            (meta.encode_to_vec(), body)
        }
        Err(_) => (input.part(0).to_vec(), Vec::new()),
    };
    let length = head.len() as u32;
    head.resize(head.len() + usize::from(input.kind as u8), 0);
    let numbers = [1, head.len() as u32, length].map(u32::to_le_bytes).concat();
    let check = crc32c::crc32c_append(crc32c::crc32c(&numbers), &head).to_le_bytes();
    let (disk, path) = (SimDisk::new(1), Path::new("/9-1.snap"));
    disk.put(path, input.damaged([&b"RAFTSNAP"[..], &numbers, &check, &head, &body].concat()));
    raft_core::internal::fuzzing::snapshot(&(Arc::new(disk) as Arc<dyn Disk>), path)
}

pub(crate) fn seeds() -> Vec<Vec<u8>> {
    let input = Input::of(4, [snapshot_meta().encode_to_vec(), session_table(), b"image".into()]);
    let keyed =
        Input::of(4, [snapshot_meta().encode_to_vec(), keys_and_sessions(), b"image".into()]);
    vec![input.encode_to_vec(), keyed.encode_to_vec(), input.damageable(b'R')]
}
