//! Silent connections to a user's port. Meanwhile, a contact sends messages with a new program, and
//! therefore a new connection, each time.

use std::time::Duration;

use tokio::task::JoinSet;
use tokio::time::{Instant, sleep};

use crate::person::Person;
use crate::seen::Seen;
use crate::silence;
use crate::system::{Setup, System};
use crate::table::{Row, Table};

/// Includes the start of the program and unlocking the profile.
const AIM: Duration = Duration::from_secs(1);
/// Timeout of a message.
const TIMEOUT: Duration = Duration::from_secs(12);
/// Time in which the slower attack reaches its full effect.
const FILLING: Duration = Duration::from_secs(5);
const TIMES: usize = 5;

pub(crate) async fn run(setup: &Setup, table: &mut Table) -> anyhow::Result<()> {
    let system = System::start(setup, &[], None).await?;
    let mut alice = Person::register(setup, &system, "alice").await?;
    let bob = Person::register(setup, &system, "bob").await?;
    let address = alice.go_online().await?;
    // From here on, the two users are contacts.
    alice.leave("bob").await?;
    bob.write("alice", TIMEOUT).await?;
    for per_second in [20, 1_000] {
        let write = async || bob.write("alice", TIMEOUT).await;
        let before = Seen::times(TIMES, TIMEOUT, write).await;

        let mut load = JoinSet::new();
        load.spawn(silence::stream(address, per_second));
        let end = Instant::now() + setup.window;
        sleep(FILLING).await;
        let during = Seen::until(end, Duration::from_millis(500), TIMEOUT, write).await;
        load.shutdown().await;

        let after = Seen::times(TIMES, TIMEOUT, write).await;
        let what = format!("{per_second} connections a second: a friend's message is delivered");
        let aim = during.aim(AIM, &before);
        table.add(Row::new("peer-port", &what, [before, during, after], aim));
    }
    Ok(())
}
