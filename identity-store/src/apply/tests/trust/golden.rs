//! Pins the commands of version 5, and the records that they leave. Never change a line of
//! `golden.txt`.

use prost::Message as _;
use raft_core::state_machine::OnDiskStateMachine as _;
use telegraph_proto::identity::KeyLogRecord;

use super::*;
use crate::store::IdentityStore;
use crate::tables::digest::digest;

/// Returns a story with each kind of command and of record.
fn story() -> Story {
    let ((mut story, alice), bob) = (Story::upgraded(), Person::named("bob"));
    story.takes(TrustCommand::SetRoster(b"roster".into()));
    story.takes(recover(&alice, "code", 1, "next"));
    story.takes(change(&alice, &successor(1), "next"));
    story.takes(delete(&successor(1), 2));
    story.takes(register(&bob));
    story.takes(erase(&bob, "code", 2));
    story
}

#[test]
fn commands_and_records_are_what_they_always_were() {
    let (story, mut forms) = (story(), String::new());
    let commands = story.entries.iter().filter(|it| it.version == 5);
    for (name, entry) in ["fill", "roster", "recover", "change-key", "erase"].iter().zip(commands) {
        forms += &format!("command {name}: {}\n", hex::encode(&entry.payload));
    }
    for (key, value) in story.state.range(vec![keys::ACCOUNT]..vec![keys::USERNAME]) {
        forms += &format!("record {}: {}\n", hex::encode(key), hex::encode(value));
    }
    let filling = KeyLogRecord { size: 1024, cursor: vec![0xac; 32], is_filled: false };
    forms += &format!("value filling: {}\n", hex::encode(filling.encode_to_vec()));
    let path = concat!(env!("CARGO_MANIFEST_DIR"), "/src/apply/tests/trust/golden.txt");
    assert!(forms == std::fs::read_to_string(path).unwrap(), "the forms are now:\n{forms}");
}

#[test]
fn a_handover_with_any_altered_byte_is_refused() {
    let new = successor(1);
    let stored = story().state.remove(&keys::handovers(&new.id())).unwrap();
    let verified = |bytes: &[u8]| {
        Handover::verify_chain(bytes, &CLUSTER, &new.username(), &new.id()).map_or(0, |it| it.len())
    };
    assert_eq!(verified(&stored), 1);
    for at in 0..stored.len() {
        let mut altered = stored.clone();
        altered[at] ^= 1 << (at % 8);
        assert_eq!([verified(&altered), verified(&stored[..at])], [0, 0], "byte {at}");
    }
}

#[test]
fn the_records_outlive_a_restart_and_a_restore_on_disk() {
    let (story, dir, mut image) = (story(), tempfile::tempdir().unwrap(), Vec::new());
    let open = || IdentityStore::open(dir.path(), CLUSTER).unwrap();
    open().0.apply(&story.entries, &|_| Vec::new()).unwrap();
    let (mut store, reader) = open();
    store.snapshot().unwrap()(&mut image).unwrap();
    store.restore(&mut &*image, &[]).unwrap();
    assert_eq!(reader.digest().unwrap(), digest(&story.state).unwrap());
    let page = reader.key_log(0, 9).unwrap().unwrap();
    assert_eq!((page.entries, page.replacements, reader.rebuilds()), (story.log(), 1, 0));
}
