//! Tests for the deletion of a whole conversation.

use std::time::Duration;

use futures_util::future::join_all;
use telegraph_test_support::until_some;

use crate::DeliveryStage;
use crate::model::conversation::{ContactStanding, Preferences, Subject, UpdateKind};
use crate::model::envelope::Sender;
use crate::model::file::FileAction;
use crate::store::delivery::outbox::Origin;
use crate::store::history::message::CHUNK;
use crate::tests::harness::{Person, TIMEOUT, TestDirectory, contacts};
use crate::tests::search::found;

async fn lists(person: &Person, other: &Person) -> bool {
    let all = person.messenger().conversations().await.unwrap();
    all.iter().any(|it| it.with.account_id == other.key.account_id())
}

fn draft(text: &str) -> Preferences {
    Preferences { draft: Some(text.into()), ..Preferences::default() }
}

#[tokio::test]
async fn all_of_a_conversation_goes_and_both_write_on_without_a_gap() {
    let (alice, mut bob) = contacts().await;
    let hers = alice.messenger();
    hers.verify("bob", &hers.safety_number("bob").await.unwrap().0.digits()).await.unwrap();
    alice.deliver(&alice, "canary of my own").await;
    alice.deliver(&bob, "before").await;
    let file = bob.offer(&alice, 100).await;
    alice.act(file, FileAction::Start).await;
    alice.has_file(file, 100).await;
    bob.stop().await;
    alice.send(&bob, "canary that waits").await;
    hers.set_preferences("bob", draft("canary")).await.unwrap();

    let cursor = hers.last_cursor();
    hers.delete_conversation("bob").await.unwrap();
    let left = hers.conversation("bob").await.unwrap();
    assert_eq!((left.unread, left.pending, left.draft, left.last_message), (0, 0, None, None));
    assert!(left.is_verified && !lists(&alice, &bob).await);
    assert_eq!(found(&alice, "canary").await, ["canary of my own"]);
    alice.has_no_blob().await;
    let updates = hers.updates(cursor, 100).await.unwrap();
    assert_eq!(updates.iter().filter(|it| it.kind == UpdateKind::Removed).count(), 3);
    assert_eq!(updates.last().unwrap().kind, UpdateKind::Conversation);

    bob.start().await;
    bob.deliver(&alice, "again").await;
    assert!(lists(&alice, &bob).await);
    alice.deliver(&bob, "after").await;
    assert_eq!(alice.received().await, ["again"]);
    assert_eq!(bob.received().await, ["before", "after"]);
    let all = [alice.history(None).await, bob.history(None).await].concat();
    assert!(all.iter().all(|it| !it.has_gap));
}

#[tokio::test]
async fn receipts_and_empty_drafts_do_not_bring_a_conversation_back_but_opening_does() {
    let (mut alice, bob) = contacts().await;
    alice.deliver(&bob, "hello").await;
    alice.messenger().delete_conversation("bob").await.unwrap();
    bob.show_all().await;
    bob.messenger().react(1, "👍").await.unwrap();
    until_some("all is sent", async || bob.messenger().waiting_for().is_empty().then_some(()))
        .await;
    alice.messenger().set_preferences("bob", draft("")).await.unwrap();
    alice.restart(|_| {}).await;
    assert!(!lists(&alice, &bob).await);
    alice.messenger().set_preferences("bob", Preferences::default()).await.unwrap();
    assert!(lists(&alice, &bob).await);

    alice.messenger().block("bob").await.unwrap();
    alice.messenger().delete_conversation("bob").await.unwrap();
    assert_eq!(alice.conversation(&bob).await.standing, ContactStanding::Blocked);
}

#[tokio::test]
async fn the_sender_of_a_deleted_request_stays_a_stranger() {
    let directory = TestDirectory::new();
    let alice = Person::wary(&directory, "alice").await;
    let bob = Person::wary(&directory, "bob").await;
    bob.deliver(&alice, "hello").await;
    alice.messenger().delete_conversation(&bob.key.account_id().to_string()).await.unwrap();
    assert!(!lists(&alice, &bob).await);
    bob.deliver(&alice, "again").await;
    let request = alice.conversation(&bob).await;
    assert_eq!((request.standing, request.request_messages), (ContactStanding::Stranger, 1));
}

#[tokio::test]
async fn an_interrupted_deletion_is_finished_before_anything_is_sent() {
    let (mut alice, mut bob) = contacts().await;
    bob.stop().await;
    join_all((0..CHUNK + 9).map(|_| alice.send(&bob, "canary"))).await;
    alice.halt().await;
    let (store, name) = (alice.open_store(), bob.name.clone());
    let sender = Sender { account_id: alice.key.account_id(), device_id: alice.device };
    let first_step = store.write(move |view| {
        view.begin_deletion(view.number_named(&name)?.unwrap())?;
        view.continue_deletion(Origin { sender, unix_ms: 1 })
    });
    assert_eq!(first_step.await.unwrap().len(), CHUNK);
    store.halt().await;
    drop(store);

    bob.start().await;
    alice.start().await;
    assert!(!lists(&alice, &bob).await && found(&alice, "canary").await.is_empty());
    let after = alice.deliver(&bob, "after").await;
    assert_eq!(after.stage, DeliveryStage::Delivered);
    assert_eq!(bob.received().await, ["after"]);
    assert!(!bob.message(after.id).await.has_gap);
}

#[tokio::test]
async fn a_new_key_brings_a_deleted_conversation_back() {
    let (alice, mut bob) = contacts().await;
    bob.stop().await;
    // What stands in for this message causes another lookup.
    alice.send(&bob, "waits").await;
    alice.messenger().delete_conversation("bob").await.unwrap();
    assert!(!lists(&alice, &bob).await);
    let mut other = Person::new(&bob.directory, "bob");
    other.start().await;
    alice.messenger().report_online(&bob.name);
    until_some("she is warned", async || lists(&alice, &bob).await.then_some(())).await;
}

#[tokio::test]
async fn messages_disappear_on_time_during_a_long_deletion() {
    let (alice, mut bob) = contacts().await;
    let (hers, carol) = (alice.messenger(), Person::online(&bob.directory, "carol").await);
    // After a jump of a whole day, nothing would be removed until the clock is confirmed.
    hers.set_timer(&carol.name, 3600).await.unwrap();
    let secret = Subject::Gone(alice.deliver(&carol, "secret").await.number);
    bob.stop().await;
    join_all((0..12 * CHUNK).map(|_| alice.send(&bob, "x"))).await;
    let cursor = hers.last_cursor();
    // The first step of the clock draws the task of the timers into the deletion.
    let clock = async {
        for (chunks, seconds) in [(1, 1), (3, 3600)] {
            while hers.last_cursor() < cursor + chunks * CHUNK as u64 {
                tokio::task::yield_now().await;
            }
            alice.config.clock.advance(Duration::from_secs(seconds));
        }
    };
    let ends = tokio::join!(hers.delete_conversation("bob"), tokio::time::timeout(TIMEOUT, clock));
    assert!(matches!(ends, (Ok(()), Ok(()))), "{ends:?}");
    let early = hers.updates(cursor, 10 * CHUNK).await.unwrap();
    assert!(early.iter().any(|it| it.kind == UpdateKind::Removed && it.subject == secret));
    assert!(found(&alice, "secret").await.is_empty());
}
