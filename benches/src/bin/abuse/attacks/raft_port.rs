//! Silent connections to the managers' internal ports. Existing connections between members are not
//! affected, so the attack is measured on members that must reconnect.

use std::time::Duration;

use futures_util::StreamExt as _;
use futures_util::stream::FuturesUnordered;
use tokio::task::JoinSet;
use tokio::time::{Instant, interval, sleep, sleep_until, timeout, timeout_at};

use crate::account::Account;
use crate::seen::Seen;
use crate::silence;
use crate::system::{MANAGERS, Setup, System};
use crate::table::{Row, Table};

/// Target for each of the two measured durations.
const AIM: Duration = Duration::from_secs(2);
/// Timeout for a restarted follower.
const FOLLOWER_TIMEOUT: Duration = Duration::from_secs(15);
/// Timeout for a new leader.
const LEADER_TIMEOUT: Duration = Duration::from_secs(30);
/// Time in which the attack reaches its full effect.
const FILLING: Duration = Duration::from_secs(2);
/// Interval between new attempts while others are in progress, because one may be waiting for a
/// manager that is gone.
const PAUSE: Duration = Duration::from_millis(100);
/// Number of measurements without an attack.
const TIMES: usize = 3;

/// Durations after each kill.
struct Kills {
    follower: Seen,
    leader: Seen,
}

pub(crate) async fn run(setup: &Setup, table: &mut Table) -> anyhow::Result<()> {
    for per_second in [90, 1_000] {
        against(setup, per_second, table).await?;
    }
    Ok(())
}

async fn against(setup: &Setup, per_second: u32, table: &mut Table) -> anyhow::Result<()> {
    let mut system = System::start(setup, &[], None).await?;
    let account = system.enrol("carol").await?;
    let mut before = Kills::none();
    for _ in 0..TIMES {
        before.add(&mut system, &account).await?;
    }

    let mut load = JoinSet::new();
    for address in &system.addresses {
        load.spawn(silence::stream(address.raft, per_second));
    }
    let end = Instant::now() + setup.window;
    sleep(FILLING).await;
    let mut during = Kills::none();
    loop {
        during.add(&mut system, &account).await?;
        // Repeats the kills only if the managers find each other again and there is enough time.
        let settled = timeout_at(end, system.settle()).await;
        if settled.is_err() || Instant::now() >= end {
            break;
        }
    }
    sleep_until(end).await;
    load.shutdown().await;

    let mut after = Kills::none();
    for _ in 0..TIMES {
        after.add(&mut system, &account).await?;
    }
    let mut row = |what: &str, seen: fn(&Kills) -> &Seen| {
        let what = format!("{per_second} connections a second: {what}");
        let aim = seen(&during).aim(AIM, seen(&before));
        table.add(Row::new("raft-port", &what, [&before, &during, &after].map(seen), aim));
    };
    row("a follower, killed and started, serves a write after", |kills| &kills.follower);
    row("the leader killed, a write is served after", |kills| &kills.leader);
    Ok(())
}

impl Kills {
    fn none() -> Kills {
        Kills { follower: Seen::new(FOLLOWER_TIMEOUT), leader: Seen::new(LEADER_TIMEOUT) }
    }

    /// Kills and restarts a follower, then the leader.
    async fn add(&mut self, system: &mut System, account: &Account) -> anyhow::Result<()> {
        let follower = (system.settle().await? + 1) % MANAGERS;
        system.kill(follower);
        let begun = Instant::now();
        system.restart(follower)?;
        let done = timeout(FOLLOWER_TIMEOUT, served(system, &[follower], account)).await;
        self.follower.add(done.is_ok().then(|| begun.elapsed()));

        let Ok(leader) = timeout(LEADER_TIMEOUT, system.leader()).await else {
            // The leader was lost without being killed.
            self.leader.add(None);
            return Ok(());
        };
        let others: Vec<usize> = (0..MANAGERS).filter(|index| *index != leader).collect();
        system.kill(leader);
        let begun = Instant::now();
        let done = timeout(LEADER_TIMEOUT, served(system, &others, account)).await;
        self.leader.add(done.is_ok().then(|| begun.elapsed()));
        system.restart(leader)
    }
}

/// Waits until one of the given managers acknowledges a write, which is then on the disks of a
/// majority.
async fn served(system: &System, managers: &[usize], account: &Account) {
    let mut attempts = FuturesUnordered::new();
    let mut ticks = interval(PAUSE);
    let mut turns = managers.iter().cycle();
    loop {
        tokio::select! {
            _ = ticks.tick() => {
                let Some(index) = turns.next() else { return };
                let address = system.addresses[*index].rest;
                attempts.push(async move {
                    account.announce(&system.caller.connect(address).await?).await
                });
            }
            Some(Ok(())) = attempts.next() => return,
        }
    }
}
