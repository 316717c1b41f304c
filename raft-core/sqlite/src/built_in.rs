//! Calls SQLite's own date functions, which `guards.rs` has replaced on the applying connection.
//!
//! A scan calls one for each row. So each thread keeps a plain connection, with a compiled
//! statement for each form of call.

use std::cell::RefCell;

use rusqlite::types::{Value, ValueRef};
use rusqlite::{Connection, Result, Statement};
use self_cell::self_cell;

use crate::bindings::parameter;

/// Number of forms at which all are forgotten. A service has only a few.
const FORMS_MAX: usize = 32;

/// Turns a parameter in milliseconds since 1970 into a time.
const TIME: &str = "strftime('%Y-%m-%d %H:%M:%f', ? / 1000.0, 'unixepoch')";

/// What decides the text of a call's statement.
#[derive(PartialEq, Eq)]
struct Form {
    function: &'static str,
    arguments: usize,
    times: Vec<usize>,
}

type Compiled<'db> = Vec<(Form, Statement<'db>)>;

self_cell!(
    struct Calculator {
        owner: Connection,
        #[not_covariant]
        dependent: Compiled,
    }
);

thread_local! {
    static CALCULATOR: RefCell<Option<Calculator>> = const { RefCell::new(None) };
}

/// Calls a function. `times` are the indexes of the arguments that are milliseconds since 1970.
pub(crate) fn call(
    function: &'static str,
    arguments: &[ValueRef<'_>],
    times: Vec<usize>,
) -> Result<Value> {
    let form = Form { function, arguments: arguments.len(), times };
    CALCULATOR.with_borrow_mut(|slot| {
        let calculator = match slot {
            Some(calculator) => calculator,
            None => slot.insert(Calculator::new(Connection::open_in_memory()?, |_| Vec::new())),
        };
        calculator.with_dependent_mut(|db, compiled| run(statement(db, compiled, form)?, arguments))
    })
}

fn statement<'a, 'db>(
    db: &'db Connection,
    compiled: &'a mut Compiled<'db>,
    form: Form,
) -> Result<&'a mut Statement<'db>> {
    if let Some(nth) = compiled.iter().position(|(known, _)| *known == form) {
        return Ok(&mut compiled[nth].1);
    }
    if compiled.len() == FORMS_MAX {
        compiled.clear();
    }

    let mark = |nth| if form.times.contains(&nth) { TIME } else { "?" };
    let marks = Vec::from_iter((0..form.arguments).map(mark));
    let statement = db.prepare(&format!("SELECT {}({})", form.function, marks.join(",")))?;
    Ok(&mut compiled.push_mut((form, statement)).1)
}

fn run(statement: &mut Statement<'_>, arguments: &[ValueRef<'_>]) -> Result<Value> {
    let arguments = rusqlite::params_from_iter(arguments.iter().copied().map(parameter));
    let value = statement.query_row(arguments, |row| match row.get_ref(0)? {
        // A format that is not UTF-8 would make some versions of rusqlite panic.
        ValueRef::Text(text) => Ok(Value::Text(String::from_utf8_lossy(text).into())),
        _ => row.get(0),
    });

    // The statement must not keep a copy of a large argument.
    statement.clear_bindings();
    value
}
