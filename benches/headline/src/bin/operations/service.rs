//! This program as a service with the operator's layer, on the database of `orders.rs`.
//!
//! A server prints its applied index once it has answered a read. For each number on its input, it
//! adds that many orders, and prints the index again. It stops at the end of its input.

use std::io::{self, Write as _};
use std::process::ExitCode;

use anyhow::Result;
use clap::Parser;
use raft_core::ReadLevel;
use raft_core_sqlite::Database;
use raft_core_sqlite::operator::{self, Settings};
use rusqlite::Connection;
use telegraph_test_support::PATIENCE;
use tokio::task::JoinSet;

use crate::load::CALLERS;
use crate::orders::{INSERT, ORDERS, order};

/// Name of the database in the server's directory.
pub(crate) const DATABASE: &str = "orders.db";

#[derive(Parser)]
enum Command {
    Serve {
        #[command(flatten)]
        settings: Settings,
    },
    #[command(subcommand)]
    Cluster(operator::Command),
}

pub(crate) async fn run() -> Result<ExitCode> {
    match ORDERS.parse() {
        Command::Serve { settings } => Box::pin(serve(settings)).await.map(|()| ExitCode::SUCCESS),
        Command::Cluster(command) => Ok(Box::pin(ORDERS.run(command)).await),
    }
}

async fn serve(settings: Settings) -> Result<()> {
    let running = Box::pin(ORDERS.start(settings, DATABASE)).await?;
    let db = running.node().with_timeout(PATIENCE);
    let mut rows = report(&db).await?;

    // This blocks only the main thread, on which the node has no task.
    for line in io::stdin().lines() {
        let count: u64 = line?.parse()?;
        add_orders(&db, rows, count).await?;
        rows = report(&db).await?;
    }
    Ok(Box::pin(running.stop()).await?)
}

/// Prints the index at which a read is answered, and returns the last id.
async fn report(db: &Database) -> Result<u64> {
    let answer = db.read_at(ReadLevel::Linearizable, last_id).await?;
    writeln!(io::stdout(), "{}", answer.position.index)?;
    Ok(answer.value.cast_unsigned())
}

fn last_id(db: &Connection) -> rusqlite::Result<i64> {
    db.query_row("SELECT max(id) FROM orders", [], |row| row.get(0))
}

async fn add_orders(db: &Database, rows: u64, count: u64) -> Result<()> {
    let mut callers = JoinSet::new();
    for first in (rows + 1..).take(CALLERS) {
        let db = db.clone();
        callers.spawn(async move {
            for id in (first..=rows + count).step_by(CALLERS) {
                db.execute(INSERT, order(id)).await?;
            }
            anyhow::Ok(())
        });
    }
    callers.join_all().await.into_iter().collect()
}
