//! Tests for deleting conversations, reactions, and pictures.

use std::io::{Cursor, Read};

use image::{ImageFormat, RgbImage};
use peer_messaging::Messenger;
use peer_messaging::file::TransferState;
use serde_json::{Value, json};
use telegraph_interface::commands::files::automatic::fetch_pictures;
use telegraph_interface::perform;
use telegraph_sdk::client::Client;
use telegraph_sdk::options::Options;
use telegraph_test_support::Terminal;

use crate::harness::{PASSWORD, Site, TIMEOUT, anywhere, password};
use crate::interface::{Socket, two};
use crate::program::{self, code};

#[tokio::test(flavor = "multi_thread")]
async fn a_conversation_is_deleted_only_with_yes_in_a_shell_and_at_the_prompt() {
    let (site, _manager) = Site::running().await;
    let (alice, _) = two(&site);
    let count =
        |list| program::json(&alice.does(&[list, "--json"]))[list].as_array().unwrap().len();
    for (language, no_emoji, refused, deleted) in [
        ("en", "is not an emoji", "nothing was deleted", "with bob is deleted"),
        ("es", "no es un emoji", "no se ha eliminado nada", "con bob se ha eliminado"),
    ] {
        let mut prompt = Terminal::start(&alice.command(&["run", "--language", language]));
        prompt.until(")> ");
        let mut events = Socket::of(&alice);
        events.ask(json!({ "command": "subscribe" }));
        prompt.keys("@bob hello\r");
        let number = events.until("added")["number"].clone();
        let long = "hello".repeat(30);
        prompt.keys(format!("/react {number} {long}\r/react {number} :+1:\r"));
        prompt.until(no_emoji);
        assert_eq!(events.until("reacted")["message"]["own_reaction"], "👍");
        let output = alice.does(&["react", "1", &long, "--language", language]);
        assert!(String::from_utf8_lossy(&output.stderr).contains(no_emoji), "{output:?}");
        Socket::of(&alice).ask(json!({ "command": "react", "message": number, "emoji": "ok" }));
        assert_eq!(events.until("reacted")["message"]["own_reaction"], "ok");
        for text in ["+1", "ok", "✓", "👍👍", ":unknown:"] {
            let output = alice.does(&["react", &number.to_string(), text]);
            assert!(output.status.success(), "{output:?}");
            assert_eq!(events.until("reacted")["message"]["own_reaction"], text);
        }

        prompt.keys("/delete-conversation bob\r");
        prompt.until(refused);
        let output = alice.does(&["delete-conversation", "bob", "--language", language]);
        assert!(String::from_utf8_lossy(&output.stderr).contains(refused), "{output:?}");
        assert_eq!((code(&output), count("conversations")), (2, 1));
        prompt.keys("/delete-conversation @Bob --yes\r");
        prompt.until(deleted);
        assert_eq!(events.until("removed")["number"], number);
        assert_eq!(events.until("conversation")["conversation"]["deleted"], true);
        assert_eq!((count("conversations"), count("contacts")), (0, 1));
    }
    assert_eq!(code(&alice.does(&["send", "alice", "a note"])), 0);
    assert_eq!(code(&alice.does(&["delete-conversation", "alice"])), 2);
    assert_eq!(code(&alice.does(&["delete-conversation", "alice", "--yes"])), 0);
    assert_eq!(code(&alice.does(&["delete-conversation", "nobody", "--yes"])), 4);
    assert_eq!(count("conversations"), 0);
}

async fn deliver(from: &Client, mut request: Value) {
    (request["command"], request["wait"]) = ("send".into(), "delivered".into());
    request["timeout_ms"] = json!(TIMEOUT.as_secs() * 1000);
    assert_eq!(perform(from, request).await.unwrap()["done"], true);
}

/// Waits until a file is complete, and returns it.
async fn fetched(messenger: &Messenger, number: u64) -> Vec<u8> {
    loop {
        let (cursor, mut bytes) = (messenger.last_cursor(), Vec::new());
        if let Ok((_, mut content)) = messenger.open_file(number) {
            content.read_to_end(&mut bytes).unwrap();
            return bytes;
        }
        tokio::time::timeout(TIMEOUT, messenger.updates(cursor, 1)).await.unwrap().unwrap();
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn small_pictures_of_contacts_arrive_by_themselves_and_are_forwarded_to_the_byte() {
    let (site, _manager) = Site::running().await;
    let alice = site.online("alice").await;
    let bob = Client::open(Options { accept_all: false, ..site.options("bob") }).unwrap();
    bob.register(&"bob".parse().unwrap(), &password(PASSWORD)).await.unwrap();
    bob.login(None, &password(PASSWORD)).await.unwrap();
    bob.go_online(anywhere(), None).await.unwrap();
    let (hers, his) = (alice.messenger().await.unwrap(), bob.messenger().await.unwrap());
    let is_offer = async |number| {
        his.message(number).await.unwrap().transfer.unwrap().state == TransferState::Offered
    };
    let mut photo = Vec::new();
    RgbImage::new(8, 8).write_to(&mut Cursor::new(&mut photo), ImageFormat::Jpeg).unwrap();
    photo.splice(2..2, *b"\xff\xe1\0\x0dExif\0\0place");

    tokio::spawn(fetch_pictures(his.clone()));
    for bytes in [b"a text".to_vec(), [photo.clone(), vec![0; 8 << 20]].concat(), photo.clone()] {
        let file = site.file("photo.jpg", &bytes);
        deliver(&alice, json!({ "to": "bob", "file": file, "text": "the view" })).await;
    }
    assert!(is_offer(3).await);
    his.accept("alice").await.unwrap();
    assert_eq!(fetched(&his, 3).await, photo);
    assert!(is_offer(1).await && is_offer(2).await);

    deliver(&bob, json!({ "to": "alice", "forward": 3 })).await;
    tokio::spawn(fetch_pictures(hers.clone()));
    assert_eq!(fetched(&hers, 4).await, photo);
    let copy = hers.message(4).await.unwrap();
    assert!(copy.is_forwarded && copy.text == "the view");

    let file = json!({ "username": "bob", "path": site.profile("photo.jpg") });
    perform(&alice, json!({ "command": "files", "action": { "send": file } })).await.unwrap();
    assert_eq!(fetched(&his, 5).await, photo);
}
