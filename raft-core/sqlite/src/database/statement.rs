//! Turns SQL and rusqlite's parameters into steps that can be sent.

use std::cell::RefCell;
use std::collections::HashMap;
use std::rc::Rc;
use std::sync::LazyLock;

use rusqlite::types::ValueRef;
use rusqlite::{Connection, Params, Result, ToSql, ffi};

use crate::database::command::{Parameter, Run, Step, Steps};
use crate::database::execution::CACHED_TEXT_BYTES;
use crate::error::failure;
use crate::machine::{Seed, new_seed};
use crate::value::Value;
use crate::{statistics, syntax};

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

/// Size of the largest command that any node can be set to take.
pub(crate) const COMMAND_BYTES_MAX: usize = 8 << 20;

/// Number of the short texts that a thread keeps parsed, and of the statements that bind for them.
const TEXTS_KEPT: usize = 128;

/// The most parameters that a statement of SQLite has by default.
const PARAMETERS_MAX: usize = 32_766;

/// Begins the blob that [`returned`] makes. No caller's value can imitate it.
static MARK: LazyLock<Seed> = LazyLock::new(new_seed);

thread_local! {
    /// rusqlite gives up its parameters only to a statement.
    static BINDER: Result<Connection> = Connection::open_in_memory()
        .inspect(|db| db.set_prepared_statement_cache_capacity(TEXTS_KEPT));

    static PARSED: RefCell<HashMap<String, Rc<Parsed>>> = RefCell::default();
}

/// One statement of a [transaction](crate::Database::transaction), from [`sql`] or [`sql_many`].
#[derive(Debug)]
#[must_use = "a statement runs only in a transaction"]
pub struct Statement(pub(crate) Result<Steps>);

/// A text with one or more statements.
pub(crate) struct Parsed {
    parts: Vec<Part>,
    /// A query that has the same parameters, so that rusqlite's own rules apply to their names and
    /// their number. It returns the value of each occurrence.
    binding: String,
}

enum Part {
    /// For each of its parameters, the number of an occurrence in the whole text.
    Sql {
        text: String,
        occurrences: Vec<Option<usize>>,
    },
    DeferKeys,
}

/// Creates a statement. The parameters are rusqlite's, such as a tuple or `named_params!`. If they
/// do not fit, the transaction fails with that error before it is proposed.
///
/// The text may have several statements. They share the parameters, and have one outcome.
pub fn sql(text: &str, parameters: impl Params) -> Statement {
    sql_many(text, [parameters])
}

/// Creates a statement that runs once for each row of parameters. Its text is sent only once, and
/// its outcome has the changes and the returned rows of all runs.
pub fn sql_many<P: Params>(text: &str, rows: impl IntoIterator<Item = P>) -> Statement {
    let mut steps = Steps::default();
    // The write will be refused for its size, which should cost nothing.
    if text.len() > COMMAND_BYTES_MAX {
        steps.push(text, Run::with(Vec::new()));
        return Statement(Ok(steps));
    }

    let bound = parse(text).and_then(|parsed| {
        rows.into_iter().try_for_each(|parameters| parsed.bind(parameters, &mut steps))
    });
    Statement(bound.map(|()| steps))
}

impl Statement {
    /// Undoes the whole transaction, with [`Error::UnexpectedRows`](crate::Error::UnexpectedRows),
    /// unless this statement changes exactly so many rows. A query must return so many. That holds
    /// for each row of parameters, and for the last statement of a text.
    pub fn expect_rows(self, rows: u64) -> Statement {
        Statement(self.0.map(|mut steps| {
            let last = steps.runs().last().map(|run| run.text);
            for step in &mut steps.list {
                if let Step::Run(run) = step
                    && Some(run.text) == last
                {
                    run.expected_rows = Some(rows);
                }
            }
            steps
        }))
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

/// Joins statements. Also returns the number of the steps up to the end of each.
pub(crate) fn join(statements: impl IntoIterator<Item = Statement>) -> Result<(Steps, Vec<usize>)> {
    let mut all = Steps::default();
    let mut ends = Vec::<usize>::new();
    for Statement(steps) in statements {
        let Steps { texts, list } = steps?;
        for step in list {
            let Step::Run(mut run) = step else {
                all.list.push(step);
                continue;
            };
            for parameter in &mut run.parameters {
                if let Parameter::Returned { statement, column } = parameter {
                    *statement = last_step(&ends, *statement).ok_or_else(|| {
                        let text =
                            format!("no earlier statement {statement} has a column {column}");
                        failure(ffi::SQLITE_RANGE, text)
                    })?;
                }
            }
            all.push(&texts[run.text as usize], run);
        }
        ends.push(all.list.len());
    }
    Ok((all, ends))
}

fn last_step(ends: &[usize], statement: u32) -> Option<u32> {
    let nth = statement as usize;
    let start = nth.checked_sub(1).map_or(Some(&0), |before| ends.get(before))?;
    ends.get(nth).filter(|end| *end > start).map(|end| *end as u32 - 1)
}

pub(crate) fn parse(text: &str) -> Result<Rc<Parsed>> {
    if let Some(parsed) = PARSED.with_borrow(|known| known.get(text).cloned()) {
        return Ok(parsed);
    }
    let parsed = Rc::new(Parsed::new(text)?);
    if text.len() <= CACHED_TEXT_BYTES {
        PARSED.with_borrow_mut(|known| {
            if known.len() >= TEXTS_KEPT {
                known.clear();
            }
            known.insert(text.to_owned(), Rc::clone(&parsed));
        });
    }
    Ok(parsed)
}

impl Parsed {
    fn new(text: &str) -> Result<Parsed> {
        let misuse = |why: &str| failure(ffi::SQLITE_MISUSE, why);
        // SQLite would stop there, and so might lose a `WHERE`.
        if text.contains('\0') {
            return Err(misuse("this text has a NUL character; pass such a value as a parameter"));
        }
        let all = Vec::from_iter(syntax::statements(text).map(|it| it.sql));
        let statements = syntax::within_transaction(&all);
        if statements.is_empty() {
            return Err(misuse("this text has no statement"));
        }

        let mut marks = Vec::new();
        let mut parts = Vec::new();
        for sql in statements {
            if syntax::defers_keys(sql) {
                parts.push(Part::DeferKeys);
                continue;
            }
            objection(sql).map_or(Ok(()), |why| Err(misuse(&why)))?;
            let first = marks.len();
            marks.extend(syntax::parameters(sql));
            parts.push(Part::Sql { text: (*sql).to_owned(), occurrences: number(&marks, first)? });
        }

        let binding = match marks.is_empty() {
            true => "SELECT 0 WHERE 0".to_owned(),
            false => format!("VALUES ({})", marks.join("), (")),
        };
        Ok(Parsed { parts, binding })
    }

    pub(crate) fn texts(&self) -> impl Iterator<Item = &str> {
        self.parts.iter().filter_map(|part| match part {
            Part::Sql { text, .. } => Some(text.as_str()),
            Part::DeferKeys => None,
        })
    }

    /// Appends a step for each statement.
    pub(crate) fn bind(&self, parameters: impl Params, steps: &mut Steps) -> Result<()> {
        let mut values = BINDER.with(|binder| {
            let binder = binder.as_ref().map_err(|error| failure(ffi::SQLITE_NOMEM, error))?;
            let mut select = binder.prepare_cached(&self.binding)?;
            let values =
                select.query_map(parameters, |row| row.get_ref(0).map(|it| Some(parameter(it))));
            let values = values.and_then(Iterator::collect::<Result<Vec<_>>>);
            if self.binding.len() > CACHED_TEXT_BYTES {
                select.discard();
            }
            values
        })?;

        for part in &self.parts {
            let Part::Sql { text, occurrences } = part else {
                steps.list.push(Step::DeferKeys);
                continue;
            };
            let mut value = |nth: &Option<usize>| values.get_mut((*nth)?)?.take();
            let all =
                occurrences.iter().map(|nth| value(nth).unwrap_or(Parameter::Value(Value::Null)));
            steps.push(text, Run::with(all.collect()));
        }
        Ok(())
    }
}

/// Returns why a statement cannot be sent to the members.
fn objection(sql: &str) -> Option<String> {
    let first = syntax::words(sql).next().unwrap_or_default();
    let cure = match first.as_str() {
        "select" | "insert" | "update" | "delete" | "replace" | "with" | "values" => None,
        "savepoint" | "release" => None,
        "rollback" if syntax::words(sql).any(|word| word == "to") => None,
        _ if statistics::is_analysis(sql) => None,
        "begin" | "commit" | "end" | "rollback" => Some(
            "each call or closure is one transaction, which is committed unless it fails, so \
             BEGIN and COMMIT can only enclose a whole text",
        ),
        "vacuum" => Some("see \"Shrink a member's file\" in the SQLite guide"),
        "pragma" => Some("set up connections in `connect`, and ask for a pragma in a read"),
        "explain" => Some("do that in a read"),
        "create" | "alter" | "drop" | "reindex" => Some("change the schema in a migration"),
        "attach" | "detach" => Some("only one database is replicated"),
        _ => Some("that is no statement of SQLite"),
    };
    if let Some(cure) = cure {
        return Some(format!("a write cannot have this {}; {cure}", first.to_ascii_uppercase()));
    }

    let is_in = |list: &[&str], word: &str| list.iter().any(|it| it.eq_ignore_ascii_case(word));
    let mut words = syntax::unquoted(sql).filter(|_| first != "analyze");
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

/// Numbers the marks of one statement, which begin at `first`, as SQLite does. Returns an
/// occurrence for each of its indexes that has any.
fn number(marks: &[&str], first: usize) -> Result<Vec<Option<usize>>> {
    let mut occurrences = Vec::new();
    let mut names = HashMap::new();
    for (nth, &mark) in marks.iter().enumerate().skip(first) {
        let index = match mark.strip_prefix('?') {
            Some("") => Some(occurrences.len() + 1),
            Some(digits) => digits.parse().ok(),
            None => Some(*names.entry(mark).or_insert(occurrences.len() + 1)),
        };
        let index =
            index.filter(|index| (1..=PARAMETERS_MAX).contains(index)).ok_or_else(|| {
                let why = format!(
                    "parameters count from 1 to {PARAMETERS_MAX}; for many rows, use `execute_many`"
                );
                failure(ffi::SQLITE_ERROR, why)
            })?;
        occurrences.resize(index.max(occurrences.len()), None);
        occurrences[index - 1] = Some(nth);
    }
    Ok(occurrences)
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
