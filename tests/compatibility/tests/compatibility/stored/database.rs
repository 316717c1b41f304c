//! What a `Database` stores from 0.2.0 on: statements with each kind of parameter, their replies,
//! and the hashes that bind them to their keys. From 0.3.0 on, it also stores closures, turns and
//! statistics. Its snapshot has them, and so does the log.

use std::fs;
use std::path::Path;

use serde_json::Value;
use telegraph_service::testing::{free_address, text};
use tempfile::TempDir;

use crate::site::programs::Programs::{self, New};
use crate::site::programs::printed;
use crate::stored::records::check_with_releases;
use crate::stored::sqlite::{back_up, check_each_way};

/// The actions of `examples/library_files.rs`, which also name the records.
pub(super) const STATEMENTS: &str = "database";
pub(super) const CLOSURES: &str = "closures";

#[test]
fn statements_and_their_replies_open_are_replayed_and_are_restored_whole() {
    let check = |root: &Path| check_each_way(root, |copy| check_answers(copy, STATEMENTS));
    check_with_releases(STATEMENTS, &write(New, STATEMENTS), check);
}

#[test]
fn closures_turns_and_statistics_open_are_replayed_and_are_restored_whole() {
    let check = |root: &Path| check_each_way(root, |copy| check_answers(copy, CLOSURES));
    check_with_releases(CLOSURES, &write(New, CLOSURES), check);
}

/// Makes the writes, and saves their outcomes and the rows in `answers.json`.
pub(super) fn write(programs: Programs, action: &str) -> TempDir {
    let directory = tempfile::tempdir().unwrap();
    let root = directory.path();
    fs::write(root.join("answers.json"), format!("{:#}", run(root, programs, action))).unwrap();
    back_up(root, programs);
    directory
}

/// Each repeated write must get its first outcome, and change nothing.
fn check_answers(root: &Path, action: &str) {
    let file = fs::read(root.join("answers.json")).unwrap();
    assert_eq!(run(root, New, action), serde_json::from_slice::<Value>(&file).unwrap());
}

fn run(root: &Path, programs: Programs, action: &str) -> Value {
    fs::create_dir_all(root.join("store")).unwrap();
    let address = free_address().to_string();
    printed(&programs.run("examples/library_files", &[action, text(root), &address]))
}
