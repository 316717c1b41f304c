//! Sessions expire on time, whatever the writer remembers of earlier batches.

use super::*;

/// Advances log time and returns the number of sessions. Those of [`inhabited`] expire at 64, 65
/// and 66 seconds.
fn sessions_at(store: &mut IdentityStore, reader: &IdentityReader, unix_ms: u64) -> u64 {
    store.apply(&[entry(unix_ms, unix_ms, Bytes::new())], &|_| Vec::new()).unwrap();
    reader.counts().unwrap().sessions
}

#[test]
fn sessions_expire_on_time_across_a_compaction_and_a_restart() {
    let (dir, mut store, reader) = inhabited();
    assert_eq!(sessions_at(&mut store, &reader, 63_999), 3);
    assert_eq!(store.view.remembered().next_expiry_unix_ms, 64_000);
    assert_eq!(sessions_at(&mut store, &reader, 64_000), 2);
    reader.compact(|| true).unwrap();
    assert_eq!(sessions_at(&mut store, &reader, 64_999), 2);
    assert_eq!(sessions_at(&mut store, &reader, 65_000), 1);
    drop(store);
    let (mut store, reader) = open(dir.path());
    assert_eq!(reader.rebuilds(), 0, "the checksum is right");
    assert_eq!(sessions_at(&mut store, &reader, 65_999), 1);
    assert_eq!(sessions_at(&mut store, &reader, 66_000), 0);
}

#[test]
fn a_restore_forgets_the_times_of_the_replaced_state() {
    let (_dir, mut store, reader) = inhabited();
    let image = image_of(&mut store);
    assert_eq!(sessions_at(&mut store, &reader, 70_000), 0);
    assert_eq!(sessions_at(&mut store, &reader, 80_000), 0);
    store.restore(&mut image.as_slice(), &[]).unwrap();
    assert_eq!(store.view.remembered().next_erasure_unix_ms, 0);
    assert_eq!(sessions_at(&mut store, &reader, 64_000), 2);
}

#[test]
fn a_failed_batch_does_not_postpone_an_expiry() {
    let (_dir, mut store, reader) = inhabited();
    let mut newer = entry(10, 64_000, Bytes::new());
    newer.version = 6;
    store.apply(&[entry(9, 64_000, Bytes::new()), newer], &|_| Vec::new()).unwrap_err();
    assert_eq!(sessions_at(&mut store, &reader, 64_000), 2);
}

#[test]
fn sessions_beyond_the_limit_of_one_command_are_removed_by_the_next_batch() {
    let (_dir, mut store, reader) = inhabited();
    let bob = Person::named("bob");
    let login = |index: u64| entry(index, 70_000, bob.login("phone", &index.to_string()).encode());
    store.apply(&Vec::from_iter((10..30).map(login)), &|_| Vec::new()).unwrap();
    for (unix_ms, sessions) in [(129_999, 20), (130_000, 4), (130_001, 0)] {
        assert_eq!(sessions_at(&mut store, &reader, unix_ms), sessions, "{unix_ms}");
    }
}
