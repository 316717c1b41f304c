//! Calls at a follower against those at the leader, and the cost of the feed of changes.

use anyhow::{Context as _, Result};
use raft_core_sqlite::Database;
use tokio::task::JoinSet;

use crate::bench::Bench;
use crate::figure::Figure;
use crate::load::{CALLERS, Side, compare};
use crate::members::{Site, halt, leader};
use crate::pairs::{PAIRS, Table as _, VALUE_BYTES, key, pair};

const ROWS: u64 = 10_000;

/// Makes the calls of one side at a member, with values of some size.
type Calls = fn(Database, u64) -> Side;

const CASES: [(Calls, usize, &str); 4] = [
    (writes, CALLERS, "writes at a follower, per second"),
    (writes, 1, "one caller's writes at a follower, per second"),
    (reads, CALLERS, "reads at a follower, per second"),
    (reads, 1, "one caller's reads at a follower, per second"),
];

pub(super) async fn measure(bench: &Bench) -> Result<Vec<Figure>> {
    let bytes = bench.sized(VALUE_BYTES);
    let input = format!("{bytes} bytes");
    let members = cluster(bench, "usual").await?;
    let leading = leader(&members).await;
    let is_follower =
        |it: &&Database| it.node().status().node_id != leading.node().status().node_id;
    let follower = members.iter().find(is_follower).context("there are three members")?;

    let mut figures = Vec::new();
    for (calls, callers, operation) in CASES {
        let sides = [follower, &leading].map(|db| calls(db.clone(), bytes).with_callers(callers));
        figures.push(compare(bench, Figure::new(operation, &input, "at the leader"), sides).await?);
    }

    let followed = cluster(bench, "followed").await?;
    let mut feeds = JoinSet::new();
    for mut changes in followed.iter().map(|db| db.changes(["pairs"])) {
        feeds.spawn(async move { while let Ok(Some(_)) = changes.next().await {} });
    }
    let figure = Figure::new("writes with a feed on each member, per second", &input, "no feed");
    let sides = [leader(&followed).await, leading].map(|db| writes(db, bytes));
    figures.push(compare(bench, figure, sides).await?);

    halt(&members).await;
    halt(&followed).await;
    Ok(figures)
}

async fn cluster(bench: &Bench, name: &str) -> Result<Vec<Database>> {
    let site = Site::new(bench.path(name), 3)?;
    site.filled(ROWS, |builder, path| PAIRS.start_node(builder, path)).await
}

fn writes(db: Database, bytes: u64) -> Side {
    Side::new(vec![db], move |db, random| async move { db.put(pair(random, ROWS, bytes)).await })
}

fn reads(db: Database, _bytes: u64) -> Side {
    let read = |db: Database, it| async move { db.get_all(vec![key(it, ROWS)]).await.map(drop) };
    Side::new(vec![db], read)
}
