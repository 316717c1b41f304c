//! The text files of a data directory, one part for each, without the line of its checksum.

use std::path::Path;
use std::sync::Arc;

use raft_core::Config;
use raft_core_base::disk::Disk;
use raft_core_base::disk::sim::SimDisk;

use crate::input::{Input, seed};

const NAMES: [&str; 13] = [
    "identity",
    "starts",
    "peers",
    "signing-key",
    "reached",
    "lost",
    "seen",
    "clock",
    "log-time",
    "inherited",
    "fenced",
    "promise",
    "retired",
];

pub(crate) fn run(bytes: &[u8]) -> bool {
    let (input, disk, directory) = (Input::read(bytes), SimDisk::new(1), Path::new("/node"));
    disk.create_dir(directory).expect("the disk works");
    for (number, (name, text)) in (0..).zip(NAMES.iter().zip(&input.parts)) {
        let file = [text, format!("crc32c {:08x}\n", crc32c::crc32c(text)).as_bytes()].concat();
        let file = if number == input.kind { input.damaged(file) } else { file };
        if !text.is_empty() {
            disk.put(&directory.join(name), file);
        }
    }
    let config = Config { node_id: 1, data_dir: directory.into(), ..Config::default() };
    raft_core::internal::fuzzing::data_directory(&(Arc::new(disk) as Arc<dyn Disk>), &config)
}

pub(crate) fn seeds() -> Vec<Vec<u8>> {
    let id = "0123456789abcdef".repeat(2);
    let files = [
        format!("cluster {id}\nnode 1\nincarnation {id}\nlog begun\nstarted 2\nlineage {id}\n"),
        format!("1 {id}\n2 {id}\n"),
        format!("2 {id}\n3 {id} 4 {id}\n"),
        format!("ed25519 {id}{id}\n"),
        "committed 1 5\nvote 0801\n".into(),
        "had 1 7\n".into(),
        format!("cluster {id}\n"),
        "gap -86400000\n".into(),
        "reached 2000\napplied 1000\n".into(),
        "00000001 5\n".into(),
        "its replies have differed\n".into(),
    ];
    vec![seed(0, &files), Input::of(0, &files[..3]).damageable(b'c')]
}
