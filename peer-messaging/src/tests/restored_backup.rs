//! Tests for profiles restored from a backup, and for two copies of one profile in use.

use telegraph_test_support::until_some;

use crate::tests::harness::{Person, TestDirectory, both_online, numbers};
use crate::{DeliveryStage, Event, EventStream, Message};

/// Returns the contents of the message store of a person.
fn copy(of: &Person) -> Vec<u8> {
    std::fs::read(of.files.path().join("messages.redb")).unwrap()
}

fn put_back(of: &Person, backup: &[u8]) {
    std::fs::write(of.files.path().join("messages.redb"), backup).unwrap();
}

/// Returns how many events reported that another person has newer messages than this store.
fn count_outdated_events(events: &mut EventStream) -> usize {
    let events = std::iter::from_fn(|| events.try_recv());
    events.filter(|event| matches!(event, Event::ProfileOutdated { .. })).count()
}

async fn is_read(of: &Person, id: crate::MessageId, by: &Person) {
    of.reaches(id, DeliveryStage::Delivered).await;
    by.messenger().mark_shown(numbers(&by.history(None).await)).await.unwrap();
    of.reaches(id, DeliveryStage::Read).await;
}

#[tokio::test]
async fn a_sender_from_a_backup_is_told_so_once_and_gets_every_receipt() {
    let (mut alice, mut bob) = both_online().await;
    let id = alice.send(&bob, "1").await;
    is_read(&alice, id, &bob).await;
    // In the backup this message is pending. Bob has read it by the time the backup is restored.
    bob.stop().await;
    let waiting = alice.send(&bob, "2").await;
    alice.stop().await;
    let backup = copy(&alice);
    alice.start().await;
    bob.start().await;
    is_read(&alice, waiting, &bob).await;
    for text in ["3", "4"] {
        let id = alice.send(&bob, text).await;
        is_read(&alice, id, &bob).await;
    }
    alice.stop().await;
    put_back(&alice, &backup);
    alice.start().await;
    let mut events = alice.messenger().events();
    alice.reaches(waiting, DeliveryStage::Read).await;
    assert_eq!(count_outdated_events(&mut events), 0, "nothing new was sent yet");
    // Sends more messages at once than there are used numbers. None may be lost, or seem to be
    // missing.
    bob.stop().await;
    let mut waiting = Vec::new();
    for text in ["5", "6", "7", "8", "9", "10"] {
        waiting.push(alice.send(&bob, text).await);
    }
    bob.start().await;
    alice.messenger().report_online(&bob.name);
    for id in waiting {
        is_read(&alice, id, &bob).await;
    }
    assert_eq!(count_outdated_events(&mut events), 1);
    let history = bob.history(None).await;
    let rows: Vec<(&str, u64, bool)> =
        history.iter().map(|m| (m.text.as_str(), m.sequence, m.has_gap)).collect();
    let all = ["1", "2", "3", "4", "5", "6", "7", "8", "9", "10"];
    let expected: Vec<(&str, u64, bool)> =
        all.into_iter().zip(1..).map(|(text, sequence)| (text, sequence, false)).collect();
    assert_eq!(rows, expected);
    let texts: Vec<String> = alice.history(None).await.into_iter().map(|m| m.text).collect();
    assert_eq!(texts, ["1", "2", "5", "6", "7", "8", "9", "10"]);
}

#[tokio::test]
async fn what_is_missing_at_a_receiver_from_a_backup_is_marked() {
    let (alice, mut bob) = both_online().await;
    let id = alice.send(&bob, "1").await;
    alice.reaches(id, DeliveryStage::Delivered).await;
    bob.stop().await;
    let backup = copy(&bob);
    bob.start().await;
    let lost = [alice.send(&bob, "2").await, alice.send(&bob, "3").await];
    alice.reaches(lost[1], DeliveryStage::Delivered).await;
    bob.stop().await;
    put_back(&bob, &backup);
    bob.start().await;
    alice.messenger().report_online(&bob.name);
    for text in ["4", "5"] {
        alice.deliver(&bob, text).await;
    }
    let marked = |m: &Message| (m.text.clone(), m.has_gap);
    let history: Vec<(String, bool)> = bob.history(None).await.iter().map(marked).collect();
    assert_eq!(history, [("1".into(), false), ("4".into(), true), ("5".into(), false)]);
    // The lost messages are never read, and alice receives no read receipt for them.
    bob.messenger().mark_shown(numbers(&bob.history(None).await)).await.unwrap();
    for message in alice.history(None).await {
        if lost.contains(&message.id) {
            continue;
        }
        alice.reaches(message.id, DeliveryStage::Read).await;
    }
    for id in lost {
        assert_eq!(alice.stage(id).await, DeliveryStage::Delivered);
    }
}

#[tokio::test]
async fn two_copies_of_a_store_lose_nothing_and_use_no_number_twice() {
    let directory = TestDirectory::new();
    let mut one = Person::online(&directory, "alice").await;
    let bob = Person::online(&directory, "bob").await;
    let id = one.send(&bob, "first").await;
    one.reaches(id, DeliveryStage::Delivered).await;
    one.stop().await;
    let mut two = Person::new(&directory, "alice");
    (two.key, two.device) = (one.key.clone(), one.device);
    directory.register(&two);
    put_back(&two, &copy(&one));
    one.start().await;
    two.start().await;
    let mut sent = vec!["first".to_owned()];
    for round in 0..5 {
        for (name, copy) in [("one", &one), ("two", &two)] {
            let text = format!("{round} of {name}");
            copy.deliver(&bob, &text).await;
            sent.push(text);
        }
    }
    let bob = &bob;
    until_some("all of them", async || (bob.received().await.len() == sent.len()).then_some(()))
        .await;
    assert_eq!(bob.received().await, sent);
    let numbers: Vec<u64> = bob.history(None).await.iter().map(|m| m.sequence).collect();
    assert_eq!(numbers, (1..=11).collect::<Vec<u64>>());
}
