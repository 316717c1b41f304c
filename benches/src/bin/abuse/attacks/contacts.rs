//! Heartbeats that each ask for 100 contacts, in a large directory and in a small one.

use std::time::Duration;

use anyhow::{Context as _, ensure};
use http::Method;
use telegraph_benches::{Population, median};
use tokio::task::JoinSet;
use tokio::time::Instant;

use crate::crowd;
use crate::https::Connection;
use crate::system::{MANAGERS, Setup, System};
use crate::table::{Aim, Row, Table};

const NAME: &str = "contacts";

/// Number of accounts in the large directory, and in the small one.
const SIZES: [u64; 2] = [100_000, 1000];
const CONTACTS: u64 = 100;
const CALLERS: usize = 16;
const TURN: Duration = Duration::from_secs(1);

/// The callers of one follower.
struct Side {
    _system: System,
    connections: Vec<Connection>,
    users: u64,
    /// Number of heartbeats so far. No turn repeats the contacts of an earlier one.
    sent: u64,
}

pub(crate) async fn run(setup: &Setup, table: &mut Table) -> anyhow::Result<()> {
    let mut large = Side::start(setup, SIZES[0]).await?;
    let mut small = Side::start(setup, SIZES[1]).await?;

    let mut rounds = Vec::new();
    for _ in 0..setup.window.as_secs() / 2 {
        rounds.push([large.rate().await?, small.rate().await?]);
    }

    let middle = |of: fn(&[f64; 2]) -> f64| {
        median(&Vec::from_iter(rounds.iter().map(of))).context("there was no round")
    };
    let ratio = middle(|[large, small]| large / small)?;
    let figure =
        format!("{ratio:.2}: {:.0}/s and {:.0}/s", middle(|it| it[0])?, middle(|it| it[1])?);
    let what = format!("heartbeats at {} accounts against {}", SIZES[0], SIZES[1]);
    table.add(Row::figure(NAME, &what, figure, Aim::new("at least 0.6", ratio >= 0.6)));
    Ok(())
}

impl Side {
    async fn start(setup: &Setup, users: u64) -> anyhow::Result<Side> {
        let backup = crowd::backup(&setup.directory, users).await?;
        let flags = ["--lease", "90s"];
        let mut system = System::launch(setup, MANAGERS, &flags, None, Some(&backup)).await?;
        let leader = system.settle().await?;
        let follower = system.addresses[(leader + 1) % MANAGERS].rest;

        let connections = crowd::connections(&system.caller, &[follower], CALLERS).await?;
        Ok(Side { _system: system, connections, users, sent: 0 })
    }

    /// Returns the heartbeats per second of one turn.
    async fn rate(&mut self) -> anyhow::Result<f64> {
        let began = Instant::now();
        let users = self.users;
        let mut callers = JoinSet::new();
        for (first, connection) in (self.sent..).zip(self.connections.clone()) {
            callers.spawn(async move {
                let mut count = 0;
                while began.elapsed() < TURN {
                    let user = (first + count * CALLERS as u64) * 613 % users;
                    heartbeat(&connection, user, users).await?;
                    count += 1;
                }
                anyhow::Ok(count)
            });
        }

        let count: u64 = callers.join_all().await.into_iter().sum::<anyhow::Result<_>>()?;
        self.sent += count;
        Ok(count as f64 / began.elapsed().as_secs_f64())
    }
}

async fn heartbeat(connection: &Connection, user: u64, users: u64) -> anyhow::Result<()> {
    let contact = |nth: u64| format!("person-{}", (user * 7919 + nth * 104_729) % users);
    let watch = Vec::from_iter((0..CONTACTS).map(contact));
    let body = serde_json::json!({"username": format!("person-{user}"), "watch": watch});

    let token = Population::token(user);
    let sending =
        connection.send(Method::POST, "/heartbeat", Some(&token), body.to_string().into());
    let (status, _) = sending.await?;
    ensure!(status.is_success(), "a heartbeat was answered with {status}");
    Ok(())
}
