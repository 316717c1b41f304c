//! The end of the way back to 0.1.4, on SQLite. The release serves all that the present code has
//! written, until that runs a migration. From then on, it refuses the data and leaves it whole.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};

use rusqlite::Connection;
use serde_json::Value;
use sha2::{Digest as _, Sha256};
use telegraph_service::testing::shown;

use crate::site::programs::Programs::{New, Old};
use crate::stored::ledger::copy_without;
use crate::stored::sqlite::{attempt, play};

/// The builds of the service without the migration, and with it.
const BEFORE: &str = "3";
const AFTER: &str = "4";

/// What the release says about data that it cannot read.
const REASONS: [&str; 2] = ["with a newer program", "the types differ from the stored data"];

/// Writes that get another rowid if they are applied twice.
const GRANTS: [&str; 3] = [
    "a: INSERT INTO grants VALUES ('alice', 2) RETURNING rowid",
    "b: INSERT INTO grants VALUES ('bob', 2) RETURNING rowid",
    "c: INSERT INTO grants VALUES ('carol', 2) RETURNING rowid",
];

#[test]
#[ignore = "needs a release: mixed.sh"]
fn a_rollback_works_until_a_migration_runs() {
    let directory = tempfile::tempdir().unwrap();
    let root = directory.path();
    play(root, Old, BEFORE, &["migrate", GRANTS[0]]);
    let written = play(root, New, BEFORE, &[GRANTS[1], "dump", "die"]);

    roll_back(root, &written);
    migrate_and_check_refusals(root);
}

#[test]
#[ignore = "needs a release: mixed.sh"]
fn a_rollback_works_after_a_flood_of_keys_and_a_snapshot_until_a_migration_runs() {
    let directory = tempfile::tempdir().unwrap();
    let root = directory.path();
    play(root, Old, BEFORE, &["migrate", GRANTS[0]]);
    let written = play(root, New, BEFORE, &["flood", GRANTS[1], "dump", "keys", "snapshot"]);
    assert_eq!(written[3]["is_grown"], true);

    roll_back(root, &written[1..3]);
    assert_eq!(play(root, Old, BEFORE, &[GRANTS[2], "keys"])[1]["is_grown"], true);
    migrate_and_check_refusals(root);
}

#[test]
#[ignore = "needs a release: mixed.sh"]
fn the_release_refuses_a_database_that_the_present_code_has_created() {
    let root = tempfile::tempdir().unwrap();
    let dump = play(root.path(), New, AFTER, &["migrate", GRANTS[0], "dump"]).remove(2);
    check_untouched(root.path(), &dump);
}

/// The release must repeat the present code's answers to the second write and to a dump, also if it
/// has to rebuild the database. The present code then does the same for the release.
fn roll_back(root: &Path, written: &[Value]) {
    let rebuilt = copy_without(root, &["store"]);
    assert_eq!(play(rebuilt.path(), Old, BEFORE, &[GRANTS[1], "dump"]), written);
    assert_eq!(play(root, Old, BEFORE, &[GRANTS[1], "dump"]), written);

    let later = play(root, Old, BEFORE, &[GRANTS[2], "dump", "die"]);
    assert_eq!(later[0][0], "[Integer(3)]");
    assert_eq!(play(root, New, BEFORE, &[GRANTS[2], "dump"]), later);
}

/// Checks the data while the migration is only in the log, and again once it is in a snapshot.
fn migrate_and_check_refusals(root: &Path) {
    let unmigrated = copy_without(root, &["data"]);
    for steps in [["migrate", "dump", "die"], ["migrate", "dump", "snapshot"]] {
        let dump = play(root, New, AFTER, &steps).remove(1);
        check_untouched(copy_without(root, &[]).path(), &dump);

        // Without the database, only the log or the snapshot can stop the release.
        let rebuilt = copy_without(root, &["store"]);
        refusals(rebuilt.path());
        check_whole(rebuilt.path(), &dump);

        // A power loss can take the migration from the database, but not from the log.
        let behind = copy_without(root, &["store"]);
        let store = copy_without(unmigrated.path(), &[]);
        fs::rename(store.path().join("store"), behind.path().join("store")).unwrap();
        refusals(behind.path());
        check_whole(behind.path(), &dump);
    }
}

/// The release must refuse a migrated database before it changes any file.
fn check_untouched(root: &Path, dump: &Value) {
    let before = checksums(root);
    for refusal in refusals(root) {
        assert!(refusal.contains("the database has format 2"), "{refusal}");
    }
    assert_eq!(checksums(root), before);
    check_whole(root, dump);
}

/// Returns why the release answers no read, whether or not its build has the migration.
fn refusals(root: &Path) -> [String; 2] {
    [AFTER, BEFORE].map(|build| {
        let output = attempt(root, Old, build, &["dump"]);
        let refusal = shown(&output);
        let has_reason = REASONS.iter().any(|reason| refusal.contains(reason));
        assert!(!output.status.success() && has_reason, "build {build} of the release: {refusal}");
        refusal
    })
}

/// The present code must take a write, and have all rows.
fn check_whole(root: &Path, dump: &Value) {
    assert_eq!(play(root, New, AFTER, &["migrate", "dump"])[1], *dump);
}

/// Returns the checksum of each file. SQLite moves its WAL into the database when any program
/// closes that, so these are taken from a copy in which that has happened.
fn checksums(root: &Path) -> BTreeMap<PathBuf, String> {
    let copy = copy_without(root, &[]);
    let db = Connection::open(copy.path().join("store/shop.db")).unwrap();
    let verdict: String = db.query_row("PRAGMA integrity_check", [], |row| row.get(0)).unwrap();
    assert_eq!(verdict, "ok");
    drop(db);

    let mut checksums = BTreeMap::new();
    let mut paths = vec![copy.path().to_owned()];
    while let Some(path) = paths.pop() {
        if path.is_dir() {
            paths.extend(fs::read_dir(&path).unwrap().map(|it| it.unwrap().path()));
        } else {
            let checksum = hex::encode(Sha256::digest(fs::read(&path).unwrap()));
            checksums.insert(path.strip_prefix(copy.path()).unwrap().to_owned(), checksum);
        }
    }
    checksums
}
