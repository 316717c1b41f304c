//! Files that an application writes through the library from 0.1.3 on: an import, and the record of
//! `assert_replay`.

use std::fs;
use std::path::Path;

use telegraph_service::testing::{shown, text};
use tempfile::TempDir;

use crate::site::programs::Programs::{self, New};
use crate::stored::records::check_with_releases;
use crate::stored::retries::check_restore;

#[test]
fn an_import_is_restored_and_a_recorded_replay_passes() {
    check_with_releases("library", &write(New), |root| {
        // Only with this mark in the snapshot's id may a restored node replace the import's source.
        let import = fs::read(root.join("import.backup")).unwrap();
        assert!(String::from_utf8_lossy(&import).contains("imported-"));
        check_restore(root, "~/import.backup");

        let replay = root.join("replay.txt");
        let recorded = fs::read_to_string(&replay).unwrap();
        run(New, "replay", &replay);
        assert_eq!(fs::read_to_string(&replay).unwrap(), recorded);
    });
}

pub(super) fn write(programs: Programs) -> TempDir {
    let root = tempfile::tempdir().unwrap();
    run(programs, "import", &root.path().join("import.backup"));
    run(programs, "replay", &root.path().join("replay.txt"));
    root
}

fn run(programs: Programs, action: &str, file: &Path) {
    let output = programs.run("examples/library_files", &[action, text(file)]);
    assert!(output.status.success(), "{}", shown(&output));
}
