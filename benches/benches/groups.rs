//! Cost of several Raft groups on the same three hosts, each with its own logs, ports and
//! connections: idle processor time, and the writes of 1,024 users who are spread over all groups.
//!
//! The writes are repeated with logs that store nothing. That is an upper bound for any design in
//! which the groups share a sync. Without cargo's `--bench`, there are at most two groups.

use std::error::Error;
use std::path::Path;
use std::time::{Duration, Instant};

use bytes::Bytes;
use futures_util::future::join_all;
use raft_core::Config;
use telegraph_benches::{
    Bound, Cluster, Plan, Summary, Usage, median, propose, start_counter, start_counter_in_memory,
};

const USERS: u64 = 1024;
const MEMBERS: u64 = 3;
/// Number of measurements of the writes, of which the median counts.
const TURNS: usize = 5;
/// Folder in the build directory. It is on a real disk, while the system's temporary folder may be
/// in memory.
const DIRECTORY: &str = env!("CARGO_TARGET_TMPDIR");

#[tokio::main]
async fn main() -> Result<(), Box<dyn Error>> {
    let mut summary = Summary::new("groups", Path::new(DIRECTORY));
    let measured = std::env::args().any(|argument| argument == "--bench");
    let (counts, rounds, idle) = match measured {
        true => (&[1, 8, 64][..], 40, Duration::from_secs(5)),
        false => (&[1, 2][..], 1, Duration::from_millis(10)),
    };
    let one = start(1, true).await?;
    for (&count, durable) in counts.iter().flat_map(|count| [(count, true), (count, false)]) {
        let before = idle_cores(idle).await?;
        let groups = start(count, durable).await?;
        if durable {
            let percent = (idle_cores(idle).await? - before) * 100.0 / MEMBERS as f64;
            let what = format!("{count} idle groups, per cent of a core a host");
            summary.target(&what, percent, Bound::AtMost(5.0));
        }
        let mut shares = Vec::new();
        for _ in 0..TURNS {
            shares.push(writes(&groups, rounds).await / writes(&one, rounds).await);
        }
        let logs = if durable { "on disk" } else { "in memory" };
        let what = format!("writes of {count} groups {logs}, of one on disk");
        summary.target(&what, median(&shares).unwrap_or_default(), Bound::AtLeast(1.0));
        join_all(groups.into_iter().map(Cluster::shutdown)).await;
    }
    join_all(one.into_iter().map(Cluster::shutdown)).await;
    Ok(summary.finish()?)
}

async fn start(count: u64, durable: bool) -> Result<Vec<Cluster>, Box<dyn Error>> {
    let plan = Plan { members: MEMBERS, snapshots: false, ..Plan::default() };
    let start = async |config, services| {
        let config = Config { disk_check: false, ..config };
        match durable {
            true => Box::pin(start_counter(config, services)).await,
            false => Box::pin(start_counter_in_memory(config, services)).await,
        }
    };
    let mut groups = Vec::new();
    for _ in 0..count {
        groups.push(Box::pin(Cluster::start_with(Path::new(DIRECTORY), plan, &start)).await?);
    }
    Ok(groups)
}

/// Returns the number of processors that this process uses while it has no load.
async fn idle_cores(time: Duration) -> Result<f64, Box<dyn Error>> {
    let used = || Usage::of(&[std::process::id()]).map(|usage| usage.cpu_s);
    let before = used()?;
    tokio::time::sleep(time).await;
    Ok((used()? - before) / time.as_secs_f64())
}

/// Returns the writes per second of all groups together.
async fn writes(groups: &[Cluster], rounds: u64) -> f64 {
    let (users, began) = (USERS / groups.len() as u64, Instant::now());
    let command = || Bytes::from_static(&[7; 256]);
    join_all(groups.iter().map(|group| propose(group.leader(), users, rounds, command))).await;
    (USERS * rounds) as f64 / began.elapsed().as_secs_f64()
}
