//! Tests with a contact whose program speaks peer protocol 1.

mod old_program;

use peer_messaging::Event;
use serde_json::{Value, json};
use telegraph_service::testing::http_client;
use telegraph_test_support::Terminal;
use tokio::task::block_in_place;

use crate::earlier_release::alice_without_timer;
use crate::harness::{Site, anywhere, name};
use crate::interface::Socket;
use crate::program::{self, Person, code, person};

const NOTICE: &str = "bob must update telegraph";

#[tokio::test(flavor = "multi_thread")]
async fn a_sender_learns_why_messages_wait_and_they_arrive_after_the_update() {
    let (site, _manager) = Site::running().await;
    let (alice, bob) = (person(&site, "alice"), site.person("bob").await);
    bob.go_online(anywhere(), Some(old_program::listen(&bob).await)).await.unwrap();
    let (page, link) = block_in_place(|| {
        alice.register("alice");
        commands_explain(&alice);
        let chat = ["chat", "--listen", "127.0.0.1:0", "--language", "es"];
        Terminal::start(&alice.command(&chat)).until("actualizar");

        let web = ["web", "--json", "--no-open", "--page-port", "0", "--listen", "127.0.0.1:0"];
        let page = Person::spawn(alice.command(&web));
        let link = page.until("link")["link"].as_str().unwrap().to_owned();
        (page, link)
    });
    let mut socket = Socket::of(&alice);
    socket.ask(json!({ "command": "subscribe" }));
    assert_eq!(block_in_place(|| socket.until("contact-outdated"))["with"], "bob");
    let conversation = open_page(&link).await;
    assert!(conversation().await.contains(NOTICE));

    bob.go_offline().await.unwrap();
    bob.go_online(anywhere(), None).await.unwrap();
    assert_eq!(block_in_place(|| socket.until("stage"))["message"]["stage"], "delivered");
    assert!(!conversation().await.contains(NOTICE));
    drop(page);
}

fn commands_explain(alice: &Person) {
    let running = alice.run_with(&[]);
    alice.does(&["send", "bob", "one", "--wait", "pending"]);
    assert!(running.until("contact-outdated")["detail"].as_str().unwrap().contains(NOTICE));
    let sent = program::json(&alice.does(&["send", "bob", "two", "--wait", "pending", "--json"]));
    assert_eq!(sent["cause"]["code"], "contact-outdated");
    for (command, exit_code, text) in [
        (&["send", "bob", "three", "--timeout", "1"][..], 75, NOTICE),
        (&["status", "1"], 0, NOTICE),
        (&["read", "bob", "--language", "es"], 0, "bob debe actualizar telegraph"),
    ] {
        let output = alice.does(command);
        assert!(String::from_utf8_lossy(&output.stdout).contains(text), "{output:?}");
        assert_eq!(code(&output), exit_code);
    }
}

/// Follows the link to a page. Returns a function that fetches the conversation with bob.
async fn open_page(link: &str) -> impl AsyncFn() -> String {
    let (origin, token) = link.split_once("/#token=").unwrap();
    let client = http_client(None).build().unwrap();
    let exchange = client.post(format!("{origin}/credential")).header("origin", origin);
    let access: Value = exchange.bearer_auth(token).send().await.unwrap().json().await.unwrap();
    async move || {
        let request = client.get(format!("{origin}/api/conversation?whom=bob"));
        let answer = request.bearer_auth(access["credential"].as_str().unwrap()).send().await;
        answer.unwrap().error_for_status().unwrap().text().await.unwrap()
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_recipient_is_notified_once_and_only_of_a_contact() {
    let (site, _manager) = Site::running().await;
    let (alice, bob) = (alice_without_timer(&site).await, site.person("bob").await);
    let (address, messenger) = (alice.address().await.unwrap(), alice.messenger().await.unwrap());
    let mut events = messenger.events();
    let mut notices_of_a_knock = async || {
        old_program::knock(&bob, address).await;
        let events = std::iter::from_fn(|| events.try_recv());
        events.filter(|event| matches!(event, Event::ContactOutdated { .. })).count()
    };
    assert_eq!(notices_of_a_knock().await, 0);
    let with = messenger.accept("bob").await.unwrap();
    assert_eq!(notices_of_a_knock().await, 1);
    let id = alice.send(&name("bob"), "waits").await.unwrap();
    for _ in 0..20 {
        assert_eq!(notices_of_a_knock().await, 0);
    }
    let attempts = alice.own_message(id).await.unwrap().attempts.count;
    assert!(attempts <= 2, "the knocks have caused {attempts} attempts");
    assert_eq!(messenger.events().try_recv(), Some(Event::ContactOutdated { with }));
}
