//! Tests for changed keys, which the user has to accept.

use telegraph_test_support::until_some;

use crate::tests::harness::{Person, TIMEOUT, TestDirectory, contacts, next};
use crate::{AccountKey, DeliveryStage, Event};

#[tokio::test]
async fn a_new_key_holds_what_waits_until_it_is_accepted() {
    let directory = TestDirectory::new();
    let alice = Person::online(&directory, "alice").await;
    let mut bob = Person::online(&directory, "bob").await;
    alice.deliver(&bob, "to the bob i know").await;
    bob.stop().await;
    // The directory returns another key for bob: a malicious manager, or a new account.
    let mut other = Person::new(&directory, "bob");
    other.start().await;
    let mut events = alice.messenger().events();
    let id = alice.send(&bob, "secret").await;
    alice.messenger().report_online(&bob.name);
    let new = next(&mut events, |event| match event {
        Event::ContactHeld { new_account_id, .. } => Some(new_account_id),
        _ => None,
    });
    assert_eq!(new.await, other.key.account_id());
    let held = alice.messenger().wait_for(id, DeliveryStage::Delivered, TIMEOUT).await.unwrap();
    assert!(matches!(held, DeliveryStage::Held(_)), "{held:?}");
    let also = alice.send(&bob, "secret too").await;
    let held = alice.messenger().wait_for(also, DeliveryStage::Delivered, TIMEOUT).await.unwrap();
    assert!(matches!(held, DeliveryStage::Held(_)), "{held:?}");
    assert!(alice.messenger().waiting_for().is_empty());
    assert_eq!(other.received().await.len(), 0);
    alice.messenger().accept_new_key(&bob.name).await.unwrap();
    alice.reaches(id, DeliveryStage::Delivered).await;
    alice.reaches(also, DeliveryStage::Delivered).await;
    assert_eq!(other.received().await, ["secret", "secret too"]);
    let sequences: Vec<u64> = other.history(None).await.iter().map(|m| m.sequence).collect();
    assert_eq!(sequences, [1, 2]);
    // The history includes the messages sent to the old key.
    let texts: Vec<String> = alice.history(Some(&bob)).await.into_iter().map(|m| m.text).collect();
    assert_eq!(texts, ["to the bob i know", "secret", "secret too"]);

    // The old key may be stolen. It gets no new text, and cannot write as bob.
    let edited = alice.messenger().edit(1, "new secret".into()).await;
    assert!(matches!(edited, Err(crate::MessengerError::Amend(crate::AmendError::KeyReplaced))));
    let mut thief = super::malformed_input::caller_as(bob.key.clone(), &alice).await;
    let envelope = thief.envelope(&alice.key.account_id(), 1);
    assert_eq!(thief.deliver(vec![envelope]).await, Err(tonic::Code::Unavailable));
}

#[tokio::test]
async fn what_is_held_goes_to_the_old_key_when_the_directory_comes_to_its_senses() {
    let directory = TestDirectory::new();
    let alice = Person::online(&directory, "alice").await;
    let mut bob = Person::online(&directory, "bob").await;
    alice.deliver(&bob, "one").await;
    bob.stop().await;
    let real = bob.key.clone();
    bob.key = AccountKey::generate().unwrap();
    directory.register(&bob);
    let id = alice.send(&bob, "two").await;
    let held = alice.messenger().wait_for(id, DeliveryStage::Delivered, TIMEOUT).await.unwrap();
    assert!(matches!(held, DeliveryStage::Held(_)), "{held:?}");
    bob.key = real;
    directory.register(&bob);
    bob.start().await;
    alice.messenger().report_online(&bob.name);
    let bob = &bob;
    bob.receives(2).await;
    let alice = &alice;
    until_some("the receipt", async || {
        (alice.stage(id).await == DeliveryStage::Delivered).then_some(())
    })
    .await;
}

#[tokio::test]
async fn only_the_key_that_was_shown_is_accepted() {
    let (alice, mut bob) = contacts().await;
    bob.stop().await;
    let messenger = alice.messenger();
    let replace_key = async || {
        let new = Some(Person::new(&alice.directory, "bob").key.account_id());
        alice.send(&bob, "secret").await;
        until_some("the key is held", async || {
            messenger.report_online(&bob.name);
            Some(alice.conversation(&bob).await).filter(|it| it.new_account_id == new)
        })
        .await
    };
    let (first, second) = (replace_key().await, replace_key().await);
    assert!(!messenger.accept_shown_key(&bob.name, None).await.unwrap());
    messenger.mark_key_shown(&second).await.unwrap();
    assert!(!messenger.accept_shown_key(&bob.name, first.new_account_id).await.unwrap());
    assert!(messenger.accept_shown_key(&bob.name, None).await.unwrap());
    assert_eq!(
        Some(messenger.conversation("bob").await.unwrap().with.account_id),
        second.new_account_id
    );
}

#[tokio::test]
async fn a_deleted_account_is_reported_and_its_messages_wait() {
    let (alice, mut bob) = contacts().await;
    bob.stop().await;
    alice.directory.delete(&bob.name);
    let mut events = alice.messenger().events();
    let id = alice.send(&bob, "hello").await;
    next(&mut events, |it| matches!(it, Event::ContactGone { .. }).then_some(())).await;
    assert!(alice.messenger().is_gone(&bob.key.account_id()));
    alice.directory.register(&bob);
    bob.start().await;
    alice.reaches(id, DeliveryStage::Delivered).await;
    assert!(!alice.messenger().is_gone(&bob.key.account_id()));
}
