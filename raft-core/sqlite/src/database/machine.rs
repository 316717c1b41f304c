//! The ready-made machine, whose command is a list of statements with their parameters.

use raft_core::Context;
use rusqlite::{CachedStatement, Connection, Result, Transaction, ffi};
use serde::{Deserialize, Serialize};

use crate::bindings::{extended_code, parameter, replace_length_limit};
use crate::database::value::Value;
use crate::error::failure;
use crate::machine::SqliteMachine;
use crate::{limits, syntax};

/// Size of all the rows that one command may return. Each member stores its replies.
const RETURNED_BYTES_MAX: u64 = 1 << 20;

/// Size that a returned value counts for at least, because even an empty one takes memory.
const VALUE_BYTES_MIN: u64 = 8;

/// Beginnings of the errors of a statement that needs more than `connect` has added.
const NOT_CONNECTED: [&str; 3] =
    ["no such function", "no such collation sequence", "wrong number of arguments to function"];

pub(crate) struct Statements;

// Logs and backups contain the layout of these types, so only append variants.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) enum Command {
    Transaction { calls: Vec<Call>, compiled: Compiled },
}

/// The circumstances in which the proposer has compiled all statements of a command.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub(crate) struct Compiled {
    /// Number of the last migration that its schema had had.
    pub(crate) migrations: u32,
    /// The version of its SQLite, such as 3046000.
    pub(crate) sqlite: i32,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Call {
    pub(crate) sql: String,
    /// In the order of SQLite's indexes.
    pub(crate) parameters: Vec<Parameter>,
    pub(crate) expected_rows: Option<u64>,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) enum Parameter {
    Value(Value),
    /// A value in the first row that an earlier statement has returned.
    Returned {
        statement: u32,
        column: u32,
    },
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) enum Reply {
    Committed(Vec<Effect>),
    /// Nothing was changed.
    UnexpectedRows {
        statement: u32,
        rows: u64,
    },
}

/// What one statement has done. The names of its columns are left out, because SQLite does not
/// promise to keep those of expressions.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Effect {
    pub(crate) changed: u64,
    pub(crate) rows: Vec<Vec<Value>>,
}

impl SqliteMachine for Statements {
    type Command = Command;
    type Reply = Reply;

    /// A `Service` has them.
    const MIGRATIONS: &[&str] = &[];

    fn apply(db: &Transaction<'_>, command: Command, context: &Context) -> Result<Reply> {
        let Command::Transaction { calls, compiled } = command;
        // After a later migration, the schema itself may be why a statement does not compile.
        let compiled = (compiled.migrations == context.version).then_some(compiled);

        // Migrations keep the connection's own limit, and `connect` may have set a lower one.
        let own_limit = replace_length_limit(db, limits::BYTES_MAX as i32)?;
        replace_length_limit(db, own_limit.min(limits::BYTES_MAX as i32))?;
        let reply = transact(db, &calls, compiled);
        replace_length_limit(db, own_limit)?;
        reply
    }

    /// Each member runs the statement that it is sent, on the schema that all have at that point.
    fn version_of(_: &Command) -> u32 {
        1
    }

    /// Queries may accompany the deletions, as their conditions.
    fn frees_space(Command::Transaction { calls, .. }: &Command) -> bool {
        let verbs = Vec::from_iter(calls.iter().map(|call| syntax::verb(&call.sql)));
        verbs.iter().any(|verb| verb == "delete")
            && verbs.iter().all(|verb| matches!(verb.as_str(), "delete" | "select" | "values"))
    }
}

fn transact(db: &Connection, calls: &[Call], compiled: Option<Compiled>) -> Result<Reply> {
    // An error undoes the command by itself, but could not say which statement was disappointed.
    if calls.iter().any(Call::is_conditional) {
        db.prepare_cached("SAVEPOINT statements")?.execute([])?;
    }
    let undo = |statement: u32, rows: u64| {
        db.prepare_cached("ROLLBACK TO statements")?.execute([])?;
        Ok(Reply::UnexpectedRows { statement, rows })
    };

    let mut effects: Vec<Effect> = Vec::with_capacity(calls.len());
    let mut room = RETURNED_BYTES_MAX;
    for (index, call) in (0_u32..).zip(calls) {
        let has_no_row = |it: &u32| effects.get(*it as usize).is_some_and(|it| it.rows.is_empty());
        if let Some(source) = call.sources().find(has_no_row) {
            return undo(source, 0);
        }

        let (effect, rows) = prepare(db, &call.sql, compiled)
            .and_then(|statement| run(db, statement, call, &effects, &mut room))
            .map_err(|error| located(&error, index as usize, calls.len()))?;
        if call.expected_rows.is_some_and(|expected| expected != rows) {
            return undo(index, rows);
        }
        effects.push(effect);
    }
    Ok(Reply::Committed(effects))
}

/// Names the statement in its error, if a transaction has several.
pub(crate) fn located(error: &rusqlite::Error, index: usize, count: usize) -> rusqlite::Error {
    let code = extended_code(error).unwrap_or(ffi::SQLITE_ERROR);
    match count {
        1 => failure(code, error),
        _ => failure(code, format_args!("statement {index}: {error}")),
    }
}

/// Stops the node if its build lacks something that the proposer's has. The members with that build
/// apply the command, so a rejection here would lose an acknowledged write.
fn prepare<'a>(
    db: &'a Connection,
    sql: &str,
    compiled: Option<Compiled>,
) -> Result<CachedStatement<'a>> {
    db.prepare_cached(sql).map_err(|error| {
        // The statement may have secrets, and the reason for a stop is logged.
        let why = error.to_string().replace(sql, "the statement");
        let is_lacking = compiled.is_some_and(|proposer| {
            proposer.sqlite > rusqlite::version_number()
                || NOT_CONNECTED.iter().any(|words| why.starts_with(words))
        });
        let code = extended_code(&error).unwrap_or(ffi::SQLITE_ERROR);
        if !is_lacking || code & 0xff != ffi::SQLITE_ERROR {
            return error;
        }

        let text = format!(
            "this build cannot compile a statement that another member has written ({why}); start \
             this member with that build, or with one that has its functions and its SQLite"
        );
        failure(ffi::SQLITE_INTERNAL, text)
    })
}

/// Also returns the number of rows that the statement has changed, or has returned if it is a
/// query.
fn run(
    db: &Connection,
    mut statement: CachedStatement<'_>,
    call: &Call,
    earlier: &[Effect],
    room: &mut u64,
) -> Result<(Effect, u64)> {
    if statement.parameter_count() != call.parameters.len() {
        let given = call.parameters.len();
        return Err(rusqlite::Error::InvalidParameterCount(given, statement.parameter_count()));
    }
    // SQLite copies a returned value for each parameter that stands for it.
    let mut bound_bytes = 0;
    for (index, given) in (1_usize..).zip(&call.parameters) {
        let value = given.value(earlier)?.as_ref();
        bound_bytes += limits::size(value);
        if bound_bytes > limits::BYTES_MAX {
            return Err(failure(ffi::SQLITE_TOOBIG, "a statement's parameters may have 256 MiB"));
        }
        statement.raw_bind_parameter(index, parameter(value))?;
    }

    let columns = statement.column_count();
    let mut rows = Vec::new();
    let mut query = statement.raw_query();
    while let Some(row) = query.next()? {
        let mut values = Vec::with_capacity(columns);
        for value in (0..).map_while(|column: usize| row.get_ref(column).ok()) {
            let bytes = limits::size(value).max(VALUE_BYTES_MIN);
            *room = room.checked_sub(bytes).ok_or_else(|| {
                failure(ffi::SQLITE_TOOBIG, "a write may return 1 MiB; read the rows afterwards")
            })?;
            values.push(value.into());
        }
        rows.push(values);
    }
    drop(query);

    let changed = if statement.readonly() { 0 } else { db.changes() };
    let counted = if statement.readonly() { rows.len() as u64 } else { changed };
    Ok((Effect { changed, rows }, counted))
}

impl Call {
    fn is_conditional(&self) -> bool {
        self.expected_rows.is_some() || self.sources().next().is_some()
    }

    /// Returns the statements whose values it uses.
    fn sources(&self) -> impl Iterator<Item = u32> {
        self.parameters.iter().filter_map(|parameter| match parameter {
            Parameter::Returned { statement, .. } => Some(*statement),
            Parameter::Value(_) => None,
        })
    }
}

impl Parameter {
    fn value<'a>(&'a self, earlier: &'a [Effect]) -> Result<&'a Value> {
        match self {
            Parameter::Value(value) => Ok(value),
            &Parameter::Returned { statement, column } => {
                let row = earlier.get(statement as usize).and_then(|it| it.rows.first());
                row.and_then(|row| row.get(column as usize)).ok_or_else(|| {
                    let text = format!("no earlier statement {statement} has a column {column}");
                    failure(ffi::SQLITE_RANGE, text)
                })
            }
        }
    }
}
