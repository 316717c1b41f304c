//! Peak resident memory of three members in one process, by the size and the number of the commands
//! in progress. The last loads offer more than the leader accepts; one has a follower stopped.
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

/// Number of users, and size of their commands in bytes.
type Load = (u64, usize);

const OVERLOAD: Load = (16_384, 64 << 10);
const LOADS: [Load; 6] =
    [(256, 256), (256, 4 << 10), (256, 64 << 10), (4096, 64 << 10), OVERLOAD, (1024, 1 << 20)];
/// Number of peaks of a load. The first includes the burst with which all users begin.
const PERIODS: u32 = 3;
const PERIOD: Duration = Duration::from_secs(5);
/// Pause of a user whose command was refused.
const RETRY_PAUSE: Duration = Duration::from_millis(500);
const TIMEOUT: Duration = Duration::from_secs(60);

#[tokio::main]
async fn main() -> Result<(), Box<dyn Error>> {
    let directory = Path::new(env!("CARGO_TARGET_TMPDIR"));
    let mut summary = Summary::new("memory", directory);
    let (loads, last) =
        if is_measured() { (&LOADS[..], OVERLOAD) } else { (&LOADS[..1], LOADS[0]) };
    let cluster = Box::pin(Cluster::start(directory, Plan::default())).await?;
    for &load in loads {
        measure(&mut summary, cluster.leader(), load, "all up").await?;
    }
    cluster.follower().halt().await;
    measure(&mut summary, cluster.leader(), last, "one down").await?;
    cluster.shutdown().await;
    Ok(summary.finish()?)
}

async fn measure(
    summary: &mut Summary,
    leader: &Node,
    (users, bytes): Load,
    members: &str,
) -> Result<(), Box<dyn Error>> {
    let period = if is_measured() { PERIOD } else { PERIOD / 100 };
    let (command, end) = (Bytes::from(vec![7; bytes]), Instant::now() + period * PERIODS);
    let case = format!("{users} users, {bytes} B, {members}");
    let process = [std::process::id()];
    forget_peak(&process)?;
    let user = |_| write_until(leader.clone(), command.clone(), end);
    let load: JoinSet<_> = (0..users).map(user).collect();
    for number in 1..=PERIODS {
        tokio::time::sleep(period).await;
        let peak = Usage::of(&process)?.peak_bytes as f64 / f64::from(1 << 20);
        forget_peak(&process)?;
        summary.ratio(&format!("{case}: peak {number}, MiB"), peak);
    }
    let refusals = load.join_all().await.into_iter().sum::<Result<u64, _>>()?;
    summary.ratio(&format!("{case}: refusals a user"), refusals as f64 / users as f64);
    Ok(())
}

/// Proposes one command after the other. Returns how many were refused.
async fn write_until(node: Node, command: Bytes, end: Instant) -> Result<u64, ProposeError> {
    let mut refusals = 0;
    while Instant::now() < end {
        match node.propose(command.clone(), TIMEOUT).await {
            Ok(_) => {}
            Err(ProposeError::Overloaded) => {
                refusals += 1;
                tokio::time::sleep(RETRY_PAUSE).await;
            }
            Err(error) => return Err(error),
        }
    }
    Ok(refusals)
}
