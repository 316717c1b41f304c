//! Tests of the SDK's example, or of the program in `ECHO_BOT`, and of the calls that it makes.

use std::path::{Path, PathBuf};
use std::process::Command;

use futures_util::FutureExt as _;
use telegraph_sdk::managers::error::ManagerError;
use telegraph_sdk::messaging::{ComposeError, DeliveryStage, Direction};
use telegraph_sdk::{Client, ClientError, Inbox, Message, MessageId, Reply};
use telegraph_test_support::{clean_command, comes_true};
use tokio::time::timeout;

use crate::harness::{PASSWORD, Site, TIMEOUT, anywhere, name, password};
use crate::messaging::reaches;
use crate::program::{Person, Running};

/// Returns the example, which `cargo test` builds and `cargo test --test client` does not.
fn example() -> PathBuf {
    let path = Path::new(env!("CARGO_BIN_EXE_telegraph")).with_file_name("examples/echo");
    if !path.exists() {
        let mut cargo = Command::new(env!("CARGO"));
        cargo.args(["build", "--workspace", "--example", "echo"]).current_dir("../..");
        cargo.args(path.ends_with("release/examples/echo").then_some("--release"));
        assert!(cargo.status().unwrap().success());
    }
    path
}

fn start(site: &Site) -> Running {
    let mut bot = clean_command(std::env::var_os("ECHO_BOT").map_or_else(example, PathBuf::from));
    bot.args(["echo", site.rest_address(), &site.fingerprint()]);
    bot.arg(site.profile("echo")).arg(site.file("password", PASSWORD.as_bytes()));
    Person::spawn(bot)
}

async fn ask(client: &Client, text: &str) -> MessageId {
    client.send(&name("echo"), text).await.unwrap()
}

async fn next(inbox: &mut Inbox) -> Message {
    timeout(TIMEOUT, inbox.next()).await.unwrap().unwrap().unwrap()
}

/// Checks the next message. Replies arrive in order, so a repeated one fails the following check.
async fn expect_reply(inbox: &mut Inbox, to: MessageId, text: &str) {
    let reply = next(inbox).await;
    assert_eq!((reply.text.as_str(), reply.in_reply_to.unwrap().0), (text, to));
}

async fn reply(bot: &Client, message: &Message) -> Reply {
    bot.reply_once(message, &message.text).await.unwrap()
}

#[tokio::test(flavor = "multi_thread")]
async fn the_example_answers_each_message_once_however_often_it_is_killed() {
    let (site, manager) = Site::running().await;
    let alice = site.online("alice").await;
    let (mut inbox, mut bot) = (alice.inbox().await.unwrap(), start(&site));
    // The vault is written before the registration is sent.
    assert!(comes_true(|| site.profile("echo/vault.json").exists()));
    bot.kill();
    bot = start(&site);
    site.peers(&alice, &["alice", "echo"]).await;
    for round in 0..8 {
        let texts = Vec::from_iter((0..20).map(|index| format!("{round}.{index}")));
        let ids = futures_util::future::join_all(texts.iter().map(|it| ask(&alice, it))).await;
        reaches(&alice, ids[0], DeliveryStage::Read).await;
        bot.kill();
        bot = start(&site);
    }
    let mut sent = alice.history(None, 1_000).await.unwrap();
    sent.retain(|it| it.direction == Direction::Outgoing);
    assert_eq!(sent.len(), 8 * 20);
    for message in sent {
        expect_reply(&mut inbox, message.id, &message.text).await;
    }
    bot.kill();
    manager.halt().await;
    let _bot = start(&site);
    expect_reply(&mut inbox, ask(&alice, "without managers").await, "without managers").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_crash_between_reply_and_mark_repeats_no_reply_even_after_an_edit() {
    let (site, _manager) = Site::running().await;
    let (alice, bot) = (site.online("alice").await, site.online("echo").await);
    let (mut answers, id) = (alice.inbox().await.unwrap(), ask(&alice, "first").await);
    let message = next(&mut bot.inbox().await.unwrap()).await;
    let Reply::Queued(first) = reply(&bot, &message).await else { panic!("no reply") };
    bot.halt().await;
    let number = alice.own_message(id).await.unwrap().number;
    alice.messenger().await.unwrap().edit(number, "edited".into()).await.unwrap();
    let last = ask(&alice, "last").await;
    bot.go_online(anywhere(), None).await.unwrap();
    reaches(&alice, last, DeliveryStage::Delivered).await;
    let mut inbox = bot.inbox().await.unwrap();
    let again = next(&mut inbox).await;
    assert_eq!(again.text, "edited");
    assert!(matches!(reply(&bot, &again).await, Reply::Queued(id) if id == first));
    reply(&bot, &next(&mut inbox).await).await;
    expect_reply(&mut answers, id, "first").await;
    expect_reply(&mut answers, last, "last").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_reused_id_a_refusal_or_a_deletion_concerns_only_its_own_message() {
    let (site, _manager) = Site::running().await;
    let (alice, bob) = (site.online("alice").await, site.online("bob").await);
    let bot = site.online("echo").await;
    let (mut inbox, messenger) = (bot.inbox().await.unwrap(), bot.messenger().await.unwrap());
    let id = ask(&bot, "a note, which no inbox returns").await;
    for (sender, who) in [(&alice, "alice"), (&bob, "bob")] {
        sender.send_once(id, &name("echo"), who.into()).await.unwrap();
        let message = next(&mut inbox).await;
        let empty = bot.reply_once(&message, "").await;
        assert!(matches!(empty, Ok(Reply::Refused(ComposeError::Content(_)))));
        messenger.block(who).await.unwrap();
        assert!(matches!(reply(&bot, &message).await, Reply::Refused(ComposeError::Blocked(_))));
        messenger.unblock(who).await.unwrap();
        reply(&bot, &message).await;
        expect_reply(&mut sender.inbox().await.unwrap(), id, who).await;
    }
    let number = alice.own_message(ask(&alice, "deleted").await).await.unwrap().number;
    let deleted = next(&mut inbox).await;
    alice.messenger().await.unwrap().delete_for_both(number).await.unwrap();
    ask(&alice, "removed").await;
    let removed = next(&mut inbox).await;
    messenger.delete_for_me(removed.number).await.unwrap();
    for message in [deleted, removed] {
        assert!(matches!(reply(&bot, &message).await, Reply::Obsolete));
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn an_inbox_survives_cancellation_and_ends_with_presence_or_session() {
    let (site, _manager) = Site::running().await;
    let (alice, bot) = (site.online("alice").await, site.online("echo").await);
    let mut inbox = bot.inbox().await.unwrap();
    for text in ["one", "two", "three"] {
        reaches(&alice, ask(&alice, text).await, DeliveryStage::Delivered).await;
        let message = match inbox.next().now_or_never() {
            Some(at_once) => at_once.unwrap().unwrap(),
            None => next(&mut inbox).await,
        };
        assert_eq!(message.text, text);
        bot.mark_shown([message.number]).await.unwrap();
    }
    let ended = tokio::join!(timeout(TIMEOUT, inbox.next()), bot.go_offline());
    assert!(matches!(ended, (Ok(Ok(None)), Ok(()))), "{ended:?}");
    bot.go_online(anywhere(), None).await.unwrap();
    let mut inbox = bot.inbox().await.unwrap();
    let ended = tokio::spawn(async move { inbox.next().await });
    site.client("other").login(Some(&name("echo")), &password(PASSWORD)).await.unwrap();
    let ended = timeout(TIMEOUT, ended).await.unwrap().unwrap();
    assert!(matches!(ended, Err(ClientError::Managers(ManagerError::SessionEnded(_)))));
}
