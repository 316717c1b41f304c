//! Requests to the leader whose replies are never read, so that the leader must buffer or drop
//! them.

use std::time::Duration;

use telegraph_benches::forget_peak;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep};

use crate::https::stranger;
use crate::seen::Seen;
use crate::system::{Setup, System};
use crate::table::{Aim, Row, Table, megabytes};
use crate::unread;

const NAME: &str = "unread-answers";
const CONNECTIONS: u64 = 200;
/// Number of requests on each connection.
const ANSWERS: u32 = 64;
/// Path with the longest reply that requires no login.
const PATH: &str = "/openapi.json";
/// Target for the leader's additional memory, in bytes.
const MEMORY_AIM: u64 = 64_000_000;
const PROBE_AIM: Duration = Duration::from_secs(1);
const TIMEOUT: Duration = Duration::from_secs(5);
const PAUSE: Duration = Duration::from_millis(500);
const TIMES: usize = 5;

pub(crate) async fn run(setup: &Setup, table: &mut Table) -> anyhow::Result<()> {
    let mut system = System::start(setup, &[], None).await?;
    let leader = system.settle().await?;
    let to = system.addresses[leader].rest;
    let probe = async || system.caller.visit(to, "/livez").await;
    let probes_before = Seen::times(TIMES, TIMEOUT, probe).await;
    let (memory_before, _) = system.memory(leader)?;
    let term = system.term().await?;
    forget_peak(&[system.process(leader)?])?;

    let mut load = JoinSet::new();
    let callers = (0..CONNECTIONS).map(|number| system.caller.at(stranger(number))).collect();
    load.spawn(unread::hold(callers, to, PATH, ANSWERS));
    let probes = Seen::until(Instant::now() + setup.window, PAUSE, TIMEOUT, probe).await;
    let (_, most) = system.memory(leader)?;
    load.shutdown().await;

    let probes_after = Seen::times(TIMES, TIMEOUT, probe).await;
    sleep(PAUSE).await;
    let (memory_after, _) = system.memory(leader)?;
    let elections = system.term().await? - term;
    let is_kept = most <= memory_before + MEMORY_AIM;
    let memory = [memory_before, most, memory_after].map(megabytes);
    let aim = Aim::new(format!("at most {} more", megabytes(MEMORY_AIM)), is_kept);
    table.add(Row::new(NAME, "memory of the leader", memory, aim));
    table.add(Row::figure(NAME, "terms that began", elections, Aim::new("0", elections == 0)));
    let what = "`/livez` of the leader from another address";
    let aim = probes.aim(PROBE_AIM, &probes_before);
    table.add(Row::new(NAME, what, [probes_before, probes, probes_after], aim));
    Ok(())
}
