//! Changes of key and deletions, with real managers.

mod contacts;
mod lost;
mod owner;
mod passwords;
mod restores;

use peer_messaging::conversation::Conversation;
use peer_messaging::{DeliveryStage, MessageId, RecoveryCode};
use telegraph_proto::account::AccountId;
use telegraph_sdk::{Client, ClientError};
use telegraph_service::Manager;
use telegraph_service::testing::renew_roster;
use telegraph_test_support::until_within;

use crate::harness::{PASSWORD, Site, TIMEOUT, anywhere, name, password};

const SECOND: &str = "the second password";
const THIRD: &str = "the third password";

/// Starts the manager, and gives it a roster.
async fn signed(site: &Site) -> Manager {
    let manager = site.manager().await;
    manager.wait_until_ready().await;
    renew_roster(&manager, &site.authority).await.unwrap();
    manager
}

/// Registers a user, and goes online.
async fn enrol(client: &Client, who: &str) -> RecoveryCode {
    let enrolled = Box::pin(client.register(&name(who), &password(PASSWORD))).await.unwrap();
    enter(client, who, PASSWORD).await;
    enrolled.recovery_code.parse().unwrap()
}

/// Logs in, and goes online.
async fn enter(client: &Client, who: &str, secret: &str) {
    Box::pin(client.login(Some(&name(who)), &password(secret))).await.unwrap();
    Box::pin(client.go_online(anywhere(), None)).await.unwrap();
}

async fn new_key(
    alice: &Client,
    code: &RecoveryCode,
    secret: &str,
) -> Result<RecoveryCode, ClientError> {
    let (who, secret) = (name("alice"), password(secret));
    Ok(Box::pin(alice.recover_with_new_key(Some(&who), code, &secret))
        .await?
        .recovery_code
        .parse()?)
}

/// Takes all steps of a change of key, and goes online.
async fn change(alice: &Client, code: &RecoveryCode, secret: &str) -> RecoveryCode {
    let next = new_key(alice, code, secret).await.unwrap();
    enter(alice, "alice", secret).await;
    alice.finish_recovery().unwrap();
    next
}

/// Stops a client abruptly, and opens its profile again.
async fn reopen(client: Client) -> Client {
    let options = client.options().clone();
    client.halt().await;
    drop(client);
    // The child process of another test may hold the profile's lock for a moment.
    telegraph_service::testing::eventually("the profile", || Client::open(options.clone()).ok())
}

async fn id(client: &Client) -> AccountId {
    client.own_accounts().await.unwrap().pop().unwrap()
}

async fn send(from: &Client, to: &str, text: &str) -> MessageId {
    Box::pin(from.send(&name(to), text)).await.unwrap()
}

async fn arrives(from: &Client, id: MessageId) {
    let stage = async || Box::pin(from.own_message(id)).await.unwrap().stage;
    until("delivery", async || {
        matches!(stage().await, DeliveryStage::Delivered | DeliveryStage::Read)
    })
    .await;
}

async fn deliver(from: &Client, to: &str, text: &str) -> MessageId {
    let id = send(from, to, text).await;
    arrives(from, id).await;
    id
}

/// Sends a message to bob, and waits until two attempts have failed.
async fn assert_shut_out(thief: &Client) {
    // The thief's program does not obey the managers, and sends without being online.
    thief.go_offline().await.unwrap();
    let id = send(thief, "bob", "stolen").await;
    let has_failed = async || {
        let message = Box::pin(thief.own_message(id)).await.unwrap();
        assert_ne!(message.stage, DeliveryStage::Delivered);
        message.attempts.count >= 2
    };
    until("failed attempts", has_failed).await;
}

/// Returns the texts of a conversation, which must have no gap.
async fn texts(client: &Client, with: &str) -> Vec<String> {
    let history = Box::pin(client.history(Some(&name(with)), 100)).await.unwrap_or_default();
    assert!(history.iter().all(|it| !it.has_gap), "{history:?}");
    history.into_iter().map(|it| it.text).collect()
}

/// Waits until a client's only conversation is that with alice's present key.
async fn follows(client: &Client, alice: &Client) -> Conversation {
    let (messenger, key) = (Box::pin(client.messenger()).await.unwrap(), id(alice).await);
    let has_followed = async || {
        let all = messenger.conversations().await.unwrap();
        matches!(&all[..], [it] if it.with.account_id == key && it.with.username.is_some())
    };
    until("the conversation follows", has_followed).await;
    messenger.conversation("alice").await.unwrap()
}

/// Waits for less than the interval at which clients read the key log anyway.
pub(crate) async fn until(what: &str, holds: impl AsyncFnMut() -> bool) {
    until_within(what, TIMEOUT / 2, holds).await;
}
