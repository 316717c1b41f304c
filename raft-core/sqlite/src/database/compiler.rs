//! Compiles each new statement on this member, before it is proposed.
//!
//! That keeps mistakes out of the log, and finds the statements that need a pending migration. It
//! also lets a member that cannot compile a logged statement know that its own build is the cause.

use std::collections::HashSet;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use rusqlite::functions::FunctionFlags;
use rusqlite::{Connection, Result};
use tokio::task::spawn_blocking;

use crate::database::machine::{Call, located};
use crate::error::Error;
use crate::file::File;
use crate::schema::WRITE_GUARD;
use crate::state::State;
use crate::syntax;

/// Size of the remembered statements from which they are forgotten.
const KNOWN_BYTES_MAX: usize = 1 << 20;

pub(crate) struct Compiler {
    file: File,
    /// It is not one of the pool's, so that slow reads hold up no write.
    db: Arc<tokio::sync::Mutex<Option<Connection>>>,
    known: Mutex<Known>,
}

/// The statements that have compiled on one schema.
#[derive(Default)]
struct Known {
    migrations: u32,
    texts: HashSet<String>,
    bytes: usize,
}

pub(crate) struct Verdict {
    /// Number of the last migration that the schema has had.
    pub(crate) migrations: u32,
    /// The error of the first statement that does not compile on it.
    pub(crate) error: Option<rusqlite::Error>,
}

impl Compiler {
    pub(crate) fn new(file: File) -> Compiler {
        Compiler { file, db: Arc::default(), known: Mutex::default() }
    }

    /// Returns whether all these statements have compiled after exactly so many migrations.
    pub(crate) fn knows(&self, calls: &[Call], migrations: u32) -> bool {
        let known = self.known();
        known.migrations == migrations && calls.iter().all(|call| known.texts.contains(&call.sql))
    }

    pub(crate) async fn compile(&self, calls: &[Call]) -> Result<Verdict, Error> {
        let texts = Vec::from_iter(calls.iter().map(|call| call.sql.clone()));
        let file = self.file.clone();
        let mut slot = Arc::clone(&self.db).lock_owned().await;
        let compiling = spawn_blocking(move || -> Result<Verdict> {
            let db = slot.take().map_or_else(|| open(&file), Ok)?;
            let verdict = judge(&db, file.definition.migrations, &texts)?;
            *slot = Some(db);
            Ok(verdict)
        });
        let verdict = compiling.await.map_err(|error| Error::File(error.to_string()))??;

        if verdict.error.is_none() {
            self.remember(calls, verdict.migrations);
        }
        Ok(verdict)
    }

    fn remember(&self, calls: &[Call], migrations: u32) {
        let mut known = self.known();
        if known.migrations != migrations || known.bytes > KNOWN_BYTES_MAX {
            *known = Known { migrations, ..Known::default() };
        }
        for call in calls {
            if known.texts.insert(call.sql.clone()) {
                known.bytes += call.sql.len();
            }
        }
    }

    fn known(&self) -> MutexGuard<'_, Known> {
        self.known.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Opens a connection that can compile a write, with the triggers that guard each table, but cannot
/// run it.
fn open(file: &File) -> Result<Connection> {
    let db = file.reader()?;
    let flags = FunctionFlags::SQLITE_UTF8 | FunctionFlags::SQLITE_INNOCUOUS;
    db.create_scalar_function(WRITE_GUARD, 0, flags, |_| Ok(0))?;
    Ok(db)
}

fn judge(db: &Connection, build: &[&str], texts: &[String]) -> Result<Verdict> {
    // This read comes first, because it brings the connection's schema up to date.
    let migrations = State::read(db)?.migrated.number;

    // SQLite takes a name in double quotes for a string while no column has it.
    let pending = build.get(migrations as usize..).unwrap_or_default();
    let is_coming = |name: &str| {
        pending.iter().flat_map(|sql| syntax::unquoted(sql)).any(|it| it.eq_ignore_ascii_case(name))
    };

    let mut seen = HashSet::new();
    for (index, text) in texts.iter().enumerate() {
        if seen.insert(text)
            && let Err(error) = db.prepare(&syntax::in_backquotes(text, is_coming))
        {
            return Ok(Verdict { migrations, error: Some(located(&error, index, texts.len())) });
        }
    }
    Ok(Verdict { migrations, error: None })
}
