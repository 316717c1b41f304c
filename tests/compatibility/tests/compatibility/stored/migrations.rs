//! An SQLite database that has had five migrations: three before its snapshot, and two in the log
//! behind that. In the record of 0.1.4, the last one has also failed once, before a correction of
//! the data. From 0.2.0 on, the log has them as scripts, and the database and its snapshot have
//! their hashes.

use std::fs;
use std::path::Path;

use serde_json::Value;
use tempfile::TempDir;

use crate::site::programs::Programs::{self, New};
use crate::stored::records::check_with_releases;
use crate::stored::sqlite::{back_up, check_each_way, play};

/// Each start of the service, with its build and the steps of `examples/sqlite_shop.rs`.
const STORY: [(&str, &[&str]); 5] = [
    (
        "1",
        &[
            "migrate",
            "a: INSERT INTO items (name, price) VALUES ('green tea', 2.5), ('café ñ', 0.1 + 0.2)",
            "b: INSERT INTO grants VALUES ('alice', 1), ('bob', 2) RETURNING rowid",
            "c: INSERT INTO grants VALUES ('nobody', 9)",
        ],
    ),
    (
        "2",
        &[
            "migrate",
            "d: INSERT INTO items (name, token) VALUES ('sold', randomblob(4)) RETURNING id, token",
            "e: DELETE FROM items WHERE name = 'sold'",
        ],
    ),
    (
        "3",
        &[
            "migrate",
            "f: INSERT INTO stock VALUES ('top', 9223372036854775807), ('', NULL)",
            "snapshot",
            "g: INSERT INTO items (name, price) VALUES ('black tea', 4) RETURNING id",
        ],
    ),
    (
        "4",
        &[
            "migrate",
            "h: INSERT INTO items (name) VALUES ('black tea') RETURNING id",
            "i: UPDATE items SET name = 'white tea' WHERE id = 5 RETURNING name",
        ],
    ),
    (
        "5",
        &[
            "migrate",
            "j: INSERT INTO items (name) VALUES ('black tea')",
            "k: UPDATE stock SET count = abs(random() % 99) WHERE shelf = '' RETURNING count",
            "dump",
            "history",
            "die",
        ],
    ),
];

#[test]
fn a_migrated_database_opens_is_replayed_and_is_restored_whole() {
    check_with_releases("migrations", &write(New), |root| check_each_way(root, check_answers));
}

/// Plays the story, and saves the answers to its writes and reads in `answers.json`.
pub(super) fn write(programs: Programs) -> TempDir {
    let directory = tempfile::tempdir().unwrap();
    let root = directory.path();

    let mut answers = Vec::new();
    for (build, steps) in STORY {
        let printed = play(root, programs, build, steps);
        answers.extend(steps.iter().zip(printed));
    }

    answers.retain(|(step, _)| !["migrate", "snapshot"].contains(step));
    fs::write(root.join("answers.json"), serde_json::to_string_pretty(&answers).unwrap()).unwrap();

    back_up(root, programs);
    directory
}

/// Each repeated write must get its first reply and change nothing, and a new one must be applied.
fn check_answers(root: &Path) {
    let file = fs::read(root.join("answers.json")).unwrap();
    let answers: Vec<(String, Value)> = serde_json::from_slice(&file).unwrap();
    let (mut steps, mut expected): (Vec<&str>, Vec<Value>) =
        answers.iter().map(|(step, answer)| (step.as_str(), answer.clone())).unzip();

    steps.push("new: INSERT INTO items (name) VALUES ('mate') RETURNING id");
    expected.push(["[Integer(6)]"].into());
    assert_eq!(play(root, New, "5", &steps), expected);
}
