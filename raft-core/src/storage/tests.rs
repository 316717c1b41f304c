//! Tests of the files that are replaced as a whole: identity, known members, snapshots.
//!
//! A simulated disk shows what any power loss leaves of them, and real files what an interrupted
//! replacement does. `base/src/log/wal/tests/trace.rs` shows the system calls of a replacement.

use std::path::Path;
use std::sync::Arc;
use std::{fs, io};

use raft_core_base::disk::sim::{Fault, SimDisk};
use raft_core_base::disk::{Disk, RealDisk};
use raft_core_wire::position::Position;
use telegraph_proto::raft as proto;
use telegraph_proto::raft::SnapshotMeta;

use crate::error::StartError;
use crate::identity::high_water::LostEntries;
use crate::identity::starts::Start;
use crate::identity::tests::config;
use crate::identity::text_file::DataFiles;
use crate::identity::{DataDir, Identity, read_identity};
use crate::runtime::random::SystemRandom;
use crate::storage::snapshot::directory::SnapshotDir;
use crate::storage::snapshot::partial::PartialSnapshot;

fn meta(index: u64, body: &[u8]) -> SnapshotMeta {
    SnapshotMeta {
        id: format!("snapshot {index}"),
        last_applied: Some(proto::Position { term: 2, index }),
        version: 1,
        length: body.len() as u64,
        checksum: crc32c::crc32c(body),
        ..SnapshotMeta::default()
    }
}

/// Number of states that are tried for each moment of a power loss.
const OUTCOMES: usize = 40;

/// Last entry that the node's log has lost.
const LOST: Position = Position { term: 2, index: 7 };

/// Steps that were reported to be durable.
#[derive(Debug, Default)]
struct Acknowledged {
    identity: Option<Identity>,
    log_begun: bool,
    start: Option<Start>,
    signing_key: Option<[u8; 32]>,
    lost: bool,
    members: usize,
    snapshot: u64,
}

/// Starts a node on `disk`, meets members, writes a snapshot and receives one.
fn work(disk: Arc<dyn Disk>, done: &mut Acknowledged) -> Result<(), StartError> {
    let config = config(Path::new("node"));
    let mut data = DataDir::open_with(&config, Arc::clone(&disk), &SystemRandom)?;
    done.identity = Some(data.identity);
    data.record_log_opened(true)?;
    done.log_begun = true;
    done.start = Some(data.record_start(&SystemRandom)?.last);
    done.signing_key = data.signing_key(&SystemRandom)?.public();
    let path = data.snapshots_path();
    let failed = |source| StartError::Io { path: path.clone(), source };
    LostEntries::open(&data.files)?.record(LOST).map_err(failed)?;
    done.lost = true;
    let incarnations = data.incarnations()?;
    for id in 2..5 {
        let met = incarnations.check(id, [id as u8; 16], None);
        met.map_err(|error| failed(io::Error::other(error)))?;
        done.members += 1;
    }
    let snapshots = SnapshotDir::open(disk, &path).map_err(failed)?;
    snapshots.build(meta(3, b""), |to| to.write_all(&[7; 1200])).map_err(failed)?;
    done.snapshot = 3;
    let receive = || {
        let mut incoming = PartialSnapshot::resume(&snapshots, &meta(9, b"body"))?;
        incoming.append(0, b"body", crc32c::crc32c(b"body"))?;
        snapshots.publish(incoming.finish()?)
    };
    receive().map_err(failed)?;
    done.snapshot = 9;
    Ok(())
}

/// Starts the node again, and checks that everything acknowledged is still there.
fn check(disk: Arc<dyn Disk>, done: &Acknowledged) {
    let config = config(Path::new("node"));
    let (_, log_begun) = read_identity(&DataFiles::new(Arc::clone(&disk), &config.data_dir))
        .expect("the identity is whole")
        .unzip();
    assert!(log_begun == Some(true) || !done.log_begun, "the log was begun");
    let mut data = DataDir::open_with(&config, Arc::clone(&disk), &SystemRandom).unwrap();
    assert!(done.identity.is_none_or(|identity| identity == data.identity), "it is another node");
    let lost = LostEntries::open(&data.files).unwrap().had();
    assert!(lost == Some(LOST) || !done.lost, "the lost entries are forgotten");
    let key = data.signing_key(&SystemRandom).unwrap().public();
    assert!(done.signing_key.is_none_or(|known| Some(known) == key), "it signs as another node");
    let starts = data.record_start(&SystemRandom).unwrap();
    assert!(done.start.is_none_or(|start| starts.contains(start) == Some(true)), "it is a copy");
    assert!(data.incarnations().unwrap().all().len() >= done.members, "a member is a stranger");
    let snapshots = SnapshotDir::open(disk, &data.snapshots_path()).unwrap();
    let newest = snapshots.newest().unwrap().map_or(0, |file| file.upto().index);
    assert!(newest >= done.snapshot, "the snapshot is gone");
}

/// fluree/db#1459: a directory without a sync lost its newest file.
#[test]
fn a_power_loss_at_any_moment_takes_back_nothing_that_was_acknowledged() {
    for cut in 0.. {
        let disk = SimDisk::new(cut);
        disk.fail_after(cut, Fault::PowerOff);
        let mut done = Acknowledged::default();
        let finished = work(Arc::new(disk.clone()), &mut done);
        for left in disk.survivors(OUTCOMES, cut) {
            check(Arc::new(left), &done);
        }
        if finished.is_ok() {
            assert!(cut > 40, "{cut} operations changed the disk");
            break;
        }
    }
}

#[test]
fn what_an_interrupted_replacement_left_aside_changes_nothing_wherever_it_is_cut() {
    let keep = tempfile::tempdir().unwrap();
    let config = config(keep.path());
    let data = DataDir::open(&config).unwrap();
    data.incarnations().unwrap().check(2, [5; 16], None).unwrap();
    let identity = data.identity;
    drop(data);
    for (name, aside) in
        [("identity", "identity.unfinished-write"), ("peers", "peers.unfinished-write")]
    {
        let mut newer = fs::read(config.data_dir.join(name)).unwrap();
        newer.reverse();
        for length in 0..=newer.len() {
            fs::write(config.data_dir.join(aside), &newer[..length]).unwrap();
            let data = DataDir::open(&config).unwrap();
            assert_eq!(data.identity, identity, "{aside} of {length} bytes");
            let known = data.incarnations().unwrap().all();
            assert_eq!(known.get(&2).map(|met| met.incarnation), Some([5; 16]));
        }
    }
    // The next replacement ignores the temporary file, too.
    DataDir::open(&config).unwrap().incarnations().unwrap().check(3, [6; 16], None).unwrap();
    assert_eq!(DataDir::open(&config).unwrap().incarnations().unwrap().all().len(), 2);
}

#[test]
fn a_snapshot_cut_anywhere_while_it_was_written_or_received_is_no_snapshot() {
    let keep = tempfile::tempdir().unwrap();
    let path = keep.path().join("snapshots");
    let snapshots = SnapshotDir::open(Arc::new(RealDisk), &path).unwrap();
    let older = snapshots.build::<io::Error>(meta(3, b""), |to| to.write_all(b"older")).unwrap();
    let announced = meta(9, b"the newer body");
    let mut incoming = PartialSnapshot::resume(&snapshots, &announced).unwrap();
    incoming.append(0, b"the newer body", announced.checksum).unwrap();
    let part = fs::read_dir(&path).unwrap().map(|entry| entry.unwrap().path());
    let part = part.into_iter().find(|path| path.extension().is_some_and(|e| e == "part")).unwrap();
    let whole = fs::read(&part).unwrap();
    let head = whole.len() - announced.length as usize;
    drop(incoming);
    for foreign in ["notes.tmp", "2026-01.part", "before-upgrade.snap"] {
        fs::write(path.join(foreign), "").unwrap();
    }
    for length in 0..=whole.len() {
        fs::write(&part, &whole[..length]).unwrap();
        fs::write(path.join("building-1.tmp"), &whole[..length]).unwrap();
        let snapshots = SnapshotDir::open(Arc::new(RealDisk), &path).unwrap();
        assert_eq!(snapshots.newest().unwrap(), Some(older.clone()), "cut to {length}");
        let received = PartialSnapshot::resume(&snapshots, &announced).unwrap().received();
        assert_eq!(received, length.saturating_sub(head) as u64, "cut to {length}");
    }
    let names = fs::read_dir(&path).unwrap().count();
    assert_eq!(names, 5, "only what was being built is gone");
    assert!(path.join("before-upgrade.snap").exists());
}
