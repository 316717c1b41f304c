//! Behaviour of a cluster when its leader is killed, and when all of its members are restarted.

use std::time::Duration;

use telegraph_benches::signal;
use tokio::time::{Instant, sleep};

use crate::client::{Client, Mix, found};
use crate::cluster::{Cluster, Setup};
use crate::figures::Row;
use crate::keys::{Draw, Keys, key};
use crate::options::Part;
use crate::report::{Report, progress};
use crate::system::{Layout, Program, in_turn};
use crate::{load, probe};

/// Number of writes before a kill, so that only the effect of the kill is measured.
const SETTLING_WRITES: u64 = 50;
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
            let client = cluster.ways().roaming_client().await?;
            for kill in before + 1..=before + kills {
                let taken =
                    fail_over(&mut cluster, &client, &setup.keys, part, kill.into()).await?;
                progress(&format!("{workload} {kill:2}, {program:10} {taken:>9.1?}"));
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
            progress(&format!("pauses {round}, {program:10} {elections} elections"));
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
            let (read, write) = come_back(cluster, &setup.keys, u64::from(round)).await?;
            cluster.stop_all().await?;
            progress(&format!("restart {round}, {program:10} read {read:.1?} write {write:.1?}"));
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
    progress(&format!("filled  {program:10} {entries} in {:.1?}", started.elapsed()));
    cluster.stop_all().await?;
    Ok(cluster)
}

/// Measures the time from the kill of the leader to the next acknowledged write, or from its
/// suspension to the next linearizable read.
async fn fail_over(
    cluster: &mut Cluster,
    client: &Client,
    keys: &Keys,
    part: Part,
    number: u64,
) -> anyhow::Result<Duration> {
    let mut draw = keys.draw(number, 0);
    // The first call may find that the connection to the previous leader is dead.
    probe::first(Instant::now(), |turn| put(client, keys.draw(number, turn as u32), turn)).await?;
    for turn in 0..SETTLING_WRITES {
        client.put(turn as usize, draw.key(), draw.value()).await?;
    }
    let leader = cluster.ready().await?;
    let taken = if part == Part::Freeze {
        signal("STOP", cluster.processes()[leader])?;
        // Each attempt has a connection of its own, which cannot be stuck at the leader.
        let (ways, frozen) = (cluster.ways().clone(), Instant::now());
        let read = |turn: usize| {
            let ways = ways.clone();
            async move { ways.get_once(leader + 1 + turn % 2, &key(0)).await.map(drop) }
        };
        let taken = probe::first(frozen, read).await;
        cluster.kill_member(leader);
        taken?
    } else {
        let killed = Instant::now();
        cluster.kill_member(leader);
        probe::first(killed, |turn| put(client, keys.draw(number, turn as u32), turn)).await?
    };
    cluster.start_member(leader)?;
    cluster.ready().await?;
    sleep(SETTLING).await;
    Ok(taken)
}

/// Measures the time from the start of all members, after an orderly stop, to the first read and
/// the first write.
async fn come_back(
    cluster: &mut Cluster,
    keys: &Keys,
    number: u64,
) -> anyhow::Result<(Duration, Duration)> {
    // The client is created before the restart and does not know the leader.
    let client = cluster.ways().roaming_client().await?;
    let ways = cluster.ways().clone();
    cluster.stop_all().await?;
    let started = Instant::now();
    cluster.start_all()?;
    let read = probe::first(started, |turn| {
        let ways = ways.clone();
        async move { found(ways.get_once(turn, &key(0)).await?) }
    });
    let write = probe::first(started, |turn| put(&client, keys.draw(number, turn as u32), turn));
    let times = tokio::try_join!(read, write)?;
    cluster.ready().await?;
    Ok(times)
}

fn put(
    client: &Client,
    mut draw: Draw,
    turn: usize,
) -> impl Future<Output = anyhow::Result<()>> + Send + 'static {
    let client = client.clone();
    async move { client.put(turn, draw.key(), draw.value()).await }
}
