//! Name probes and registrations by one address. Probes reveal which names exist, and registered
//! accounts are permanent.

use std::sync::Arc;
use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::Relaxed;

use serde::de::IgnoredAny;
use tokio::task::JoinSet;
use tokio::time::Instant;

use crate::account::Account;
use crate::hashing::Waits;
use crate::https::{json, stranger};
use crate::requests;
use crate::system::{Setup, System};
use crate::table::{Aim, Row, Table};

/// Number of names probed per second.
const PROBES: u32 = 200;
/// Number of registrations per second. With many more, most would time out and be refused.
const NEW: u32 = 4;
const CONNECTIONS: usize = 8;
/// Burst of registrations that one address is allowed; afterwards it is one per second.
const AT_ONCE: u64 = 40;

pub(crate) async fn run(setup: &Setup, table: &mut Table) -> anyhow::Result<()> {
    let system = System::start(setup, &[], None).await?;
    let cluster_id = system.cluster_id().await?;
    let to = system.addresses[0].rest;
    system.enrol("carol").await?;
    let number = AtomicU64::new(0);
    let register = async || {
        let name = format!("honest-{}", number.fetch_add(1, Relaxed));
        let connection = system.caller.connect(to).await?;
        let request = Account::new(name, cluster_id).registration();
        let _: IgnoredAny = connection.post("/register", &request).await?;
        Ok(())
    };
    let before = Waits::until(Instant::now(), register).await;

    let mut load = JoinSet::new();
    let caller = system.caller.at(stranger(0));
    let (probes, makings) = ((CONNECTIONS, PROBES), (CONNECTIONS, NEW));
    let answered = Arc::new(AtomicU64::new(0));
    // The probe uses another key than that of the name's owner.
    let probe = json(&Account::new("mallory".into(), cluster_id).named("carol").registration());
    let new =
        move |number| json(&Account::new(format!("many-{number}"), cluster_id).registration());
    let from = (caller, to);
    let (probing, conflicts) = (move |_| probe.clone(), Arc::clone(&answered));
    load.spawn(requests::stream(from.clone(), "/register", None, probes, probing, conflicts));
    load.spawn(requests::stream(from, "/register", None, makings, new, Arc::default()));
    let (begun, accounts) = (Instant::now(), accounts(&system).await?);
    let honest = number.load(Relaxed);
    let during = Waits::until(begun + setup.window, register).await;
    let taken = begun.elapsed();
    load.shutdown().await;
    // Includes registrations whose reply was not awaited.
    let new = self::accounts(&system).await?.saturating_sub(accounts);
    let made = new.saturating_sub(number.load(Relaxed) - honest);

    let after = Waits::until(Instant::now(), register).await;
    let what = "a registration from another address";
    let aim = Aim::new("at most 3 hashes, none fails", during.is_short());
    table.add(Row::new("registrations", what, [before, during, after], aim));
    let mut row = |what: &str, count: u64| {
        let most = AT_ONCE + taken.as_secs();
        let figure = format!("{count} in {} s", taken.as_secs());
        let aim = Aim::new(format!("at most {most}"), count <= most);
        table.add(Row::figure("registrations", what, figure, aim));
    };
    row("names of which one address learns whether they exist", answered.load(Relaxed));
    row("accounts that one address makes", made);
    Ok(())
}

/// Returns the number of accounts, which managers report without a login.
async fn accounts(system: &System) -> anyhow::Result<u64> {
    Ok(system.metric(0, "telegraph_accounts").await? as u64)
}
