//! Turns SQL and rusqlite's parameters into a statement that can be sent.

use std::sync::LazyLock;

use rusqlite::types::ValueRef;
use rusqlite::{Connection, Params, Result, ToSql, ffi};

use crate::database::machine::{Call, Parameter};
use crate::error::failure;
use crate::machine::{Seed, new_seed};
use crate::syntax;

/// The first words of the statements that read and change rows.
const VERBS: [&str; 7] = ["select", "insert", "update", "delete", "replace", "with", "values"];

/// Begins the blob that [`returned`] makes. No caller's value can imitate it.
static MARK: LazyLock<Seed> = LazyLock::new(new_seed);

thread_local! {
    /// rusqlite gives up its parameters only to a statement.
    static BINDER: Result<Connection> = Connection::open_in_memory();
}

/// One statement of a [transaction](crate::Database::transaction), from [`sql`].
#[derive(Debug)]
#[must_use = "a statement runs only in a transaction"]
pub struct Statement(pub(crate) Result<Call>);

/// Creates a statement. The parameters are rusqlite's, such as a tuple or `named_params!`. If they
/// do not fit, the transaction fails with that error before it is proposed.
pub fn sql(text: &str, parameters: impl Params) -> Statement {
    let call = only_statement(text).and_then(|sql| {
        Ok(Call { sql: sql.to_owned(), parameters: bind(sql, parameters)?, expected_rows: None })
    });
    Statement(call)
}

impl Statement {
    /// Undoes the whole transaction, with [`Error::UnexpectedRows`](crate::Error::UnexpectedRows),
    /// unless this statement changes exactly so many rows. A query must return so many.
    pub fn expect_rows(self, rows: u64) -> Statement {
        Statement(self.0.map(|call| Call { expected_rows: Some(rows), ..call }))
    }
}

/// A parameter that stands for a value in the first row that an earlier statement of the same
/// transaction returns. Statements and columns count from 0. Without such a row, the transaction is
/// undone with [`Error::UnexpectedRows`](crate::Error::UnexpectedRows).
#[must_use]
pub fn returned(statement: u32, column: u32) -> impl ToSql + Clone + Send + Sync {
    // The trait differs between the versions of rusqlite, so no type of this crate can have it.
    let place = [statement, column].map(u32::to_le_bytes);
    [&MARK[..], place.as_flattened()].concat()
}

fn only_statement(text: &str) -> Result<&str> {
    let mut all = syntax::statements(text);
    let why = match (all.next(), all.next()) {
        (Some(only), None) => {
            let verb = syntax::words(only.sql).next().unwrap_or_default();
            if VERBS.contains(&verb.as_str()) {
                return Ok(only.sql);
            }
            format!(
                "a write cannot begin with {}; change the schema in a migration, and give several \
                 statements to `transaction`",
                verb.to_ascii_uppercase()
            )
        }
        (Some(_), Some(_)) => "this text has several statements; give them to `transaction`".into(),
        (None, _) => "this text has no statement".into(),
    };
    Err(failure(ffi::SQLITE_MISUSE, why))
}

/// Returns the values in the order of SQLite's indexes. They are selected by a statement that has
/// the same parameters, so rusqlite's own rules apply to their names and their number.
fn bind(sql: &str, parameters: impl Params) -> Result<Vec<Parameter>> {
    let marks = Vec::from_iter(syntax::parameters(sql));
    BINDER.with(|binder| {
        let binder = binder.as_ref().map_err(|error| failure(ffi::SQLITE_NOMEM, error))?;
        if marks.is_empty() {
            let _ = binder.prepare_cached("SELECT 0")?.query(parameters)?;
            return Ok(Vec::new());
        }

        let marks = marks.join("), (");
        let count = binder.prepare_cached(&format!("VALUES ({marks})"))?.parameter_count();
        let indexes = Vec::from_iter((1..=count).map(|index| format!("?{index}"))).join("), (");
        let select = format!("WITH marks AS (VALUES ({marks})) VALUES ({indexes})");
        let mut select = binder.prepare_cached(&select)?;
        select.query_map(parameters, |row| row.get_ref(0).map(parameter))?.collect()
    })
}

fn parameter(value: ValueRef<'_>) -> Parameter {
    let place = value.as_blob().ok().and_then(|bytes| bytes.strip_prefix(&MARK[..]));
    match place.map(<[u8]>::as_chunks) {
        Some((&[statement, column], [])) => Parameter::Returned {
            statement: u32::from_le_bytes(statement),
            column: u32::from_le_bytes(column),
        },
        _ => Parameter::Value(value.into()),
    }
}
