//! Tests for backups, imports, retention and compaction.

use std::fs;
use std::time::Duration;

use telegraph_proto::account::DeviceId;
use telegraph_test_support::until_some;

use crate::model::conversation::Retention;
use crate::model::file::FileAction;
use crate::model::message::HoldReason;
use crate::tests::harness::{Person, TIMEOUT, contacts};
use crate::{DeliveryStage, MessengerError, Restore, StoreError};

/// Returns a new device of a person, which is not online.
pub(super) fn other_device(of: &Person) -> Person {
    let mut new = Person::new(&of.directory, "spare");
    (new.name, new.key, new.device) = (of.name.clone(), of.key.clone(), DeviceId::new([9; 16]));
    new
}

async fn restored(of: &Person) -> Person {
    let (new, messenger) = (other_device(of), of.messenger().clone());
    let mut store = Restore::new(&new.files.path().join("messages.redb")).unwrap();
    assert!(matches!(store.add("blobs/no-name", [].as_slice()), Err(StoreError::Damaged(_))));
    let copy = move || {
        messenger.back_up(|name, _, part| store.add(name, part)).and_then(|()| store.finish())
    };
    tokio::task::spawn_blocking(copy).await.unwrap().unwrap();
    new
}

#[tokio::test]
async fn an_older_backup_doubles_nothing_gets_its_receipts_and_shows_what_is_missing() {
    let (mut alice, mut bob) = contacts().await;
    let file = alice.offer(&bob, 300_000).await;
    bob.stop().await;
    let waiting = alice.send(&bob, "waiting").await;
    let mut new = restored(&alice).await;
    bob.start().await;
    alice.deliver(&bob, "later").await;
    bob.show_all().await;
    alice.reaches(waiting, DeliveryStage::Read).await;
    bob.deliver(&alice, "lost").await;
    // A recent message would be handed on.
    bob.restart(|config| config.clock.advance(Duration::from_secs(3600))).await;
    alice.stop().await;

    new.start().await;
    new.reaches(waiting, DeliveryStage::Read).await;
    assert_eq!(new.deliver(&bob, "anew").await.sequence, 2);
    assert_eq!(bob.received().await, ["", "waiting", "later", "anew"]);
    assert!(bob.history(None).await.iter().all(|it| !it.has_gap));
    assert!(new.message(bob.deliver(&new, "next").await.id).await.has_gap);
    bob.act(file, FileAction::Start).await;
    bob.has_file(file, 300_000).await;
}

#[tokio::test]
async fn a_key_that_has_changed_since_a_backup_is_held_until_its_number_is_compared() {
    let (mut alice, bob) = contacts().await;
    alice.deliver(&bob, "hello").await;
    let old = bob.messenger().safety_number("alice").await.unwrap().0.digits();
    alice.messenger().verify("bob", &old).await.unwrap();
    let mut new = restored(&alice).await;
    alice.stop().await;
    // The old key still answers at its address.
    let other = Person::online(&alice.directory, "bob").await;
    new.start_quietly().await;
    assert!(new.conversation(&bob).await.is_verified);
    let id = new.send(&bob, "secret").await;
    let stage = new.messenger().wait_for(id, DeliveryStage::Delivered, TIMEOUT).await.unwrap();
    assert_eq!(stage, DeliveryStage::Held(HoldReason::KeyChanged));
    let held = new.conversation(&bob).await;
    assert_eq!((held.is_verified, held.new_account_id), (false, Some(other.key.account_id())));
    assert!(matches!(
        new.messenger().verify("bob", &old).await,
        Err(MessengerError::SafetyNumberMismatch(_))
    ));

    new.messenger()
        .verify("bob", &other.messenger().safety_number("alice").await.unwrap().0.emoji())
        .await
        .unwrap();
    assert_eq!(other.receives(1).await, ["secret"]);
    assert_eq!(bob.received().await, ["hello"]);
    assert!(
        new.conversation(&other).await.is_verified && new.history(None).await[0].is_of_former_key
    );
}

#[tokio::test]
async fn an_import_sends_nothing_keeps_the_keys_here_and_leaves_disappearing_messages_out() {
    let (alice, mut bob) = contacts().await;
    bob.deliver(&alice, "kept").await;
    bob.stop().await;
    let unsent = alice.send(&bob, "unsent").await;
    alice.messenger().set_timer(&bob.name, 60).await.unwrap();
    alice.send(&bob, "fleeting").await;
    let (mut new, other) = (other_device(&alice), Person::new(&alice.directory, "bob"));
    new.start_quietly().await;
    new.messenger().accept("bob").await.unwrap();
    let import = async |at| {
        new.messenger().import(&alice.messenger().export(at).await.unwrap().records).await
    };
    assert!(matches!(import(1).await, Err(MessengerError::NotAnExport)));
    assert_eq!(import(0).await.unwrap().other_keys, std::slice::from_ref(&bob.name));
    assert_eq!((import(1).await.unwrap().messages, import(1).await.unwrap().messages), (3, 0));
    assert!(new.history(Some(&other)).await.iter().map(|it| &it.text).eq(["kept", "unsent", ""]));
    let retried = new.messenger().retry(new.message(unsent).await.number).await;
    assert!(matches!(retried, Err(MessengerError::Amend(crate::AmendError::KeyReplaced))));
    assert!(
        matches!(new.stage(unsent).await, DeliveryStage::Failed(_))
            && new.messenger().pending() == 0
    );
}

#[tokio::test]
async fn retention_takes_files_then_messages_and_spares_what_is_unread_or_undelivered() {
    let (alice, mut bob) = contacts().await;
    alice.offer(&bob, 9).await;
    bob.deliver(&alice, "unread").await;
    bob.stop().await;
    alice.send(&bob, "undelivered").await;
    alice
        .messenger()
        .set_retention(Retention { messages_seconds: 300_000, files_seconds: 100_000 })
        .await
        .unwrap();
    alice.messenger().open_file(1).unwrap();
    alice.config.clock.advance(Duration::from_secs(200_000));
    alice.has_no_blob().await;
    assert_eq!(alice.history(None).await.len(), 3);
    alice.config.clock.advance(Duration::from_secs(200_000));
    until_some("the offer is removed", async || alice.messenger().message(1).await.err()).await;
    assert!(alice.history(None).await.iter().map(|it| &it.text).eq(["unread", "undelivered"]));
}

#[tokio::test]
async fn compaction_gives_space_back_and_leaves_no_page_of_a_deleted_message() {
    let (mut alice, bob) = contacts().await;
    alice.send_all(&bob, (0..100).map(|_| "x".repeat(16_000))).await;
    alice.deliver(&bob, "kept").await;
    alice.restart(|_| ()).await;
    let path = alice.files.path().join("messages.redb");
    let (before, old) = (fs::read(&path).unwrap(), fs::File::open(&path).unwrap());
    for message in alice.history(None).await.iter().filter(|it| it.text != "kept") {
        alice.messenger().delete_for_me(message.number).await.unwrap();
    }
    let cursor = alice.messenger().last_cursor();
    alice.messenger().compact().await.unwrap();
    assert_eq!(old.metadata().unwrap().len(), 0);
    let after = fs::read(&path).unwrap();
    let pages = |file: &[u8]| file.chunks(4096).filter(|it| it[..64] != [0; 64]).count();
    assert!(
        pages(&before) > 400 && pages(&after) < 100 && after.len() < before.len() / 3,
        "{} {}",
        pages(&after),
        after.len()
    );
    assert!(matches!(alice.messenger().updates(0, 1).await, Err(MessengerError::CursorExpired(_))));
    alice.deliver(&bob, "afterwards").await;
    alice.halt().await;
    alice.start().await;
    assert_eq!(alice.messenger().updates(cursor, 1).await.unwrap()[0].cursor, cursor + 1);
    assert!(alice.history(None).await.iter().map(|it| &it.text).eq(["kept", "afterwards"]));
}

#[tokio::test]
async fn a_message_that_was_being_shown_at_a_crash_stays_unread_and_is_not_new() {
    let (alice, mut bob) = contacts().await;
    let id = alice.deliver(&bob, "once").await.id;
    assert!(!bob.message(id).await.is_repeated);
    bob.messenger().mark_showing(&[1]).await.unwrap();
    bob.halt().await;
    bob.start().await;
    assert!(bob.message(id).await.is_repeated && bob.conversation(&alice).await.unread == 1);
}

#[tokio::test]
async fn an_imported_key_overrules_one_that_was_only_looked_up() {
    let (alice, bob) = contacts().await;
    let (mut new, other) = (other_device(&alice), Person::new(&alice.directory, "bob"));
    new.start_quietly().await;
    new.messenger().safety_number("bob").await.unwrap();
    new.messenger().import(&alice.messenger().export(0).await.unwrap().records).await.unwrap();
    assert_eq!(new.conversation(&bob).await.new_account_id, Some(other.key.account_id()));
}
