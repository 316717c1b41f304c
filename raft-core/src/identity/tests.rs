use std::collections::BTreeMap;
use std::fs;

use bytes::Bytes;
use raft_core_base::disk::sim::{Fault, SimDisk};
use raft_core_wire::member::Member;

use super::*;
use crate::identity::adoption::adopt_cluster;
use crate::identity::known_incarnations::StatedIdentity;
use crate::types::assembly::Assembly;

/// Returns the configuration of node 1 of two, whose data directory is below `path`.
pub(crate) fn config(path: &Path) -> Config {
    let member = |id| Member { id, address: format!("m{id}:1"), ..Member::default() };
    Config {
        node_id: 1,
        data_dir: path.join("data"),
        members: vec![member(1), member(2)],
        allow_plaintext: true,
        ..Config::default()
    }
}

#[test]
fn an_identity_is_made_once_and_kept_though_the_members_change() {
    let keep = tempfile::tempdir().unwrap();
    let mut config = config(keep.path());
    let cluster = DataDir::open(&config).unwrap().identity.lineage_id();
    let first = DataDir::open(&config).unwrap().identity;
    assert_eq!(first.cluster_id, cluster);
    config.members[1].address = "elsewhere:1".into();
    assert_eq!(DataDir::open(&config).unwrap().identity, first);
}

#[test]
fn one_node_at_a_time_uses_a_directory_and_only_its_own() {
    let keep = tempfile::tempdir().unwrap();
    let mut config = config(keep.path());
    let held = DataDir::open(&config).unwrap();
    assert!(matches!(DataDir::open(&config), Err(StartError::Locked { .. })));
    drop(held);
    config.node_id = 2;
    assert!(matches!(DataDir::open(&config), Err(StartError::Foreign { .. })));
}

#[test]
fn a_configured_cluster_is_that_of_the_directory_or_nothing_starts() {
    let keep = tempfile::tempdir().unwrap();
    let mut config = config(keep.path());
    config.cluster_id = Some([7; 16].into());
    assert_eq!(DataDir::open(&config).unwrap().identity.cluster_id, [7; 16].into());
    assert_eq!(DataDir::open(&config).unwrap().identity.cluster_id, [7; 16].into());
    config.cluster_id = Some([8; 16].into());
    assert!(matches!(DataDir::open(&config), Err(StartError::Foreign { .. })));
    config.cluster_id = None;
    assert_eq!(DataDir::open(&config).unwrap().identity.cluster_id, [7; 16].into());
}

#[test]
fn a_node_that_finds_its_cluster_itself_makes_its_number_and_adopts_one_cluster() {
    let keep = tempfile::tempdir().unwrap();
    let mut config = config(keep.path());
    config.node_id = 0;
    config.members.clear();
    config.assembly = Some(Assembly {
        name: "a".into(),
        address: "a:1".into(),
        bootstrap_expect: 3,
        ..Assembly::default()
    });
    assert_eq!(DataDir::open(&config).unwrap().identity.lineage_id(), NO_CLUSTER);
    let first = DataDir::open(&config).unwrap().identity;
    assert!(first.node_id != 0 && first.cluster_id == NO_CLUSTER);
    assert_eq!(first.node_id as f64 as u64, first.node_id, "a number of JSON holds it");
    assert_eq!(DataDir::open(&config).unwrap().identity, first);
    adopt_cluster(&DataFiles::real(&config.data_dir), [7; 16].into()).unwrap();
    adopt_cluster(&DataFiles::real(&config.data_dir), [7; 16].into()).unwrap();
    adopt_cluster(&DataFiles::real(&config.data_dir), [8; 16].into()).unwrap_err();
    let adopted = Identity { cluster_id: [7; 16].into(), ..first };
    assert_eq!(DataDir::open(&config).unwrap().identity, adopted);
    fs::remove_dir_all(&config.data_dir).unwrap();
    assert_ne!(DataDir::open(&config).unwrap().identity.node_id, first.node_id);
}

#[test]
fn a_log_that_vanished_is_noticed() {
    let keep = tempfile::tempdir().unwrap();
    let config = config(keep.path());
    let mut directory = DataDir::open(&config).unwrap();
    directory.check_log(false).unwrap();
    directory.record_log_opened(true).unwrap();
    drop(directory);
    let mut directory = DataDir::open(&config).unwrap();
    directory.check_log(true).unwrap();
    assert!(matches!(directory.check_log(false), Err(StartError::Damaged(_))));
    assert!(matches!(directory.record_log_opened(true), Err(StartError::Damaged(_))));
    assert!(directory.record_log_opened(false).is_ok());
}

#[test]
fn garbled_files_are_refused_whatever_byte_differs() {
    let keep = tempfile::tempdir().unwrap();
    let config = config(keep.path());
    DataDir::open(&config).unwrap().incarnations().unwrap().check(2, [5; 16], None).unwrap();
    let mut directory = DataDir::open(&config).unwrap();
    directory.record_start(&SystemRandom).unwrap();
    directory.signing_key(&SystemRandom).unwrap();
    drop(directory);
    for name in ["identity", "peers", "signing-key", "starts"] {
        let path = config.data_dir.join(name);
        let whole = fs::read(&path).unwrap();
        for place in 0..whole.len() - 1 {
            let mut flipped = whole.clone();
            flipped[place] ^= 0x81;
            fs::write(&path, flipped).unwrap();
            let opened = DataDir::open(&config).and_then(|mut directory| {
                directory.signing_key(&SystemRandom)?;
                directory.incarnations()?;
                directory.record_start(&SystemRandom)
            });
            assert!(matches!(opened, Err(StartError::Damaged(_))), "{name}, byte {place}");
        }
        fs::write(&path, whole).unwrap();
    }
}

fn met(incarnation: u8) -> StatedIdentity {
    StatedIdentity { incarnation: [incarnation; 16], start: None }
}

#[test]
fn each_start_is_counted_and_remembers_those_before_it() {
    let keep = tempfile::tempdir().unwrap();
    let config = config(keep.path());
    let starts = [1, 2, 3].map(|number| {
        let mut directory = DataDir::open(&config).unwrap();
        let start = directory.record_start(&SystemRandom).unwrap();
        assert_eq!(start.last.number, number);
        // Later writes keep the count.
        directory.record_log_opened(number == 1).unwrap();
        start
    });
    let [first, second, third] = &starts;
    assert!(first.last.nonce != second.last.nonce);
    assert_eq!(third.contains(first.last), Some(true));
    assert_eq!(third.contains(second.last), Some(true));
    assert_eq!(second.contains(third.last), Some(false));
}

/// Otherwise, a restored directory would be trusted by the number of its start alone.
#[test]
fn a_power_loss_at_any_moment_of_a_start_keeps_the_earlier_starts() {
    let config = config(Path::new("/simulated"));
    let start = |disk: &SimDisk| {
        DataDir::open_with(&config, Arc::new(disk.clone()), &SystemRandom)?
            .record_start(&SystemRandom)
    };
    for cut in 0.. {
        let disk = SimDisk::new(cut);
        let first = start(&disk).unwrap().last;
        disk.fail_after(cut, Fault::PowerOff);
        let second = start(&disk).map(|history| history.last);
        for left in disk.survivors(100, cut) {
            let next = start(&left).unwrap();
            for met in second.iter().chain([&first]) {
                assert_eq!(next.contains(*met), Some(true), "cut at {cut}");
            }
        }
        if second.is_ok() {
            break;
        }
    }
}

/// A node without known incarnations trusts any node that claims to be a member.
#[test]
fn lost_names_of_the_members_are_noticed_at_the_next_start() {
    let keep = tempfile::tempdir().unwrap();
    let config = config(keep.path());
    let start = || DataDir::open(&config)?.record_start(&SystemRandom);
    start().unwrap();
    start().unwrap();
    fs::remove_file(config.data_dir.join("peers")).unwrap();
    for _ in 0..2 {
        let refused = start().unwrap_err();
        assert!(refused.to_string().contains("cannot tell members"), "{refused}");
    }
}

#[test]
fn a_signing_key_is_made_once() {
    let keep = tempfile::tempdir().unwrap();
    let config = config(keep.path());
    let public = || {
        let directory = DataDir::open(&config).unwrap();
        directory.signing_key(&SystemRandom).unwrap().public()
    };
    let first = public();
    assert_eq!(public(), first);
    fs::remove_file(config.data_dir.join("signing-key")).unwrap();
    assert_ne!(public(), first);
}

/// Identity file before and after the node opened its log for the first time.
const IDENTITIES: [(bool, &str); 2] = [
    (
        false,
        "cluster e29fe65b096f2b8e29c558cfb9845d83\n\
         node 1\n\
         incarnation 000102030405060708090a0b0c0d0e0f\n\
         log none\n\
         crc32c 72ecc852\n",
    ),
    (
        true,
        "cluster e29fe65b096f2b8e29c558cfb9845d83\n\
         node 1\n\
         incarnation 000102030405060708090a0b0c0d0e0f\n\
         log begun\n\
         crc32c 7bf0362a\n",
    ),
];

/// Identity file since starts are counted.
const IDENTITY_STARTED: &str = "cluster e29fe65b096f2b8e29c558cfb9845d83\n\
                                node 1\n\
                                incarnation 000102030405060708090a0b0c0d0e0f\n\
                                log begun\n\
                                started 300\n\
                                crc32c 3d0de167\n";

/// Identity file in a cluster that was restored from a backup.
const IDENTITY_RESTORED: &str = "cluster e29fe65b096f2b8e29c558cfb9845d83\n\
                                 node 1\n\
                                 incarnation 000102030405060708090a0b0c0d0e0f\n\
                                 log begun\n\
                                 started 300\n\
                                 lineage 0c0c0c0c0c0c0c0c0c0c0c0c0c0c0c0c\n\
                                 crc32c d0b393ba\n";

/// The starts 300 and 301.
const STARTS: &str = "300 09090909090909090909090909090909\n\
                      301 09090909090909090909090909090909\n\
                      crc32c a77ff4b2\n";

#[derive(Debug)]
struct Nines;

impl RandomSource for Nines {
    fn fill(&self, bytes: &mut [u8]) -> io::Result<()> {
        bytes.fill(9);
        Ok(())
    }
}

/// Two known members, ordered by id.
const PEERS: &str = "2 05050505050505050505050505050505\n\
                     10 0a0a0a0a0a0a0a0a0a0a0a0a0a0a0a0a\n\
                     crc32c 19a71e11\n";

/// The same members since starts are counted, of which the second one does not count its
/// starts.
const PEERS_STARTED: &str = "2 05050505050505050505050505050505 300 \
                             07070707070707070707070707070707\n\
     10 0a0a0a0a0a0a0a0a0a0a0a0a0a0a0a0a\n\
     crc32c d5c930e0\n";

const INCARNATION: [u8; 16] = [0, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15];

#[test]
fn a_change_of_what_a_data_directory_says_breaks_every_disk_written_so_far() {
    let keep = tempfile::tempdir().unwrap();
    let config = config(keep.path());
    let mut directory = DataDir::open(&config).unwrap();
    let log_path = directory.log_path();
    fs::create_dir(&log_path).unwrap();
    directory.identity.incarnation = INCARNATION;
    for (log_begun, expected) in IDENTITIES {
        directory.log_begun = log_begun;
        directory.write_identity().unwrap();
        let written = fs::read_to_string(config.data_dir.join("identity")).unwrap();
        assert_eq!(written, expected);
    }
    directory.start_number = 299;
    directory.record_start(&Nines).unwrap();
    directory.record_start(&Nines).unwrap();
    let starts = fs::read_to_string(config.data_dir.join("starts")).unwrap();
    assert_eq!(starts, STARTS);
    directory.start_number = 299;
    directory.record_start(&Nines).unwrap();
    let written = fs::read_to_string(config.data_dir.join("identity")).unwrap();
    assert_eq!(written, IDENTITY_STARTED);
    directory.lineage().learn(&[12; 16]).unwrap();
    let written = fs::read_to_string(config.data_dir.join("identity")).unwrap();
    assert_eq!(written, IDENTITY_RESTORED);
    let (read, _) = read_identity(&DataFiles::real(&config.data_dir)).unwrap().unwrap();
    assert_eq!((read.restored, read.lineage_id()), (Some([12; 16].into()), [12; 16].into()));
    directory.identity = read;
    directory.write_identity().unwrap();
    let written = fs::read_to_string(config.data_dir.join("identity")).unwrap();
    assert_eq!(written, IDENTITY_RESTORED);
    let incarnations = directory.incarnations().unwrap();
    incarnations.check(10, [10; 16], None).unwrap();
    incarnations.check(2, [5; 16], None).unwrap();
    assert_eq!(fs::read_to_string(config.data_dir.join("peers")).unwrap(), PEERS);
    let last = Start { number: 300, nonce: [7; 16] };
    incarnations.check(2, [5; 16], Some(&StartHistory { last, earlier: Bytes::new() })).unwrap();
    assert_eq!(fs::read_to_string(config.data_dir.join("peers")).unwrap(), PEERS_STARTED);
    let mut names: Vec<_> = fs::read_dir(&config.data_dir)
        .unwrap()
        .map(|entry| entry.unwrap().file_name().into_string().unwrap())
        .collect();
    names.sort();
    assert_eq!(names, ["identity", "lock", "log", "peers", "starts"]);
    assert_eq!(log_path, config.data_dir.join("log"));
    assert_eq!(directory.snapshots_path(), config.data_dir.join("snapshots"));
}

#[test]
fn a_change_of_how_a_data_directory_is_read_breaks_every_disk_written_so_far() {
    let keep = tempfile::tempdir().unwrap();
    let config = config(keep.path());
    fs::create_dir(&config.data_dir).unwrap();
    fs::write(config.data_dir.join("peers"), PEERS).unwrap();
    for (log_begun, text) in IDENTITIES {
        fs::write(config.data_dir.join("identity"), text).unwrap();
        let directory = DataDir::open(&config).unwrap();
        let cluster_id = "e29fe65b096f2b8e29c558cfb9845d83".parse().unwrap();
        assert_eq!(directory.identity.cluster_id, cluster_id);
        assert_eq!(directory.identity.node_id, 1);
        assert_eq!(directory.identity.incarnation, INCARNATION);
        assert_eq!(directory.log_begun, log_begun);
        assert_eq!(directory.start_number, 0);
        let incarnations = directory.incarnations().unwrap();
        assert_eq!(incarnations.all(), BTreeMap::from([(2, met(5)), (10, met(10))]));
    }
    fs::write(config.data_dir.join("identity"), IDENTITY_STARTED).unwrap();
    fs::write(config.data_dir.join("peers"), PEERS_STARTED).unwrap();
    let directory = DataDir::open(&config).unwrap();
    assert_eq!((directory.identity.incarnation, directory.log_begun), (INCARNATION, true));
    assert_eq!(directory.start_number, 300);
    let start = Some(Start { number: 300, nonce: [7; 16] });
    let known = BTreeMap::from([(2, StatedIdentity { start, ..met(5) }), (10, met(10))]);
    assert_eq!(directory.incarnations().unwrap().all(), known);
}
