//! A user in the story: a real client with its own profile directory.

use std::net::SocketAddr;
use std::time::{Duration, Instant};

use anyhow::{Result, bail, ensure};
use telegraph_sdk::client::Client;
use telegraph_sdk::messaging::{DeliveryStage, Direction, MessageId};
use telegraph_sdk::options::Options;
use telegraph_sdk::password::Password;
use telegraph_sdk::proto::account::Username;
use telegraph_sdk::proto::rest::Status;
use telegraph_sdk::trust::Trust;
use telegraph_service::testing::Cluster;

use crate::cluster::TIMEOUT;

/// A user with an account.
pub(crate) struct Person {
    pub(crate) name: Username,
    client: Client,
    password: Password,
    /// Accepted messages of this user, with their recipients.
    sent: Vec<(Username, String, MessageId)>,
}

impl Person {
    /// Registers an account for `name`.
    pub(crate) async fn register(cluster: &Cluster, name: &str) -> Result<Self> {
        let mut options = Options::new(cluster.directory().join("people").join(name));
        options.managers = cluster.addresses();
        options.trust = Some(Trust::Authority(cluster.ca_pem().to_vec()));
        options.device_name = format!("{name}'s demo device");
        options.timeout = TIMEOUT;
        // Shortens the retry delay, which is meant for peers that are offline for days.
        options.max_retry = Duration::from_secs(2);
        let name = Username::parse(name)?;
        let password = Password::new(&format!("a long password of {name}"))?;
        let client = Client::open(options)?;
        client.register(&name, &password).await?;
        Ok(Self { name, client, password, sent: Vec::new() })
    }

    /// Logs in and opens a session.
    pub(crate) async fn login(&self) -> Result<()> {
        Ok(self.client.login(Some(&self.name), &self.password).await?)
    }

    /// Listens on a free port and announces the address. Returns the address.
    pub(crate) async fn go_online(&self) -> Result<SocketAddr> {
        Ok(self.client.go_online(SocketAddr::from(([127, 0, 0, 1], 0)), None).await?)
    }

    /// Goes online with an announced address at which no connection is accepted.
    pub(crate) async fn go_behind(&self, router: SocketAddr) -> Result<()> {
        self.client.go_online(SocketAddr::from(([127, 0, 0, 1], 0)), Some(router)).await?;
        Ok(())
    }

    /// Disconnects abruptly, like a broken connection. The managers notice when the lease expires.
    pub(crate) async fn vanish(&self) {
        self.client.halt().await;
    }

    /// Goes offline and notifies the managers.
    pub(crate) async fn go_offline(&self) -> Result<()> {
        Ok(self.client.go_offline().await?)
    }

    /// Waits until the managers report another user as online or offline.
    pub(crate) async fn sees(&self, whom: &Username, online: bool) -> Result<()> {
        let deadline = Instant::now() + TIMEOUT;
        loop {
            let peers = self.client.peers().await?;
            let there = peers
                .iter()
                .any(|peer| peer.username == whom.as_str() && peer.status == Status::Online);
            if there == online {
                return Ok(());
            }
            if Instant::now() > deadline {
                bail!(
                    "timed out waiting for {whom} to be shown as {}; run the demo again, and \
                     report a bug if this repeats",
                    if online { "online" } else { "offline" }
                );
            }
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
    }

    /// Sends a message. When this returns, the message is accepted, which means that it is on this
    /// user's disk.
    pub(crate) async fn send(&mut self, to: &Username, text: &str) -> Result<MessageId> {
        let id = self.client.send(to, text).await?;
        self.sent.push((to.clone(), text.to_owned(), id));
        Ok(id)
    }

    /// Waits until a message of this user has reached `stage`.
    pub(crate) async fn wait_for(&self, id: MessageId, stage: DeliveryStage) -> Result<()> {
        let reached = self.client.wait_for(id, stage.clone(), TIMEOUT).await?;
        ensure!(
            reached >= stage,
            "timed out waiting for a message to be {stage:?}: it is {reached:?}; run the demo \
             again, and report a bug if this repeats"
        );
        Ok(())
    }

    /// Returns the stage that a message has reached after `time`.
    pub(crate) async fn stage_after(&self, id: MessageId, time: Duration) -> Result<DeliveryStage> {
        Ok(self.client.wait_for(id, DeliveryStage::Delivered, time).await?)
    }

    /// Accepts the request of a stranger.
    pub(crate) async fn accept(&self, who: &Username) -> Result<()> {
        self.client.messenger().await?.accept(who.as_str()).await?;
        Ok(())
    }

    /// Reads all received messages, which sends read receipts to their senders.
    pub(crate) async fn read_all(&self) -> Result<()> {
        let messages = self.client.history(None, HISTORY).await?;
        Ok(self.client.mark_shown(messages.iter().map(|message| message.number)).await?)
    }

    /// Returns the messages of this user that were accepted.
    pub(crate) fn sent(&self) -> &[(Username, String, MessageId)] {
        &self.sent
    }

    /// Returns how many copies of `text` from `sender` this user was shown. A message is stored
    /// before its sender's name is looked up, so this waits for the first copy.
    pub(crate) async fn copies(&self, sender: &Username, text: &str) -> Result<usize> {
        let shown = |message: &&telegraph_sdk::messaging::Message| {
            message.direction == Direction::Incoming && message.text == text
        };
        let deadline = Instant::now() + TIMEOUT;
        loop {
            let messages = self.client.history(Some(sender), HISTORY).await?;
            let copies = messages.iter().filter(shown).count();
            if copies > 0 || Instant::now() > deadline {
                return Ok(copies);
            }
            tokio::time::sleep(Duration::from_millis(5)).await;
        }
    }

    /// Returns whether this user has a read receipt for one of their messages.
    pub(crate) async fn has_receipt(&self, id: MessageId) -> Result<bool> {
        let stage = self.client.wait_for(id, DeliveryStage::Read, TIMEOUT).await?;
        Ok(stage == DeliveryStage::Read)
    }
}

/// Number of messages to read, more than the story contains.
const HISTORY: usize = 1000;
