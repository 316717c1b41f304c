//! Cost of a snapshot with a million accounts: writing it, its effect on commands, sending it to an
//! empty node, and installing it there.
//!
//! Each of these happens once in several minutes, so there are no samples: the bench has its own
//! `main` and no plot. Without cargo's `--bench`, as in a trial run, there are only a thousand
//! accounts.

#![allow(clippy::print_stdout, reason = "its figures are what it is for")]

use std::error::Error;
use std::path::Path;
use std::pin::pin;
use std::time::{Duration, Instant};

use futures_util::FutureExt as _;
use identity_store::IdentityStore;
use raft_core::{Event, Node};
use telegraph_benches::{
    Bound, Cluster, Disk, Plan, Population, Summary, Timings, is_measured, median, propose,
    start_accounts,
};
use tokio::time::{sleep, timeout};

const PEOPLE: u64 = 1_000_000;
/// Number of users who log in at the same time.
const USERS: u64 = 64;
/// Number of logins of each user between two checks whether the time is over.
const ROUNDS: u64 = 4;
/// Number of snapshots written, each after a period of equal length without one.
const TURNS: usize = 2;
/// Timeout of every step, much longer than any of them takes.
const DEADLINE: Duration = Duration::from_secs(300);
/// Folder in the build directory. It is on a real disk, while the system's temporary folder may be
/// in memory.
const DIRECTORY: &str = env!("CARGO_TARGET_TMPDIR");

#[tokio::main]
async fn main() -> Result<(), Box<dyn Error>> {
    let mut summary = Summary::new("snapshot", Path::new(DIRECTORY));
    let measured = is_measured();
    let people = if measured { PEOPLE } else { PEOPLE / 1000 };
    let views = tempfile::tempdir_in(DIRECTORY)?;
    println!("{people} accounts are made");
    let began = Instant::now();
    // One member is sufficient, because each member writes its own snapshots. None is written
    // automatically.
    let plan = Plan { members: 1, snapshots: false, ..Plan::default() };
    let start = async |config, _| start_accounts(config, &views.path().join("1"), people).await;
    let cluster = Box::pin(Cluster::start_with(Path::new(DIRECTORY), plan, start)).await?;
    summary.event("accounts registered, signatures verified", people, began.elapsed(), None);

    writing(&mut summary, cluster.leader(), people).await?;
    sending(&mut summary, &cluster, &views.path().join("2"), people).await?;
    cluster.shutdown().await;
    Ok(summary.finish()?)
}

/// Writes snapshots while users log in, and compares this with logins alone.
async fn writing(summary: &mut Summary, leader: &Node, people: u64) -> Result<(), Box<dyn Error>> {
    let mut disk = Disk::new(Path::new(DIRECTORY))?;
    let population = Population::of(*leader.lineage_id().as_bytes());
    let logins = population.logins(people);
    let log_in = async || propose(leader, USERS, ROUNDS, logins.clone()).await;
    let bytes = population.log_in(0, 0).repeat(USERS as usize);
    let (mut alone, mut beside, mut bare) =
        (Timings::default(), Timings::default(), Timings::default());
    let (mut built, mut pace) = (Duration::ZERO, Vec::new());
    // The first logins fill the caches. A snapshot also needs a first entry to contain.
    repeat_until(&log_in, sleep(Duration::from_secs(2))).await;
    for _ in 0..TURNS {
        let began = Instant::now();
        let node = leader.clone();
        let mut events = node.events();
        let writing = tokio::spawn(async move { node.take_snapshot().await });
        let (timings, written) = repeat_until(&log_in, writing).await;
        written??;
        let took = began.elapsed();
        built += took;
        beside.add(timings);
        bare.add(disk.append_each(&bytes, 200)?);
        let image = loop {
            if let Event::SnapshotBuilt { bytes, .. } = events.recv().await? {
                break bytes;
            }
        };
        pace.push(people as f64 * disk.bytes_per_second(image)? / image as f64);
        alone.add(repeat_until(&log_in, sleep(took)).await.0);
    }
    let limit = bare.per_second() * USERS as f64;
    let what = "accounts written to a snapshot, meanwhile";
    summary.event(what, people, built / TURNS as u32, median(&pace));
    summary.figure("logins of 64 at once while no snapshot is written", &alone, Some(limit));
    summary.figure("logins of 64 at once while a snapshot is written", &beside, Some(limit));
    let slower = 1.0 - beside.per_second() / alone.per_second();
    summary.target("share of writes lost to a snapshot", slower, Bound::AtMost(0.2));
    Ok(())
}

/// Sends the snapshot to an empty node, which installs it.
async fn sending(
    summary: &mut Summary,
    cluster: &Cluster,
    view: &Path,
    people: u64,
) -> Result<(), Box<dyn Error>> {
    let (store, reader) = IdentityStore::open(view, [0; 16])?;
    let leader = cluster.leader();
    let (newcomer, member) = Box::pin(cluster.newcomer(2, store)).await?;
    let (mut there, mut here) = (newcomer.events(), leader.events());
    println!("an empty node joins");
    leader.add_learner(member, DEADLINE).await?;
    let installing = async {
        loop {
            if let Event::SnapshotInstalled { bytes, took, .. } = there.recv().await? {
                return Ok::<_, Box<dyn Error>>((bytes, took));
            }
        }
    };
    let (bytes, installed) = timeout(DEADLINE, installing).await??;
    let sending = async {
        loop {
            if let Event::SnapshotSent { took, .. } = here.recv().await? {
                return Ok::<_, Box<dyn Error>>(took);
            }
        }
    };
    let sent = timeout(DEADLINE, sending).await??;
    assert_eq!(reader.counts()?.accounts, people, "the snapshot holds everybody");
    println!("the snapshot has {bytes} bytes");
    let pace = Disk::new(Path::new(DIRECTORY))?.bytes_per_second(bytes)?;
    let limit = Some(people as f64 * pace / bytes as f64);
    let sent = sent.saturating_sub(installed);
    summary.event("accounts sent to an empty node", people, sent, limit);
    summary.event("accounts installed there", people, installed, limit);
    newcomer.halt().await;
    Ok(())
}

/// Repeats a load until `end` completes.
async fn repeat_until<T>(
    load: &impl AsyncFn() -> Timings,
    end: impl Future<Output = T>,
) -> (Timings, T) {
    let mut end = pin!(end);
    let mut all = Timings::default();
    loop {
        all.add(load().await);
        if let Some(ended) = end.as_mut().now_or_never() {
            return (all, ended);
        }
    }
}
