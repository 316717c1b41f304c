//! The recorded data has the formats and the parts that it stands for.

use std::fs::{self, File};
use std::io::Read as _;
use std::path::Path;

use raft_core::offline::log::{Carries, LogItem, dump_log};
use raft_core::offline::snapshot::{snapshot_files, verify_snapshot};
use redb::{Database, ReadableDatabase as _, ReadableTable as _, TableDefinition};
use telegraph_service::testing::machine;

use crate::stored::members::Kind;
use crate::stored::records::for_each_release;

pub(super) const LOG: &[u8] = b"TGWALSEG";

/// Versions of log, snapshot, backup, account commands, message store and profile.
const STATED: [(&str, [u32; 6]); 7] = [
    ("25291cc", [1, 1, 1, 1, 1, 1]),
    ("9dc68c5", [2, 1, 1, 4, 3, 1]),
    ("4261216", [2, 1, 1, 5, 3, 1]),
    ("c4f9646", [2, 1, 1, 5, 3, 1]),
    ("ef5b0b6", [2, 1, 1, 5, 3, 1]),
    ("cbcf5e5", [2, 1, 1, 5, 3, 1]),
    ("fc74c71", [2, 1, 1, 5, 3, 1]),
];

#[test]
fn the_data_has_a_log_behind_a_snapshot_and_the_stated_versions() {
    for_each_release(|records| {
        let mut log = None;
        for kind in [Kind::Typed, Kind::Kv, Kind::Recycled, Kind::Packed, Kind::Tables] {
            if records.archive(kind.name()).exists() {
                let root = records.unpack(kind.name());
                for id in kind.ids() {
                    let commands = behind_snapshot(&root.path().join(format!("{id}/raft")));
                    assert!(commands.len() >= 6, "{} {id}: {commands:?}", kind.name());
                    // A pack is version 2. From 0.1.3 on, so is the command of the queue's timer.
                    if kind != Kind::Tables {
                        assert_eq!(commands.contains(&2), kind == Kind::Packed);
                    }
                }
                log = log.max(newest_version(root.path(), LOG));
            }
        }
        let root = records.unpack("messenger");
        let of_managers = |root: &Path| behind_snapshot(&machine(root, "manager-3").join("data"));
        let mut commands = of_managers(root.path());
        if records.archive("keys").exists() {
            commands.extend(of_managers(records.unpack("keys").path()));
        }
        let newest = *commands.iter().max().unwrap();
        // A cluster with a key log writes a recovery as version 5, and no longer as 3.
        let mut written = (1..=newest).filter(|version| *version != 3 || newest < 5);
        assert!(written.all(|version| commands.contains(&version)), "{commands:?}");
        let profile = machine(root.path(), "bob").join("profile");
        let settings = fs::read_to_string(profile.join("profile.toml")).unwrap();
        let found = [
            log.unwrap(),
            newest_version(root.path(), b"RAFTSNAP").unwrap(),
            newest_version(root.path(), b"RAFTBKUP").unwrap(),
            newest,
            store_version(&profile.join("messages.redb")),
            settings.parse::<toml::Table>().unwrap()["version"].clone().try_into().unwrap(),
        ];
        if let Some((_, stated)) = STATED.iter().find(|(name, _)| *name == records.release()) {
            assert_eq!(found, *stated);
        }
    });
}

/// Returns the highest version among the files below `path` that begin with `magic`.
pub(super) fn newest_version(path: &Path, magic: &[u8]) -> Option<u32> {
    if let Ok(entries) = fs::read_dir(path) {
        return entries.filter_map(|entry| newest_version(&entry.unwrap().path(), magic)).max();
    }
    let mut head = [0; 12];
    File::open(path).ok()?.read_exact(&mut head).ok()?;
    Some(u32::from_le_bytes(head.strip_prefix(magic)?.try_into().unwrap()))
}

/// Returns the versions of the commands that are in the log and in no snapshot.
fn behind_snapshot(data: &Path) -> Vec<u32> {
    let snapshots = snapshot_files(data).unwrap();
    let ends = snapshots.iter().map(|file| verify_snapshot(file).unwrap().last.index);
    let end = ends.max().expect("a snapshot");
    let mut versions = Vec::new();
    let read = dump_log(data, &mut |_, _, item| {
        if let LogItem::Entry { position, carries: Carries::Command { version, .. }, .. } = item
            && position.index > end
        {
            versions.push(version);
        }
    });
    read.unwrap();
    versions
}

/// Returns whether the tables of a stopped member are in strict mode. Opens only a copy.
pub(super) fn is_strict(data: &Path) -> bool {
    let copy = tempfile::NamedTempFile::new().unwrap();
    fs::copy(data.join("tables.redb"), &copy).unwrap();
    let database = Database::open(&copy).unwrap();
    let about = TableDefinition::<&[u8], &[u8]>::new("about");
    let about = database.begin_read().unwrap().open_table(about).unwrap();
    about.get(&b"head 2"[..]).unwrap().is_some()
}

fn store_version(file: &Path) -> u32 {
    let database = Database::open(file).unwrap();
    let meta = TableDefinition::<&[u8], &[u8]>::new("meta");
    let meta = database.begin_read().unwrap().open_table(meta).unwrap();
    u32::from_be_bytes(meta.get(&b"format"[..]).unwrap().unwrap().value().try_into().unwrap())
}
