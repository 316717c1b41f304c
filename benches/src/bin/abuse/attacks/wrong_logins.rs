//! Hundreds of wrong passwords. Each costs a hash, and a manager computes only as many in parallel
//! as it has spare processors.

use std::sync::Arc;

use tokio::task::JoinSet;
use tokio::time::Instant;

use crate::account::{Account, wrong_login};
use crate::hashing::Waits;
use crate::https::{json, stranger};
use crate::requests;
use crate::system::{Setup, System};
use crate::table::{Aim, Row, Table};

/// A method to have passwords checked, always from one address.
struct Way {
    what: &'static str,
    connections: usize,
    per_second: u32,
    body: requests::Bodies,
}

pub(crate) async fn run(setup: &Setup, table: &mut Table) -> anyhow::Result<()> {
    let system = System::start(setup, &[], None).await?;
    let carol = system.enrol("carol").await?;
    let stranger_account = system.enrol("mallory").await?;
    for way in ways(&stranger_account) {
        let to = system.addresses[0].rest;
        let log_in = async || {
            let connection = system.caller.connect(to).await?;
            let _: serde::de::IgnoredAny = connection.post("/login", &carol.login()).await?;
            Ok(())
        };
        let before = Waits::until(Instant::now(), log_in).await;

        let mut load = JoinSet::new();
        let (caller, conflicts) = (system.caller.at(stranger(0)), Arc::default());
        let shape = (way.connections, way.per_second);
        load.spawn(requests::stream((caller, to), "/login", None, shape, way.body, conflicts));
        let during = Waits::until(Instant::now() + setup.window, log_in).await;
        load.shutdown().await;

        let after = Waits::until(Instant::now(), log_in).await;
        let what = format!("{}: a right login from another address", way.what);
        let aim = Aim::new("at most 3 hashes, none fails", during.is_short());
        table.add(Row::new("wrong-logins", &what, [before, during, after], aim));
    }
    Ok(())
}

fn ways(own: &Account) -> [Way; 3] {
    let right = json(&own.login());
    [
        Way {
            what: "200 invented names a second",
            connections: 8,
            per_second: 200,
            body: Box::new(wrong_login),
        },
        Way {
            what: "7 invented names a second over 70 connections",
            connections: 70,
            per_second: 7,
            body: Box::new(wrong_login),
        },
        Way {
            what: "one own account 100 times a second",
            connections: 8,
            per_second: 100,
            body: Box::new(move |_| right.clone()),
        },
    ]
}
