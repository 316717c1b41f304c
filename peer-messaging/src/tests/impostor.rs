//! Tests that a messenger without the pinned key receives not a single byte of a message.

use telegraph_test_support::until_some;

use crate::DeliveryStage;
use crate::tests::harness::{Person, TestDirectory, only_alice_online};
use crate::tests::proxy::Proxy;

/// Returns the type and the length of each TLS record (RFC 8446 section 5.1) that a caller sent.
fn records(sent: &[u8]) -> Vec<(u8, usize)> {
    let mut records = Vec::new();
    let mut rest = sent;
    while let [kind, _, _, high, low, body @ ..] = rest {
        let length = usize::from(u16::from_be_bytes([*high, *low]));
        records.push((*kind, length));
        rest = body.get(length..).unwrap_or_default();
    }
    records
}

/// Asserts that a caller sent only a handshake and an alert: an unencrypted handshake record, the
/// change-cipher-spec record for compatibility with old middleboxes, and one encrypted record of
/// the size of an alert.
fn assert_only_a_handshake(sent: &[u8]) {
    for (kind, length) in records(sent) {
        match kind {
            20..=22 => {}
            23 => assert!(length <= 19, "{length} bytes were sent encrypted"),
            other => panic!("a record of type {other}"),
        }
    }
}

#[tokio::test]
async fn two_people_who_exchange_ports_get_their_own_messages_only() {
    let directory = TestDirectory::new();
    let alice = Person::online(&directory, "alice").await;
    let (mut bob, mut carol) = (Person::new(&directory, "bob"), Person::new(&directory, "carol"));
    let (at_bob, at_carol) = (bob.start_quietly().await, carol.start_quietly().await);
    let (first, second) = (Proxy::to(at_bob).await, Proxy::to(at_carol).await);
    bob.publish_address(first.address);
    carol.publish_address(second.address);
    for person in [&bob, &carol] {
        alice.deliver(person, "hello").await;
    }
    // Both go offline and return at the address of the other one. The directory does not know this
    // yet.
    bob.stop().await;
    carol.stop().await;
    first.cut();
    second.cut();
    let connections_before = (first.recorded().len(), second.recorded().len());
    let for_bob = alice.send(&bob, "for bob only").await;
    let for_carol = alice.send(&carol, "for carol only").await;
    let (at_bob, at_carol) = (bob.start_quietly().await, carol.start_quietly().await);
    first.redirect_to(at_carol);
    second.redirect_to(at_bob);
    alice.messenger().report_online(&bob.name);
    alice.messenger().report_online(&carol.name);
    until_some("alice tries both addresses twice", async || {
        let tries = (first.recorded().len(), second.recorded().len());
        (tries.0 >= connections_before.0 + 2 && tries.1 >= connections_before.1 + 2).then_some(())
    })
    .await;
    for (proxy, before) in [(&first, connections_before.0), (&second, connections_before.1)] {
        let sent = proxy.recorded();
        assert!(!sent[before].is_empty());
        sent[before..].iter().for_each(|sent| assert_only_a_handshake(sent));
    }
    for id in [for_bob, for_carol] {
        assert!(alice.stage(id).await < DeliveryStage::Delivered);
    }
    assert_eq!(
        (bob.received().await, carol.received().await),
        (vec!["hello".to_owned()], vec!["hello".to_owned()])
    );
    // Both publish their new addresses.
    bob.publish_address(second.address);
    carol.publish_address(first.address);
    alice.messenger().report_online(&bob.name);
    alice.messenger().report_online(&carol.name);
    alice.reaches(for_bob, DeliveryStage::Delivered).await;
    alice.reaches(for_carol, DeliveryStage::Delivered).await;
    assert_eq!(bob.received().await, ["hello", "for bob only"]);
    assert_eq!(carol.received().await, ["hello", "for carol only"]);
}

#[tokio::test]
async fn the_tap_would_have_noticed_a_message() {
    let (alice, mut bob) = only_alice_online().await;
    let proxy = Proxy::to(bob.start_quietly().await).await;
    bob.publish_address(proxy.address);
    alice.deliver(&bob, "hello").await;
    let sent = proxy.recorded().concat();
    assert!(records(&sent).iter().any(|(kind, length)| *kind == 23 && *length > 19));
}
