//! Messages from unregistered keys, sent as fast as they are accepted.

use std::time::Duration;

use futures_util::future::join_all;
use tokio::time::{Instant, sleep};

use crate::https::stranger;
use crate::person::{Person, find};
use crate::seen::Seen;
use crate::strangers::Stranger;
use crate::system::{Setup, System};
use crate::table::{Aim, Row, Table, megabytes};

/// Number of strangers, each with a separate key and address.
const STRANGERS: u64 = 3;
/// Target for a contact's message, including the start of the program and unlocking the profile.
const FRIEND_AIM: Duration = Duration::from_secs(1);
/// Target for the disk space and for the memory that strangers can use, in bytes.
const ROOM_AIM: u64 = 64_000_000;
/// Target for the text that strangers can print on the screen, in bytes.
const SCREEN_AIM: u64 = 1_000_000;
const TIMEOUT: Duration = Duration::from_secs(12);
const PAUSE: Duration = Duration::from_millis(500);
const TIMES: usize = 5;

/// Resources that strangers use on a user's machine, in bytes.
#[derive(Clone, Copy)]
struct Usage {
    disk: u64,
    memory: u64,
    screen: u64,
}

pub(crate) async fn run(setup: &Setup, table: &mut Table) -> anyhow::Result<()> {
    let system = System::start(setup, &[], None).await?;
    let mut alice = Person::register(setup, &system, "alice").await?;
    let bob = Person::register(setup, &system, "bob").await?;
    let address = alice.go_online().await?;
    // From here on, the two users are contacts.
    alice.leave("bob").await?;
    bob.write("alice", TIMEOUT).await?;
    let alice_at = find(&system, &system.enrol("carol").await?, "alice", address).await?;
    let write = async || bob.write("alice", TIMEOUT).await;
    let friend_before = Seen::times(TIMES, TIMEOUT, write).await;
    let before = Usage::by(&alice)?;

    let cluster_id = system.cluster_id().await?;
    let mut strangers = Vec::new();
    for number in 0..STRANGERS {
        let files = system.directory().join(format!("stranger-{number}"));
        let from = stranger(number);
        strangers.push(Stranger::appear(from, &alice_at, cluster_id, &files).await?);
    }
    let end = Instant::now() + setup.window;
    let friend = tokio::select! {
        friend = Seen::until(end, PAUSE, TIMEOUT, write) => friend,
        _ = join_all(strangers.iter().map(Stranger::write)) => Seen::new(TIMEOUT),
    };
    let during = Usage::by(&alice)?;
    join_all(strangers.iter().map(Stranger::leave)).await;

    let friend_after = Seen::times(TIMES, TIMEOUT, write).await;
    sleep(PAUSE).await;
    let after = Usage::by(&alice)?;
    let what = "a friend's message is delivered";
    let aim = friend.aim(FRIEND_AIM, &friend_before);
    table.add(Row::new("stranger-flood", what, [friend_before, friend, friend_after], aim));
    let mut row = |what: &str, bytes: fn(&Usage) -> u64, most: u64| {
        let is_met = bytes(&during).saturating_sub(bytes(&before)) <= most;
        let figures = [&before, &during, &after].map(bytes).map(megabytes);
        let aim = Aim::new(format!("at most {} more", megabytes(most)), is_met);
        table.add(Row::new("stranger-flood", what, figures, aim));
    };
    row("the person's profile on disk", |taken| taken.disk, ROOM_AIM);
    row("memory of the person's program", |taken| taken.memory, ROOM_AIM);
    row("what it has printed", |taken| taken.screen, SCREEN_AIM);
    Ok(())
}

impl Usage {
    fn by(person: &Person) -> anyhow::Result<Usage> {
        let (disk, memory, screen) = (person.disk()?, person.memory()?, person.printed()?);
        Ok(Usage { disk, memory, screen })
    }
}
