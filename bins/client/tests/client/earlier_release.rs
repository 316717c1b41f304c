//! Tests of the methods and the JSON of 25291cc that 9dc68c5 lacked.

#![allow(deprecated, reason = "these items are the subject")]

use std::time::Duration;

use peer_messaging::{Message, MessageId, MessengerError, Stage};
use serde_json::{Value, json};
use telegraph_client::client::Client;
use telegraph_client::options::Options;
use telegraph_manager::probe::Probe;

use crate::harness::{PASSWORD, Site, TIMEOUT, anywhere, name, password};
use crate::interface::{Socket, two};
use crate::program;

/// Returns a client that is online, and does not retry deliveries by itself.
pub(crate) async fn alice_without_timer(site: &Site) -> Client {
    let never = TIMEOUT * 100;
    let options = Options { first_retry: never, max_retry: never, ..site.options("alice") };
    let alice = Client::open(options).unwrap();
    alice.register(&name("alice"), &password(PASSWORD)).await.unwrap();
    alice.login(None, &password(PASSWORD)).await.unwrap();
    alice.go_online(anywhere(), None).await.unwrap();
    alice
}

#[tokio::test(flavor = "multi_thread")]
async fn former_methods_ask_managers() {
    let (site, manager) = Site::running().await;
    let alice = site.online("alice").await;
    let ca = std::fs::read(site.ca_file()).unwrap();
    let probe = Probe::new(site.rest_address(), &ca, TIMEOUT).await.unwrap();
    assert!(probe.live().await.unwrap() && probe.ready().await.unwrap().is_ready);

    site.peers(&alice, &["alice"]).await;
    let mut online = Vec::new();
    manager.reader().for_each_online(|it| online.push(it.account_id)).unwrap();
    let [id] = online[..] else { panic!("{online:?}") };
    assert_eq!(alice.managers().account_of(&id).await.unwrap().username, "alice");
    let answers = alice.managers().user_from_several(&name("alice")).await;
    assert!(matches!(&answers[..], [Ok(it)] if it.account_id == id.to_string()), "{answers:?}");
    let sessions = manager.reader().sessions_of(&id).unwrap();
    let session = sessions.iter().find(|it| it.ended.is_none()).unwrap();
    assert!(session.live(session.created_unix_ms) && !session.live(session.expires_unix_ms));
}

#[tokio::test(flavor = "multi_thread")]
async fn former_methods_deliver_page_and_mark_messages() {
    let (site, _manager) = Site::running().await;
    let (alice, bob) = (alice_without_timer(&site).await, site.person("bob").await);
    let (sender, to) = (alice.messenger().await.unwrap(), name("bob"));
    assert!(!sender.knows(&to));
    let ids = [alice.send(&to, "one").await.unwrap(), alice.send(&to, "two").await.unwrap()];
    assert!(sender.knows(&to));
    assert_eq!(sender.recipient_of(ids[0]).await.unwrap().to_string(), "bob");

    // No timer runs out in this test, so only kicks cause further attempts.
    let retried = async {
        while alice.own_message(ids[0]).await.unwrap().attempts.count < 5 {
            sender.kick(&to);
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
    };
    tokio::time::timeout(TIMEOUT, retried).await.unwrap();
    bob.go_online(anywhere(), None).await.unwrap();
    sender.kick(&to);
    assert_eq!(alice.wait_for(ids[1], Stage::Delivered, TIMEOUT).await.unwrap(), Stage::Delivered);
    let last = alice.own_message(ids[1]).await.unwrap();
    let older = sender.history_before(Some(&to), &last, 10).await.unwrap();
    assert!(matches!(&older[..], [it] if it.id == ids[0]), "{older:?}");
    let foreign = Message { id: MessageId::generate(), ..last };
    let refused = sender.history_before(None, &foreign, 10).await;
    assert!(matches!(refused, Err(MessengerError::UnknownMessage)));

    bob.messenger().await.unwrap().accept("alice").await.unwrap();
    bob.mark_read(&name("alice")).await.unwrap();
    for id in ids {
        assert_eq!(alice.wait_for(id, Stage::Read, TIMEOUT).await.unwrap(), Stage::Read);
    }
    let refused = sender.mark_read(&name("carol")).await;
    assert!(matches!(refused, Err(MessengerError::UnknownContact(_))));
}

#[tokio::test(flavor = "multi_thread")]
async fn send_has_a_reason_and_read_with_peek_returns_the_newest() {
    let (site, _manager) = Site::running().await;
    let (alice, bob) = two(&site);
    let _running = bob.run_with(&["--peek"]);
    for text in ["older", "newer"] {
        let sent = program::json(&alice.does(&["send", "bob", text, "--json"]));
        assert_eq!(sent.get("reason"), Some(&Value::Null), "{sent}");
    }
    let mut socket = Socket::of(&bob);
    for (peek, text, unread) in
        [(None, "older", 2), (Some(true), "newer", 2), (Some(false), "newer", 1)]
    {
        let read = json!({ "command": "read", "with": null, "limit": 1, "peek": peek });
        assert_eq!(socket.ask(read)["ok"]["messages"][0]["text"], text);
        assert_eq!(socket.ask(json!({ "command": "status" }))["ok"]["unread"], unread);
    }
}
