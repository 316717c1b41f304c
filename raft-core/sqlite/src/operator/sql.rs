//! Runs an operator's SQL on the node, and writes its rows as lines of JSON.

use std::sync::Arc;

use raft_core_ops::internal::embedded::inspection::{RunSql, SqlFailure};
use raft_core_ops::internal::embedded::sql::RunSqlRequest;
use rusqlite::{Connection, ffi};
use serde_json::json;

use crate::database::handle::Database;
use crate::database::statement::sql;
use crate::error::{Error, failure};
use crate::operator::json::{of_outcome, of_value};
use crate::{limits, syntax};

/// Size of a query's output from which it fails. The node holds all of it in memory.
const OUTPUT_BYTES_MAX: u64 = 3 << 20;

pub(super) fn runner(db: &Database) -> RunSql {
    let db = db.clone();
    Arc::new(move |RunSqlRequest { sql: text, is_write, key }| {
        // The service's own keys are its callers' to choose.
        let db =
            key.map_or_else(|| db.clone(), |key| db.with_key(format!("operator\0{key}").as_str()));
        Box::pin(async move {
            let lines = match is_write {
                true => execute(&db, &text).await,
                false => db.read(move |db| query(db, &text)).await,
            };
            lines.map_err(|error| SqlFailure {
                may_have_happened: error.may_have_happened(),
                why: error.to_string(),
            })
        })
    })
}

/// Returns a line for each statement.
async fn execute(db: &Database, text: &str) -> Result<String, Error> {
    let statements = Vec::from_iter(syntax::statements(text).map(|it| sql(it.sql, ())));
    if statements.is_empty() {
        return Err(failure(ffi::SQLITE_MISUSE, "this text has no statement").into());
    }

    let outcomes = db.transaction(statements).await?;
    Ok(outcomes.iter().map(|outcome| of_outcome(outcome).to_string() + "\n").collect())
}

/// Returns a line for each row, with the columns in their order.
fn query(db: &Connection, text: &str) -> rusqlite::Result<String> {
    // Others could change the connection, which later reads of the service use.
    let mut all = syntax::statements(text);
    let is_query = |sql: &str| matches!(syntax::verb(sql).as_str(), "select" | "values" | "with");
    let Some(only) = all.next().filter(|it| is_query(it.sql) && all.next().is_none()) else {
        return Err(failure(ffi::SQLITE_MISUSE, "give one SELECT; `execute` changes rows"));
    };

    let mut statement = db.prepare(only.sql)?;
    let mut names = Vec::new();
    for column in 0..statement.column_count() {
        names.push(json!(statement.column_name(column)?));
    }

    let mut lines = String::new();
    let mut rows = statement.query([])?;
    while let Some(row) = rows.next()? {
        for (column, name) in names.iter().enumerate() {
            let value = row.get_ref(column)?;
            if lines.len() as u64 + limits::size(value) > OUTPUT_BYTES_MAX {
                let why =
                    "the rows exceed 3 MiB; add a LIMIT, or query an `export` of the database";
                return Err(failure(ffi::SQLITE_TOOBIG, why));
            }
            let before = if column == 0 { '{' } else { ',' };
            lines += &format!("{before}{name}:{}", of_value(value));
        }
        lines += "}\n";
    }
    Ok(lines)
}
