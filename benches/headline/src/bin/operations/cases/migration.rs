//! A rollout that adds an index to three members of a `Database`, beside one writer.
//!
//! The time begins with the start of the last upgraded member. It includes that member's rehearsal,
//! the leader's rehearsal, and the migration itself.

use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use raft_core::testing::Random;
use raft_core_sqlite::{Database, Service};
use rusqlite::Connection;

use crate::bench::{Bench, seconds};
use crate::figure::Figure;
use crate::members::{Site, halt, leader};
use crate::pairs::{PAIRS, SCHEMA, TIMEOUT, Table as _, VALUE_BYTES, pair};

const INDEX: &str = "CREATE INDEX by_rank ON pairs (rank)";
const UPGRADED: Service = Service::new("pairs", &[SCHEMA, INDEX]);

const BASELINE: &str = "the migration in plain SQLite";

/// Pause of the writer, which is to notice a stall but not to take the processors.
const PAUSE: Duration = Duration::from_millis(5);

pub(super) async fn measure(bench: &Bench) -> Result<Vec<Figure>> {
    let rows = bench.rows();
    let input = format!("{rows} rows");
    let mut whole = Figure::new("a rehearsed migration, s", &input, BASELINE);
    let mut stall = Figure::new("the longest write meanwhile, s", &input, BASELINE);

    for _ in bench.rounds() {
        let scratch = bench.scratch()?;
        let site = Site::new(scratch.path().to_owned(), 3)?;
        let mut members =
            site.filled(rows, |builder, path| PAIRS.start_node(builder, path)).await?;

        let plain = scratch.path().join("plain.db");
        leader(&members).await;
        PAIRS.export(site.database(1), &plain)?;
        let baseline = seconds(|| Ok(Connection::open(&plain)?.execute_batch(INDEX)?))?;

        let (taken, longest) = Box::pin(roll_out(&site, &mut members, rows)).await?;
        whole.add(taken.as_secs_f64(), baseline);
        stall.add(longest.as_secs_f64(), baseline);
        halt(&members).await;
    }
    Ok(vec![whole, stall])
}

/// Upgrades one member at a time. Returns the time of the last step, and its longest write.
async fn roll_out(
    site: &Site,
    members: &mut [Database],
    rows: u64,
) -> Result<(Duration, Duration)> {
    let upgraded = |id: u64| Box::pin(UPGRADED.start_node(site.founder(id), site.database(id)));
    for (index, id) in [(0, 1), (1, 2)] {
        members[index].node().shutdown().await?;
        members[index] = upgraded(id).await?;
        leader(members).await;
    }
    members[2].node().shutdown().await?;
    // A change of the leader must not count as a stall.
    let writer = leader(&members[..2]).await.with_timeout(TIMEOUT);

    let began = Instant::now();
    let writing = tokio::spawn(write_until_migrated(writer, rows));
    members[2] = upgraded(3).await?;
    let longest = writing.await??;
    Ok((began.elapsed(), longest))
}

/// Returns the longest write.
async fn write_until_migrated(db: Database, rows: u64) -> Result<Duration> {
    let deadline = Instant::now() + TIMEOUT;
    let mut random = Random::new(1);
    let mut longest = Duration::ZERO;
    while db.migrations() < 2 {
        let began = Instant::now();
        ensure!(began < deadline, "the migration has not run");
        db.put(pair(random.number(), rows, VALUE_BYTES.into())).await?;
        longest = longest.max(began.elapsed());
        tokio::time::sleep(PAUSE).await;
    }
    Ok(longest)
}
