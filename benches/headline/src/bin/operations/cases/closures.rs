//! Transactions as closures, against the same work as lists of statements. The callers are spread
//! over three members.

use anyhow::Result;
use raft_core_sqlite::{Database, Transaction, sql};

use crate::bench::Bench;
use crate::figure::Figure;
use crate::load::{CALLERS, Side, compare};
use crate::members::{Site, halt};
use crate::pairs::{PAIRS, key};

const RANK: &str = "SELECT rank FROM pairs WHERE key = ?";
const SET: &str = "UPDATE pairs SET rank = ?2 WHERE key = ?1";
const ADD: &str = "UPDATE pairs SET rank = rank + ?2 WHERE key = ?1";
const INSERT: &str = "INSERT INTO pairs (key, value) VALUES (hex(randomblob(16)), '')";

#[derive(Clone, Copy)]
enum Work {
    Transfer,
    OneRow,
    Insert,
}

const CASES: [(Work, usize, &str); 4] = [
    (Work::Transfer, CALLERS, "transfers in closures, per second"),
    (Work::Transfer, 1, "the same with one caller, per second"),
    (Work::OneRow, CALLERS, "closures that update one row, per second"),
    (Work::Insert, CALLERS, "closures that read their rowid, per second"),
];

pub(super) async fn measure(bench: &Bench) -> Result<Vec<Figure>> {
    let rows = bench.sized(10_000);
    let site = Site::new(bench.path("database"), 3)?;
    let members = site.filled(rows, |builder, path| PAIRS.start_node(builder, path)).await?;

    let mut figures = Vec::new();
    for (work, callers, operation) in CASES {
        let keys = move |random: u64| [key(random, rows), key(random >> 32, rows)];
        let ours = Side::new(members.clone(), move |db, it| as_closure(db, work, keys(it)));
        let baseline = Side::new(members.clone(), move |db, it| as_list(db, work, keys(it)));
        let sides = [ours, baseline].map(|side| side.with_callers(callers));

        let figure = Figure::new(operation, &format!("{rows} rows"), "lists of statements");
        figures.push(compare(bench, figure, sides).await?);
    }

    halt(&members).await;
    Ok(figures)
}

async fn as_closure(db: Database, work: Work, [from, to]: [String; 2]) -> Result<()> {
    let writing = db.write(move |tx| match work {
        Work::Transfer => add(tx, &from, -1).and_then(|_| add(tx, &to, 1)),
        Work::OneRow => add(tx, &key(0, 1), 1),
        Work::Insert => Ok(tx.prepare_cached(INSERT)?.insert([])?),
    });
    writing.await.map(drop)
}

fn add(tx: &Transaction<'_>, key: &str, amount: i64) -> Result<i64> {
    let rank: i64 = tx.query_row(RANK, [key], |row| row.get(0))?;
    tx.execute(SET, (key, rank + amount))?;
    Ok(rank + amount)
}

async fn as_list(db: Database, work: Work, [from, to]: [String; 2]) -> Result<()> {
    let statements = match work {
        Work::Transfer => vec![sql(ADD, (from, -1)), sql(ADD, (to, 1))],
        Work::OneRow => vec![sql(ADD, (key(0, 1), 1))],
        Work::Insert => vec![sql(&format!("{INSERT} RETURNING rowid"), ())],
    };
    db.transaction(statements).await?;
    Ok(())
}
