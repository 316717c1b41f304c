//! Tests of messages between two users.

use std::net::TcpListener;
use std::time::Instant;

use peer_messaging::{DeliveryStage, Direction, Message, MessageId};
use telegraph_sdk::client::Client;
use telegraph_sdk::error::ClientError;
use telegraph_sdk::event::ClientEvent;
use telegraph_sdk::options::Options;

use crate::harness::{Site, TIMEOUT, anywhere, contains, name};

const CANARY: &str = "the canary sings at dawn";

/// Returns the conversation once it has at least `least` messages. A new sender has no name until a
/// manager was asked for it.
async fn history(client: &Client, with: &str, least: usize) -> Vec<Message> {
    let end = Instant::now() + TIMEOUT;
    loop {
        let messages = client.history(Some(&name(with)), 100).await.unwrap();
        if messages.len() >= least {
            return messages;
        }
        assert!(Instant::now() < end, "only {messages:?}");
        tokio::task::yield_now().await;
    }
}

pub(crate) async fn reaches(client: &Client, id: MessageId, stage: DeliveryStage) {
    let reached = client.wait_for(id, stage.clone(), TIMEOUT).await.unwrap();
    assert!(reached >= stage, "wanted {stage:?}, is {reached:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_message_is_delivered_read_and_kept_on_both_sides_and_nowhere_in_the_clear() {
    let (site, manager) = Site::running().await;
    let (alice, bob) = (site.online("alice").await, site.online("bob").await);
    let id = alice.send(&name("bob"), CANARY).await.unwrap();
    reaches(&alice, id, DeliveryStage::Delivered).await;
    let received = history(&bob, "alice", 1).await;
    assert_eq!(received.len(), 1);
    assert_eq!((received[0].text.as_str(), received[0].direction), (CANARY, Direction::Incoming));
    bob.mark_shown(received.iter().map(|message| message.number)).await.unwrap();
    reaches(&alice, id, DeliveryStage::Read).await;
    assert_eq!(history(&alice, "bob", 1).await[0].stage, DeliveryStage::Read);
    alice.go_offline().await.unwrap();
    bob.go_offline().await.unwrap();
    manager.shutdown().await.unwrap();
    for needle in [CANARY.as_bytes(), crate::harness::PASSWORD.as_bytes()] {
        assert_eq!(contains(site.directory.path(), needle), None);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_message_waits_for_somebody_who_comes_back_elsewhere_and_arrives_once() {
    let (site, _manager) = Site::running().await;
    let (alice, bob) = (site.online("alice").await, site.online("bob").await);
    let first = bob.address().await.unwrap();
    reaches(&alice, alice.send(&name("bob"), "one").await.unwrap(), DeliveryStage::Delivered).await;
    bob.go_offline().await.unwrap();
    let waiting = alice.send(&name("bob"), "two").await.unwrap();
    let second = bob.go_online(anywhere(), None).await.unwrap();
    assert_ne!(first, second);
    reaches(&alice, waiting, DeliveryStage::Delivered).await;
    let texts: Vec<String> =
        history(&bob, "alice", 2).await.into_iter().map(|message| message.text).collect();
    assert_eq!(texts, ["one", "two"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn messages_go_on_without_any_manager() {
    let (site, manager) = Site::running().await;
    let (alice, bob) = (site.online("alice").await, site.online("bob").await);
    reaches(&alice, alice.send(&name("bob"), "one").await.unwrap(), DeliveryStage::Delivered).await;
    history(&bob, "alice", 1).await;
    manager.halt().await;
    reaches(&alice, alice.send(&name("bob"), "two").await.unwrap(), DeliveryStage::Delivered).await;
    reaches(&bob, bob.send(&name("alice"), "three").await.unwrap(), DeliveryStage::Delivered).await;
    // Even a client that starts without managers reaches its contacts.
    alice.go_offline().await.unwrap();
    alice.go_online(anywhere(), None).await.unwrap();
    reaches(&alice, alice.send(&name("bob"), "four").await.unwrap(), DeliveryStage::Delivered)
        .await;
    assert_eq!(history(&bob, "alice", 4).await.len(), 4);
}

#[tokio::test(flavor = "multi_thread")]
async fn somebody_who_starts_anew_elsewhere_without_managers_is_found_by_their_knock() {
    let (site, manager) = Site::running().await;
    let (alice, bob) = (site.online("alice").await, site.online("bob").await);
    reaches(&alice, alice.send(&name("bob"), "one").await.unwrap(), DeliveryStage::Delivered).await;
    reaches(&bob, bob.send(&name("alice"), "two").await.unwrap(), DeliveryStage::Delivered).await;
    let first = bob.address().await.unwrap();
    bob.go_offline().await.unwrap();
    drop(bob);
    // This keeps other programs from using the old address.
    let _taken = TcpListener::bind(first).unwrap();
    manager.halt().await;
    drop(manager);
    let waiting = alice.send(&name("bob"), "three").await.unwrap();
    // In a new process, only the profile has the sequence numbers that were used for signatures.
    let bob = site.client("bob");
    bob.unlock(&crate::harness::password(crate::harness::PASSWORD)).await.unwrap();
    let online = tokio::time::timeout(TIMEOUT / 2, bob.go_online(anywhere(), None)).await;
    let second = online.expect("the managers' deadline is not waited for").unwrap();
    assert_ne!(first, second);
    reaches(&alice, waiting, DeliveryStage::Delivered).await;
    let texts: Vec<String> =
        history(&bob, "alice", 3).await.into_iter().map(|message| message.text).collect();
    assert_eq!(texts, ["one", "two", "three"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn messages_go_to_the_device_of_the_newest_login_and_the_older_one_goes_offline() {
    let (site, _manager) = Site::running().await;
    let (alice, old) = (site.online("alice").await, site.online("bob").await);
    reaches(&alice, alice.send(&name("bob"), "one").await.unwrap(), DeliveryStage::Delivered).await;
    let mut told = old.events();
    let new = site.client("bob-elsewhere");
    let password = crate::harness::password(crate::harness::PASSWORD);
    new.login(Some(&name("bob")), &password).await.unwrap();
    let event = tokio::time::timeout(TIMEOUT, told.recv()).await.unwrap().unwrap();
    assert!(matches!(event, ClientEvent::SessionEnded { replaced: true, .. }), "{event:?}");
    assert_eq!(old.address().await, None);
    let id = alice.send(&name("bob"), "two").await.unwrap();
    new.go_online(anywhere(), None).await.unwrap();
    reaches(&alice, id, DeliveryStage::Delivered).await;
    let texts = |messages: Vec<Message>| -> Vec<String> {
        messages.into_iter().map(|message| message.text).collect()
    };
    // The first message was still unread on the replaced device.
    assert_eq!(texts(history(&new, "alice", 2).await), ["one", "two"]);
    assert_eq!(texts(history(&old, "alice", 1).await), ["one"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn too_few_managers_to_compare_at_first_contact_are_told_and_remembered() {
    let (site, _manager) = Site::running().await;
    let _bob = site.person("bob").await;
    let real = site.options("alice");
    let gone = TcpListener::bind(anywhere()).unwrap().local_addr().unwrap().to_string();
    let managers = vec![real.managers[0].clone(), gone];
    let alice = Client::open(Options { managers, ..real.clone() }).unwrap();
    let password = crate::harness::password(crate::harness::PASSWORD);
    alice.register(&name("alice"), &password).await.unwrap();
    alice.login(None, &password).await.unwrap();
    let told = async |client: &Client| {
        let mut events = client.events();
        client.send(&name("bob"), "hello").await.unwrap();
        events.try_recv().ok()
    };
    let expected = Some(ClientEvent::FewCompared { username: name("bob"), compared: 1, wanted: 2 });
    assert_eq!(told(&alice).await, expected);
    drop(alice);
    // The only manager reports that it is alone. There were two before.
    let alice = Client::open(real).unwrap();
    assert_eq!(alice.managers().voters(), 2);
    alice.managers().cluster().await.unwrap();
    assert_eq!(alice.managers().voters(), 2);
}

#[tokio::test(flavor = "multi_thread")]
async fn what_was_not_delivered_survives_the_end_of_the_program() {
    let (site, _manager) = Site::running().await;
    let bob = site.person("bob").await;
    let alice = site.online("alice").await;
    let id = alice.send(&name("bob"), "kept").await.unwrap();
    alice.halt().await;
    drop(alice);
    let alice = site.client("alice");
    alice.unlock(&crate::harness::password(crate::harness::PASSWORD)).await.unwrap();
    alice.go_online(anywhere(), None).await.unwrap();
    bob.go_online(anywhere(), None).await.unwrap();
    reaches(&alice, id, DeliveryStage::Delivered).await;
    assert_eq!(history(&bob, "alice", 1).await.len(), 1);
}

#[tokio::test(flavor = "multi_thread")]
async fn nobody_of_that_name_is_told_at_once() {
    let (site, _manager) = Site::running().await;
    let alice = site.online("alice").await;
    let error = alice.send(&name("nobody"), "hello").await.unwrap_err();
    assert!(matches!(error, ClientError::Compose(_)), "{error:?}");
    assert_eq!(error.exit_code(), 4);
}

#[tokio::test(flavor = "multi_thread")]
async fn who_is_online_is_listed() {
    let (site, _manager) = Site::running().await;
    let (alice, bob) = (site.online("alice").await, site.online("bob").await);
    let address = bob.address().await.unwrap();
    let peers = site.peers(&alice, &["alice", "bob"]).await;
    assert_eq!(peers[1].port, Some(address.port()));
}
