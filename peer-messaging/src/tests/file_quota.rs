//! Tests for files that are accepted without asking.

use std::time::Duration;

use crate::MessageId;
use crate::model::file::{FileAction, FileQuota};
use crate::tests::harness::{Person, contacts};

/// Two small files of a contact, and three in all.
const QUOTA: FileQuota =
    FileQuota { days: 7, contact_bytes: 512 << 10, total_bytes: 768 << 10, free_bytes: 0 };

async fn takes(person: &Person, id: MessageId, quota: FileQuota) -> bool {
    person.messenger().accept_file_within(person.message(id).await.number, quota).await.unwrap()
}

#[tokio::test]
async fn the_quota_outlasts_restarts_and_deletions_and_returns_with_time() {
    let (mut alice, bob) = contacts().await;
    let carol = Person::online(&alice.directory, "carol").await;
    alice.messenger().accept("carol").await.unwrap();
    for _ in 0..2 {
        let id = bob.offer(&alice, 9).await;
        assert!(takes(&alice, id, QUOTA).await);
        alice.has_file(id, 9).await;
    }
    alice.messenger().delete_conversation("bob").await.unwrap();
    alice.restart(|_| {}).await;
    let third = bob.offer(&alice, 9).await;
    assert!(!takes(&alice, third, QUOTA).await);
    for is_covered in [true, false] {
        assert_eq!(takes(&alice, carol.offer(&alice, 9).await, QUOTA).await, is_covered);
    }
    alice.config.clock.advance(Duration::from_secs(7 * 86_400));
    assert!(!takes(&alice, third, FileQuota { free_bytes: u64::MAX, ..QUOTA }).await);
    assert!(takes(&alice, third, QUOTA).await);
}

#[tokio::test]
async fn nothing_is_taken_from_strangers_against_a_decision_or_while_hidden() {
    let (mut alice, mut bob) = contacts().await;
    let carol = Person::online(&alice.directory, "carol").await;
    let (declined, paused) = (bob.offer(&alice, 9).await, bob.offer(&alice, 9).await);
    let (open, own) = (bob.offer(&alice, 9).await, alice.offer(&bob, 9).await);
    bob.stop().await;
    alice.act(declined, FileAction::Remove).await;
    alice.act(paused, FileAction::Start).await;
    alice.act(paused, FileAction::Pause).await;
    for id in [declined, paused, own, carol.offer(&alice, 9).await] {
        assert!(!takes(&alice, id, QUOTA).await);
    }
    for hidden in [true, false] {
        alice.restart(|it| it.hidden = hidden).await;
        assert_eq!(takes(&alice, open, QUOTA).await, !hidden);
    }
}
