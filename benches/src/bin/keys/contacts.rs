//! First messages between clients of the SDK, each timed until it is delivered.

use std::net::Ipv4Addr;
use std::time::Instant;

use anyhow::{Context as _, Result, ensure};
use telegraph_benches::median;
use telegraph_sdk::messaging::DeliveryStage::Delivered;
use telegraph_sdk::{Client, Options, Password, Trust};

use crate::site::{DEADLINE, Site};

/// Names of the times of a round.
pub(crate) const CASES: [&str; 4] =
    ["online", "online, to a newer account", "cold profile", "cold, with its login"];

/// Number of recipients that are online throughout: one for the cold profile, and the others.
const HOSTS: usize = 4;

pub(crate) const PASSWORD: &str = "a password for the bench 5c1e";

pub(crate) struct People<'a> {
    site: &'a Site,
    hosts: Vec<Client>,
    /// One for each round. They have never been online.
    senders: Vec<Client>,
}

impl<'a> People<'a> {
    pub(crate) async fn gather(site: &'a Site, rounds: u64) -> Result<Self> {
        let mut senders = Vec::new();
        for number in 0..rounds as usize + HOSTS {
            senders.push(register(site, &format!("client-{number}")).await?);
        }
        let hosts = senders.split_off(rounds as usize);
        for host in &hosts {
            settle(site, host).await?;
        }
        Ok(Self { site, hosts, senders })
    }

    /// Returns the milliseconds of each of [`CASES`].
    pub(crate) async fn round(&mut self) -> Result<[f64; 4]> {
        let sender = self.senders.pop().context("each round has a sender")?;
        let login = timed(log_in(&sender)).await?;
        let cold = timed(go_online(&sender)).await? + timed(greet(&sender, &self.hosts[0])).await?;
        let mut online = Vec::new();
        for host in &self.hosts[1..] {
            online.push(timed(greet(&sender, host)).await?);
        }
        let newcomer = register(self.site, &format!("newcomer-{}", self.senders.len())).await?;
        settle(self.site, &newcomer).await?;
        let newer = timed(greet(&sender, &newcomer)).await?;
        let pins = sender.messenger().await?.pinned_keys().await?;
        ensure!(pins.iter().all(|it| !it.is_unconfirmed), "a key was taken unconfirmed");
        let status = sender.key_status().await?;
        ensure!((status.confirmed > 0) == self.site.has_log, "the client has {status:?}");
        newcomer.go_offline().await?;
        sender.go_offline().await?;
        Ok([median(&online).context("there are hosts")?, newer, cold, login + cold])
    }

    pub(crate) async fn leave(self) -> Result<()> {
        for host in self.hosts {
            host.go_offline().await?;
        }
        Ok(())
    }
}

pub(crate) async fn register(site: &Site, name: &str) -> Result<Client> {
    let client = Client::open(Options {
        managers: site.cluster.addresses(),
        trust: Some(Trust::Authority(site.cluster.ca_pem().into())),
        accept_all: true,
        ..Options::new(site.cluster.directory().join(name))
    })?;
    Box::pin(client.register(&name.parse()?, &Password::new(PASSWORD)?)).await?;
    Ok(client)
}

/// Brings a recipient online, and lets it read all of the log before anything is timed.
async fn settle(site: &Site, client: &Client) -> Result<()> {
    log_in(client).await?;
    go_online(client).await?;
    let deadline = Instant::now() + DEADLINE;
    while site.has_log && Box::pin(client.check_keys()).await?.confirmed == 0 {
        ensure!(Instant::now() < deadline, "the managers confirm nothing");
    }
    site.await_online(&client.link().await?.username).await
}

pub(crate) async fn log_in(client: &Client) -> Result<()> {
    Ok(Box::pin(client.login(None, &Password::new(PASSWORD)?)).await?)
}

async fn go_online(client: &Client) -> Result<()> {
    Ok(Box::pin(client.go_online((Ipv4Addr::LOCALHOST, 0).into(), None)).await.map(drop)?)
}

async fn greet(from: &Client, to: &Client) -> Result<()> {
    let id = Box::pin(from.send(&to.link().await?.username, "hello")).await?;
    let stage = from.wait_for(id, Delivered, DEADLINE).await?;
    ensure!(stage == Delivered, "a message is {stage:?}");
    Ok(())
}

async fn timed(work: impl Future<Output = Result<()>>) -> Result<f64> {
    let began = Instant::now();
    Box::pin(work).await.map(|()| began.elapsed().as_secs_f64() * 1e3)
}
