//! Makes the applying connection deterministic.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use rusqlite::functions::FunctionFlags;
use rusqlite::hooks::{Action, AuthAction, AuthContext, Authorization};
use rusqlite::types::{Value, ValueRef};
use rusqlite::{Connection, Result, ffi};
use sha2::{Digest as _, Sha256};

use crate::authorizer::{self, Author};
use crate::error::{Rejected, failure};
use crate::inspection::{self, CLOCKS, Traits};
use crate::limits::Limit;
use crate::schema::{self, WRITE_GUARD};
use crate::syntax::{self, Statement};
use crate::tally::{self, Tally, Watched};
use crate::terms::Terms;
use crate::{additions, built_in, deferred, state};

/// The functions behind the keywords, each with the one that computes it.
const KEYWORDS: [(&str, &str); 3] =
    [("current_date", "date"), ("current_time", "time"), ("current_timestamp", "datetime")];

/// Functions that tell of a node's history or build. The authorizer would miss them in a default.
pub(crate) const LOCAL_FUNCTIONS: [&str; 6] = [
    "total_changes",
    "sqlite_version",
    "sqlite_source_id",
    "sqlite_offset",
    "sqlite_compileoption_get",
    "sqlite_compileoption_used",
];

/// Largest `randomblob`, in bytes. A caller's number must not keep every member hashing.
const RANDOM_BYTES_MAX: usize = 1 << 20;

/// What is known of the entry that is being applied.
#[derive(Default)]
pub(crate) struct Watch {
    /// Whose statements run at this moment.
    author: Author,
    pub(crate) terms: Terms,
    /// The clocks that it has asked for "now".
    asked: Vec<&'static str>,
    /// The first rule that it has broken. This counts even if `apply` ignores the error.
    pub(crate) broken: Option<Rejected>,
    /// Whether it has compiled a write to a virtual table.
    writes_virtual_table: bool,
    /// What the authorizer has denied first.
    pub(crate) denied: Option<String>,
    /// The statement of a migration that has failed.
    pub(crate) place: Option<String>,
    /// Whether SQLite has ended the transaction of the whole batch.
    pub(crate) is_rolled_back: bool,
    /// Whether it was undone although it has not failed.
    pub(crate) is_undone: bool,
    pub(crate) traits: Traits,
    watched: Vec<Watched>,
    pub(crate) tally: Tally,
    /// Number of the rows behind virtual tables that it has changed.
    pub(crate) hidden_rows: u64,
    /// Whether it has deferred all foreign keys by a pragma.
    pub(crate) defers_keys: bool,
    /// Whether it has changed the statistics, after which the schema must be studied again.
    pub(crate) has_analyzed: bool,
}

impl Watch {
    /// Returns the names of the service's tables.
    pub(crate) fn tables(&self) -> Arc<[Arc<str>]> {
        let ordinary = self.watched.iter().map(|table| &table.name);
        ordinary.chain(&self.traits.virtual_tables).cloned().collect()
    }

    fn judge(&mut self, asked: &AuthContext<'_>, undeclared: &[String]) -> Authorization {
        if let AuthAction::Insert { table_name }
        | AuthAction::Update { table_name, .. }
        | AuthAction::Delete { table_name } = asked.action
        {
            self.writes_virtual_table |=
                self.traits.virtual_tables.iter().any(|it| **it == *table_name);
        }

        // For SQL that a command carries, its proposer has decided this.
        let needs_declarations = match self.author {
            Author::Command => self.terms.has_new_rules(),
            Author::Script => self.terms.is_rehearsal,
            _ => false,
        };
        let subject = match asked.action {
            AuthAction::Function { function_name: name }
                if needs_declarations
                    && undeclared.iter().any(|it| it.eq_ignore_ascii_case(name)) =>
            {
                additions::undeclared(name)
            }
            _ => match authorizer::verdict(self.author, asked) {
                Authorization::Deny => authorizer::subject(asked),
                verdict => return verdict,
            },
        };

        // No plan shows a recursion in a trigger that a foreign key fires, so it exceeds the limit.
        let needs_turn = matches!(asked.action, AuthAction::Recursive)
            && self.terms.limit == Some(Limit::ORDINARY);
        let too_big = Rejected::Sqlite(ffi::SQLITE_TOOBIG);
        self.broken.get_or_insert(if needs_turn { too_big } else { Rejected::Forbidden });
        self.denied.get_or_insert(subject);
        Authorization::Deny
    }

    /// Takes note of a changed row that has a rowid, which may be one behind a virtual table.
    fn observe_row(&mut self, table: &str, rowid: i64) {
        if rowid == i64::MAX {
            self.broken.get_or_insert(Rejected::HighestRowId);
        }
        let Some((owner, _)) = table.rsplit_once('_') else { return };
        if let Some(name) = self.traits.virtual_tables.iter().find(|it| ***it == *owner)
            && !self.watched.iter().any(|it| *it.name == *table)
        {
            self.hidden_rows += 1;
            self.tally.note_table(name);
        }
    }
}

/// Shared by the connection's functions and hooks.
#[derive(Clone)]
pub(crate) struct Guards {
    watch: Arc<Mutex<Watch>>,
    /// The functions of `connect` and of FTS that may differ between the members.
    pub(crate) undeclared: Arc<[String]>,
}

impl Guards {
    pub(crate) fn install(db: &mut Connection) -> Result<Guards> {
        let mut added = additions::undeclared_functions(db)?;
        added.retain(|it| !is_replaced(&it.name));
        let undeclared = added.into_iter().map(|function| function.name).collect();
        let guards = Guards { watch: Arc::default(), undeclared };

        let flags = FunctionFlags::SQLITE_UTF8 | FunctionFlags::SQLITE_INNOCUOUS;
        guards.replace_clocks(db, flags)?;
        guards.replace_randomness(db, flags)?;
        guards.count_changes(db, flags)?;
        db.create_scalar_function(WRITE_GUARD, 0, flags, |_| Ok(0))?;
        for name in LOCAL_FUNCTIONS {
            let it = guards.clone();
            db.create_scalar_function(name, -1, flags, move |_| {
                Err::<i32, _>(it.refuse(Rejected::Forbidden))
            })?;
        }

        // Some versions of rusqlite return a result, which only fails for a borrowed handle.
        let [committing, rolling_back, updating, authorizing] = [(); 4].map(|()| guards.clone());
        // After a rollback, each further statement of that command would commit by itself.
        let _ = db.commit_hook(Some(move || committing.watch().author != Author::ThisCrate));
        let _ = db.rollback_hook(Some(move || {
            rolling_back.note(Rejected::RolledBack);
            rolling_back.watch().is_rolled_back = true;
        }));
        let _ = db.update_hook(Some(move |_: Action, _: &str, table: &str, rowid: i64| {
            updating.watch().observe_row(table, rowid);
        }));
        let _ = db.authorizer(Some(move |asked: AuthContext<'_>| {
            authorizing.watch().judge(&asked, &authorizing.undeclared)
        }));

        // Modules that need no `CREATE VIRTUAL TABLE` stay connected when the schema changes.
        connect(db, &schema::texts(db, "PRAGMA module_list", [])?);
        guards.study(db)?;
        Ok(guards)
    }

    /// Never call SQLite while you hold the result, because its hooks come here too.
    pub(crate) fn watch(&self) -> MutexGuard<'_, Watch> {
        self.watch.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Opens the savepoint of a command or a migration, and forgets the last one.
    pub(crate) fn begin(&self, db: &Connection, terms: Terms) -> Result<()> {
        schema::cached(db, "SAVEPOINT _raft")?.execute([])?;
        self.begin_without_savepoint(db, terms)
    }

    /// Does the same for a command whose failure will end the whole transaction.
    pub(crate) fn begin_without_savepoint(&self, db: &Connection, terms: Terms) -> Result<()> {
        schema::cached(db, state::RESET_COUNTERS)?.execute([])?;

        let mut watch = self.watch();
        let has_other_rules = watch.terms.level != terms.level;
        *watch = Watch {
            tally: Tally::new(terms.limit, terms.position, terms.takes_notes),
            terms,
            traits: std::mem::take(&mut watch.traits),
            watched: std::mem::take(&mut watch.watched),
            ..Watch::default()
        };
        drop(watch);

        // The authorizer does not see a statement that is in the cache.
        if has_other_rules {
            db.flush_prepared_statement_cache();
        }
        Ok(())
    }

    /// Undoes all since [`begin`](Guards::begin), and keeps the savepoint. Fails without one.
    pub(crate) fn undo(&self, db: &Connection) -> Result<()> {
        let mut watch = self.watch();
        watch.tally = Tally::default();
        watch.is_undone = true;
        drop(watch);
        schema::cached(db, "ROLLBACK TO _raft")?.execute([]).map(drop)
    }

    /// Ends a command whose statements have succeeded, as its own commit would.
    pub(crate) fn check_command(&self, db: &Connection) -> Result<()> {
        let watch = self.watch();
        let has_autoincrement = watch.traits.has_autoincrement;
        let has_virtual_tables = !watch.traits.virtual_tables.is_empty();
        let has_deferred_keys = watch.traits.has_deferred_keys || watch.defers_keys;
        drop(watch);

        // FTS writes at the next savepoint, and that must be able to fail this command.
        if has_virtual_tables {
            schema::cached(db, "SAVEPOINT _raft_end")?.execute([])?;
        }
        // An ignored insert advances the sequence too, and no hook sees it.
        if has_autoincrement && inspection::has_exhausted_sequence(db)? {
            return Err(self.refuse(Rejected::HighestRowId));
        }
        if has_deferred_keys {
            deferred::check(db)?;
            self.end_deferral(db)?;
            deferred::settle(db)?;
        }
        Ok(())
    }

    fn end_deferral(&self, db: &Connection) -> Result<()> {
        let defers_keys = std::mem::take(&mut self.watch().defers_keys);
        if defers_keys { db.execute_batch("PRAGMA defer_foreign_keys = OFF") } else { Ok(()) }
    }

    /// Adds what SQLite's own text leaves out: what was denied, and which statement has failed.
    pub(crate) fn explain(&self, error: String) -> String {
        let mut watch = self.watch();
        let text =
            watch.denied.take().map_or(error, |denied| format!("{denied} cannot be replicated"));
        match watch.place.take() {
            Some(place) => format!("{}, in {place}", syntax::shortened(&text)),
            None => text,
        }
    }

    /// Runs the service's statements.
    pub(crate) fn around<T>(&self, author: Author, run: impl FnOnce() -> T) -> T {
        self.watch().author = author;
        let result = run();
        self.watch().author = Author::ThisCrate;
        result
    }

    /// Learns the schema, and brings the connection into the one state in which commands find it.
    /// Call it whenever the schema may have changed, also by a rollback. Within a transaction, a
    /// savepoint must come first, which makes FTS write what it has in memory.
    pub(crate) fn study(&self, db: &Connection) -> Result<()> {
        schema::forget(db)?;
        let watched = tally::watch_tables(db)?;
        db.execute_batch(deferred::CREATE)?;
        // This also clears SQLite's note that the transaction has changed the schema. With that, a
        // command's `ROLLBACK TO` would abort its open queries.
        schema::forget(db)?;
        db.flush_prepared_statement_cache();

        let traits = inspection::traits(db)?;
        connect(db, &traits.virtual_tables);
        let mut watch = self.watch();
        watch.traits = traits;
        watch.watched = watched;
        Ok(())
    }

    /// Keeps a command from affecting later ones, once its savepoint is released.
    pub(crate) fn end_command(&self, db: &Connection) -> Result<()> {
        self.end_deferral(db)?;
        if self.watch().has_analyzed {
            return self.study(db);
        }

        // Once a transaction has written to FTS5, each `ROLLBACK TO` in it aborts the open queries
        // of its `fts5vocab`.
        let watch = self.watch();
        if !(watch.traits.has_vocabulary && watch.writes_virtual_table) {
            return Ok(());
        }
        let tables = watch.traits.virtual_tables.clone();
        drop(watch);

        // The next such write is compiled anew, and so is noticed too.
        db.flush_prepared_statement_cache();
        schema::forget(db)?;
        connect(db, &tables);
        Ok(())
    }

    /// Fails if the time may have reached an index or a generated column.
    pub(crate) fn check_clocks(&self) -> Result<()> {
        let watch = self.watch();
        let is_indexed = watch.asked.iter().any(|it| watch.traits.indexed_clocks.contains(it));
        drop(watch);
        if is_indexed { Err(self.refuse(Rejected::IndexedTime)) } else { Ok(()) }
    }

    /// Keeps the first statement of a migration that has failed or has broken a rule. A module may
    /// ignore the error that the latter has caused.
    pub(crate) fn locate(&self, statement: &Statement<'_>, result: Result<()>) -> Result<()> {
        let mut watch = self.watch();
        if result.is_err() || watch.broken.is_some() {
            watch.place.get_or_insert_with(|| statement.place());
        }
        result
    }

    pub(crate) fn note(&self, reason: Rejected) {
        self.watch().broken.get_or_insert(reason);
    }

    pub(crate) fn refuse(&self, reason: Rejected) -> rusqlite::Error {
        self.note(reason);
        failure(ffi::SQLITE_ERROR, reason)
    }

    fn count_changes(&self, db: &Connection, flags: FunctionFlags) -> Result<()> {
        let it = self.clone();
        db.create_scalar_function(tally::COUNTER, -1, flags, move |call| {
            let mut watch = it.watch();
            let Watch { tally, watched, .. } = &mut *watch;
            let counted = tally.add(watched, call);
            drop(watch);
            // The error of a function loses its code.
            counted.map(|()| 0).inspect_err(|_| it.note(Rejected::Sqlite(ffi::SQLITE_TOOBIG)))
        })
    }

    /// The replacements compute with the built-in functions of another connection.
    fn replace_clocks(&self, db: &Connection, flags: FunctionFlags) -> Result<()> {
        for (name, built_in) in CLOCKS.map(|name| (name, name)).into_iter().chain(KEYWORDS) {
            // Otherwise an index could name a function that no other connection has.
            if db.prepare(&format!("SELECT {built_in}(0, 0)")).is_err() {
                continue;
            }
            // An index needs the flag. That is why "now" must be kept out of it.
            let (arguments, flags) = match name {
                _ if name != built_in => (0, flags),
                "timediff" => (2, flags | FunctionFlags::SQLITE_DETERMINISTIC),
                _ => (-1, flags | FunctionFlags::SQLITE_DETERMINISTIC),
            };
            let it = self.clone();
            db.create_scalar_function(name, arguments, flags, move |call| {
                it.clock(name, built_in, (0..call.len()).map(|nth| call.get_raw(nth)).collect())
            })?;
        }
        Ok(())
    }

    fn clock(
        &self,
        name: &'static str,
        built_in: &'static str,
        mut arguments: Vec<ValueRef<'_>>,
    ) -> Result<Value> {
        let first = usize::from(name == "strftime");
        if arguments.len() < first {
            return Ok(Value::Null);
        }
        // In place of a time, these modifiers mean "now". Both arguments of `timediff` are times.
        let is_subsecond = |it: &ValueRef<'_>| is(it, "subsec") || is(it, "subsecond");
        let has_modifiers = name != "timediff";
        if has_modifiers && arguments.get(first).is_none_or(is_subsecond) {
            arguments.insert(first, "now".into());
        }

        let mut times = Vec::new();
        for (nth, argument) in arguments.iter_mut().enumerate().skip(first) {
            if is(argument, "localtime") || is(argument, "utc") {
                if !self.watch().terms.is_utc {
                    return Err(self.refuse(Rejected::LocalTime));
                }
                // Like "now", these must stay out of an index, which no image could rebuild.
                self.ask_time(name)?;
                *argument = "+0 seconds".into();
            }
            if is(argument, "now") || (!has_modifiers && is_subsecond(argument)) {
                *argument = ValueRef::Integer(self.ask_time(name)?.cast_signed());
                times.push(nth);
            }
        }
        built_in::call(built_in, &arguments, times)
    }

    fn ask_time(&self, clock: &'static str) -> Result<u64> {
        let mut watch = self.watch();
        if !watch.asked.contains(&clock) {
            watch.asked.push(clock);
        }
        let time_unix_ms = watch.terms.now_unix_ms;
        drop(watch);
        self.check_clocks().map(|()| time_unix_ms)
    }

    fn replace_randomness(&self, db: &Connection, flags: FunctionFlags) -> Result<()> {
        let it = self.clone();
        db.create_scalar_function("random", 0, flags, move |_| {
            let number =
                i64::from_le_bytes(*it.draw()?.first_chunk().expect("a draw has 32 bytes"));
            // As SQLite does, avoid the one number for which `abs` fails.
            Ok(number.max(-i64::MAX))
        })?;

        let it = self.clone();
        db.create_scalar_function("randomblob", 1, flags, move |call| {
            let length = match call.get_raw(0) {
                ValueRef::Real(length) if it.watch().terms.has_new_rules() => length as i64,
                _ => call.get(0)?,
            };
            let length = usize::try_from(length).unwrap_or(0).max(1);
            if length > RANDOM_BYTES_MAX {
                return Err(it.refuse(Rejected::Sqlite(ffi::SQLITE_TOOBIG)));
            }
            let mut bytes = Vec::new();
            while bytes.len() < length {
                bytes.extend(it.draw()?);
            }
            bytes.truncate(length);
            Ok(bytes)
        })
    }

    fn draw(&self) -> Result<[u8; 32]> {
        let next = |hash: &mut Sha256| {
            hash.update([0]);
            hash.clone().finalize().into()
        };
        let drawn = self.watch().terms.random.as_mut().map(next);
        drawn.ok_or_else(|| self.refuse(Rejected::Unseeded))
    }
}

/// Returns whether a function is replaced here, because the built-in one differs between members.
pub(crate) fn is_replaced(function: &str) -> bool {
    CLOCKS.contains(&function)
        || KEYWORDS.iter().any(|(keyword, _)| *keyword == function)
        || LOCAL_FUNCTIONS.contains(&function)
        || matches!(function, "random" | "randomblob")
}

/// Connects virtual tables. Their modules run statements then, which would otherwise count as those
/// of the first command after each start.
fn connect(db: &Connection, tables: &[impl AsRef<str>]) {
    for table in tables {
        // One that cannot connect fails alike for each command that uses it.
        let _ = db.prepare(&format!("SELECT 0 FROM {}", schema::quote(table.as_ref())));
    }
}

/// Compares as SQLite's date functions do: also a blob, and only up to a zero byte.
fn is(value: &ValueRef<'_>, word: &str) -> bool {
    let (ValueRef::Text(bytes) | ValueRef::Blob(bytes)) = value else { return false };
    bytes.split_at_checked(word.len()).is_some_and(|(start, rest)| {
        start.eq_ignore_ascii_case(word.as_bytes()) && rest.first().is_none_or(|byte| *byte == 0)
    })
}
