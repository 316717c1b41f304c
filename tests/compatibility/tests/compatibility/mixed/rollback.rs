//! The end of the way back to 0.2.0, on SQLite. The release serves the data until a level
//! begins, as it does with the first write once all members are upgraded. From then on, it refuses
//! the data and leaves it whole.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};

use raft_core::offline::log::verify_log;
use rusqlite::Connection;
use serde_json::Value;
use sha2::{Digest as _, Sha256};
use telegraph_service::testing::shown;

use crate::site::programs::Programs::{New, Old};
use crate::stored::ledger::copy_without;
use crate::stored::sqlite::{attempt, back_up, play, restore};

/// The build of the service, which no step changes.
const BUILD: &str = "3";

/// Writes that get another rowid if they are applied twice.
const GRANTS: [&str; 3] = [
    "a: INSERT INTO grants VALUES ('alice', 2) RETURNING rowid",
    "b: INSERT INTO grants VALUES ('bob', 2) RETURNING rowid",
    "c: INSERT INTO grants VALUES ('carol', 2) RETURNING rowid",
];

#[test]
#[ignore = "needs a release: mixed.sh"]
fn a_rollback_works_until_a_level_begins() {
    let directory = tempfile::tempdir().unwrap();
    let root = directory.path();
    let written = play(root, Old, BUILD, &["migrate", GRANTS[0], GRANTS[1], "dump"]);
    assert_eq!(play(root, New, BUILD, &["snapshot", "dump", "die"])[1], written[3]);

    roll_back(root, &written[2..]);
    begin_level_and_check_refusals(root);
}

/// The release must repeat its answers to the second write and to a dump, also if it has to rebuild
/// the database. The present code then repeats the release's answers to a further write.
fn roll_back(root: &Path, written: &[Value]) {
    let rebuilt = copy_without(root, &["store"]);
    assert_eq!(play(rebuilt.path(), Old, BUILD, &[GRANTS[1], "dump"]), written);
    assert_eq!(play(root, Old, BUILD, &[GRANTS[1], "dump"]), written);

    let later = play(root, Old, BUILD, &[GRANTS[2], "dump", "die"]);
    assert_eq!(later[0][0], "[Integer(3)]");
    let upgraded = copy_without(root, &[]);
    assert_eq!(play(upgraded.path(), New, BUILD, &[GRANTS[2], "dump"]), later);
}

/// Checks the data while the level is only in the log, and again once it is in a snapshot.
fn begin_level_and_check_refusals(root: &Path) {
    let earlier = copy_without(root, &["data"]);
    for steps in [["level", "dump", "die"], ["level", "dump", "snapshot"]] {
        let dump = play(root, New, BUILD, &steps).remove(1);

        let whole = copy_without(root, &[]);
        let before = checksums(whole.path());
        check_refusal(whole.path());
        assert_eq!(checksums(whole.path()), before);
        check_whole(whole.path(), &dump);

        // Without the database, only the log or the snapshot can stop the release.
        let rebuilt = copy_without(root, &["store"]);
        check_refusal(rebuilt.path());
        check_whole(rebuilt.path(), &dump);

        // A power loss can take the level from the database, but not from the log.
        let behind = copy_without(root, &["store"]);
        let store = copy_without(earlier.path(), &[]);
        fs::rename(store.path().join("store"), behind.path().join("store")).unwrap();
        check_refusal(behind.path());
        check_whole(behind.path(), &dump);

        // The release's tools drop the fields that they do not know, but never the level.
        let copied = copy_without(root, &[]);
        back_up(copied.path(), Old);
        let restored = copy_without(copied.path(), &["data", "store"]);
        restore(restored.path());
        check_refusal(restored.path());
        check_whole(restored.path(), &dump);
    }
}

/// The release must answer no read. If it meets the level only after its start, its node halts, and
/// only the log output has the cause.
fn check_refusal(root: &Path) {
    let output = attempt(root, Old, BUILD, &["dump"]);
    let refusal = shown(&output);
    let is_refused = ["with a newer program", "was halted"].iter().any(|it| refusal.contains(it));
    assert!(!output.status.success() && is_refused, "{refusal}");
}

/// The present code must take a write, and have all rows.
fn check_whole(root: &Path, dump: &Value) {
    assert_eq!(play(root, New, BUILD, &["migrate", "dump"])[1], *dump);
}

/// Returns the checksum of the database and of each snapshot, and the log's end. SQLite moves
/// its WAL into the database when any program closes that, so these are taken from a copy in which
/// that has happened.
fn checksums(root: &Path) -> BTreeMap<PathBuf, String> {
    let copy = copy_without(root, &[]);
    let db = Connection::open(copy.path().join("store/shop.db")).unwrap();
    let verdict: String = db.query_row("PRAGMA integrity_check", [], |row| row.get(0)).unwrap();
    assert_eq!(verdict, "ok");
    drop(db);

    let mut checksums = BTreeMap::new();
    for folder in ["store", "data/snapshots"] {
        for file in fs::read_dir(copy.path().join(folder)).unwrap() {
            let path = file.unwrap().path();
            let checksum = hex::encode(Sha256::digest(fs::read(&path).unwrap()));
            checksums.insert(path.strip_prefix(copy.path()).unwrap().to_owned(), checksum);
        }
    }

    // Any start adds a record of its own to the log's file, but no entry.
    let last = verify_log(&copy.path().join("data")).unwrap().last.unwrap();
    checksums.insert("data/log".into(), last.to_string());
    checksums
}
