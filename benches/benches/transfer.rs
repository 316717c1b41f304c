//! Speed at which a distant node receives a log or a snapshot, against a bare TCP copy over the
//! same link. The node's time includes joining, TLS, checksums, syncs and applying.

use std::error::Error;
use std::path::Path;
use std::time::{Duration, Instant};

use bytes::Bytes;
use raft_core::{Config, NodeBuilder};
use telegraph_benches::{
    Bound, Cluster, Counter, Link, Plan, ROUND_TRIPS, Summary, is_measured, propose,
};

const COMMAND_BYTES: u64 = 4 << 10;
const USERS: u64 = 256;
const DEADLINE: Duration = Duration::from_secs(300);
const DIRECTORY: &str = env!("CARGO_TARGET_TMPDIR");

#[tokio::main]
async fn main() -> Result<(), Box<dyn Error>> {
    let mut summary = Summary::new("transfer", Path::new(DIRECTORY));
    let bytes = if is_measured() { 512 << 20 } else { 1 << 20 };
    for round_trip in ROUND_TRIPS {
        let bare = Link::copy(round_trip, bytes)?;
        for (what, is_snapshot) in [("log", false), ("snapshot", true)] {
            let took = Box::pin(catch_up(round_trip, bytes, is_snapshot)).await?;
            let what = format!("{what} at {round_trip:?}");
            let limit = (bytes >> 20) as f64 / bare.as_secs_f64();
            summary.event(&format!("{what}, MiB"), bytes >> 20, took, Some(limit));
            let share = bare.div_duration_f64(took);
            summary.target(&format!("{what}, of a bare copy"), share, Bound::AtLeast(0.8));
        }
    }
    Ok(summary.finish()?)
}

async fn catch_up(
    round_trip: Duration,
    bytes: u64,
    is_snapshot: bool,
) -> Result<Duration, Box<dyn Error>> {
    let plan = Plan { members: 1, snapshots: false, ..Plan::default() };
    let start = async |config, _| {
        let config = Config { keep_entries: 0, snapshot_share_percent: 100, ..config };
        NodeBuilder::from(config).start_on_disk(Counter::padded(bytes)).await
    };
    let cluster =
        Box::pin(Cluster::start_apart(DIRECTORY.as_ref(), plan, round_trip, start)).await?;
    let (leader, command) = (cluster.leader(), Bytes::from(vec![7; COMMAND_BYTES as usize]));
    let rounds = if is_snapshot { 1 } else { bytes / COMMAND_BYTES / USERS };
    propose(leader, USERS, rounds, move || command.clone()).await;
    if is_snapshot {
        leader.take_snapshot().await?;
        while leader.metrics().contains("raft_purged_index 0") {
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
    }
    let (newcomer, member) = Box::pin(cluster.newcomer(2, Counter::default())).await?;
    let (last, began, mut status) = (leader.applied(), Instant::now(), newcomer.watch_status());
    leader.add_learner(member, DEADLINE).await?;
    tokio::time::timeout(DEADLINE, status.wait_for(|status| status.applied >= last)).await??;
    let took = began.elapsed();
    newcomer.halt().await;
    cluster.shutdown().await;
    Ok(took)
}
