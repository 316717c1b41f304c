//! Tests for changes to messages, and for the state of pending ones.

use std::time::Duration;

use prost::Message as _;
use telegraph_proto::peer::content::Kind;
use telegraph_proto::peer::receipt::Outcome;
use telegraph_proto::peer::{Content, Envelope, Reaction};
use telegraph_test_support::until_some;

use crate::model::message::MessageKind;
use crate::tests::harness::{Person, contacts, text, without_timer};
use crate::tests::malformed_input::caller_as;
use crate::{AmendError, DeliveryStage, MessengerError};

#[tokio::test]
async fn edits_reactions_and_deletions_reach_the_other_side() {
    let (alice, bob) = contacts().await;
    let (first, second) = (alice.deliver(&bob, "at five").await, alice.deliver(&bob, "oops").await);
    alice.messenger().edit(first.number, "at six".into()).await.unwrap();
    alice.messenger().react(first.number, "⏰").await.unwrap();
    bob.messenger().react(first.number, "👍").await.unwrap();
    alice.messenger().delete_for_both(second.number).await.unwrap();
    alice.deliver(&bob, "that is all").await;
    bob.deliver(&alice, "fine").await;
    for (person, own, their) in [(&alice, "⏰", "👍"), (&bob, "👍", "⏰")] {
        let history = person.history(None).await;
        let texts: Vec<_> = history.iter().map(|it| (it.text.as_str(), it.has_gap)).collect();
        assert_eq!(texts, ["at six", "", "that is all", "fine"].map(|text| (text, false)));
        assert!(history[0].edited_unix_ms.is_some());
        assert_eq!(history[0].own_reaction.as_deref(), Some(own));
        assert_eq!(history[0].their_reaction.as_deref(), Some(their));
        assert_eq!(history[1].kind, MessageKind::Deleted);
    }
    assert_eq!(bob.conversation(&alice).await.unread, 2);
    for (outcome, expected) in [
        (bob.messenger().edit(first.number, "never".into()).await, AmendError::NotAuthor),
        (alice.messenger().edit(second.number, "again".into()).await, AmendError::Unchangeable),
        (alice.messenger().cancel(first.number).await, AmendError::Delivered),
    ] {
        assert!(matches!(outcome, Err(MessengerError::Amend(error)) if error == expected));
    }
}

#[tokio::test]
async fn the_old_text_of_a_pending_message_never_leaves() {
    let (mut alice, mut bob) = contacts().await;
    bob.stop().await;
    alice
        .send_all(&bob, ["regret 1", "regret 2", "regret 3", "last"].map(Into::into).into_iter())
        .await;
    for (number, text) in [(1, "regret 4"), (2, "regret 5"), (1, "kind words")] {
        alice.messenger().edit(number, text.into()).await.unwrap();
    }
    alice.messenger().cancel(2).await.unwrap();
    alice.messenger().delete_for_me(3).await.unwrap();
    assert_eq!(alice.messenger().pending(), 2);
    alice.stop().await;
    for queued in alice.open_store().read_now(|view| view.next_batch(1, 0)).unwrap() {
        assert!(!String::from_utf8_lossy(&queued.entry.envelope).contains("regret"));
    }

    bob.start().await;
    alice.start().await;
    alice.deliver(&bob, "done").await;
    assert_eq!(bob.received().await, ["kind words", "last", "done"]);
    assert!(bob.history(None).await.iter().all(|it| !it.has_gap && it.edited_unix_ms.is_none()));
    assert_eq!(alice.messenger().message(2).await.unwrap().stage, DeliveryStage::Cancelled);
    assert_eq!(alice.messenger().pending(), 0);
}

#[tokio::test]
async fn a_pending_message_that_has_arrived_unnoticed_is_changed_there_too() {
    let (mut alice, mut bob) = contacts().await;
    bob.stop().await;
    alice.send_all(&bob, ["one", "two", "three"].map(Into::into).into_iter()).await;
    alice.stop().await;
    // The envelopes arrive, and alice's store never learns of it.
    bob.start().await;
    let batch = alice.open_store().read_now(|view| view.next_batch(1, 0)).unwrap();
    let envelopes = batch.iter().map(|it| Envelope::decode(&*it.entry.envelope).unwrap()).collect();
    caller_as(alice.key.clone(), &bob).await.deliver(envelopes).await.unwrap();
    bob.messenger().delete_for_me(3).await.unwrap();
    bob.stop().await;

    alice.start().await;
    alice.messenger().edit(1, "uno".into()).await.unwrap();
    alice.messenger().cancel(2).await.unwrap();
    bob.start().await;
    let last = alice.deliver(&bob, "four").await;
    assert_eq!(bob.received().await, ["uno", "", "four"]);
    assert_eq!(bob.message(last.id).await.number, 4, "no number is used twice");
}

#[tokio::test]
async fn a_peer_changes_only_its_own_messages_and_only_so_often() {
    let (alice, mut bob) = contacts().await;
    bob.restart(|config| config.unread_per_sender = 7).await;
    let carol = Person::new(&bob.directory, "carol");
    let (from_alice, to_alice) =
        (alice.deliver(&bob, "mine").await.id, bob.deliver(&alice, "his").await.id);
    let to_carol = bob.send(&carol, "hers").await;
    let mut kinds = Vec::new();
    for id in [from_alice, to_alice, to_carol] {
        kinds.extend([Kind::EditOf(id.to_vec()), Kind::DeletionOf(id.to_vec())]);
    }
    let reaction =
        Reaction { message_id: to_alice.to_vec(), is_own_message: false, emoji: "x".into() };
    kinds.extend([reaction.clone(), reaction].map(Kind::Reaction));
    let mut caller = caller_as(carol.key.clone(), &bob).await;
    let envelopes = kinds.into_iter().zip(1..).map(|(kind, sequence)| Envelope {
        content: Content { kind: Some(kind), ..text("forged") }.encode_to_vec(),
        ..caller.envelope(&bob.key.account_id(), sequence)
    });
    let outcomes = caller.deliver(envelopes.collect()).await.unwrap();
    assert_eq!(outcomes[6..], [Outcome::Delivered, Outcome::Busy]);
    let left: Vec<_> =
        bob.history(None).await.into_iter().map(|it| (it.text, it.their_reaction)).collect();
    assert_eq!(left, ["mine", "his", "hers"].map(|text| (text.into(), None)));
}

#[tokio::test]
async fn attempts_are_counted_across_restarts_and_one_is_made_on_request_or_after_a_sleep() {
    for has_slept in [false, true] {
        let (mut alice, mut bob) = contacts().await;
        bob.stop().await;
        alice.stop().await;
        without_timer(&mut alice.config);
        alice.start_quietly().await;
        let id = alice.send(&bob, "hello").await;
        let attempts = alice.tries(id, 1).await.attempts;
        assert!(attempts.last_unix_ms.unwrap() < attempts.next_unix_ms.unwrap());
        alice.stop().await;
        alice.start_quietly().await;
        alice.tries(id, 2).await;

        let address = bob.start_quietly().await;
        bob.directory.set_address(&bob.name, address);
        match has_slept {
            true => alice.config.clock.advance(Duration::from_secs(3600)),
            false => alice.messenger().retry(1).await.unwrap(),
        }
        alice.reaches(id, DeliveryStage::Delivered).await;
        let attempts = alice.message(id).await.attempts;
        assert_eq!((attempts.count, attempts.next_unix_ms), (3, None));
    }
}

#[tokio::test]
async fn a_refused_message_is_sent_again_on_request() {
    use crate::store::delivery::outbox::{Answer, DeliveryResult};
    let (mut alice, mut bob) = contacts().await;
    bob.stop().await;
    let id = alice.send(&bob, "hello").await;
    alice.stop().await;
    let results = vec![(1, DeliveryResult::Refused("no".into()))];
    let answer = Answer { results, is_request: false, sent_unix_ms: 1, answered_unix_ms: 1 };
    alice.open_store().write(move |view| view.record_answer(1, &answer)).await.unwrap();
    bob.start().await;
    alice.start().await;
    assert_eq!(alice.stage(id).await, DeliveryStage::Failed("no".into()));
    alice.messenger().retry(1).await.unwrap();
    alice.reaches(id, DeliveryStage::Delivered).await;
}

#[tokio::test]
async fn messages_disappear_on_both_sides_and_never_before_they_were_shown() {
    const DAY: Duration = Duration::from_secs(86_400);
    let (alice, mut bob) = contacts().await;
    let timer = bob.messenger().set_timer(&alice.name, 86_400).await.unwrap();
    bob.reaches(timer, DeliveryStage::Delivered).await;
    alice.deliver(&bob, "secret").await;
    alice.config.clock.advance(DAY);
    until_some("it disappears", async || (alice.history(None).await.len() == 1).then_some(()))
        .await;

    bob.restart(|config| config.clock.advance(9 * DAY)).await;
    bob.show_all().await;
    bob.restart(|config| config.clock.advance(DAY / 2)).await;
    assert_eq!(bob.received().await, ["secret"]);
    bob.restart(|config| config.clock.advance(DAY / 2)).await;
    let kinds: Vec<_> = bob.history(None).await.into_iter().map(|it| it.kind).collect();
    assert_eq!(kinds, [MessageKind::Timer(86_400)]);
}

#[tokio::test]
async fn a_peer_cannot_make_its_change_of_the_timer_disappear() {
    let (alice, bob) = contacts().await;
    let mut caller = caller_as(alice.key.clone(), &bob).await;
    let kind = Some(Kind::Timer(telegraph_proto::peer::Timer { seconds: 1, revision: 1 }));
    let content = Content { kind, expires_after_seconds: 1, ..text("") }.encode_to_vec();
    caller
        .deliver(vec![Envelope { content, ..caller.envelope(&bob.key.account_id(), 1) }])
        .await
        .unwrap();
    bob.show_all().await;
    assert_eq!(bob.history(None).await[0].expires_unix_ms, None);
}

#[tokio::test]
async fn timers_that_are_set_at_once_end_up_the_same() {
    let (mut alice, mut bob) = contacts().await;
    bob.stop().await;
    alice.config.clock.advance(Duration::from_secs(86_400));
    alice.messenger().set_timer(&bob.name, 6000).await.unwrap();
    alice.stop().await;
    bob.start().await;
    bob.messenger().set_timer(&alice.name, 9000).await.unwrap();
    alice.start().await;
    for expected in [6000, 0] {
        alice.deliver(&bob, "after mine").await;
        bob.deliver(&alice, "after mine").await;
        assert_eq!(alice.conversation(&bob).await.timer_seconds, expected);
        assert_eq!(bob.conversation(&alice).await.timer_seconds, expected);
        // A later setting holds although this clock is behind.
        bob.messenger().set_timer(&alice.name, 0).await.unwrap();
    }
}
