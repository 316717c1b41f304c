//! The files of a stopped node's SQLite database.

use std::fs::{self, File};
use std::path::{Path, PathBuf};

use rusqlite::Connection;

use super::program::DATABASE;

/// Returns what `integrity_check` finds, if anything. It works on a copy, so that the node still
/// finds the files unrepaired.
pub(super) fn damage(volume: &Path) -> Option<String> {
    let copy = tempfile::tempdir().unwrap();
    for file in files(volume) {
        fs::copy(&file, copy.path().join(file.file_name().unwrap())).unwrap();
    }

    let db = Connection::open(copy.path().join(DATABASE)).unwrap();
    let found = db.query_row("PRAGMA integrity_check", [], |row| row.get::<_, String>(0));
    Some(found.unwrap_or_else(|error| error.to_string())).filter(|it| it != "ok")
}

/// Removes the database durably, so that no power loss brings back only some of its files.
pub(super) fn remove(volume: &Path) {
    files(volume).for_each(|file| fs::remove_file(file).unwrap());
    File::open(volume).unwrap().sync_all().unwrap();
}

fn files(volume: &Path) -> impl Iterator<Item = PathBuf> {
    let all = ["", "-journal", "-wal", "-shm"].map(|it| volume.join(format!("{DATABASE}{it}")));
    all.into_iter().filter(|file| file.try_exists().unwrap())
}
