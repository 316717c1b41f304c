//! Cost of several Raft groups on the same three hosts, each with its own logs, ports and
//! connections: idle processor time, and the writes of 1,024 users who are spread over all groups.
//! That leaves few writes to share a sync, so it also measures 256 users in each group.
//!
//! Without cargo's `--bench`, there are at most two groups. An argument such as `"64 groups, as"`
//! selects the cases whose names contain it.

use std::error::Error;
use std::io::{self, Write as _};
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::time::{Duration, Instant};

use bytes::Bytes;
use futures_util::future::join_all;
use raft_core::error::ProposeError;
use raft_core::internal::testing::{Environment, MemoryLogs};
use raft_core::testing::Network;
use raft_core::{Config, NodeBuilder};
use telegraph_benches::{
    Bound, Cluster, Counter, Plan, Summary, Usage, at_once, is_measured, median,
};

const USERS: u64 = 1024;
const USERS_OF_EACH: u64 = 256;
const MEMBERS: u64 = 3;
/// Number of measurements of the writes, of which the median counts.
const TURNS: usize = 5;
/// Timeout of a write, much longer than any takes.
const DEADLINE: Duration = Duration::from_secs(60);
/// Folder in the build directory. It is on a real disk, while the system's temporary folder may be
/// in memory.
const DIRECTORY: &str = env!("CARGO_TARGET_TMPDIR");

/// Disk and network of the groups.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Setup {
    /// Logs on disk, and TLS over TCP.
    Real,
    /// Logs that store nothing, and connections in memory without TLS.
    NoKernel,
}

const SETUPS: [(Setup, &str); 2] =
    [(Setup::Real, "as deployed"), (Setup::NoKernel, "no disk or socket")];

#[tokio::main]
async fn main() -> Result<(), Box<dyn Error>> {
    let mut summary = Summary::new("groups", Path::new(DIRECTORY));
    let measured = is_measured();
    let (counts, rounds, idle) = match measured {
        true => (&[1, 8, 64][..], 40, Duration::from_secs(5)),
        false => (&[1, 2][..], 1, Duration::from_millis(10)),
    };
    let filter = std::env::args().skip(1).find(|it| !it.starts_with('-')).unwrap_or_default();
    let cases = counts.iter().flat_map(|&count| {
        SETUPS.map(|(setup, name)| (count, setup, format!("{count} groups, {name}")))
    });
    let cases: Vec<_> = cases.filter(|(.., case)| case.contains(&filter)).collect();
    // No error: cargo passes one filter to all benches.
    if cases.is_empty() {
        return Ok(writeln!(io::stderr(), "groups: no case contains {filter:?}")?);
    }
    let one = start(1, Setup::Real).await?;
    for (count, setup, case) in cases {
        let before = idle_cores(idle).await?;
        let groups = start(count, setup).await?;
        let percent = (idle_cores(idle).await? - before) * 100.0 / MEMBERS as f64;
        let what = format!("{case}: idle, % of a core a host");
        summary.target(&what, percent, Bound::AtMost(5.0));
        let loads = [
            ("1,024 users in all", USERS / count, USERS),
            ("256 users each", USERS_OF_EACH, USERS_OF_EACH),
        ];
        for (name, of_each, of_one) in loads {
            let (mut shares, fewer) =
                (Vec::new(), (rounds * USERS / (count * of_each)).clamp(1, rounds));
            let mut unknown = 0;
            for _ in 0..TURNS {
                let (rate, interrupted) = writes(&groups, of_each, fewer).await;
                let (rate_of_one, interrupted_of_one) = writes(&one, of_one, rounds).await;
                shares.push(rate / rate_of_one);
                unknown += interrupted + interrupted_of_one;
            }
            let what = format!("{case}, {name}: writes with an unknown outcome");
            summary.target(&what, unknown as f64, Bound::AtMost(0.0));
            let what = format!("{case}, {name}: writes, of one group's");
            summary.ratio(&what, median(&shares).unwrap_or_default());
        }
        join_all(groups.into_iter().map(Cluster::shutdown)).await;
    }
    join_all(one.into_iter().map(Cluster::shutdown)).await;
    Ok(summary.finish()?)
}

async fn start(count: u64, setup: Setup) -> Result<Vec<Cluster>, Box<dyn Error>> {
    let plan = Plan { members: MEMBERS, snapshots: false, encrypted: setup != Setup::NoKernel };
    let mut groups = Vec::new();
    for _ in 0..count {
        let network = Network::new(1);
        let start = async |config, services| {
            let config = Config { disk_check: false, ..config };
            let mut environment = Environment::default();
            if setup == Setup::NoKernel {
                environment.logs = Arc::new(MemoryLogs::default());
                environment.transport = network.host(&config.listen.ip().to_string());
            }
            let builder = NodeBuilder::from(config).services(services).environment(environment);
            Box::pin(builder.start_on_disk(Counter::default())).await
        };
        groups.push(Box::pin(Cluster::start_with(Path::new(DIRECTORY), plan, start)).await?);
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

/// Returns the acknowledged writes per second of all groups together, and the number of writes with
/// an unknown outcome. Many busy groups can delay heartbeats until a group elects another leader.
async fn writes(groups: &[Cluster], users: u64, rounds: u64) -> (f64, u64) {
    let (began, unknown) = (Instant::now(), Arc::new(AtomicU64::new(0)));
    let loads = groups.iter().map(|group| {
        let (node, unknown) = (group.leader().clone(), Arc::clone(&unknown));
        at_once(users, rounds, move |_| {
            let (node, unknown) = (node.clone(), Arc::clone(&unknown));
            async move {
                match node.propose(Bytes::from_static(&[7; 256]), DEADLINE).await {
                    Ok(_) => {}
                    Err(ProposeError::Timeout { .. }) => _ = unknown.fetch_add(1, Relaxed),
                    Err(error) => panic!("a group refused a write: {error}"),
                }
            }
        })
    });
    join_all(loads).await;
    let unknown = unknown.load(Relaxed);
    let acknowledged = groups.len() as u64 * users * rounds - unknown;
    (acknowledged as f64 / began.elapsed().as_secs_f64(), unknown)
}
