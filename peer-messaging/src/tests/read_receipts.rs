//! Tests that read receipts cover only messages that were shown.

use telegraph_test_support::until_some;

use crate::tests::harness::{Person, both_online, numbers};
use crate::{ComposeError, Cursor, DeliveryStage, MessageId};

/// Returns alice, bob, and the ids of `count` messages from alice that bob has not seen. Bob knows
/// alice.
async fn waiting(count: usize) -> (Person, Person, Vec<MessageId>) {
    let (alice, bob) = both_online().await;
    bob.deliver(&alice, "write to me").await;
    let mut ids = Vec::new();
    for n in 0..count {
        ids.push(alice.send(&bob, &n.to_string()).await);
    }
    alice.reaches(ids[count - 1], DeliveryStage::Delivered).await;
    (alice, bob, ids)
}

#[tokio::test]
async fn exactly_what_was_shown_is_read_and_the_sender_is_told_no_more() {
    let (alice, bob, ids) = waiting(6).await;
    let unread = bob.messenger().unread(&mut Cursor::default(), 10).await.unwrap();
    assert_eq!(unread.len(), 6);
    // Marks the newest messages first, like a user who looks at the end of a conversation.
    bob.messenger().mark_shown(numbers(&unread[4..])).await.unwrap();
    let left = bob.messenger().unread(&mut Cursor::default(), 10).await.unwrap();
    assert_eq!(left, unread[..4]);
    assert_eq!(
        bob.messenger().count_unread(&Some(&alice.name).into()).await.unwrap(),
        (4, Some(unread[0].number))
    );
    bob.messenger().mark_shown(numbers(&unread[..2])).await.unwrap();
    alice.reaches(ids[1], DeliveryStage::Read).await;
    alice.reaches(ids[5], DeliveryStage::Read).await;
    for id in &ids[2..4] {
        assert_eq!(alice.stage(*id).await, DeliveryStage::Delivered);
    }
    bob.messenger().mark_shown(numbers(&unread[2..4])).await.unwrap();
    for id in &ids {
        alice.reaches(*id, DeliveryStage::Read).await;
    }
    assert_eq!(bob.messenger().count_unread(&None.into()).await.unwrap(), (0, None));
}

#[tokio::test]
async fn a_cursor_passes_each_message_once_and_changes_nothing() {
    let (alice, bob, ids) = waiting(5).await;
    let mut cursor = Cursor::default();
    let mut seen = Vec::new();
    loop {
        let page = bob.messenger().unread(&mut cursor, 2).await.unwrap();
        if page.is_empty() {
            break;
        }
        seen.extend(page.into_iter().map(|message| message.id));
    }
    assert_eq!(seen, ids);
    alice.send(&bob, "one more").await;
    let more = until_some("one more comes", async || {
        let page = bob.messenger().unread(&mut cursor.clone(), 2).await.unwrap();
        (!page.is_empty()).then_some(page)
    });
    assert_eq!(Box::pin(more).await.len(), 1);
    assert_eq!(bob.messenger().count_unread(&None.into()).await.unwrap().0, 6);
    assert_eq!(alice.stage(ids[0]).await, DeliveryStage::Delivered);
}

#[tokio::test]
async fn a_message_taken_again_under_its_id_is_sent_once() {
    let (alice, bob, _) = waiting(1).await;
    let id = MessageId::generate();
    for _ in 0..3 {
        alice.messenger().compose_once(id, &bob.name, "pay 10".into()).await.unwrap();
    }
    alice.reaches(id, DeliveryStage::Delivered).await;
    alice.messenger().compose_once(id, &bob.name, "pay 10".into()).await.unwrap();
    assert_eq!(alice.messenger().pending(), 0);
    assert_eq!(bob.received().await, ["0", "pay 10"]);
    let other = alice.messenger().compose_once(id, &bob.name, "pay 20".into()).await;
    assert!(matches!(other, Err(ComposeError::IdTaken(taken)) if taken == id));
    assert_eq!(alice.messenger().own_message(id).await.unwrap().text, "pay 10");
}
