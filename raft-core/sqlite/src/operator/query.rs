//! Runs an operator's query, and writes its rows as lines of JSON.

use std::collections::BTreeSet;

use rusqlite::config::DbConfig;
use rusqlite::hooks::{AuthAction, AuthContext, Authorization};
use rusqlite::{Connection, ErrorCode, Result, Statement, ffi};
use serde_json::{Value, json};

use crate::error::failure;
use crate::file::File;
use crate::operator::json::of_value;
use crate::{limits, syntax};

/// Size of a query's output from which it fails. The node holds all of it in memory.
const OUTPUT_BYTES_MAX: u64 = 3 << 20;

/// Number of SQLite's instructions after which a query looks whether it has to end.
const STEPS_BETWEEN_LOOKS: i32 = 1000;

/// Pragmas whose argument says what to show. That of any other is a new setting.
const PRAGMAS_WITH_SUBJECT: [&str; 10] = [
    "foreign_key_check",
    "foreign_key_list",
    "index_info",
    "index_list",
    "index_xinfo",
    "integrity_check",
    "quick_check",
    "table_info",
    "table_list",
    "table_xinfo",
];

/// Pragmas that change something even without an argument.
const ACTING_PRAGMAS: [&str; 4] =
    ["incremental_vacuum", "optimize", "shrink_memory", "wal_checkpoint"];

const NO_QUERY: &str = "give one SELECT, EXPLAIN or PRAGMA that only reads; `execute` changes rows";

/// Returns a line for each row, with the columns in their order. Blocks until `must_end`.
///
/// The query gets a new connection. One that has seen an earlier state of an FTS5 table calls it
/// corrupt, and the service's reads must not inherit anything from an operator.
#[allow(unused_mut, reason = "newer versions of rusqlite need it")]
pub(super) fn run(
    file: &File,
    text: &str,
    must_end: impl Fn() -> bool + Send + std::panic::RefUnwindSafe + 'static,
) -> Result<String> {
    let mut db = file.reader()?;
    let _ = db.progress_handler(STEPS_BETWEEN_LOOKS, Some(must_end));
    // Some pragmas act on the whole process, and do so as soon as they are compiled.
    let _ = db.authorizer(Some(authorize));
    // A write that is explained would not compile with the triggers that keep others from writing.
    db.set_db_config(DbConfig::SQLITE_DBCONFIG_ENABLE_TRIGGER, false)?;

    prepare(&db, text).and_then(lines).map_err(|error| match error.sqlite_error_code() {
        Some(ErrorCode::AuthorizationForStatementDenied) => failure(ffi::SQLITE_MISUSE, NO_QUERY),
        Some(ErrorCode::OperationInterrupted) => too_late(),
        _ => error,
    })
}

pub(super) fn too_late() -> rusqlite::Error {
    failure(ffi::SQLITE_INTERRUPT, "the query has not ended in time; raise --timeout")
}

fn authorize(asked: AuthContext<'_>) -> Authorization {
    let AuthAction::Pragma { pragma_name, pragma_value } = asked.action else {
        return Authorization::Allow;
    };
    let name = pragma_name.to_ascii_lowercase();
    let only_reads = match pragma_value {
        Some(_) => PRAGMAS_WITH_SUBJECT.contains(&name.as_str()),
        None => !ACTING_PRAGMAS.contains(&name.as_str()),
    };
    if only_reads { Authorization::Allow } else { Authorization::Deny }
}

fn prepare<'a>(db: &'a Connection, text: &str) -> Result<Statement<'a>> {
    let mut all = syntax::statements(text);
    let Some(only) = all.next().filter(|_| all.next().is_none()) else {
        return Err(failure(ffi::SQLITE_MISUSE, NO_QUERY));
    };

    let statement = db.prepare(only.sql)?;
    let has_rows = statement.column_count() > 0;
    match syntax::verb(only.sql).as_str() {
        // SQLite ignores a pragma that it does not know.
        "pragma" if !has_rows => Err(failure(ffi::SQLITE_MISUSE, "no such pragma shows anything")),
        "pragma" | "explain" => Ok(statement),
        _ if has_rows && statement.readonly() => Ok(statement),
        _ => Err(failure(ffi::SQLITE_MISUSE, NO_QUERY)),
    }
}

fn lines(mut statement: Statement<'_>) -> Result<String> {
    let names = distinct_names(&statement)?;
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

/// Numbers repeated names as SQLite does in a subquery. Readers of JSON keep only one of each key.
fn distinct_names(statement: &Statement<'_>) -> Result<Vec<Value>> {
    let mut taken = BTreeSet::new();
    let mut names = Vec::new();
    for column in 0..statement.column_count() {
        let own = statement.column_name(column)?;
        let mut name = own.to_owned();
        let mut number = 0;
        while !taken.insert(name.clone()) {
            number += 1;
            name = format!("{own}:{number}");
        }
        names.push(json!(name));
    }
    Ok(names)
}
