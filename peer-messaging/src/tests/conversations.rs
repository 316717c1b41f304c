//! Tests for the list of conversations, pages of the history, links, and the journal.

use std::time::Duration;

use crate::model::conversation::{Page, Preferences, Scope, Subject, UpdateKind};
use crate::model::link::ContactLink;
use crate::model::message::HoldReason;
use crate::tests::harness::{Person, TIMEOUT, contacts, numbers};
use crate::{DeliveryStage, MessengerError};

#[tokio::test]
async fn conversations_keep_their_order_and_settings() {
    let (mut alice, bob) = contacts().await;
    bob.deliver(&alice, "hello").await;
    let note = alice.deliver(&alice, "buy milk").await;
    assert_eq!((note.stage, alice.messenger().pending()), (DeliveryStage::Read, 0));
    assert!(alice.messenger().conversations().await.unwrap()[0].is_self);

    let yes = Some(true);
    let all = Preferences {
        nickname: Some("Bobby".into()),
        draft: Some("dear".into()),
        is_muted: yes,
        is_archived: yes,
        is_pinned: yes,
    };
    let set = alice.messenger().set_preferences("bob", all).await.unwrap();
    alice.restart(|_| {}).await;
    assert_eq!(alice.messenger().conversations().await.unwrap()[0], set);
    assert_eq!((set.with.nickname.unwrap(), set.draft.unwrap()), ("Bobby".into(), "dear".into()));
    assert_eq!((set.unread, set.last_message.unwrap().text), (1, "hello".into()));

    bob.deliver(&alice, "muted").await;
    assert!(alice.conversation(&bob).await.is_archived);
    let loud = Preferences { is_muted: Some(false), ..Preferences::default() };
    alice.messenger().set_preferences("bob", loud).await.unwrap();
    alice.send(&bob, "dear").await;
    let now = alice.conversation(&bob).await;
    assert_eq!((now.is_archived, now.draft), (false, None));
}

#[tokio::test]
async fn the_history_is_paged_both_ways_around_a_message_and_by_date() {
    let (alice, bob) = contacts().await;
    let mut days = Vec::new();
    for _ in 0..6 {
        alice.config.clock.advance(Duration::from_secs(86_400));
        days.push(alice.config.clock.unix_ms());
        bob.deliver(&alice, "with a clock that is behind").await;
        alice.send(&alice, "note").await;
    }
    alice.messenger().delete_for_me(7).await.unwrap();
    let scope = Scope::With("bob".into());
    for (page, expected) in [
        (Page::Before(11), &[3, 5, 9][..]),
        (Page::Before(0), &[]),
        (Page::From(4), &[5, 9, 11]),
        (Page::Around(5), &[3, 5, 9]),
        (Page::Around(1), &[1, 3, 5]),
        (Page::Since(days[1]), &[3, 5, 9]),
        (Page::Since(days[3]), &[9, 11]),
        (Page::Since(u64::MAX), &[]),
    ] {
        let messages = alice.messenger().page(&scope, page, 3).await.unwrap();
        assert_eq!(numbers(&messages).collect::<Vec<_>>(), expected, "{page:?}");
    }
}

#[tokio::test]
async fn a_link_pins_the_key_whatever_the_directory_says() {
    let (alice, bob) = contacts().await;
    let carol = Person::online(&alice.directory, "carol").await;
    let link: ContactLink = carol.messenger().link(carol.name.clone()).to_string().parse().unwrap();
    let foreign =
        alice.messenger().add_contact(ContactLink { cluster_id: [0; 16], ..link.clone() });
    assert!(matches!(foreign.await, Err(MessengerError::ForeignLink)));
    let forged =
        alice.messenger().add_contact(ContactLink { username: bob.name.clone(), ..link.clone() });
    assert!(matches!(forged.await, Err(MessengerError::LinkMismatch(_))));
    bob.messenger().add_contact(link.clone()).await.unwrap();
    bob.deliver(&carol, "found by the link").await;

    let impostor = Person::online(&alice.directory, "carol").await;
    alice.messenger().add_contact(link).await.unwrap();
    let id = alice.send(&impostor, "secret").await;
    let stage = alice.messenger().wait_for(id, DeliveryStage::Delivered, TIMEOUT).await.unwrap();
    assert_eq!(stage, DeliveryStage::Held(HoldReason::KeyChanged));
}

#[tokio::test]
async fn a_reader_resumes_at_its_cursor_after_a_crash_and_marks_nothing() {
    let (alice, mut bob) = contacts().await;
    let (mut cursor, mut sent, mut seen) = (bob.messenger().last_cursor(), Vec::new(), Vec::new());
    for limit in [1, 2, 100] {
        bob.halt().await;
        for _ in 0..5 {
            sent.push(alice.send(&bob, "one of a batch").await);
        }
        bob.start().await;
        alice.reaches(sent[sent.len() - 1], DeliveryStage::Delivered).await;
        for update in bob.messenger().updates(cursor, limit).await.unwrap() {
            cursor += 1;
            assert_eq!((update.cursor, update.kind), (cursor, UpdateKind::Added));
            let Subject::Message(message) = update.subject else { panic!("{update:?}") };
            seen.push(message.id);
        }
    }
    assert_eq!(seen, sent);
    assert_eq!(bob.conversation(&alice).await.unread, 15);
    let ahead = bob.messenger().updates(cursor + 1, 1).await;
    assert!(matches!(ahead, Err(MessengerError::CursorAhead(last)) if last == cursor));

    let (next, _) =
        tokio::join!(bob.messenger().updates(cursor, 9), bob.messenger().delete_for_me(1));
    assert_eq!(next.unwrap()[0].subject, Subject::Gone(1));
}
