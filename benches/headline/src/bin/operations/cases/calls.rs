//! The calls of a `Database`, against a typed machine that runs the same SQL. The size of a call
//! grows, and the table stays small.

use anyhow::Result;
use raft_core::testing::Random;
use raft_core_sqlite::Store;

use crate::bench::Bench;
use crate::figure::Figure;
use crate::load::{Side, compare};
use crate::members::{Site, halt, leader};
use crate::pairs::{PAIRS, Pairs, Table, VALUE_BYTES, key, pair};

const ROWS: u64 = 10_000;

#[derive(Clone, Copy)]
enum Call {
    Read,
    Transaction,
    Execute,
    WriteRow,
}

/// Each call with its name, and the usual size of its input. Those that change the size of the
/// values come last.
const CALLS: [(Call, &str, u32, &str); 4] = [
    (Call::Read, "`Database::read`, per second", 1, "rows"),
    (Call::Transaction, "`Database::transaction`, per second", 2, "writes"),
    (Call::Execute, "`Database::execute`, per second", VALUE_BYTES, "bytes"),
    (Call::WriteRow, "`Database::write_row`, per second", VALUE_BYTES, "bytes"),
];

pub(super) async fn measure(bench: &Bench) -> Result<Vec<Figure>> {
    let site = Site::new(bench.path("database"), 3)?;
    let database = site.filled(ROWS, |builder, path| PAIRS.start_node(builder, path)).await?;
    let site = Site::new(bench.path("typed"), 3)?;
    let typed = site.filled(ROWS, Store::<Pairs>::start).await?;

    let mut figures = Vec::new();
    for (call, operation, usual, unit) in CALLS {
        let size = bench.sized(usual);
        let unit = if size == 1 { unit.trim_end_matches('s') } else { unit };
        let figure = Figure::new(operation, &format!("{size} {unit}"), "a typed machine");
        let ours = side(leader(&database).await, call, size);
        let baseline = side(leader(&typed).await, call, size);
        figures.push(compare(bench, figure, [ours, baseline]).await?);
    }

    halt(&database).await;
    halt(&typed).await;
    Ok(figures)
}

fn side<T: Table>(leader: T, call: Call, size: u64) -> Side {
    Side::new(vec![leader], move |table, random| make(table, call, size, random))
}

async fn make<T: Table>(table: T, call: Call, size: u64, random: u64) -> Result<()> {
    match call {
        Call::Read => table.get_all(several(random, size, |it| key(it, ROWS))).await.map(drop),
        Call::Transaction => {
            table.put_all(several(random, size, |it| pair(it, ROWS, VALUE_BYTES.into()))).await
        }
        Call::Execute => table.put(pair(random, ROWS, size)).await,
        Call::WriteRow => table.update(pair(random, ROWS, size)).await.map(drop),
    }
}

/// Makes so many items, each from a random number of its own.
fn several<T>(seed: u64, count: u64, item: fn(u64) -> T) -> Vec<T> {
    let mut random = Random::new(seed);
    (0..count).map(|_| item(random.number())).collect()
}
