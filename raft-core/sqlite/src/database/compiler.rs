//! Compiles each new statement on this member, before it is proposed.
//!
//! That keeps mistakes out of the log, and finds the statements that need a pending migration. It
//! also lets a member that cannot compile a logged statement know that its own build is the cause.

use std::collections::HashMap;
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use rusqlite::config::DbConfig;
use rusqlite::functions::FunctionFlags;
use rusqlite::{Connection, Result, ffi};

use crate::database::plan::{self, Cause, Plan};
use crate::error::failure;
use crate::file::File;
use crate::schema::{self, WRITE_GUARD};
use crate::shared::lock;
use crate::state::State;
use crate::{additions, guards, statistics, syntax};

/// Size of the remembered statements from which they are forgotten.
const KNOWN_BYTES_MAX: usize = 1 << 20;

/// Time for which a statement counts as quick, once it has been.
const QUICK_FOR: Duration = Duration::from_secs(1);

pub(crate) struct Compiler {
    file: File,
    /// It is not one of the pool's, so that slow reads hold up no write.
    bench: Mutex<Option<Bench>>,
    known: Mutex<Known>,
}

/// A connection that can compile a write, with the triggers that guard each table, but cannot run
/// it.
struct Bench {
    db: Connection,
    /// The functions that it has lost, because they are not declared deterministic.
    undeclared: Vec<String>,
}

/// The statements that have compiled on one schema.
#[derive(Default)]
struct Known {
    migrations: u32,
    forms: HashMap<String, Arc<Form>>,
    bytes: usize,
}

/// What is known of a statement that compiles.
pub(crate) struct Form {
    pub(crate) plan: Plan,
    pub(crate) writing: Writing,
    /// What an earlier statement must have done, because this one asks for its rowid or changes.
    follows: Writing,
    /// When it has last been quick in a trial.
    quick_at: Mutex<Option<Instant>>,
}

/// What a statement does to the database, and to the counters of its connection.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Writing {
    Nothing,
    Changes,
    Inserts,
}

pub(crate) struct Compilation {
    /// Number of the last migration that the schema has had.
    pub(crate) migrations: u32,
    /// The form of each text, or the first text that does not compile.
    pub(crate) forms: Result<Vec<Arc<Form>>, (usize, rusqlite::Error)>,
}

impl Compiler {
    pub(crate) fn new(file: File) -> Compiler {
        Compiler { file, bench: Mutex::default(), known: Mutex::default() }
    }

    /// Returns the form of a statement that has compiled after exactly so many migrations.
    pub(crate) fn known(&self, text: &str, migrations: u32) -> Option<Arc<Form>> {
        let known = lock(&self.known);
        known.forms.get(text).filter(|_| known.migrations == migrations).cloned()
    }

    /// Blocks.
    pub(crate) fn compile(&self, texts: &[impl AsRef<str>]) -> Result<Compilation> {
        let mut slot = lock(&self.bench);
        let bench = slot.take().map_or_else(|| Bench::open(&self.file), Ok)?;
        // This read comes first, because it brings the connection's schema up to date.
        let migrations = State::read(&bench.db)?.migrated.number;
        let pending =
            self.file.definition.migrations.get(migrations as usize..).unwrap_or_default();

        let form = |text: &str| match self.known(text, migrations) {
            Some(form) => Ok(form),
            None => bench.form(text, pending).map(|form| self.remember(text, form, migrations)),
        };
        let forms =
            texts.iter().enumerate().map(|(nth, it)| form(it.as_ref()).map_err(|why| (nth, why)));
        let forms = forms.collect();
        *slot = Some(bench);
        Ok(Compilation { migrations, forms })
    }

    fn remember(&self, text: &str, form: Form, migrations: u32) -> Arc<Form> {
        let mut known = lock(&self.known);
        if known.migrations != migrations || known.bytes > KNOWN_BYTES_MAX {
            *known = Known { migrations, ..Known::default() };
        }
        let form = Arc::new(form);
        known.forms.insert(text.to_owned(), Arc::clone(&form));
        known.bytes += text.len();
        form
    }
}

impl Bench {
    fn open(file: &File) -> Result<Bench> {
        let db = file.reader()?;
        let mut undeclared = Vec::new();
        for function in additions::undeclared_functions(&db)? {
            if !guards::is_replaced(&function.name) {
                db.remove_function(function.name.as_str(), function.arguments)?;
                undeclared.push(function.name);
            }
        }

        let flags = FunctionFlags::SQLITE_UTF8 | FunctionFlags::SQLITE_INNOCUOUS;
        db.create_scalar_function(WRITE_GUARD, 0, flags, |_| Ok(0))?;
        db.set_db_config(DbConfig::SQLITE_DBCONFIG_TRIGGER_EQP, true)?;
        Ok(Bench { db, undeclared })
    }

    fn form(&self, text: &str, pending: &[&str]) -> Result<Form> {
        // SQLite takes a name in double quotes for a string while no column has it.
        let is_coming = |name: &str| {
            pending
                .iter()
                .flat_map(|sql| syntax::unquoted(sql))
                .any(|it| it.eq_ignore_ascii_case(name))
        };
        let (mut plan, is_write) = match statistics::is_analysis(text) {
            true => (Plan::Unbounded(Cause::Statistics), true),
            false => {
                let strict = syntax::in_backquotes(text, is_coming);
                plan::read(&self.db, &strict).map_err(|error| self.explain(error, text))?
            }
        };
        // A module does work of which no plan tells, as for FTS's 'rebuild'.
        if plan == Plan::Bounded && self.names_virtual_table(text)? {
            plan = Plan::Depends;
        }

        let writing = match syntax::verb(text).as_str() {
            "insert" | "replace" => Writing::Inserts,
            _ if is_write => Writing::Changes,
            _ => Writing::Nothing,
        };
        Ok(Form { plan, writing, follows: asked_writing(text), quick_at: Mutex::default() })
    }

    fn names_virtual_table(&self, text: &str) -> Result<bool> {
        let all = "SELECT name FROM sqlite_schema WHERE type = 'table' AND NOT ifnull(rootpage, 0)";
        let mut all = schema::cached(&self.db, all)?;
        let names = all.query_map([], |row| row.get(0))?.collect::<Result<Vec<String>>>()?;
        Ok(names.iter().any(|name| syntax::unquoted(text).any(|it| it.eq_ignore_ascii_case(name))))
    }

    fn explain(&self, error: rusqlite::Error, text: &str) -> rusqlite::Error {
        // Some errors quote the statement, and say where in it.
        let said = error.to_string();
        let why = said.split_once(" in EXPLAIN QUERY PLAN ").map_or(&said[..], |it| it.0);
        let lacking = why
            .strip_prefix("no such function: ")
            .or_else(|| why.strip_circumfix("unknown function: ", "()"));
        match self
            .undeclared
            .iter()
            .find(|name| lacking.is_some_and(|it| it.eq_ignore_ascii_case(name)))
        {
            Some(name) => {
                let subject = additions::undeclared(name);
                let why = format!("{subject} cannot be replicated; {}", additions::remedy(name));
                failure(ffi::SQLITE_AUTH, why)
            }
            None if why.len() < said.len() => {
                failure(ffi::SQLITE_ERROR, format_args!("{why} in {}", syntax::shortened(text)))
            }
            None => error,
        }
    }
}

impl Form {
    pub(crate) fn cause(&self) -> Option<Cause> {
        if let Plan::Unbounded(cause) = self.plan { Some(cause) } else { None }
    }

    /// Returns whether nothing shows that it is quick with the present data.
    pub(crate) fn is_in_doubt(&self) -> bool {
        self.plan == Plan::Depends && lock(&self.quick_at).is_none_or(|at| at.elapsed() > QUICK_FOR)
    }

    pub(crate) fn note_quick(&self) {
        *lock(&self.quick_at) = Some(Instant::now());
    }

    /// Fails if it would find what a connection says that has never written.
    pub(crate) fn check_counters(&self, before: Writing) -> Result<()> {
        if self.follows <= before {
            return Ok(());
        }
        let why = "last_insert_rowid() and changes() know no earlier call; put both statements \
                   into one transaction, or use RETURNING";
        Err(failure(ffi::SQLITE_MISUSE, why))
    }
}

/// Returns the kind of write about which a statement asks its connection.
fn asked_writing(text: &str) -> Writing {
    let words = Vec::from_iter(syntax::unquoted(text));
    // A table of such a name is followed by its columns.
    let calls = words.array_windows().filter(|[_, open, close]| (*open, *close) == ("(", ")"));
    let asked = calls.map(|[name, ..]| match name.to_ascii_lowercase().as_str() {
        "last_insert_rowid" => Writing::Inserts,
        "changes" => Writing::Changes,
        _ => Writing::Nothing,
    });
    asked.max().unwrap_or(Writing::Nothing)
}
