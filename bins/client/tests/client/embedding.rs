//! Tests of the interface and the page as libraries of another program.

use serde_json::json;
use telegraph_interface::{perform, serve};
use telegraph_page::{Event, Settings};
use tokio::io::{AsyncReadExt, AsyncWriteExt};

use crate::harness::{Site, TIMEOUT};
use crate::program::{self, person};

#[tokio::test(flavor = "multi_thread")]
async fn commands_work_in_and_beside_a_program_that_holds_the_profile() {
    let (site, _manager) = Site::running().await;
    let bot = site.online("bot").await;
    let sent = perform(&bot, json!({ "command": "send", "to": "bot", "text": "milk" })).await;
    assert_eq!(sent.unwrap()["kind"], "sent");
    assert_eq!(perform(&bot, json!({})).await.unwrap_err().code(), "error-request");

    let read = || person(&site, "bot").does(&["read", "bot", "--json"]);
    let read = serve(&bot, async { tokio::task::block_in_place(read) }).await.unwrap();
    assert_eq!(program::json(&read)["messages"][0]["text"], "milk");
    assert!(!bot.directory().join("control.sock").exists());
}

#[tokio::test]
async fn the_page_hands_over_its_link_and_its_connections_end_with_it() {
    let (site, mut settings, mut browser) = (Site::new(), Settings::default(), None);
    settings.opens_browser = false;
    let (sender, mut events) = tokio::sync::mpsc::unbounded_channel();
    let visit = async {
        assert_eq!(events.recv().await, Some(Event::Serving));
        let Some(Event::Link(link)) = events.recv().await else { panic!("no link") };
        let host = link.split('/').nth(2).unwrap();
        let stream = browser.insert(tokio::net::TcpStream::connect(host).await.unwrap());
        let request = format!("GET / HTTP/1.1\r\nHost: {host}\r\n\r\n");
        stream.write_all(request.as_bytes()).await.unwrap();
        stream.peek(&mut [0]).await.unwrap();
    };
    let report = |event| sender.send(event).unwrap();
    telegraph_page::run(site.options("new"), settings, report, visit).await.unwrap();
    let (mut stream, mut answer) = (browser.unwrap(), String::new());
    tokio::time::timeout(TIMEOUT, stream.read_to_string(&mut answer)).await.unwrap().unwrap();
    assert!(answer.starts_with("HTTP/1.1 200"), "{answer}");
}
