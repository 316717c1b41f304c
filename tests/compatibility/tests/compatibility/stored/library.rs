//! Files that an application writes through the library from 0.1.3 on: an import, and the record of
//! `assert_replay`.

use std::fs;
use std::path::Path;

use raft_core::error::StartError;
use raft_core::membership::Member;
use raft_core::offline::restore::{Restore, restore};
use raft_core::{Context, Node, StateMachine};
use serde::{Deserialize, Serialize};
use telegraph_service::testing::{PATIENCE, free_address, shown, text};
use tempfile::TempDir;
use tokio::runtime::Runtime;

use crate::site::programs::Programs::{self, New};
use crate::stored::records::{Records, check_with_releases, for_each_release_with};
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

/// The commits of 0.1.3 and 0.1.4. No earlier release has recorded an import.
const ACCEPTING_RENAMES: [&str; 2] = ["cbcf5e5", "3a017b9"];

/// The state of the import, whose field was called `holders`. Each number is another build.
#[derive(Clone, Default, Serialize, Deserialize)]
struct Renamed<const BUILD: u8> {
    buyers: Vec<String>,
}

#[derive(Serialize, Deserialize)]
enum Reply {
    Place(usize),
}

impl<const BUILD: u8> StateMachine for Renamed<BUILD> {
    type Command = ();
    type Reply = Reply;

    fn apply(&mut self, (): (), _: &Context) -> Reply {
        Reply::Place(0)
    }
}

/// Restores the import, unless that is done, and returns its names.
async fn buyers<const BUILD: u8>(root: &Path) -> Result<Vec<String>, StartError> {
    let address = free_address();
    let data_dir = root.join("data");
    let members = vec![Member::new(1, address.to_string())];
    let builder = Node::builder(1).data_dir(&data_dir).members(members.clone()).listen(address);
    if !data_dir.exists() {
        let wanted = Restore { data_dir, node_id: 1, members, attempt: 0 };
        restore(&root.join("import.backup"), &wanted).unwrap();
    }

    let node = Box::pin(builder.allow_plaintext().start::<Renamed<BUILD>>()).await?;
    let buyers = node.read(PATIENCE, |state| state.buyers.clone()).await.unwrap().value;
    node.shutdown().await.unwrap();
    Ok(buyers)
}

#[test]
fn only_the_backups_and_snapshots_of_releases_that_accepted_renames_open_under_other_names() {
    let runtime = Runtime::new().unwrap();
    let check_refusal = |root: TempDir| {
        let found = runtime.block_on(buyers::<1>(root.path()));
        assert!(matches!(found, Err(StartError::Schema(_))), "{found:?}");
    };
    check_refusal(write(New));
    for_each_release_with("library", |records| {
        if !ACCEPTING_RENAMES.contains(&records.release()) {
            check_refusal(records.unpack("library"));
        }
    });

    let root = Records::of(ACCEPTING_RENAMES[1]).unpack("library");
    assert_eq!(runtime.block_on(buyers::<1>(root.path())).unwrap(), ["alice", "bob"]);
    assert_eq!(runtime.block_on(buyers::<2>(root.path())).unwrap(), ["alice", "bob"]);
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
