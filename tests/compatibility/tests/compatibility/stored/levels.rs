//! A state in which a level has begun, as it can from 0.3.0 on. Its records and its snapshot then
//! keep the highest command version in another place.

use std::path::Path;

use serde_json::json;
use tempfile::TempDir;

use crate::site::programs::Programs::{self, New};
use crate::stored::ledger::copy_without;
use crate::stored::records::check_with_releases;
use crate::stored::sqlite::{attempt, back_up, check_each_way, play};

/// The first is in the snapshot, and the second in the log.
const WRITES: [&str; 2] = [
    "a: INSERT INTO grants VALUES ('alice', 1) RETURNING rowid",
    "b: INSERT INTO grants VALUES ('bob', 1) RETURNING rowid",
];

#[test]
fn a_state_with_a_level_opens_is_replayed_and_is_restored_whole() {
    check_with_releases("levels", &write(New), |root| {
        check_each_way(root, check_answers);

        // The version of the service's commands is still known, so a build that lacks it is
        // refused.
        assert!(!attempt(copy_without(root, &[]).path(), New, "1", &["dump"]).status.success());
    });
}

pub(super) fn write(programs: Programs) -> TempDir {
    let directory = tempfile::tempdir().unwrap();
    let root = directory.path();
    play(root, programs, "2", &["migrate", "level", WRITES[0], "snapshot", WRITES[1]]);
    back_up(root, programs);
    directory
}

fn check_answers(root: &Path) {
    let answers = play(root, New, "2", &[WRITES[1], WRITES[0]]);
    assert_eq!(answers, [json!(["[Integer(2)]"]), json!(["[Integer(1)]"])]);
}
