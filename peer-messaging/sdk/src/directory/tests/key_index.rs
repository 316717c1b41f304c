//! A key log that is long enough for an index, and damage to its files.

use std::fs;

use sha2::{Digest as _, Sha256};
use telegraph_proto::key_log::{Entry, PAGE};

use crate::directory::key_log::chain::MAX_UNINDEXED;
use crate::directory::tests::stand_ins::{Seat, Stage, User, roster};
use crate::event::keys::{KeyWarning, REFUSED_FORGED, REFUSED_SPLIT};
use crate::profile::{KEY_INDEX, KEY_LOG, KEY_SIGNATURES};

/// Size of a log with alice, bob and one padding. Its last two entries are not indexed.
const SIZE: u64 = MAX_UNINDEXED + 2;

/// Appends enough entries for a new index.
fn pad(stage: &Stage) {
    let first = stage.at(1).log.len() as u64;
    let entries: Vec<Entry> =
        (first..first + MAX_UNINDEXED).map(|it| Sha256::digest(it.to_be_bytes()).into()).collect();
    stage.all(|it| it.log.extend(&entries));
}

async fn indexed() -> (Stage, Seat) {
    let stage = Stage::new().await;
    pad(&stage);
    let alice = stage.client(&stage.alice).await;
    assert_eq!(alice.check().await, (SIZE, vec![]));
    stage.all(|it| it.asked.clear());
    (stage, alice)
}

fn read(seat: &Seat, name: &str) -> Vec<u8> {
    fs::read(seat.directory().join(name)).unwrap()
}

/// Writes in place, so that a running client sees it.
fn write(seat: &Seat, name: &str, bytes: &[u8]) {
    fs::write(seat.directory().join(name), bytes).unwrap();
}

/// Returns a file in which bob's entry has another name.
fn without_bob(stage: &Stage, seat: &Seat, name: &str) -> Vec<u8> {
    let (mut bytes, entry) = (read(seat, name), stage.at(1).log[1]);
    let at = bytes.windows(entry.len()).position(|it| it == entry).unwrap();
    bytes[at] ^= 1;
    bytes
}

/// Damages bob's entry in both files, while no manager serves the log.
async fn lose_bob(stage: &Stage, seat: &Seat) {
    for name in [KEY_LOG, KEY_INDEX] {
        write(seat, name, &without_bob(stage, seat, name));
    }
    stage.all(|it| it.cut = Some(0));
    assert!(seat.meet("bob").await.unwrap_err().contains("key log is damaged"));
    stage.all(|it| it.cut = None);
}

#[tokio::test]
async fn a_missing_or_damaged_index_is_rebuilt_without_a_download() {
    let (stage, alice) = indexed().await;
    let good = read(&alice, KEY_INDEX);
    // Earlier releases write the same files, apart from this one.
    alice.profile().remove(KEY_INDEX).unwrap();
    let mut alice = alice.restart().await;
    assert!(!alice.meet("bob").await.unwrap().is_unconfirmed);
    assert!(read(&alice, KEY_INDEX) == good);

    let filled = |from: usize, to: usize, byte: u8| {
        let mut bytes = good.clone();
        bytes[from..to].fill(byte);
        bytes
    };
    let slots_end = 80 + 40 * MAX_UNINDEXED as usize / 64;
    let mut misplaced = good.clone();
    misplaced[80..slots_end].rotate_left(40);
    let damaged = [
        filled(0, 8, 0xff),
        filled(80, slots_end, 0),
        filled(80, slots_end, 0xff),
        filled(slots_end, slots_end + 32, 0),
        good[..slots_end + 200].to_vec(),
        misplaced,
        without_bob(&stage, &alice, KEY_INDEX),
    ];
    for (case, bytes) in damaged.iter().enumerate() {
        write(&alice, KEY_INDEX, bytes);
        alice = alice.restart().await;
        alice.messenger.recheck_key(&stage.bob.name).await.unwrap();
        assert_eq!(alice.told(), [], "{case}");
        assert!(read(&alice, KEY_INDEX) == good, "{case}");
    }
    stage.all(|it| assert!(it.asked.is_empty()));
    alice.profile().remove_secrets().unwrap();
    assert!(!alice.directory().join(KEY_INDEX).exists());
}

#[tokio::test]
async fn an_indexed_page_is_read_only_for_a_checkpoint_in_it_and_repaired_from_the_index() {
    let (stage, alice) = indexed().await;
    let (good, damaged) = (read(&alice, KEY_LOG), without_bob(&stage, &alice, KEY_LOG));
    write(&alice, KEY_LOG, &damaged);
    let alice = alice.restart().await;
    assert!(!alice.meet("bob").await.unwrap().is_unconfirmed);
    for (size, expected) in [(PAGE + 9, &damaged), (9, &good)] {
        stage.all(|it| it.log.truncate(size));
        assert_eq!(alice.check().await, (SIZE, vec![]));
        assert!(read(&alice, KEY_LOG) == *expected, "{size}");
    }
    stage.all(|it| assert!(it.asked.is_empty()));
    stage.all(|it| it.log.reverse());
    assert_eq!(alice.check().await.1, [KeyWarning::Split(None)]);
}

#[tokio::test]
async fn no_key_is_accepted_until_entries_that_both_files_have_lost_are_downloaded_again() {
    for (has_other_past, refusal) in [(false, REFUSED_FORGED), (true, REFUSED_SPLIT)] {
        let ((stage, alice), forged) = (indexed().await, User::new("bob"));
        stage.all(|it| it.name(&forged));
        lose_bob(&stage, &alice).await;
        // A log that ends before bob's entry does not make up for the loss.
        let mut rest = Vec::new();
        stage.all(|it| rest = it.log.split_off(1));
        assert!(alice.meet("bob").await.unwrap_err().contains("key log is damaged"));
        if has_other_past {
            rest.reverse();
        }
        stage.all(|it| it.log.extend(&rest));
        assert_eq!(alice.meet("bob").await, Err(refusal.into()));
    }
}

#[tokio::test]
async fn lost_entries_are_not_awaited_once_their_signers_have_left_the_roster() {
    let (stage, alice) = indexed().await;
    lose_bob(&stage, &alice).await;
    stage.all(|it| {
        it.log.truncate(2);
        it.signer = Some(9);
    });
    let signer = stage.at(1).checkpoint().unwrap().signer;
    stage.show(&roster(&stage.authority, 11, |it| {
        it.managers.truncate(1);
        it.managers[0].public_key = signer.into();
    }));
    assert_eq!(alice.check().await.0, 2);
    assert!(!alice.meet("bob").await.unwrap().is_unconfirmed);
}

#[tokio::test]
async fn a_change_of_key_is_found_after_the_index_in_it_and_with_any_stale_file() {
    let ((stage, mut alice), new) = (indexed().await, User::new("alice"));
    let stale = [KEY_INDEX, KEY_LOG, KEY_SIGNATURES].map(|name| (name, read(&alice, name)));
    stage.all(|it| it.enter(&new));
    assert_eq!(alice.check().await, (SIZE + 1, vec![KeyWarning::OwnName]));
    assert!(read(&alice, KEY_INDEX) == stale[0].1);
    pad(&stage);
    let expected = (SIZE + 1 + MAX_UNINDEXED, vec![KeyWarning::OwnName]);
    assert_eq!(alice.check().await, expected);
    let good = read(&alice, KEY_INDEX);
    assert!(good.len() > stale[0].1.len());
    for (name, bytes) in stale {
        write(&alice, name, &bytes);
        alice = alice.restart().await;
        assert_eq!(alice.check().await, expected, "{name}");
        assert!(read(&alice, KEY_INDEX) == good, "{name}");
    }
}

#[tokio::test]
async fn the_index_of_another_log_is_not_used() {
    let ((_stage, alice), (_other_stage, other)) = (indexed().await, indexed().await);
    write(&alice, KEY_INDEX, &read(&other, KEY_INDEX));
    assert!(!alice.restart().await.meet("bob").await.unwrap().is_unconfirmed);
}

#[tokio::test]
async fn indexed_entries_that_only_one_manager_has_signed_are_dropped() {
    for is_removed in [false, true] {
        let (stage, carol) = (Stage::new().await, User::new("carol"));
        let alice = stage.client(&stage.alice).await;
        stage.at(1).log.resize(SIZE as usize, [7; 32]);
        stage.at(3).signer = None;
        assert_eq!(alice.check().await, (2, vec![]));
        assert!(alice.directory().join(KEY_INDEX).exists());
        stage.all(|it| it.enter(&carol));
        (stage.at(1).signer, stage.at(3).signer) = (None, Some(3));
        if is_removed {
            stage.show(&roster(&stage.authority, 11, |it| drop(it.managers.remove(0))));
        }
        assert_eq!(alice.check().await.0, 3);
        assert_eq!(read(&alice, KEY_LOG), stage.at(2).log.concat());
        assert!(!alice.directory().join(KEY_INDEX).exists());
    }
}

#[tokio::test]
async fn keys_are_confirmed_although_the_index_cannot_be_written() {
    let (stage, alice) = indexed().await;
    alice.profile().remove(KEY_INDEX).unwrap();
    fs::create_dir(alice.directory().join(KEY_INDEX)).unwrap();
    assert!(!alice.restart().await.meet("bob").await.unwrap().is_unconfirmed);
    stage.all(|it| assert!(it.asked.is_empty()));
}
