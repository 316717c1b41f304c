//! Peak resident memory of three members in one process, by the size and the number of the commands
//! in progress. The last loads offer more than the leader accepts.
//!
//! Loads only rise, because the allocator keeps some of what an earlier one has used. The users
//! share one command, so their own copies are not counted.

use std::error::Error;
use std::path::Path;
use std::time::{Duration, Instant};

use bytes::Bytes;
use raft_core::Node;
use raft_core::error::ProposeError;
use telegraph_benches::{Cluster, Plan, Summary, Usage, forget_peak, is_measured};
use tokio::task::JoinSet;

/// Numbers of users, and sizes of their commands in bytes.
const LOADS: [(u64, usize); 6] = [
    (256, 256),
    (256, 4 << 10),
    (256, 64 << 10),
    (1024, 64 << 10),
    (4096, 64 << 10),
    (16_384, 64 << 10),
];
/// Duration of each half of a load. Memory that grows with time makes their peaks differ.
const HALF: Duration = Duration::from_secs(8);
/// Pause of a user whose command was refused.
const RETRY_PAUSE: Duration = Duration::from_millis(500);
const TIMEOUT: Duration = Duration::from_secs(60);

#[tokio::main]
async fn main() -> Result<(), Box<dyn Error>> {
    let directory = Path::new(env!("CARGO_TARGET_TMPDIR"));
    let mut summary = Summary::new("memory", directory);
    let (loads, half) = if is_measured() { (&LOADS[..], HALF) } else { (&LOADS[..1], HALF / 100) };
    let cluster = Box::pin(Cluster::start(directory, Plan::default())).await?;
    let process = [std::process::id()];
    for &(users, bytes) in loads {
        let (command, began) = (Bytes::from(vec![7; bytes]), Instant::now());
        let user = |_| write_until(cluster.leader().clone(), command.clone(), began + half * 2);
        let load: JoinSet<_> = (0..users).map(user).collect();
        let case = format!("{users} users, {bytes} B");
        for name in ["first", "second"] {
            forget_peak(&process)?;
            tokio::time::sleep(half).await;
            let peak = Usage::of(&process)?.peak_bytes as f64 / f64::from(1 << 20);
            summary.ratio(&format!("{case}: peak of the {name} half, MiB"), peak);
        }
        let applied = load.join_all().await.into_iter().sum::<Result<u64, _>>()?;
        summary.event(&format!("{case}: applied"), applied, began.elapsed(), None);
    }
    cluster.shutdown().await;
    Ok(summary.finish()?)
}

/// Proposes one command after the other. Returns how many were applied.
async fn write_until(node: Node, command: Bytes, end: Instant) -> Result<u64, ProposeError> {
    let mut applied = 0;
    while Instant::now() < end {
        match node.propose(command.clone(), TIMEOUT).await {
            Ok(_) => applied += 1,
            Err(ProposeError::Overloaded) => tokio::time::sleep(RETRY_PAUSE).await,
            Err(error) => return Err(error),
        }
    }
    Ok(applied)
}
