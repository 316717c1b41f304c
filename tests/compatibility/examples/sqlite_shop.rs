//! One member of an SQLite service with five builds, each of which has one more migration.
//!
//! `sqlite_shop BUILD DIRECTORY ADDRESS STEP...` prints one line of JSON for each step:
//!
//! | step | meaning |
//! |---|---|
//! | `migrate` | waits until the last migration has been applied |
//! | `KEY: SQL` | runs the statement once for the key, and prints the rows that it returns |
//! | `dump` | prints the schema and all rows |
//! | `history` | prints the stored hashes of the migrations, which 0.1.4 lacks |
//! | `flood` | proposes more idempotency keys than the default table holds |
//! | `keys` | prints whether that table has grown, and whether its size counts as an operator's |
//! | `level` | lets the level of this release begin, which 0.2.0 lacks |
//! | `snapshot` | takes a snapshot |
//! | `die` | ends the process without closing anything |

#![allow(clippy::print_stdout, reason = "the test reads the answers there")]

use std::path::Path;
use std::time::{Duration, Instant};

use anyhow::{Context as _, bail};
use futures_util::stream::{self, TryStreamExt as _};
use raft_core::command::KeyedRequest;
use raft_core::internal::Level;
use raft_core::{Context, Node};
use raft_core_sqlite::{Error, Input, SqliteMachine, SqliteNode, Store};
use rusqlite::types::Value as SqlValue;
use rusqlite::{Connection, Transaction};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

const TIMEOUT: Duration = Duration::from_secs(120);

/// Room of the default table of idempotency keys.
const DEFAULT_KEYS: u32 = 131_072;

/// Stored data contains these texts, so only append to them.
const MIGRATIONS: &[&str] = &[
    "CREATE TABLE roles (id INTEGER PRIMARY KEY, name TEXT);
     CREATE TABLE grants (person TEXT, role INTEGER REFERENCES roles ON DELETE CASCADE);
     CREATE TABLE items (id INTEGER PRIMARY KEY AUTOINCREMENT, name TEXT, price REAL);
     INSERT INTO roles VALUES (1, 'guest'), (2, 'clerk');",
    "ALTER TABLE items ADD COLUMN token BLOB;
     ALTER TABLE items ADD COLUMN listed TEXT;
     UPDATE items SET token = randomblob(8), listed = CURRENT_TIMESTAMP;
     CREATE VIRTUAL TABLE search USING fts5 (name);
     INSERT INTO search (rowid, name) SELECT id, name FROM items;
     CREATE TRIGGER indexed AFTER INSERT ON items BEGIN
       INSERT INTO search (rowid, name) VALUES (new.id, new.name);
     END;",
    "CREATE TABLE new_roles (id INTEGER PRIMARY KEY, name TEXT NOT NULL, initial AS (name < 'h'));
     INSERT INTO new_roles (id, name) SELECT id, name FROM roles;
     DROP TABLE roles;
     ALTER TABLE new_roles RENAME TO roles;
     CREATE TABLE stock (shelf TEXT PRIMARY KEY, count INTEGER) WITHOUT ROWID;
     CREATE VIEW cheap AS SELECT name FROM items WHERE price < 3;",
    // Whether this deletion cascades depends on the rules under which the migration was logged.
    "PRAGMA foreign_keys = ON;
     DELETE FROM roles WHERE id = 1;
     INSERT INTO roles (id, name) VALUES (1, 'visitor');
     UPDATE items SET token = randomblob(8), listed = CURRENT_TIMESTAMP WHERE token IS NULL;",
    "CREATE UNIQUE INDEX one_of_each ON items (name);",
];

const QUESTIONS: [&str; 8] = [
    "SELECT name, sql FROM sqlite_schema WHERE name NOT LIKE '%raft%' ORDER BY name",
    "SELECT * FROM sqlite_sequence",
    "SELECT * FROM roles ORDER BY id",
    "SELECT rowid, * FROM grants ORDER BY rowid",
    "SELECT * FROM items ORDER BY id",
    "SELECT * FROM stock",
    "SELECT * FROM cheap ORDER BY name",
    "SELECT rowid FROM search WHERE search MATCH 'tea' ORDER BY rowid",
];

const HISTORY: &str = "SELECT number, hex(hash) FROM _raft_migrations ORDER BY number";

struct Shop<const BUILD: usize>;

#[derive(Serialize, Deserialize)]
enum Command {
    Run(String),
    /// Changes nothing, but needs the last migration.
    Probe,
}

impl<const BUILD: usize> SqliteMachine for Shop<BUILD> {
    type Command = Command;
    type Reply = Vec<String>;

    const MIGRATIONS: &[&str] = MIGRATIONS.split_at(BUILD).0;

    fn apply(db: &Transaction, command: Command, _: &Context) -> rusqlite::Result<Vec<String>> {
        match command {
            Command::Run(sql) => rows(db, &sql),
            Command::Probe => Ok(Vec::new()),
        }
    }

    fn version_of(command: &Command) -> u32 {
        match command {
            Command::Run(_) => 1,
            Command::Probe => BUILD as u32,
        }
    }
}

#[tokio::main]
async fn main() -> anyhow::Result<()> {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let [build, directory, address, steps @ ..] = arguments.as_slice() else {
        bail!("usage: sqlite_shop BUILD DIRECTORY ADDRESS STEP...");
    };

    let directory = Path::new(directory);
    match build.as_str() {
        "1" => play::<1>(directory, address, steps).await,
        "2" => play::<2>(directory, address, steps).await,
        "3" => play::<3>(directory, address, steps).await,
        "4" => play::<4>(directory, address, steps).await,
        "5" => play::<5>(directory, address, steps).await,
        _ => bail!("there is no build {build}"),
    }
}

async fn play<const BUILD: usize>(
    directory: &Path,
    address: &str,
    steps: &[String],
) -> anyhow::Result<()> {
    let data = directory.join("data");
    let is_new = !data.exists();
    let builder = Node::builder(1).data_dir(data).member(1, address).allow_plaintext();
    let shop = Store::<Shop<BUILD>>::start(builder, directory.join("store/shop.db")).await?;
    if is_new {
        shop.node().bootstrap().await?;
    }

    for step in steps {
        let answer = match step.as_str() {
            "migrate" => migrate(&shop).await?,
            "dump" => json!(shop.read(TIMEOUT, dump).await?.value),
            "history" => json!(shop.read(TIMEOUT, |db| rows(db, HISTORY)).await?.value),
            "flood" => Box::pin(flood(&shop)).await?,
            "keys" => keys(shop.node())?,
            "level" => begin_level(shop.node()).await?,
            "snapshot" => json!(shop.node().take_snapshot().await?.to_string()),
            "die" => std::process::exit(0),
            _ => write(&shop, step).await?,
        };
        println!("{answer}");
    }
    Ok(shop.node().shutdown().await?)
}

async fn migrate<const BUILD: usize>(shop: &SqliteNode<Shop<BUILD>>) -> anyhow::Result<Value> {
    let began = Instant::now();
    loop {
        match shop.propose(Command::Probe, Duration::from_secs(1)).await {
            Ok(_) => return Ok(json!("migrated")),
            Err(error) if began.elapsed() > TIMEOUT => return Err(error.into()),
            Err(_) => tokio::time::sleep(Duration::from_millis(20)).await,
        }
    }
}

async fn write<const BUILD: usize>(
    shop: &SqliteNode<Shop<BUILD>>,
    step: &str,
) -> anyhow::Result<Value> {
    let (key, sql) = step.split_once(": ").context("there is no such step")?;
    let command = Input::seeded(Command::Run(sql.into()));
    match shop.propose_request(KeyedRequest::new(key, sql), command, TIMEOUT).await {
        Ok(answer) => Ok(json!(answer.value)),
        Err(Error::Rejected { reason, .. }) => Ok(json!({ "rejected": format!("{reason:?}") })),
        Err(error) => Err(error.into()),
    }
}

/// The keys are consecutive numbers, so that a record of them compresses well.
async fn flood<const BUILD: usize>(shop: &SqliteNode<Shop<BUILD>>) -> anyhow::Result<Value> {
    let propose = |number: u32| async move {
        let request = KeyedRequest::new(u128::from(number).to_be_bytes(), "probe");
        Box::pin(shop.propose_request(request, Command::Probe, TIMEOUT)).await.map(drop)
    };
    let numbers = stream::iter((1..=DEFAULT_KEYS + 1000).map(Ok::<_, Error>));
    numbers.try_for_each_concurrent(512, propose).await?;
    Ok(json!("flooded"))
}

async fn begin_level(node: &Node) -> anyhow::Result<Value> {
    let began = Instant::now();
    // A leader needs a moment to record its own level.
    while !node.internal().unable_to_apply(Level::PRESENT).is_empty() && began.elapsed() < TIMEOUT {
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
    node.internal().begin_level(Level::PRESENT, TIMEOUT).await?;
    Ok(json!("begun"))
}

fn keys(node: &Node) -> anyhow::Result<Value> {
    let metrics = node.metrics();
    let limit = metrics.lines().find_map(|it| it.strip_prefix("raft_idempotency_keys_limit "));
    let limit: u32 = limit.context("the metrics lack the limit")?.parse()?;
    Ok(json!({ "is_grown": limit > DEFAULT_KEYS, "is_set": node.key_limits().is_some() }))
}

fn dump(db: &Connection) -> rusqlite::Result<Vec<Vec<String>>> {
    QUESTIONS.iter().map(|sql| rows(db, sql)).collect()
}

fn rows(db: &Connection, sql: &str) -> rusqlite::Result<Vec<String>> {
    let mut statement = db.prepare(sql)?;
    let columns = statement.column_count();
    let rows = statement.query_map([], |row| {
        let values: rusqlite::Result<Vec<SqlValue>> = (0..columns).map(|it| row.get(it)).collect();
        Ok(format!("{:?}", values?))
    })?;
    rows.collect()
}
