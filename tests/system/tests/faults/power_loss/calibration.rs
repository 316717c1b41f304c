//! Proof of the tool: it keeps what was synced, and loses what was not.

use std::collections::BTreeSet;
use std::fs::{self, File};
use std::os::unix::fs::FileExt as _;
use std::path::Path;

use raft_core_base::disk::sim::Crash;

use super::mount::Mount;

fn sync(path: &Path) {
    File::open(path).unwrap().sync_all().unwrap();
}

#[test]
#[ignore = "needs FUSE"]
fn contents_and_names_are_lost_unless_each_was_synced() {
    let root = tempfile::tempdir().unwrap();
    let (mount, at) = (Mount::new(root.path(), 1), |name| root.path().join(name));
    fs::write(at("synced"), "text").unwrap();
    fs::write(at("unsynced"), "text").unwrap();
    sync(&at("synced"));
    sync(root.path());
    fs::rename(at("synced"), at("renamed")).unwrap();
    fs::create_dir(at("directory")).unwrap();
    fs::write(at("directory/file"), "text").unwrap();
    sync(&at("directory/file"));
    sync(&at("directory"));
    let contents = || {
        let names = ["synced", "unsynced", "renamed", "directory/file"];
        names.map(|name| fs::read_to_string(at(name)).unwrap_or("missing".into()))
    };
    mount.volume().restart(Crash::Process);
    assert_eq!(contents(), ["missing", "text", "text", "text"]);
    mount.volume().restart(Crash::PowerNothing);
    assert_eq!(contents(), ["text", "", "missing", "missing"]);
}

#[test]
#[ignore = "needs FUSE"]
fn every_subset_of_unsynced_sectors_and_names_survives_some_power_loss() {
    let root = tempfile::tempdir().unwrap();
    let (mount, file) = (Mount::new(root.path(), 1), root.path().join("file"));
    let mut outcomes = BTreeSet::new();
    for round in 0..200 {
        let names = ["one", "two"].map(|name| root.path().join(format!("{name}-{round}")));
        fs::write(&file, [0; 1024]).unwrap();
        sync(&file);
        sync(root.path());
        File::options().write(true).open(&file).unwrap().write_all_at(&[1; 1024], 0).unwrap();
        names.iter().for_each(|name| fs::write(name, "").unwrap());
        mount.volume().restart(Crash::PowerTorn);
        outcomes.insert((fs::read(&file).unwrap(), names.map(|name| name.exists())));
    }
    assert_eq!(outcomes.len(), 16);
}

/// sled 0.34.7 flushes with `sync_file_range`, which makes no data durable (sync_file_range(2),
/// "Warning"). A real disk often keeps that data; this one keeps only what was promised.
#[test]
#[ignore = "needs FUSE"]
fn a_flush_of_sled_survives_a_kill_and_not_a_power_loss() {
    for (crash, survives) in [(Crash::Process, true), (Crash::PowerNothing, false)] {
        let (root, copy) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
        let mount = Mount::new(root.path(), 1);
        let open = |at: &Path| sled::Config::new().path(at).flush_every_ms(None).open().unwrap();
        let store = open(root.path());
        store.insert("synced", "").unwrap();
        store.flush().unwrap();
        fs::read_dir(root.path()).unwrap().for_each(|entry| sync(&entry.unwrap().path()));
        sync(root.path());
        store.insert("flushed", "").unwrap();
        store.flush().unwrap();
        mount.volume().restart(crash);
        // The first instance still holds its lock.
        for name in ["conf", "db"] {
            fs::copy(root.path().join(name), copy.path().join(name)).unwrap();
        }
        let left = open(copy.path());
        assert!(left.contains_key("synced").unwrap());
        assert_eq!(left.contains_key("flushed").unwrap(), survives, "{crash:?}");
    }
}
