//! Tests that texts, names and keys cannot be read on disk.

use crate::DeliveryStage;
use crate::tests::harness::{Person, TIMEOUT, TestDirectory, numbers};
use crate::transport::connection::dial;
use crate::transport::tls::{ALPN, Identity};

/// Returns `true` if any file of `person` contains `needle`.
fn finds(person: &Person, needle: &[u8]) -> bool {
    let mut files = 0;
    let mut found = false;
    for entry in std::fs::read_dir(person.files.path()).unwrap() {
        let bytes = std::fs::read(entry.unwrap().path()).unwrap();
        files += 1;
        found |= bytes.windows(needle.len()).any(|window| window == needle);
    }
    assert!(files > 0);
    found
}

#[tokio::test]
async fn neither_texts_nor_names_nor_keys_are_readable_in_the_store() {
    const CANARY: &str = "canary-8c1f-the-butler-did-it";
    let directory = TestDirectory::new();
    let mut alice = Person::online(&directory, "alice-canary-name").await;
    let mut bob = Person::online(&directory, "bob-canary-name").await;
    let mut absent = Person::new(&directory, "carol-canary-name");
    let id = alice.send(&bob, CANARY).await;
    // Enough of them to be in the search index.
    alice.send_all(&absent, (0..100).map(|_| CANARY.into())).await;
    alice.reaches(id, DeliveryStage::Delivered).await;
    bob.messenger().mark_shown(numbers(&bob.history(None).await)).await.unwrap();
    alice.reaches(id, DeliveryStage::Read).await;
    alice.stop().await;
    bob.halt().await;
    absent.start().await;
    absent.stop().await;
    for person in [&alice, &bob] {
        for name in ["alice-canary", "bob-canary", "carol-canary", "canary", "butler"] {
            assert!(!finds(person, name.as_bytes()), "{name}");
        }
        for other in [&alice, &bob] {
            assert!(!finds(person, other.key.account_id().as_bytes()));
            assert!(!finds(person, other.key.public_key().as_bytes()));
            assert!(!finds(person, other.device.as_bytes()));
        }
        assert!(!finds(person, id.as_bytes()));
        // The search itself works: the names of the tables are not encrypted.
        assert!(finds(person, b"conversations"));
    }
}

#[tokio::test]
async fn the_store_is_closed_to_other_users() {
    use std::os::unix::fs::PermissionsExt;
    let directory = TestDirectory::new();
    let alice = Person::online(&directory, "alice").await;
    let file = std::fs::metadata(alice.files.path().join("messages.redb")).unwrap();
    assert_eq!(file.permissions().mode() & 0o777, 0o600);
}

#[tokio::test]
async fn every_connection_has_a_fresh_key_exchange() {
    let (alice, bob) = crate::tests::harness::contacts().await;
    let (identity, key) = (Identity::new(&alice.key).unwrap(), bob.key.public_key());
    for _ in 0..2 {
        let stream =
            dial(&identity, &key, bob.messenger().local_addr(), ALPN, TIMEOUT).await.unwrap();
        let tls = stream.get_ref().1;
        assert_eq!(tls.handshake_kind(), Some(rustls::HandshakeKind::Full));
        assert_eq!(
            tls.negotiated_key_exchange_group().unwrap().name(),
            rustls::NamedGroup::X25519MLKEM768
        );
    }
}
