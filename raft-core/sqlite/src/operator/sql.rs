//! Runs an operator's SQL on the node, and writes its rows as lines of JSON.

use std::sync::Arc;

use raft_core_ops::internal::embedded::inspection::{RunSql, SqlFailure};
use rusqlite::types::ValueRef;
use rusqlite::{Connection, ffi};
use serde_json::{Value, json};

use crate::database::handle::Database;
use crate::database::rows::Row;
use crate::database::statement::sql;
use crate::error::{Error, failure};
use crate::syntax;

/// Longest output of a query. It travels in one message.
const OUTPUT_BYTES_MAX: usize = 3 << 20;

pub(super) fn runner(db: &Database) -> RunSql {
    let db = db.clone();
    Arc::new(move |text, is_write| {
        let db = db.clone();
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

    let mut lines = String::new();
    for outcome in db.transaction(statements).await? {
        let rows: Vec<Row> = outcome.rows()?;
        let rows = Vec::from_iter(rows.iter().map(|row| Value::from_iter(row.values().map(shown))));
        lines += &format!("{}\n", json!({"changed": outcome.changed(), "rows": rows}));
    }
    Ok(lines)
}

/// Returns a line for each row, with the columns in their order.
fn query(db: &Connection, text: &str) -> rusqlite::Result<String> {
    // Others could change the connection, which later reads of the service use.
    let mut all = syntax::statements(text);
    let is_query = |sql: &str| {
        matches!(syntax::words(sql).next().as_deref(), Some("select" | "with" | "values"))
    };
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
        let mut fields = Vec::new();
        for (column, name) in names.iter().enumerate() {
            fields.push(format!("{name}:{}", shown(row.get_ref(column)?)));
        }
        lines += &format!("{{{}}}\n", fields.join(","));
        if lines.len() > OUTPUT_BYTES_MAX {
            let why = "the rows exceed 3 MiB; add a LIMIT, or `export` the database and query that";
            return Err(failure(ffi::SQLITE_TOOBIG, why));
        }
    }
    Ok(lines)
}

fn shown(value: ValueRef<'_>) -> Value {
    match value {
        ValueRef::Null => Value::Null,
        ValueRef::Integer(number) => number.into(),
        ValueRef::Real(number) => number.into(),
        ValueRef::Text(bytes) => String::from_utf8_lossy(bytes).into(),
        ValueRef::Blob(bytes) => json!({"hex": hex::encode(bytes)}),
    }
}
