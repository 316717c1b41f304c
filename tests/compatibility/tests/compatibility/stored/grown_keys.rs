//! A backup whose table of idempotency keys has grown, as it does from 0.2.0 on. Only its size
//! tells it from a table that an operator has set, which would never shrink again.

use std::fs;

use serde_json::json;
use tempfile::TempDir;

use crate::site::programs::Programs::{self, New};
use crate::stored::ledger::copy_without;
use crate::stored::records::check_with_releases;
use crate::stored::sqlite::{back_up, play, restore};

/// The first key is in the snapshot, and the second in the log. Both are beyond the default room.
const WRITES: [&str; 3] = [
    "a: INSERT INTO grants VALUES ('alice', 1) RETURNING rowid",
    "b: INSERT INTO grants VALUES ('bob', 1) RETURNING rowid",
    "c: INSERT INTO grants VALUES ('carol', 1) RETURNING rowid",
];

#[test]
#[ignore = "proposes 132,000 commands: .ci/run stored-data"]
fn a_grown_table_keeps_its_keys_and_still_sizes_itself() {
    check_with_releases("grown-keys", &write(New), |original| {
        let root = copy_without(original, &[]);
        restore(root.path());

        let answers = play(root.path(), New, "1", &[WRITES[2], WRITES[1], WRITES[0], "keys"]);
        let [first, second, third] = [1, 2, 3].map(|it| json!([format!("[Integer({it})]")]));
        assert_eq!(answers, [third, second, first, json!({ "is_grown": true, "is_set": false })]);
    });
}

/// Keeps only the backup, because the log of a flood would make a large record.
pub(super) fn write(programs: Programs) -> TempDir {
    let directory = tempfile::tempdir().unwrap();
    let root = directory.path();
    play(root, programs, "1", &["migrate", "flood", WRITES[0], "snapshot", WRITES[1]]);

    back_up(root, programs);
    for folder in ["data", "store"] {
        fs::remove_dir_all(root.join(folder)).unwrap();
    }
    directory
}
