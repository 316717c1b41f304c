//! Work on all rows of a `Database`, against the same statement in plain SQLite. There is one
//! member, because three would share the processors.

use std::time::Instant;

use anyhow::Result;
use raft_core_sqlite::Database;
use rusqlite::Connection;

use crate::bench::{Bench, seconds};
use crate::figure::Figure;
use crate::members::{Site, halt, leader};
use crate::pairs::{PAIRS, TIMEOUT};

const BASELINE: &str = "plain SQLite";

const WRITES: [(&str, &str); 3] = [
    ("a write that scans all rows, s", "UPDATE pairs SET rank = 0 WHERE upper(key) = 'NONE'"),
    (
        "the same with a date function, s",
        "UPDATE pairs SET rank = 0 WHERE datetime(rank, 'unixepoch') > '2100'",
    ),
    ("a write in a turn, s", "UPDATE pairs SET rank = rank + 1 WHERE rowid % 10 = 0"),
];

const READ_ALL: &str = "SELECT sum(length(key || value || rank)) FROM pairs";

pub(super) async fn measure(bench: &Bench) -> Result<Vec<Figure>> {
    let rows = bench.rows();
    let input = format!("{rows} rows");
    let site = Site::new(bench.path("database"), 1)?;
    let members = site.filled(rows, |builder, path| PAIRS.start_node(builder, path)).await?;
    let db = leader(&members).await.with_timeout(TIMEOUT);

    PAIRS.export(site.database(1), bench.path("plain.db"))?;
    let plain = Connection::open(bench.path("plain.db"))?;
    plain.execute_batch("PRAGMA journal_mode = WAL; PRAGMA cache_size = -16384")?;

    let mut figures = Vec::new();
    for (operation, text) in WRITES {
        let mut figure = Figure::new(operation, &input, BASELINE);
        for _ in bench.rounds() {
            let ours = duration(async || db.execute(text, ()).await.map(drop)).await?;
            figure.add(ours, seconds(|| Ok(plain.execute(text, ())?))?);
        }
        figures.push(figure);
    }
    figures.push(comparison(bench, &db, plain, &input).await?);

    halt(&members).await;
    Ok(figures)
}

async fn comparison(
    bench: &Bench,
    db: &Database,
    plain: Connection,
    input: &str,
) -> Result<Figure> {
    let mut figure = Figure::new("`Database::compare`, s", input, "a read of all rows");
    for _ in bench.rounds() {
        let ours = duration(async || db.compare().await.map(drop)).await?;
        figure.add(ours, seconds(|| Ok(plain.query_row(READ_ALL, (), |_| Ok(()))?))?);
    }
    Ok(figure)
}

async fn duration(work: impl AsyncFnOnce() -> Result<(), raft_core_sqlite::Error>) -> Result<f64> {
    rustix::fs::sync();
    let began = Instant::now();
    work().await?;
    Ok(began.elapsed().as_secs_f64())
}
