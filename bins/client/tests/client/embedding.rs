//! Tests of the interface and the page as libraries of another program.

use serde_json::json;
use telegraph_interface::{perform, serve};

use crate::harness::Site;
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
