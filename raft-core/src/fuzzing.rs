//! Entry points for `tests/fuzz`. Each panics if a property is violated, and returns `true` if the
//! input was accepted.

use std::sync::Arc;

use raft_core_base::disk::Disk;
use telegraph_proto::raft as proto;

use crate::config::Config;
pub use crate::consensus::fuzzing::{append_reply, append_request, entry, records, snapshot};
use crate::error::StartError;
use crate::formation::hello;
use crate::formation::peer::Peer;
use crate::formation::promise::Promises;
use crate::identity::fence::Fence;
use crate::identity::high_water::{HighWaterMark, LostEntries};
use crate::identity::time_floor::TimeFloor;
use crate::identity::{DataDir, clock_gap, inherited};
use crate::runtime::random::SystemRandom;
pub use crate::storage::replies::fuzzing::reply_file;

/// Reads the answer to a hello. A node that it describes is passed on unchanged.
pub fn hello_reply(reply: &proto::HelloReply) -> bool {
    for peer in reply.met.iter().filter_map(|met| Peer::read(met.clone()).ok()) {
        assert_eq!(Peer::read(peer.wire()), Ok(peer));
    }
    hello::read(reply, String::new()).is_some()
}

/// Reads the text files of a data directory as a start does. One start is followed by another.
pub fn data_directory(disk: &Arc<dyn Disk>, config: &Config) -> bool {
    let start = || {
        let mut directory = DataDir::open_with(config, Arc::clone(disk), &SystemRandom)?;
        directory.record_start(&SystemRandom)?;
        directory.signing_key(&SystemRandom)?;
        LostEntries::open(&directory.files)?;
        let promised = Promises::open(&directory.files, false)?.given();
        let gap_ms = clock_gap::read(&directory.files);
        clock_gap::write(&directory.files, gap_ms).expect("the disk works");
        let floor = TimeFloor::read(&directory.files).unwrap_or_default();
        floor.note(&directory.files).expect("the disk works");
        let inherited = inherited::update(&directory.files, 1, 9);
        assert!(inherited <= 9, "more is inherited than the state has");
        let fence = Fence::load(&directory.files, false).reason();
        let (known, mark) =
            (directory.incarnations()?.all(), HighWaterMark::read(&directory.files));
        Ok::<_, StartError>((
            directory.identity,
            known,
            mark,
            promised,
            gap_ms,
            floor,
            inherited,
            fence,
        ))
    };
    let Ok(first) = start() else { return false };
    assert_eq!(start().expect("a start leaves files that the next one accepts"), first);
    true
}
