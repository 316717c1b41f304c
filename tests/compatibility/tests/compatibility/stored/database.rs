//! What a `Database` stores from 0.2.0 on: statements with each kind of parameter, their replies,
//! and the hashes that bind them to their keys. Its snapshot has them, and so does the log.

use std::fs;
use std::path::Path;

use serde_json::Value;
use telegraph_service::testing::{free_address, text};
use tempfile::TempDir;

use crate::site::programs::Programs::{self, New};
use crate::site::programs::printed;
use crate::stored::records::check_with_releases;
use crate::stored::sqlite::{back_up, check_each_way};

#[test]
fn statements_and_their_replies_open_are_replayed_and_are_restored_whole() {
    check_with_releases("database", &write(New), |root| check_each_way(root, check_answers));
}

/// Runs the statements, and saves their outcomes and the rows in `answers.json`.
pub(super) fn write(programs: Programs) -> TempDir {
    let directory = tempfile::tempdir().unwrap();
    let root = directory.path();
    fs::write(root.join("answers.json"), format!("{:#}", run(root, programs))).unwrap();
    back_up(root, programs);
    directory
}

/// Each repeated statement must get its first outcome, and change nothing.
fn check_answers(root: &Path) {
    let file = fs::read(root.join("answers.json")).unwrap();
    assert_eq!(run(root, New), serde_json::from_slice::<Value>(&file).unwrap());
}

fn run(root: &Path, programs: Programs) -> Value {
    fs::create_dir_all(root.join("store")).unwrap();
    let address = free_address().to_string();
    printed(&programs.run("examples/library_files", &["database", text(root), &address]))
}
