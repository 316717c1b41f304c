//! Behaviour of a cluster when its leader is killed, and when all of its members are restarted.

use std::time::Duration;

use futures_util::future::BoxFuture;
use raft_core_headline::in_turn;
use telegraph_test_support::signal;
use tokio::time::{Instant, sleep};

use crate::client::{Interface, Mix};
use crate::cluster::{Cluster, Setup};
use crate::figures::Row;
use crate::keys::{Keys, key};
use crate::options::Part;
use crate::report::{Report, progress};
use crate::system::{Layout, Program};
use crate::ways::{MEMBERS, Ways};
use crate::{load, probe};

/// Number of writes through each member before a kill, so that only the kill's effect is measured.
const SETTLING_WRITES: usize = 20;
/// Pause after the restart of a member.
const SETTLING: Duration = Duration::from_millis(300);

const EQUAL_TIMERS: Layout = Layout { equal_timers: true, ..Layout::USUAL };

/// Lengths of the pauses after which a leader runs again, in milliseconds.
const PAUSES_MS: [u64; 5] = [350, 425, 500, 575, 650];

/// Kills or freezes leaders: in each round, several of a new cluster of one system, then as many of
/// the other.
pub(crate) async fn kills(setup: &Setup, part: Part, report: &mut Report) -> anyhow::Result<()> {
    let workload = if part == Part::Freeze { "freeze" } else { "failover" };
    let mut before = 0;
    for (round, kills) in (1..).zip(setup.plan.kills_of_rounds()) {
        for program in in_turn(Program::BOTH, round) {
            let mut cluster = Cluster::start(setup, program, EQUAL_TIMERS).await?;
            // The reads need their key.
            load::fill(&cluster.client().await?, &setup.keys, 1, Mix::Writes).await?;
            for kill in before + 1..=before + kills {
                let taken = fail_over(&mut cluster, &setup.keys, part).await?;
                progress(&format!("{workload} {kill:2}, {program:14} {taken:>9.1?}"));
                report.rows.push(timed(program, workload, round, taken));
            }
        }
        before += kills;
    }
    Ok(())
}

/// Counts the needless elections that are the price of a quick failover: those after a mere pause.
pub(crate) async fn pauses(setup: &Setup, report: &mut Report) -> anyhow::Result<()> {
    let mut draw = setup.keys.draw(0, 0);
    for round in 1..=setup.plan.kill_rounds {
        for program in in_turn(Program::BOTH, round) {
            let mut cluster = Cluster::start(setup, program, EQUAL_TIMERS).await?;
            let mut elections = 0.0;
            for pause in PAUSES_MS {
                cluster.client().await?.put(0, draw.key(), draw.value()).await?;
                let (before, leader) = (cluster.lead().await?, cluster.ready().await?);
                signal("STOP", cluster.processes()[leader])?;
                sleep(Duration::from_millis(pause)).await;
                signal("CONT", cluster.processes()[leader])?;
                sleep(SETTLING).await;
                elections += f64::from(cluster.lead().await? != before);
            }
            progress(&format!("pauses {round}, {program:14} {elections} elections"));
            let row = Row::new(program, "pause", 1, round);
            report.rows.push(Row { elections: Some(elections), ..row });
        }
    }
    Ok(())
}

/// Fills a cluster of each system and stops it, then restarts them in turn.
pub(crate) async fn restarts(setup: &Setup, report: &mut Report) -> anyhow::Result<()> {
    let mut filled = Vec::new();
    for program in Program::BOTH {
        filled.push((program, fill(setup, program).await?));
    }
    for round in 1..=setup.plan.restarts {
        for side in in_turn([0, 1], round) {
            let (program, ref mut cluster) = filled[side];
            // The first restart is not measured. It reads the files into the cache, from which the
            // other system's turn may have displaced them.
            cluster.start_all()?;
            cluster.ready().await?;
            let (read, write) = come_back(cluster, &setup.keys).await?;
            cluster.stop_all().await?;
            progress(&format!("restart {round}, {program:14} read {read:.1?} write {write:.1?}"));
            report.rows.push(timed(program, "restart, read", round, read));
            report.rows.push(timed(program, "restart, write", round, write));
        }
    }
    Ok(())
}

fn timed(program: Program, workload: &'static str, round: u32, taken: Duration) -> Row {
    let row = Row::new(program, workload, 1, round);
    Row { time_ms: Some(taken.as_secs_f64() * 1e3), ..row }
}

/// Creates a cluster with all entries, and stops it.
async fn fill(setup: &Setup, program: Program) -> anyhow::Result<Cluster> {
    let mut cluster = Cluster::start(setup, program, EQUAL_TIMERS).await?;
    let started = Instant::now();
    let client = cluster.client().await?;
    load::fill(&client, &setup.keys, setup.plan.entries, Mix::Writes).await?;
    drop(client);
    cluster.ready().await?;
    let entries = setup.plan.entries;
    progress(&format!("filled  {program:14} {entries} in {:.1?}", started.elapsed()));
    cluster.stop_all().await?;
    Ok(cluster)
}

/// Measures the time from the kill of the leader to the next acknowledged write, or from its
/// suspension to the next linearizable read.
async fn fail_over(cluster: &mut Cluster, keys: &Keys, part: Part) -> anyhow::Result<Duration> {
    let ways = cluster.ways().clone();
    let mut draw = keys.draw(0, 0);
    for member in 0..MEMBERS {
        // A member that has just returned may refuse the first call.
        probe::first(Instant::now(), |_| attempt(&ways, keys, member, Mix::Writes)).await?;
        let client = ways.client(member, Interface::Usual).await?;
        for _ in 0..SETTLING_WRITES {
            client.put(0, draw.key(), draw.value()).await?;
        }
    }

    let leader = cluster.ready().await?;
    let survivor = |turn: usize| (leader + 1 + turn % 2) % MEMBERS;
    let taken = if part == Part::Freeze {
        signal("STOP", cluster.processes()[leader])?;
        let read = |turn| attempt(&ways, keys, survivor(turn), Mix::Reads);
        let taken = probe::first(Instant::now(), read).await;
        cluster.kill_member(leader);
        taken?
    } else {
        let killed = Instant::now();
        cluster.kill_member(leader);
        probe::first(killed, |turn| attempt(&ways, keys, survivor(turn), Mix::Writes)).await?
    };

    cluster.start_member(leader)?;
    cluster.ready().await?;
    sleep(SETTLING).await;
    Ok(taken)
}

/// Measures the time from the start of all members, after an orderly stop, to the first read and
/// the first write.
async fn come_back(cluster: &mut Cluster, keys: &Keys) -> anyhow::Result<(Duration, Duration)> {
    let ways = cluster.ways().clone();
    cluster.stop_all().await?;

    let started = Instant::now();
    cluster.start_all()?;
    let read = probe::first(started, |turn| attempt(&ways, keys, turn % MEMBERS, Mix::Reads));
    let write = probe::first(started, |turn| attempt(&ways, keys, turn % MEMBERS, Mix::Writes));
    let times = tokio::try_join!(read, write)?;
    cluster.ready().await?;
    Ok(times)
}

/// Reads or writes the first key at a member. It opens a connection of its own, so that it cannot
/// be stuck behind an earlier attempt.
fn attempt(
    ways: &Ways,
    keys: &Keys,
    member: usize,
    mix: Mix,
) -> BoxFuture<'static, anyhow::Result<()>> {
    let ways = ways.clone();
    let value = keys.draw(0, 0).value();
    Box::pin(async move {
        let client = ways.client(member, Interface::Usual).await?;
        match mix {
            Mix::Reads => client.get(0, key(0)).await,
            _ => client.put(0, key(0), value).await,
        }
    })
}
