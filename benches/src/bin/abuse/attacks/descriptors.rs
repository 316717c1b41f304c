//! Idle connections beyond the managers' limit of open files, while accounts change. Each manager
//! needs descriptors for the next segment of its log and for snapshots.

use std::time::Duration;

use tokio::task::JoinSet;
use tokio::time::{Instant, sleep};

use crate::https::stranger;
use crate::seen::Seen;
use crate::silence;
use crate::system::{MANAGERS, Setup, System};
use crate::table::{Aim, Row, Table};

/// Limit of open files for each manager.
const DESCRIPTORS: u32 = 256;
/// Number of idle connections to each manager.
const IDLE: usize = 300;
/// Snapshots are frequent enough to happen during the attack.
const FLAGS: [&str; 2] = ["--snapshot-after", "200"];
const TIMEOUT: Duration = Duration::from_secs(10);
const PAUSE: Duration = Duration::from_millis(10);
const TIMES: usize = 50;

pub(crate) async fn run(setup: &Setup, table: &mut Table) -> anyhow::Result<()> {
    let mut system = System::start(setup, &FLAGS, Some(DESCRIPTORS)).await?;
    let account = system.enrol("carol").await?;
    let mut connections = Vec::new();
    for address in &system.addresses {
        connections.push(system.caller.connect(address.rest).await?);
    }
    let mut turns = (0..MANAGERS).cycle();
    let mut write = async || {
        let index = turns.next().unwrap_or_default();
        account.announce(&connections[index]).await
    };
    let before = Seen::times(TIMES, TIMEOUT, &mut write).await;

    let mut load = JoinSet::new();
    for address in &system.addresses {
        let callers = (0..8).map(|number| system.caller.at(stranger(number))).collect();
        load.spawn(silence::idle(callers, address.rest, IDLE));
    }
    let end = Instant::now() + setup.window;
    let during = Seen::until(end, PAUSE, TIMEOUT, &mut write).await;
    let ended = system.ended();
    load.shutdown().await;
    sleep(PAUSE).await;

    let after = Seen::times(TIMES, TIMEOUT, &mut write).await;
    let what = format!("managers that end, of {MANAGERS}, with {DESCRIPTORS} descriptors each");
    let aim = Aim::new("0", ended == 0);
    table.add(Row::new("descriptors", &what, [0, ended, system.ended()], aim));
    let what = "a write over a connection there was before";
    table.add(Row::new("descriptors", what, [before, during, after], None));
    Ok(())
}
