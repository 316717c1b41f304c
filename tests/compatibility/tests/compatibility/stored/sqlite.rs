//! A lone member on SQLite, with its data directory in `data` and its database in `store`.

use std::fs;
use std::path::Path;
use std::process::Output;

use serde_json::Value;
use telegraph_service::testing::{free_address, text};

use crate::site::programs::Programs::{self, New};
use crate::site::programs::printed;
use crate::stored::ledger::copy_without;

/// The records have this name.
const BACKUP: &str = "shop.backup";

/// Starts a build of `examples/sqlite_shop.rs`, and returns its answers to two or more steps.
pub(crate) fn play(root: &Path, programs: Programs, build: &str, steps: &[&str]) -> Vec<Value> {
    serde_json::from_value(printed(&attempt(root, programs, build, steps))).unwrap()
}

/// Works like [`play`], for a start that may fail.
pub(crate) fn attempt(root: &Path, programs: Programs, build: &str, steps: &[&str]) -> Output {
    fs::create_dir_all(root.join("store")).unwrap();
    let address = free_address().to_string();
    programs.run("examples/sqlite_shop", &[&[build, text(root), &address], steps].concat())
}

/// Checks a copy as it is, one that must rebuild its database, and one from the backup.
pub(super) fn check_each_way(original: &Path, check: fn(&Path)) {
    check(copy_without(original, &[]).path());
    check(copy_without(original, &["store"]).path());

    let restored = copy_without(original, &["store", "data"]);
    restore(restored.path());
    check(restored.path());
}

pub(crate) fn back_up(root: &Path, programs: Programs) {
    let data = root.join("data");
    let backup = root.join(BACKUP);
    printed(&programs.run("raft-core", &["--json", "backup", text(&data), text(&backup)]));
}

pub(crate) fn restore(root: &Path) {
    let backup = root.join(BACKUP);
    let data = format!("--data-dir={}", text(&root.join("data")));
    let member = format!("--member=1={}", free_address());
    let arguments = ["--json", "restore", text(&backup), &data, "--node-id=1", &member];
    printed(&New.run("raft-core", &arguments));
}
