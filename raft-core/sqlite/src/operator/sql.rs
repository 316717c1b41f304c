//! Runs an operator's SQL on the node.

use std::sync::Arc;
use std::time::{Duration, Instant};

use raft_core::error::ReadError;
use raft_core_ops::internal::embedded::inspection::{RunSql, SqlFailure};
use raft_core_ops::internal::embedded::sql::RunSqlRequest;
use rusqlite::ffi;

use crate::database::handle::Database;
use crate::database::statement::sql;
use crate::error::{Error, failure};
use crate::file::File;
use crate::operator::json::of_outcome;
use crate::operator::query;
use crate::syntax;

/// Time for a query, unless the operator gives another. The command waits a little longer.
const QUERY_TIMEOUT: Duration = Duration::from_mins(4);

pub(super) fn runner(db: &Database, file: File) -> RunSql {
    let db = db.for_operator();
    Arc::new(move |RunSqlRequest { sql: text, is_write, key, timeout_ms }| {
        // The service's own keys are its callers' to choose.
        let db =
            key.map_or_else(|| db.clone(), |key| db.with_key(format!("operator\0{key}").as_str()));
        let timeout = timeout_ms.map(Duration::from_millis);
        let db = timeout.map_or_else(|| db.clone(), |timeout| db.with_timeout(timeout));
        let file = file.clone();

        Box::pin(async move {
            let text = with_strict_names(&text);
            let lines = match is_write {
                true => execute(&db, &text).await,
                false => read(&db, file, text, timeout.unwrap_or(QUERY_TIMEOUT)).await,
            };
            lines.map_err(|error| SqlFailure {
                may_have_happened: error.may_have_happened(),
                why: error.to_string(),
            })
        })
    })
}

/// SQLite takes an unknown name in double quotes for a string, so a typo could match all rows.
fn with_strict_names(text: &str) -> String {
    syntax::in_backquotes(text, |name| {
        // A name that contains either kind of quote would become another one.
        let is_whole = text.substr_range(name).is_some_and(|at| {
            !text[..at.start].ends_with("\"\"") && !text[at.end..].starts_with("\"\"")
        });
        is_whole && !name.contains('`')
    })
}

async fn read(db: &Database, file: File, text: String, timeout: Duration) -> Result<String, Error> {
    let began = Instant::now();
    // This is dropped with the future when the operator leaves, which ends the query too.
    let presence = Arc::new(());
    let caller = Arc::downgrade(&presence);
    let must_end = move || caller.strong_count() == 0 || began.elapsed() > timeout;

    // The handle has the same timeout as the query, and either may notice its end first.
    match db.read(move |_| query::run(&file, &text, must_end)).await {
        Err(Error::Read(ReadError::Timeout)) if began.elapsed() >= timeout => {
            Err(query::too_late().into())
        }
        outcome => outcome,
    }
}

/// Returns a line for each statement.
async fn execute(db: &Database, text: &str) -> Result<String, Error> {
    let all = Vec::from_iter(syntax::statements(text).map(|it| it.sql));
    let statements = syntax::within_transaction(&all);
    if statements.is_empty() {
        return Err(failure(ffi::SQLITE_MISUSE, "this text has no statement").into());
    }

    let outcomes = db.transaction(Vec::from_iter(statements.iter().map(|it| sql(it, ())))).await?;
    Ok(outcomes.iter().map(|outcome| of_outcome(outcome).to_string() + "\n").collect())
}
