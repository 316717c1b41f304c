//! Messages and files through a relay without a rate limit, in turns with direct ones. `FILE_MIB`
//! sets the size, and `ROUNDS` the number of turns. All is on loopback, so the figures show the
//! relay's work, and not the longer way to it.

use std::fs::File;
use std::io::{self, Read as _};
use std::path::Path;
use std::sync::Arc;
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, ensure};
use peer_messaging::reach;
use telegraph_benches::{Bound, Person, Summary, Town, median};
use telegraph_relay::{Relay, RelayConfig, RelayKey};

/// Folder in the build directory, which is on a real disk.
const DIRECTORY: &str = env!("CARGO_TARGET_TMPDIR");
/// Number of messages on each path in a round.
const MESSAGES: usize = 500;

#[tokio::main]
async fn main() -> Result<()> {
    let setting = |name, usual: u64| std::env::var(name).map_or(Ok(usual), |it| it.parse());
    let (mib, folder) = (setting("FILE_MIB", 256)?, tempfile::tempdir_in(DIRECTORY)?);
    let mut summary = Summary::new("relayed", Path::new(DIRECTORY));
    let source = folder.path().join("source");
    io::copy(&mut File::open("/dev/urandom")?.take(mib << 20), &mut File::create(&source)?)?;
    let (key, mut config) = (RelayKey::generate()?, RelayConfig::at(([127, 0, 0, 1], 0).into()));
    (config.bytes_per_second, config.account_bytes_per_second) = (0, 0);
    let relay = Relay::bind(config, &key)?;
    let mut pairs = Vec::new();
    for path in [reach::Path::Direct, reach::Path::Relayed] {
        let town = Arc::new(Town::default());
        let alice = Box::pin(Person::online("alice", &town, folder.path())).await?;
        let bob = Box::pin(Person::online("bob", &town, folder.path())).await?;
        if path == reach::Path::Relayed {
            alice.move_behind(&relay, &key, &town)?;
            bob.move_behind(&relay, &key, &town)?;
        }
        bob.delivered(bob.messenger.compose(&alice.name, "hello".into()).await?).await?;
        pairs.push((alice, bob, path));
    }

    let (mut messages, mut files) = ([vec![], vec![]], [vec![], vec![]]);
    for _ in 0..setting("ROUNDS", 5)? {
        for (at, (alice, bob, _)) in pairs.iter().enumerate().cycle().take(2 * MESSAGES) {
            let began = Instant::now();
            alice.delivered(alice.messenger.compose(&bob.name, "how far?".into()).await?).await?;
            messages[at].push(began.elapsed().as_secs_f64());
        }
        for (at, (alice, bob, path)) in pairs.iter().enumerate() {
            files[at].push(Box::pin(alice.transfer(bob, &source)).await?.1.as_secs_f64());
            ensure!(bob.messenger.path(&alice.messenger.account_id()) == Some(*path));
        }
    }
    let mut compare = |what: &str, count, times: &[Vec<f64>; 2]| {
        let (direct, relayed) = median(&times[0]).zip(median(&times[1])).context("no round")?;
        for (path, seconds) in [("direct", direct), ("relayed", relayed)] {
            summary.event(
                &format!("{what}, {path}"),
                count,
                Duration::from_secs_f64(seconds),
                None,
            );
        }
        anyhow::Ok(relayed / direct)
    };
    let message = compare("p50 of a message", 1, &messages)?;
    let file = compare(&format!("{mib} MiB from their acceptance"), mib, &files)?;
    summary.target("time of a relayed message, of a direct one", message, Bound::AtMost(1.5));
    summary.target("speed of a relayed file, of a direct one", 1.0 / file, Bound::AtLeast(0.5));
    Ok(summary.finish()?)
}
