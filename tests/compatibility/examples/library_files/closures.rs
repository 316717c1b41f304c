//! What a `Database` stores from 0.3.0 on: closures, turns, deferred keys and statistics.

use std::error::Error;

use raft_core_sqlite::{Database, Transaction};
use serde_json::{Value, json};

use crate::{TAG, dump};

const RECURSIVE: &str = "WITH RECURSIVE numbers (n) AS
    (SELECT 1 UNION ALL SELECT n + 1 FROM numbers WHERE n < 3)
    INSERT INTO notes (value) SELECT n FROM numbers";

const STATISTICS: &str = "SELECT group_concat(tbl || ' ' || stat) FROM
    (SELECT * FROM sqlite_stat1 WHERE tbl IN ('notes', 'tags') ORDER BY tbl, idx)";

/// Writes before and after a snapshot. Returns the outcomes, all rows and the statistics, which are
/// the same at each later start.
pub(crate) async fn play(db: &Database, is_new: bool) -> Result<Vec<Value>, Box<dyn Error>> {
    let mut answers = Vec::new();
    for round in ["in the snapshot", "in the log"] {
        let key = |name: &str| format!("{name} {round}");

        let closure = db.write_once(key("closure").as_str(), round, move |tx| note(tx, round));
        answers.push(json!(closure.await?));
        answers.push(json!(db.with_key(key("turn").as_str()).execute(RECURSIVE, ()).await?));
        let many = [(1, "one"), (1, "other")];
        answers.push(json!(db.with_key(key("many").as_str()).execute_many(TAG, many).await?));

        if is_new {
            db.execute("ANALYZE", ()).await?;
            db.compare().await?;
        }
        if is_new && round == "in the snapshot" {
            db.node().take_snapshot().await?;
        }
    }

    let statistics = db.read(|db| db.query_row(STATISTICS, [], |row| row.get::<_, String>(0)));
    answers.push(json!(statistics.await?));
    answers.push(json!(db.read(dump).await?));
    Ok(answers)
}

/// Has each kind of step: a query, a write, a failure, a savepoint, a deferral and the last rowid.
fn note(tx: &Transaction<'_>, round: &str) -> Result<(i64, bool), raft_core_sqlite::Error> {
    let is_refused = tx.execute(TAG, (-1, round)).is_err();

    let savepoint = tx.savepoint()?;
    tx.execute("DELETE FROM tags", [])?;
    drop(savepoint);

    let next: i64 = tx.query_row("SELECT count(*) + 1 FROM notes", [], |row| row.get(0))?;
    tx.execute_batch("PRAGMA defer_foreign_keys = ON")?;
    tx.execute(TAG, (next, round))?;
    tx.execute("INSERT INTO notes (value) VALUES (datetime('now'))", [])?;
    Ok((tx.last_insert_rowid(), is_refused))
}
