//! Tests for hidden mode, and for receipts and typing that are turned off.

use crate::tests::harness::{Person, TestDirectory, contacts, next};
use crate::{DeliveryStage, Event};

#[tokio::test]
async fn a_hidden_person_gives_no_address_and_receives_over_connections_of_their_own() {
    let directory = TestDirectory::new();
    let (mut bob, carol) =
        (Person::online(&directory, "bob").await, Person::online(&directory, "carol").await);
    let mut alice = Person::new(&directory, "alice");
    alice.config.hidden = true;
    assert_eq!(alice.start_quietly().await.port(), 0);
    alice.messenger().announce(alice.address_statement(([127, 0, 0, 1], 9).into(), 1));
    let waiting = carol.send(&alice, "where are you?").await;
    // Only something that alice sends opens a connection.
    alice.messenger().accept("carol").await.unwrap();

    let id = alice.deliver(&bob, "from nowhere").await.id;
    bob.deliver(&alice, "an answer").await;
    bob.show_all().await;
    alice.reaches(id, DeliveryStage::Read).await;
    bob.stop().await;
    assert_eq!(bob.open_store().read_now(|view| view.peer(1)).unwrap().addresses, []);
    bob.start().await;
    bob.deliver(&alice, "from another port").await;

    assert_eq!(carol.tries(waiting, 2).await.stage, DeliveryStage::Pending);
    alice.messenger().retry_all("carol").await.unwrap();
    carol.reaches(waiting, DeliveryStage::Delivered).await;
}

#[tokio::test]
async fn receipts_that_are_off_are_neither_sent_later_nor_taken() {
    let (alice, mut bob) = contacts().await;
    bob.restart(|config| config.read_receipts = false).await;
    let (private, own) = (alice.deliver(&bob, "one").await.id, bob.deliver(&alice, "two").await.id);
    bob.show_all().await;
    alice.show_all().await;
    let is_sent = async || alice.messenger().waiting_for().is_empty().then_some(());
    telegraph_test_support::until_some("alice's receipt is answered", is_sent).await;
    assert_eq!(bob.stage(own).await, DeliveryStage::Delivered);

    bob.restart(|config| config.read_receipts = true).await;
    let later = alice.deliver(&bob, "three").await.id;
    bob.show_all().await;
    alice.reaches(later, DeliveryStage::Read).await;
    assert_eq!(alice.stage(private).await, DeliveryStage::Delivered);
}

#[tokio::test]
async fn typing_is_never_stored_and_can_be_turned_off() {
    let (mut alice, bob) = contacts().await;
    let cursors = (alice.messenger().last_cursor(), bob.messenger().last_cursor());
    let typist = |event| if let Event::Typing { with } = event { with.username } else { None };
    let mut events = bob.messenger().events();
    alice.messenger().report_typing(&bob.name);
    assert_eq!(next(&mut events, typist).await, alice.name);
    assert_eq!((alice.messenger().last_cursor(), bob.messenger().last_cursor()), cursors);

    alice.restart(|config| config.typing = false).await;
    for (from, to) in [(&alice, &bob), (&bob, &alice)] {
        from.deliver(to, "connected").await;
        let mut events = to.messenger().events();
        from.messenger().report_typing(&to.name);
        // The delivery task takes the report before there is a message, which would replace it.
        tokio::task::yield_now().await;
        from.deliver(to, "typed").await;
        assert_eq!(std::iter::from_fn(|| events.try_recv()).find_map(typist), None);
    }
}
