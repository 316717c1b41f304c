//! Tests for contacts who change their device.

use std::sync::atomic::Ordering;
use std::time::Duration;

use prost::Message as _;
use telegraph_proto::peer::{Content, Envelope};
use telegraph_test_support::until_some;

use crate::DeliveryStage;
use crate::model::message::MessageKind;
use crate::tests::harness::{Person, contacts, text};
use crate::tests::keeping::other_device;
use crate::tests::malformed_input::caller_as;

async fn kinds(of: &Person) -> Vec<MessageKind> {
    of.history(None).await.into_iter().map(|it| it.kind).collect()
}

#[tokio::test]
async fn a_new_device_gets_the_timer_at_once_and_the_name_when_it_accepts() {
    let (alice, mut bob) = contacts().await;
    alice.messenger().set_display_name("Alice L.".into()).await.unwrap();
    let timer = alice.messenger().set_timer(&bob.name, 3600).await.unwrap();
    alice.reaches(timer, DeliveryStage::Delivered).await;
    bob.stop().await;
    let mut new = other_device(&bob);
    new.config.accept_all = false;
    new.start().await;
    alice.deliver(&new, "question").await;
    assert_eq!(kinds(&new).await, [MessageKind::Text, MessageKind::Timer(3600)]);
    assert!(new.deliver(&alice, "answer").await.expires_unix_ms.is_some());
    let name = until_some("the name", async || new.conversation(&alice).await.display_name).await;
    assert_eq!((name.as_str(), alice.messenger().pending()), ("Alice L.", 0));
}

#[tokio::test]
async fn both_see_the_timer_again_after_a_message_without_it() {
    let (alice, mut bob) = contacts().await;
    let timer = alice.messenger().set_timer(&bob.name, 3600).await.unwrap();
    alice.reaches(timer, DeliveryStage::Delivered).await;
    bob.stop().await;
    let mut new = other_device(&bob);
    new.config.clock.advance(Duration::from_secs(1));
    new.config.hidden = true;
    new.start_quietly().await;
    new.deliver(&alice, "stays").await;
    alice.deliver(&new, "disappears").await;
    let all = [MessageKind::Text, MessageKind::Timer(3600), MessageKind::Text];
    assert_eq!(kinds(&new).await, all);
    assert_eq!(kinds(&alice).await[1..], all);
}

#[tokio::test]
async fn the_timer_of_a_program_that_does_not_repeat_it_is_adopted_and_shown() {
    let (alice, bob) = contacts().await;
    let mut caller = caller_as(alice.key.clone(), &bob).await;
    let content = Content { expires_after_seconds: 60, ..text("hello") }.encode_to_vec();
    let envelope = Envelope { content, ..caller.envelope(&bob.key.account_id(), 1) };
    caller.deliver(vec![envelope]).await.unwrap();
    assert_eq!(bob.conversation(&alice).await.timer_seconds, 60);
    assert_eq!(kinds(&bob).await, [MessageKind::Text, MessageKind::Timer(60)]);
}

#[tokio::test]
async fn what_a_replaced_device_has_just_taken_is_handed_on_and_nothing_older() {
    let (mut alice, bob) = contacts().await;
    alice.deliver(&bob, "history").await;
    alice.restart(|config| config.clock.advance(Duration::from_secs(600))).await;
    let stranded = alice.deliver(&bob, "stranded").await.id;
    // The replaced device still answers on the open connection.
    let mut new = other_device(&bob);
    new.start().await;
    new.deliver(&alice, "moved").await;
    alice.deliver(&new, "next").await;
    assert_eq!(new.received().await, ["stranded", "next"]);
    assert!(new.message(stranded).await.has_gap);
    new.show_all().await;
    alice.reaches(stranded, DeliveryStage::Read).await;
}

#[tokio::test]
async fn a_stranded_message_follows_although_neither_writes_again() {
    let (mut alice, mut bob) = contacts().await;
    alice.restart(|config| config.keep_connection = Duration::from_millis(100)).await;
    let mut new = other_device(&bob);
    new.start().await;
    alice.deliver(&bob, "stranded").await;
    bob.halt().await;
    assert_eq!(new.receives(1).await, ["stranded"]);
}

#[tokio::test]
async fn a_silent_directory_delays_no_message_while_a_new_device_is_looked_for() {
    let (mut alice, bob) = contacts().await;
    alice.restart(|config| config.keep_connection = Duration::from_millis(20)).await;
    alice.directory.is_silent.store(true, Ordering::Relaxed);
    let lookups = || alice.directory.lookups.load(Ordering::Relaxed);
    let before = lookups();
    alice.deliver(&bob, "one").await;
    until_some("the directory is asked", async || (lookups() > before).then_some(())).await;
    alice.deliver(&bob, "two").await;
}
