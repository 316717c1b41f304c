//! A table of keys and values, as a `Database` and as a typed `SqliteMachine` with the same SQL.

use std::time::Duration;

use anyhow::Result;
use raft_core::{Context, Node};
use raft_core_sqlite::{Database, Service, SqliteMachine, SqliteNode, sql};
use rusqlite::hooks::{AuthAction, AuthContext, Authorization};
use rusqlite::{Connection, Transaction};
use serde::{Deserialize, Serialize};

pub(crate) const SCHEMA: &str =
    "CREATE TABLE pairs (key TEXT PRIMARY KEY, value TEXT NOT NULL, rank INTEGER DEFAULT 0)";
const PUT: &str =
    "INSERT INTO pairs (key, value) VALUES (?1, ?2) ON CONFLICT (key) DO UPDATE SET value = ?2";
const UPDATE: &str = "UPDATE pairs SET value = ?2, rank = rank + 1 WHERE key = ?1 RETURNING rank";
const GET: &str = "SELECT value FROM pairs WHERE key = ?1";
/// Appends copies of the first ?2 rows, with keys from ?1 on and scattered ranks.
const COPY: &str = "INSERT INTO pairs
    SELECT printf('%016d', ?1 + rowid - 1), value, (?1 + rowid) * 48271 % 65537
    FROM pairs WHERE rowid <= ?2";

pub(crate) const PAIRS: Service = Service::new("pairs", &[SCHEMA]);

/// Size of a usual value, in bytes.
pub(crate) const VALUE_BYTES: u32 = 256;

/// Number of rows that one write of a fill adds at most. It is well within the limits of a write.
const FILL_ROWS: u64 = 50_000;

/// Timeout of a call. Reaching it is a failure, not a figure.
pub(crate) const TIMEOUT: Duration = Duration::from_secs(300);

pub(crate) type Pair = (String, String);

/// A member through which the table can be called.
pub(crate) trait Table: AsRef<Node> + Clone + Send + Sync + 'static {
    fn put(&self, pair: Pair) -> impl Future<Output = Result<()>> + Send;

    /// Changes an existing row, and returns its new rank.
    fn update(&self, pair: Pair) -> impl Future<Output = Result<i64>> + Send;

    /// Writes all pairs in one transaction.
    fn put_all(&self, pairs: Vec<Pair>) -> impl Future<Output = Result<()>> + Send;

    /// Reads existing rows linearizably.
    fn get_all(&self, keys: Vec<String>) -> impl Future<Output = Result<Vec<String>>> + Send;

    /// Appends copies of the first `count` rows to the `rows` that the table has.
    fn copy(&self, rows: i64, count: i64) -> impl Future<Output = Result<()>> + Send;
}

/// The typed machine. Without `SYNCS`, a power loss could damage its database.
pub(crate) struct Pairs<const SYNCS: bool = true>;

#[derive(Serialize, Deserialize)]
pub(crate) enum Command {
    Put(Pair),
    Update(Pair),
    PutAll(Vec<Pair>),
    Copy { rows: i64, count: i64 },
}

impl<const SYNCS: bool> SqliteMachine for Pairs<SYNCS> {
    type Command = Command;
    /// The rank after an update, and otherwise the number of changed rows.
    type Reply = i64;

    const MIGRATIONS: &'static [&'static str] = &[SCHEMA];

    fn apply(db: &Transaction<'_>, command: Command, _: &Context) -> rusqlite::Result<i64> {
        let put = |pair: Pair| db.prepare_cached(PUT)?.execute(pair);
        let changed = match command {
            Command::Put(pair) => put(pair)?,
            Command::Update(pair) => {
                return db.prepare_cached(UPDATE)?.query_row(pair, |row| row.get(0));
            }
            Command::PutAll(pairs) => {
                pairs.into_iter().map(put).sum::<rusqlite::Result<usize>>()?
            }
            Command::Copy { rows, count } => db.execute(COPY, (rows, count))?,
        };
        Ok(changed as i64)
    }

    fn connect(db: &mut Connection) -> rusqlite::Result<()> {
        if SYNCS {
            return Ok(());
        }
        db.execute_batch("PRAGMA synchronous = OFF")?;
        // The crate turns the syncs on again after this call, so its pragma has to be ignored.
        db.authorizer(Some(|asked: AuthContext<'_>| match asked.action {
            AuthAction::Pragma { pragma_name: "synchronous", pragma_value: Some(_) } => {
                Authorization::Ignore
            }
            _ => Authorization::Allow,
        }))
    }
}

impl<const SYNCS: bool> Table for SqliteNode<Pairs<SYNCS>> {
    async fn put(&self, pair: Pair) -> Result<()> {
        self.propose(Command::Put(pair), TIMEOUT).await?;
        Ok(())
    }

    async fn update(&self, pair: Pair) -> Result<i64> {
        Ok(self.propose(Command::Update(pair), TIMEOUT).await?.value)
    }

    async fn put_all(&self, pairs: Vec<Pair>) -> Result<()> {
        self.propose(Command::PutAll(pairs), TIMEOUT).await?;
        Ok(())
    }

    async fn get_all(&self, keys: Vec<String>) -> Result<Vec<String>> {
        Ok(self.read(TIMEOUT, move |db| values(db, &keys)).await?.value)
    }

    async fn copy(&self, rows: i64, count: i64) -> Result<()> {
        self.propose(Command::Copy { rows, count }, TIMEOUT).await?;
        Ok(())
    }
}

impl Table for Database {
    async fn put(&self, pair: Pair) -> Result<()> {
        self.execute(PUT, pair).await?;
        Ok(())
    }

    async fn update(&self, pair: Pair) -> Result<i64> {
        let rank: i64 = self.write_row(UPDATE, pair).await?;
        Ok(rank)
    }

    async fn put_all(&self, pairs: Vec<Pair>) -> Result<()> {
        let statements = Vec::from_iter(pairs.into_iter().map(|pair| sql(PUT, pair)));
        self.transaction(statements).await?;
        Ok(())
    }

    async fn get_all(&self, keys: Vec<String>) -> Result<Vec<String>> {
        Ok(self.read(move |db| values(db, &keys)).await?)
    }

    async fn copy(&self, rows: i64, count: i64) -> Result<()> {
        self.execute(COPY, (rows, count)).await?;
        Ok(())
    }
}

/// Grows a table from the `rows` that it has to `wanted`.
pub(crate) async fn fill(table: &impl Table, mut rows: u64, wanted: u64) -> Result<()> {
    if rows == 0 {
        table.put(pair(0, 1, VALUE_BYTES.into())).await?;
        rows = 1;
    }
    while rows < wanted {
        let count = rows.min(wanted - rows).min(FILL_ROWS);
        table.copy(rows.cast_signed(), count.cast_signed()).await?;
        rows += count;
    }
    Ok(())
}

/// Returns the key of one of so many rows.
pub(crate) fn key(random: u64, rows: u64) -> String {
    format!("{:016}", random % rows)
}

/// Returns such a key with a new value, whose size is rounded up to a multiple of 16.
pub(crate) fn pair(random: u64, rows: u64, value_bytes: u64) -> Pair {
    (key(random, rows), format!("{random:016x}").repeat(value_bytes.div_ceil(16) as usize))
}

/// Reads the value of an existing key.
pub(crate) fn value(db: &Connection, key: &str) -> rusqlite::Result<String> {
    db.prepare_cached(GET)?.query_row([key], |row| row.get(0))
}

fn values(db: &Connection, keys: &[String]) -> rusqlite::Result<Vec<String>> {
    keys.iter().map(|key| value(db, key)).collect()
}
