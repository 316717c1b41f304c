//! What the syncs of SQLite's checkpoints cost the writers. Both sides sync their Raft log.

use anyhow::{Result, ensure};
use raft_core_sqlite::{SqliteNode, Store};
use rusqlite::Connection;

use crate::bench::Bench;
use crate::figure::Figure;
use crate::load::{Side, compare_in};
use crate::members::{Site, halt, leader};
use crate::pairs::{Pairs, TIMEOUT, Table as _, VALUE_BYTES, pair};

/// Factor of the turns' duration. A turn must contain several restarts of the WAL.
const WINDOWS: u32 = 5;

pub(super) async fn measure(bench: &Bench) -> Result<Vec<Figure>> {
    let (synced, ours) = start::<true>(bench).await?;
    let (unsynced, baseline) = start::<false>(bench).await?;

    let input = format!("{} rows", bench.rows());
    let figure = Figure::new("typed writes, per second", &input, "without SQLite's syncs");
    let figure = compare_in(bench.window * WINDOWS, bench, figure, [ours, baseline]).await?;

    halt(&synced).await;
    halt(&unsynced).await;
    Ok(vec![figure])
}

/// Returns three members, and the writes to their leader.
async fn start<const SYNCS: bool>(bench: &Bench) -> Result<(Vec<SqliteNode<Pairs<SYNCS>>>, Side)> {
    let rows = bench.rows();
    let site = Site::new(bench.path(if SYNCS { "synced" } else { "unsynced" }), 3)?;
    let members = site.filled(rows, Store::<Pairs<SYNCS>>::start).await?;
    let leader = leader(&members).await;

    let has_syncs = leader.read(TIMEOUT, has_syncs).await?.value;
    ensure!(has_syncs == SYNCS, "SQLite syncs on both sides, or on neither");

    let write = move |node: SqliteNode<Pairs<SYNCS>>, random: u64| async move {
        node.put(pair(random, rows, VALUE_BYTES.into())).await
    };
    Ok((members, Side::new(vec![leader], write)))
}

fn has_syncs(db: &Connection) -> rusqlite::Result<bool> {
    db.query_row("PRAGMA synchronous", [], |row| row.get(0))
}
