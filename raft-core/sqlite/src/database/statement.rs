//! Turns SQL and rusqlite's parameters into a statement that can be sent.

use std::sync::LazyLock;

use rusqlite::types::ValueRef;
use rusqlite::{Connection, Params, Result, ToSql, ffi};

use crate::database::machine::{Call, Parameter};
use crate::database::value::Value;
use crate::error::failure;
use crate::machine::{Seed, new_seed};
use crate::syntax;

/// The first words of the statements that read and change rows.
const VERBS: [&str; 7] = ["select", "insert", "update", "delete", "replace", "with", "values"];

/// Tables whose rows, or their order, depend on a member's history.
const LOCAL_TABLES: [&str; 5] = [
    "sqlite_master",
    "sqlite_schema",
    "sqlite_temp_master",
    "sqlite_temp_schema",
    "pragma_data_version",
];

/// Functions whose parameter is a pointer. It would travel as NULL, which stands for no rows.
const ARRAYS: [&str; 2] = ["rarray", "carray"];

/// Number of different lists of parameters for which a thread keeps a prepared statement.
const LISTS_KEPT: usize = 128;

/// Begins the blob that [`returned`] makes. No caller's value can imitate it.
static MARK: LazyLock<Seed> = LazyLock::new(new_seed);

thread_local! {
    /// rusqlite gives up its parameters only to a statement.
    static BINDER: Result<Connection> = Connection::open_in_memory()
        .inspect(|db| db.set_prepared_statement_cache_capacity(LISTS_KEPT));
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
        (Some(only), None) => match objection(only.sql) {
            Some(why) => why,
            None => return Ok(only.sql),
        },
        (Some(_), Some(_)) => "this text has several statements; give them to `transaction`".into(),
        (None, _) => "this text has no statement".into(),
    };
    Err(failure(ffi::SQLITE_MISUSE, why))
}

/// Returns why a statement cannot be sent to the members.
fn objection(sql: &str) -> Option<String> {
    let is_in = |list: &[&str], word: &str| list.iter().any(|it| it.eq_ignore_ascii_case(word));
    let mut words = syntax::unquoted(sql);
    let first = words.next().unwrap_or_default();
    if !is_in(&VERBS, first) {
        return Some(format!(
            "a write cannot begin with {}; change the schema in a migration, and give several \
             statements to `transaction`",
            first.to_ascii_uppercase()
        ));
    }

    words.find_map(|word| {
        if is_in(&LOCAL_TABLES, word) {
            Some(format!("{word} differs between the members, so only a read can use it"))
        } else if is_in(&ARRAYS, word) {
            Some(format!("the array of {word} cannot be replicated; pass JSON to json_each"))
        } else {
            None
        }
    })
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

        let mut select = binder.prepare_cached(&format!("VALUES ({})", marks.join("), (")))?;
        let indexes = indexes(&select, &marks)?;
        let mut values = vec![Parameter::Value(Value::Null); select.parameter_count()];
        let selected = select.query_map(parameters, |row| row.get_ref(0).map(parameter))?;
        for (index, value) in indexes.into_iter().zip(selected) {
            values[index - 1] = value?;
        }
        Ok(values)
    })
}

/// Returns SQLite's index of each of a statement's parameters, counted from 1.
fn indexes(statement: &rusqlite::Statement<'_>, marks: &[&str]) -> Result<Vec<usize>> {
    let mut indexes = Vec::with_capacity(marks.len());
    let mut highest = 0_usize;
    for &mark in marks {
        let index = match mark.strip_prefix('?') {
            Some("") => Some(highest + 1),
            Some(digits) => digits.parse().ok(),
            None => statement.parameter_index(mark)?,
        };
        let index = index.ok_or_else(|| rusqlite::Error::InvalidParameterName(mark.into()))?;
        highest = highest.max(index);
        indexes.push(index);
    }
    Ok(indexes)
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
