//! Tests that messages arrive once and in order, despite interruptions.

use std::sync::atomic::Ordering;

use telegraph_proto::account::Username;
use telegraph_test_support::until_some;

use crate::model::content::ContentError;
use crate::model::conversation::{Page, Scope};
use crate::tests::harness::{
    Person, TestDirectory, both_online, next, numbers, only_alice_online, without_timer,
};
use crate::tests::proxy::Proxy;
use crate::{
    ComposeError, DeliveryStage, Event, MAX_TEXT_BYTES, Messenger, MessengerError, StoreError,
};

#[tokio::test]
async fn a_message_is_delivered_and_its_reading_is_told() {
    let (alice, bob) = both_online().await;
    let mut events = bob.messenger().events();
    let id = alice.send(&bob, "hello").await;
    next(&mut events, |event| (event == Event::Received).then_some(())).await;
    let message = bob.history(None).await.pop().unwrap();
    assert_eq!((message.id, message.text.as_str(), message.sequence), (id, "hello", 1));
    alice.reaches(id, DeliveryStage::Delivered).await;
    // Bob did not know alice before. The directory returned the username for the account id.
    let named = until_some("bob learns who wrote", async || {
        bob.history(None).await.pop().filter(|m| m.with.username.is_some())
    });
    let message = Box::pin(named).await;
    assert_eq!(message.with.username.as_ref(), Some(&alice.name));
    assert_eq!(message.with.account_id, alice.key.account_id());
    assert_eq!(alice.stage(id).await, DeliveryStage::Delivered, "nobody has looked at it yet");
    bob.messenger().mark_shown([message.number]).await.unwrap();
    alice.reaches(id, DeliveryStage::Read).await;
    assert!(alice.history(None).await[0].read_unix_ms.is_some());
    assert!(bob.history(Some(&alice)).await[0].read_unix_ms.is_some());
    // The same in the other direction.
    let id = bob.send(&alice, "hello yourself").await;
    bob.reaches(id, DeliveryStage::Delivered).await;
    let messages = alice.history(Some(&bob)).await;
    alice.messenger().mark_shown(numbers(&messages)).await.unwrap();
    bob.reaches(id, DeliveryStage::Read).await;
    assert_eq!(alice.messenger().pending() + bob.messenger().pending(), 0);
    let alice = &alice;
    until_some("alice knows that bob knows", async || {
        alice.messenger().waiting_for().is_empty().then_some(())
    })
    .await;
}

#[tokio::test]
async fn what_waits_arrives_once_when_somebody_returns_on_another_port() {
    let (alice, mut bob) = both_online().await;
    alice.deliver(&bob, "first").await;
    let before = bob.messenger().local_addr();
    bob.stop().await;
    let id = alice.send(&bob, "second").await;
    assert_eq!(alice.messenger().pending(), 1);
    assert_eq!(alice.messenger().waiting_for(), [bob.name.clone()]);
    bob.start().await;
    assert_ne!(bob.messenger().local_addr(), before);
    alice.messenger().report_online(&bob.name);
    alice.reaches(id, DeliveryStage::Delivered).await;
    assert_eq!(bob.received().await, ["first", "second"]);
}

#[tokio::test]
async fn who_returns_knocks_and_no_directory_is_needed() {
    let directory = TestDirectory::new();
    let mut alice = Person::new(&directory, "alice");
    // The timer is disabled. Only the announcement of bob can trigger the delivery.
    without_timer(&mut alice.config);
    alice.start().await;
    let mut bob = Person::online(&directory, "bob").await;
    for (from, to) in [(&alice, &bob), (&bob, &alice)] {
        from.deliver(to, "we know each other").await;
    }
    bob.stop().await;
    let asked = directory.lookups.load(Ordering::Relaxed);
    let id = alice.send(&bob, "where are you?").await;
    // Alice fails to reach bob, and waits.
    until_some("alice looks bob up", async || {
        (directory.lookups.load(Ordering::Relaxed) > asked).then_some(())
    })
    .await;
    directory.is_closed.store(true, Ordering::Relaxed);
    bob.start().await;
    alice.reaches(id, DeliveryStage::Delivered).await;
    assert_eq!(bob.received().await, ["we know each other", "where are you?"]);
}

#[tokio::test]
async fn a_message_whose_receipt_was_lost_is_shown_once() {
    let (alice, mut bob) = only_alice_online().await;
    let behind = bob.start_quietly().await;
    let proxy = Proxy::to(behind).await;
    bob.publish_address(proxy.address);
    let mut events = bob.messenger().events();
    alice.deliver(&bob, "first").await;
    next(&mut events, |event| (event == Event::Received).then_some(())).await;
    // The connection exists. From now on the answers of bob are lost.
    proxy.drop_answers(true);
    let id = alice.send(&bob, "second").await;
    next(&mut events, |event| (event == Event::Received).then_some(())).await;
    assert!(alice.stage(id).await < DeliveryStage::Delivered);
    proxy.cut();
    proxy.drop_answers(false);
    alice.reaches(id, DeliveryStage::Delivered).await;
    assert_eq!(bob.received().await, ["first", "second"]);
    let is_reported_again = std::iter::from_fn(|| events.try_recv()).any(|e| e == Event::Received);
    assert!(!is_reported_again);
}

#[tokio::test]
async fn a_restart_forgets_nothing_and_keeps_the_order() {
    let (mut alice, mut bob) = only_alice_online().await;
    let texts: Vec<String> = (0..70).map(|n| format!("message {n}")).collect();
    let id = alice.send(&bob, &texts[0]).await;
    for text in &texts[1..40] {
        alice.send(&bob, text).await;
    }
    alice.stop().await;
    alice.start().await;
    assert_eq!(alice.messenger().pending(), 40);
    assert_eq!(alice.stage(id).await, DeliveryStage::Pending);
    for text in &texts[40..] {
        alice.send(&bob, text).await;
    }
    bob.start().await;
    alice.messenger().report_online(&bob.name);
    assert_eq!(bob.receives(70).await, texts);
    alice.reaches(id, DeliveryStage::Delivered).await;
    assert!(bob.history(None).await.iter().all(|message| !message.has_gap));
}

#[tokio::test]
async fn a_thousand_messages_flow_when_somebody_returns() {
    let (alice, mut bob) = only_alice_online().await;
    let texts: Vec<String> = (0..1000).map(|n| n.to_string()).collect();
    alice.send_all(&bob, texts.iter().cloned()).await;
    assert_eq!(alice.messenger().pending(), 1000);
    bob.start().await;
    alice.messenger().report_online(&bob.name);
    assert_eq!(bob.receives(1000).await, texts);
    let alice = &alice;
    until_some("all receipts come", async || (alice.messenger().pending() == 0).then_some(()))
        .await;
    // Pages fit together, regardless of their size.
    let all = bob.history(Some(alice)).await;
    let newest = bob.messenger().history(Some(&alice.name), 300).await.unwrap();
    let older =
        bob.messenger().page(&Scope::All, Page::Before(newest[0].number), 700).await.unwrap();
    assert_eq!([older, newest].concat(), all);
    let first = bob.messenger().page(&Scope::Contacts, Page::From(0), 400).await.unwrap();
    let rest = first[399].number + 1;
    let rest =
        bob.messenger().page(&Scope::With("alice".into()), Page::From(rest), 1000).await.unwrap();
    assert_eq!([first, rest].concat(), all);
}

#[tokio::test]
async fn reading_is_told_even_when_both_were_away_in_between() {
    let (mut alice, mut bob) = both_online().await;
    let ids = [alice.send(&bob, "one").await, alice.send(&bob, "two").await];
    alice.reaches(ids[1], DeliveryStage::Delivered).await;
    bob.receives(2).await;
    alice.stop().await;
    let shown = bob.history(None).await;
    bob.messenger().mark_shown(numbers(&shown[..1])).await.unwrap();
    bob.stop().await;
    alice.start().await;
    bob.start().await;
    alice.reaches(ids[0], DeliveryStage::Read).await;
    assert_eq!(alice.stage(ids[1]).await, DeliveryStage::Delivered);
}

#[tokio::test]
async fn somebody_known_is_written_to_without_a_directory() {
    let directory = TestDirectory::new();
    let (alice, bob) =
        (Person::online(&directory, "alice").await, Person::online(&directory, "bob").await);
    alice.deliver(&bob, "while there are managers").await;
    directory.is_closed.store(true, Ordering::Relaxed);
    alice.deliver(&bob, "while there is none").await;
    let stranger = Username::parse("carol").unwrap();
    let refused = alice.messenger().compose(&stranger, "x".into()).await;
    assert!(matches!(refused, Err(ComposeError::DirectoryUnavailable(_))));
}

#[tokio::test]
async fn who_writes_first_is_named_as_soon_as_the_directory_answers() {
    let directory = TestDirectory::new();
    let carol = Person::online(&directory, "carol").await;
    let mut bob = Person::new(&directory, "bob");
    // Bob uses another directory, which does not answer yet.
    bob.directory = TestDirectory::new();
    bob.directory.register(&carol);
    bob.directory.is_closed.store(true, Ordering::Relaxed);
    let address = bob.start_quietly().await;
    directory.set_address(&bob.name, address);
    let mut events = bob.messenger().events();
    carol.deliver(&bob, "from a stranger").await;
    let account = carol.key.account_id();
    let nameless = bob.history(None).await.remove(0);
    assert_eq!(nameless.with.username, None);
    assert_eq!(nameless.with.to_string(), account.short());
    assert!(bob.history(Some(&carol)).await.is_empty());
    bob.directory.is_closed.store(false, Ordering::Relaxed);
    let named = next(&mut events, |event| match event {
        Event::ContactNamed { account_id, username } => Some((account_id, username)),
        _ => None,
    });
    assert_eq!(named.await, (account, carol.name.clone()));
    assert_eq!(bob.history(Some(&carol)).await.len(), 1);
}

#[tokio::test]
async fn an_accepted_stranger_hears_of_the_reading_without_a_directory() {
    let directory = TestDirectory::new();
    let (alice, bob) =
        (Person::online(&directory, "alice").await, Person::online(&directory, "bob").await);
    // Only alice can query the directory, and only once.
    let id = alice.messenger().compose(&bob.name, "hello".into()).await.unwrap();
    directory.is_closed.store(true, Ordering::Relaxed);
    bob.receives(1).await;
    bob.messenger().accept(&alice.key.account_id().short()).await.unwrap();
    let shown = bob.history(None).await;
    bob.messenger().mark_shown(numbers(&shown)).await.unwrap();
    alice.reaches(id, DeliveryStage::Read).await;
}

#[tokio::test]
async fn what_cannot_be_sent_is_refused_and_not_kept() {
    let directory = TestDirectory::new();
    let mut alice = Person::new(&directory, "alice");
    alice.config.outbox_per_recipient = 3;
    alice.config.outbox = 4;
    alice.start().await;
    let (bob, carol) = (Person::new(&directory, "bob"), Person::new(&directory, "carol"));
    let compose =
        async |to: &Username, text: String| alice.messenger().compose(to, text.into()).await;
    let nobody = Username::parse("nobody").unwrap();
    assert!(matches!(compose(&nobody, "x".into()).await, Err(ComposeError::UnknownUser(_))));
    assert!(matches!(
        compose(&bob.name, String::new()).await,
        Err(ComposeError::Content(ContentError::Empty))
    ));
    let long = "x".repeat(MAX_TEXT_BYTES + 1);
    assert!(matches!(
        compose(&bob.name, long).await,
        Err(ComposeError::Content(ContentError::TooLong(16_385)))
    ));
    assert_eq!(alice.messenger().pending(), 0);
    for bytes in [1, MAX_TEXT_BYTES, 1] {
        compose(&bob.name, "x".repeat(bytes)).await.unwrap();
    }
    let full = compose(&bob.name, "x".into()).await;
    assert!(matches!(full, Err(ComposeError::OutboxFull { waiting: 3 })));
    compose(&carol.name, "x".into()).await.unwrap();
    let full = compose(&carol.name, "x".into()).await;
    assert!(matches!(full, Err(ComposeError::OutboxFull { waiting: 4 })));
    assert_eq!(alice.history(None).await.len(), 4);
    let unknown = crate::MessageId::generate();
    let stage = alice.messenger().stage(unknown).await;
    assert!(matches!(stage, Err(MessengerError::UnknownMessage)));
}

#[tokio::test]
async fn waiting_for_a_stage_ends_with_the_deadline() {
    let (alice, bob) = only_alice_online().await;
    let id = alice.send(&bob, "x").await;
    let short = std::time::Duration::from_millis(30);
    let reached = alice.messenger().wait_for(id, DeliveryStage::Delivered, short).await.unwrap();
    assert_eq!(reached, DeliveryStage::Pending);
}

#[tokio::test]
async fn messages_of_the_largest_size_fill_several_calls() {
    let (alice, mut bob) = only_alice_online().await;
    let texts: Vec<String> =
        (0..80).map(|n| format!("{n:>width$}", width = MAX_TEXT_BYTES)).collect();
    alice.send_all(&bob, texts.iter().cloned()).await;
    bob.start().await;
    alice.messenger().report_online(&bob.name);
    assert_eq!(bob.receives(81).await[1..], texts);
}

#[tokio::test]
async fn a_store_has_one_owner_and_one_account() {
    let directory = TestDirectory::new();
    let alice = Person::online(&directory, "alice").await;
    let path = alice.files.path().join("messages.redb");
    let second = crate::Store::open(&path, super::harness::STORE_KEY);
    assert!(matches!(second, Err(StoreError::InUse)), "{second:?}");
    let mut alice = alice;
    alice.stop().await;
    assert!(matches!(crate::Store::open(&path, [6; 32]), Err(StoreError::WrongKey)));
    let other = crate::AccountKey::generate().unwrap();
    let bound = Messenger::bind(
        alice.config.clone(),
        alice.open_store(),
        other,
        alice.device,
        directory.clone(),
        super::harness::CLUSTER,
    );
    let foreign = Box::pin(bound).await;
    assert!(matches!(foreign, Err(MessengerError::Store(StoreError::Foreign))));
    alice.start().await;
}
