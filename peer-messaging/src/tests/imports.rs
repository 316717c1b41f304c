//! Tests for imports into a profile that is in use.

use std::time::Duration;

use telegraph_test_support::until_some;

use crate::model::conversation::{Page, Retention, Scope};
use crate::model::search::Query;
use crate::store::rows::table::{Table, WritableRows};
use crate::tests::harness::{Person, contacts};
use crate::tests::keeping::other_device;
use crate::{DeliveryStage, Message};

async fn export(of: &Person) -> [Vec<u8>; 2] {
    let page = async |at| of.messenger().export(at).await.unwrap().records;
    [page(0).await, page(1).await]
}

/// Returns the numbers of added, changed and kept messages.
async fn import(into: &Person, [contacts, messages]: &[Vec<u8>; 2]) -> [u64; 3] {
    into.messenger().merge(contacts).await.unwrap();
    let merged = into.messenger().merge(messages).await.unwrap();
    [merged.added.messages, merged.changed, merged.kept]
}

fn texts(messages: Vec<Message>) -> String {
    messages.into_iter().map(|it| it.text).collect::<Vec<_>>().join(",")
}

#[tokio::test]
async fn a_newer_export_brings_its_changes_and_an_older_one_undoes_none() {
    let (alice, bob) = contacts().await;
    bob.messenger().set_display_name("Bob B.".into()).await.unwrap();
    alice.send_all(&bob, ["five", "code"].map(String::from).into_iter()).await;
    alice.messenger().react(1, "👍").await.unwrap();
    alice.deliver(&bob, "last").await;
    let older = export(&bob).await;
    bob.config.clock.advance(Duration::from_secs(1));
    alice.messenger().edit(1, "seven".into()).await.unwrap();
    alice.messenger().react(1, "").await.unwrap();
    alice.messenger().delete_for_both(2).await.unwrap();
    let timer = alice.messenger().set_timer(&bob.name, 60).await.unwrap();
    alice.reaches(timer, DeliveryStage::Delivered).await;
    bob.show_all().await;
    let (newer, mut new) = (export(&bob).await, other_device(&bob));
    new.start_quietly().await;
    assert_eq!(import(&new, &older).await, [3, 0, 0]);
    assert_eq!(import(&new, &newer).await, [1, 3, 0]);
    assert_eq!(import(&new, &older).await, [0, 0, 2]);
    new.messenger().delete_for_me(2).await.unwrap();
    import(&new, &older).await;
    assert_eq!(texts(new.history(None).await).replace(',', ""), "sevenlast");
    assert_eq!(new.history(None).await[0].their_reaction, None);
    let conversation = new.conversation(&alice).await;
    assert_eq!((conversation.timer_seconds, conversation.unread), (60, 0));
    assert_eq!(new.messenger().display_name().unwrap(), "Bob B.");
}

#[tokio::test]
async fn changes_since_the_export_are_applied_by_the_import() {
    let (mut alice, mut bob) = contacts().await;
    for text in ["five", "code", "pin"] {
        alice.deliver(&bob, text).await;
    }
    let own = bob.deliver(&alice, "own").await.id;
    let archive = export(&bob).await;
    alice.messenger().delete_for_both(3).await.unwrap();
    alice.deliver(&bob, "not exported").await;
    bob.stop().await;
    alice.restart(|config| config.clock.advance(Duration::from_secs(600))).await;
    let mut new = other_device(&bob);
    new.start().await;
    let moved = new.deliver(&alice, "moved").await.id;
    alice.messenger().edit(1, "seven".into()).await.unwrap();
    alice.messenger().delete_for_both(2).await.unwrap();
    alice.messenger().react(4, "👍").await.unwrap();
    alice.deliver(&new, "last").await;
    alice.show_all().await;
    new.reaches(moved, DeliveryStage::Read).await;
    import(&new, &archive).await;
    assert_eq!(texts(new.history(None).await), "seven,,,own,moved,last");
    let own = new.message(own).await;
    assert_eq!((own.stage, own.their_reaction.as_deref()), (DeliveryStage::Read, Some("👍")));
}

#[tokio::test]
async fn imported_messages_stand_where_they_happened_also_those_of_an_older_program() {
    let (mut alice, bob) = contacts().await;
    alice.stop().await;
    let (mut new, clock) = (other_device(&bob), &bob.config.clock);
    new.config.clock = clock.clone();
    new.start_quietly().await;
    let mut times = Vec::new();
    for (at, device) in [&bob, &bob, &new, &bob, &new].into_iter().enumerate() {
        clock.advance(Duration::from_secs(5));
        times.push(clock.unix_ms());
        device.send(&alice, &format!("m{at}")).await;
    }
    import(&new, &export(&bob).await).await;
    for _ in 0..2 {
        let messenger = new.messenger();
        let order = messenger.order().unwrap();
        for (page, by_time, by_number) in [
            (Page::Before(u64::MAX), "m2,m3,m4", "m0,m1,m3"),
            (Page::Before(3), "", "m2,m4"),
            (Page::Before(1), "m0,m1", ""),
            (Page::Around(1), "m1,m2,m3", "m2,m4,m0"),
            (Page::Since(times[1]), "m1,m2,m3", "m2,m4,m1"),
            (Page::From(2), "m4", "m4,m0,m1"),
        ] {
            let placed = messenger.page_in(&order, &Scope::All, page, 3).await.unwrap();
            assert_eq!(texts(placed), by_time);
            assert_eq!(texts(messenger.page(&Scope::All, page, 3).await.unwrap()), by_number);
        }
        for (since_unix_ms, before, by_time, by_number) in [
            (None, None, "m4,m3,m2", "m3,m1,m0"),
            (None, Some(4), "m0", "m0,m4,m2"),
            (Some(times[1]), Some(2), "m3,m2,m1", "m2"),
            (Some(times[1]), Some(5), "m2,m1", "m1,m4,m2"),
        ] {
            let query = || Query { text: "m*".into(), with: None, since_unix_ms, before };
            assert_eq!(texts(messenger.search_in(&order, query(), 3).await.unwrap()), by_time);
            assert_eq!(texts(messenger.search(query(), 3).await.unwrap()), by_number);
        }
        assert_eq!(texts(messenger.export(1).await.unwrap().messages), "m0,m1,m2,m3,m4");
        assert_eq!(new.conversation(&alice).await.last_message.unwrap().text, "m4");
        new.stop().await;
        new.open_store().write(|view| view.rows.remove(Table::Meta, b"order")).await.unwrap();
        new.start_quietly().await;
    }
}

#[tokio::test]
async fn files_are_listed_by_number_after_an_import() {
    let (alice, mut bob) = contacts().await;
    let imported = bob.offer(&alice, 1).await;
    let archive = export(&bob).await;
    bob.stop().await;
    let mut new = other_device(&bob);
    new.config.clock.advance(Duration::from_secs(5));
    new.start().await;
    let own = new.offer(&alice, 1).await;
    import(&new, &archive).await;
    let (imported, own) = (new.message(imported).await.number, new.message(own).await.number);
    let order = new.messenger().order().unwrap();
    assert!(order.place(imported) < order.place(own));
    for (before, expected) in [(u64::MAX, Some(imported)), (imported, Some(own)), (own, None)] {
        let page = new.messenger().files(before, 1).await.unwrap();
        assert_eq!(page.first().map(|it| it.number), expected);
    }
}

#[tokio::test]
async fn undelivered_changes_leave_from_the_new_device_and_undo_no_later_one() {
    for is_overtaken in [false, true] {
        let (mut alice, mut bob) = contacts().await;
        alice.deliver(&bob, "five").await;
        alice.deliver(&bob, "code").await;
        bob.stop().await;
        alice.messenger().edit(1, "six".into()).await.unwrap();
        alice.messenger().react(1, "👍").await.unwrap();
        alice.messenger().delete_for_both(2).await.unwrap();
        alice.messenger().delete_for_me(2).await.unwrap();
        let (archive, last) = (export(&alice).await, alice.messenger().export(2).await.unwrap());
        if is_overtaken {
            alice.messenger().edit(1, "seven".into()).await.unwrap();
            bob.start().await;
            has_sent_all(&alice).await;
            bob.stop().await;
        }
        alice.stop().await;
        bob.start().await;
        let mut new = other_device(&alice);
        new.start().await;
        import(&new, &archive).await;
        new.messenger().import(&last.records).await.unwrap();
        has_sent_all(&new).await;
        assert_eq!(bob.received().await, [if is_overtaken { "seven" } else { "six" }, ""]);
        assert_eq!(bob.history(None).await[0].their_reaction.as_deref(), Some("👍"));
        bob.stop().await;
        new.messenger().import(&last.records).await.unwrap();
        assert!(new.messenger().waiting_for().is_empty());
    }
}

async fn has_sent_all(person: &Person) {
    let is_sent = async || person.messenger().waiting_for().is_empty().then_some(());
    until_some("the outbox is empty", is_sent).await;
}

#[tokio::test]
async fn retention_takes_old_edits_that_wait_for_an_import() {
    let (mut alice, mut bob) = contacts().await;
    alice.deliver(&bob, "one").await;
    alice.deliver(&bob, "two").await;
    let archive = export(&bob).await;
    bob.stop().await;
    alice.restart(|config| config.clock.advance(Duration::from_secs(600))).await;
    let mut new = other_device(&bob);
    new.start().await;
    new.deliver(&alice, "moved").await;
    for (number, text) in [(1, "old"), (2, "young")] {
        new.config.clock.advance(Duration::from_secs(7200));
        alice.messenger().edit(number, text.into()).await.unwrap();
        has_sent_all(&alice).await;
    }
    let hour = Retention { messages_seconds: 3600, files_seconds: 0 };
    new.messenger().set_retention(hour).await.unwrap();
    // The hourly removal is due, and would take the imported messages.
    new.messenger().set_retention(Retention::default()).await.unwrap();
    import(&new, &archive).await;
    assert_eq!(new.received().await, ["one", "young"]);
}

#[tokio::test]
async fn deleting_an_imported_conversation_leaves_what_the_old_device_has_delivered() {
    let (mut alice, mut bob) = contacts().await;
    bob.stop().await;
    let id = alice.send(&bob, "unsent at the export").await;
    let (exported, mut new) = (export(&alice).await, other_device(&alice));
    bob.start().await;
    alice.reaches(id, DeliveryStage::Delivered).await;
    alice.stop().await;
    new.start().await;
    import(&new, &exported).await;
    new.messenger().delete_conversation("bob").await.unwrap();
    new.deliver(&bob, "later").await;
    assert_eq!(bob.received().await, ["unsent at the export", "later"]);
    import(&new, &exported).await;
    assert_eq!(new.message(id).await.text, "unsent at the export");
}
