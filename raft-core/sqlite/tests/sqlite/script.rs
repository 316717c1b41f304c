//! A service that runs any SQL, and a member of it that the test drives in place of the engine.

use std::path::{Path, PathBuf};

use raft_core::command::{TypedReply, codec};
use raft_core::internal::{Circumstances, Level, circumstances, in_circumstances};
use raft_core::state_machine::{Entry, MachineError, OnDiskStateMachine as _};
use raft_core::{Context, Position};
use raft_core_sqlite::{Rejected, SqliteMachine, Store};
use rusqlite::functions::FunctionFlags;
use rusqlite::types::ValueRef;
use rusqlite::{Connection, Transaction, ffi};
use serde::{Deserialize, Serialize};
use tempfile::TempDir;

/// 2001-09-09 01:46:40.123. Each entry is a day later than the one before.
const EPOCH_MS: u64 = 1_000_000_000_123;

/// The bindings for the SQLite of a system lack the newer codes.
pub(crate) const LOCKED_VTAB: i32 = ffi::SQLITE_LOCKED | 2 << 8;

pub(crate) struct Script;

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) enum Command {
    /// Runs statements, and replies with the rows if it is a query.
    Sql(String),
    /// Runs each of the statements, and ignores their errors.
    Careless(Vec<String>),
    /// Runs statements, and then fails with a code.
    Fail(String, i32),
    /// Runs `body` for each row of a query that stays open, with the row's number in place of `$`.
    Each { query: String, body: String },
    /// The same, but with a savepoint for each row, which undoes a failure.
    TryEach { query: String, body: String },
}

/// A copy of the crate's own type, which pins its layout in the log.
#[derive(Clone, Debug, Serialize)]
pub(crate) enum Step {
    Command(Command),
    Seeded([u8; 32], Command),
    Migration { number: u32, is_last: bool, seed: [u8; 32], sql: String },
    Script { number: u32, is_last: bool, seed: [u8; 32], sql: String },
}

pub(crate) type Outcome = Result<String, Rejected>;

impl SqliteMachine for Script {
    type Command = Command;
    type Reply = String;

    const MIGRATIONS: &[&str] = &[""; 40];

    fn apply(db: &Transaction, command: Command, _: &Context) -> rusqlite::Result<String> {
        run(db, command)
    }

    fn connect(db: &mut Connection) -> rusqlite::Result<()> {
        let flags = FunctionFlags::SQLITE_UTF8 | FunctionFlags::SQLITE_DETERMINISTIC;
        db.create_scalar_function("twice", 1, flags, |call| Ok(call.get::<i64>(0)?.wrapping_mul(2)))
    }
}

/// Declares a service with the commands of [`Script`], its own migrations, and further items.
macro_rules! service {
    ($name:ident, $migrations:expr $(, $($items:tt)*)?) => {
        struct $name;

        impl raft_core_sqlite::SqliteMachine for $name {
            type Command = $crate::script::Command;
            type Reply = String;

            const MIGRATIONS: &[&str] = $migrations;

            fn apply(
                db: &rusqlite::Transaction,
                command: $crate::script::Command,
                _: &raft_core::Context,
            ) -> rusqlite::Result<String> {
                $crate::script::run(db, command)
            }

            $($($items)*)?
        }
    };
}

pub(crate) use service;

/// Runs a command on any connection.
pub(crate) fn run(db: &Connection, command: Command) -> rusqlite::Result<String> {
    match command {
        Command::Sql(sql) if sql.starts_with("SELECT") => query(db, &sql),
        Command::Sql(sql) => db.execute_batch(&sql).map(|()| String::new()),
        Command::Careless(all) => {
            Ok(format!("{:?}", Vec::from_iter(all.iter().map(|it| db.execute_batch(it).is_ok()))))
        }
        Command::Fail(sql, code) => {
            db.execute_batch(&sql)?;
            Err(rusqlite::Error::SqliteFailure(ffi::Error::new(code), None))
        }
        Command::Each { query, body } => {
            for_each_row(db, &query, &body, |sql| db.execute_batch(sql).map(|()| true))
        }
        Command::TryEach { query, body } => for_each_row(db, &query, &body, |sql| {
            db.execute_batch("SAVEPOINT one")?;
            let is_done = db.execute_batch(sql).is_ok();
            db.execute_batch(if is_done { "RELEASE one" } else { "ROLLBACK TO one; RELEASE one" })?;
            Ok(is_done)
        }),
    }
}

/// Returns the numbers for which `work` has succeeded, as `1,3`.
fn for_each_row(
    db: &Connection,
    query: &str,
    body: &str,
    work: impl Fn(&str) -> rusqlite::Result<bool>,
) -> rusqlite::Result<String> {
    let mut statement = db.prepare_cached(query)?;
    let mut rows = statement.query([])?;
    let mut done = Vec::new();
    while let Some(row) = rows.next()? {
        let number = row.get::<_, Option<i64>>(0)?.unwrap_or(0).to_string();
        if work(&body.replace('$', &number))? {
            done.push(number);
        }
    }
    Ok(done.join(","))
}

/// Returns the rows as `1|a,2|b`.
pub(crate) fn query(db: &Connection, sql: &str) -> rusqlite::Result<String> {
    let mut statement = db.prepare_cached(sql)?;
    let rows = statement
        .query_map([], |row| Ok(show_row((0..).map_while(|nth: usize| row.get_ref(nth).ok()))))?;
    Ok(rows.collect::<Result<Vec<_>, _>>()?.join(","))
}

pub(crate) fn show_row<'a>(values: impl Iterator<Item = ValueRef<'a>>) -> String {
    let show = |value: ValueRef| match value {
        ValueRef::Null => "NULL".to_owned(),
        ValueRef::Integer(number) => number.to_string(),
        ValueRef::Real(number) => format!("{number:?}"),
        ValueRef::Text(bytes) => bytes.escape_ascii().to_string(),
        ValueRef::Blob(bytes) => format!("x{}", hex::encode(bytes)),
    };
    Vec::from_iter(values.map(show)).join("|")
}

pub(crate) fn sql(text: &str) -> Step {
    Step::Command(Command::Sql(text.into()))
}

pub(crate) fn careless(all: &[&str]) -> Step {
    Step::Command(Command::Careless(all.iter().map(|it| it.to_string()).collect()))
}

pub(crate) fn each(query: &str, body: &str) -> Step {
    Step::Command(Command::Each { query: query.into(), body: body.into() })
}

pub(crate) fn try_each(query: &str, body: &str) -> Step {
    Step::Command(Command::TryEach { query: query.into(), body: body.into() })
}

pub(crate) fn migration(number: u32, sql: &str) -> Step {
    Step::Script { number, is_last: true, seed: [7; 32], sql: sql.into() }
}

/// Returns a migration as 0.1.4 has logged it.
pub(crate) fn old_migration(number: u32, sql: &str) -> Step {
    Step::Migration { number, is_last: true, seed: [7; 32], sql: sql.into() }
}

impl Step {
    pub(crate) fn encode(&self) -> raft_core::Command {
        let version = match self {
            Step::Migration { number, .. } | Step::Script { number, .. } => *number,
            Step::Command(_) | Step::Seeded(..) => 1,
        };
        raft_core::Command::new(codec::encode(self).unwrap()).with_version(version)
    }
}

/// Opens a member's file whatever its migrations were. A test makes those up, so their hashes are
/// kept under other numbers while the store compares them with those of the build.
pub(crate) fn reopen<M: SqliteMachine>(path: &Path) -> Store<M> {
    let with_hashes = |path: &Path| {
        let db = Connection::open(path).unwrap();
        db.execute_batch("PRAGMA synchronous = OFF").unwrap();
        let has_hashes = db.prepare("SELECT 0 FROM _raft_migrations").is_ok();
        has_hashes.then_some(db)
    };
    let Some(db) = path.exists().then_some(path).and_then(with_hashes) else {
        return Store::open(path).unwrap();
    };

    db.execute_batch("UPDATE _raft_migrations SET number = number + 1000").unwrap();
    let store = Store::open(path).unwrap();
    db.execute_batch("UPDATE _raft_migrations SET number = number - 1000").unwrap();
    store
}

pub(crate) struct Member<M = Script> {
    pub(crate) store: Store<M>,
    pub(crate) path: PathBuf,
    /// Index of the last entry.
    pub(crate) index: u64,
    /// The level of its entries.
    pub(crate) level: Level,
    directory: TempDir,
}

impl Member {
    pub(crate) fn with(schema: &str) -> Member {
        let mut member = Member::new();
        assert_eq!(member.step(migration(1, schema)), Err(Rejected::Migrated));
        member
    }

    /// Returns a member that has its schema from 0.1.4.
    pub(crate) fn with_old(schema: &str) -> Member {
        let mut member = Member::new();
        assert_eq!(member.step(old_migration(1, schema)), Err(Rejected::Migrated));
        member
    }

    pub(crate) fn new() -> Member {
        Member::within(&std::env::temp_dir())
    }
}

impl<M: SqliteMachine<Reply = String>> Member<M> {
    pub(crate) fn within(parent: &Path) -> Member<M> {
        let directory = tempfile::tempdir_in(parent).unwrap();
        let path = directory.path().join("node.db");
        Member {
            store: Store::open(&path).unwrap(),
            path,
            index: 0,
            level: Level::PRESENT,
            directory,
        }
    }

    pub(crate) fn beside(&self, name: &str) -> PathBuf {
        self.directory.path().join(name)
    }

    pub(crate) fn try_batch(&mut self, steps: &[Step]) -> Result<Vec<Outcome>, MachineError> {
        let entry = |(step, index): (&Step, u64)| {
            let raft_core::Command { payload, version, .. } = step.encode();
            let position = Position { term: 1, index };
            let entry = Entry::new(position, EPOCH_MS + index * 86_400_000, version, payload);
            let circumstances = Circumstances { level: self.level, ..circumstances(&entry) };
            in_circumstances(entry, circumstances)
        };
        let entries = Vec::from_iter(steps.iter().zip(self.index + 1..).map(entry));
        let index = self.index + entries.len() as u64;

        let calls = std::cell::Cell::new(0);
        let replies = self.store.apply(&entries, &|_| {
            calls.set(calls.get() + 1);
            vec![(b"index".to_vec(), Some(index.to_string().into()))]
        })?;
        assert_eq!(calls.get(), 1, "the engine stores the replies that it is shown");
        self.index = index;

        let outcomes = replies.iter().map(|reply| match TypedReply::decode(reply).unwrap() {
            TypedReply::Reply(outcome) => outcome,
            other => panic!("{other:?}"),
        });
        Ok(outcomes.collect())
    }

    #[track_caller]
    pub(crate) fn batch(&mut self, steps: &[Step]) -> Vec<Outcome> {
        self.try_batch(steps).unwrap()
    }

    #[track_caller]
    pub(crate) fn step(&mut self, step: Step) -> Outcome {
        self.batch(&[step]).remove(0)
    }

    #[track_caller]
    pub(crate) fn run(&mut self, text: &str) -> Outcome {
        self.step(sql(text))
    }

    #[track_caller]
    pub(crate) fn ask(&mut self, text: &str) -> String {
        self.run(text).unwrap()
    }

    pub(crate) fn image(&mut self) -> Vec<u8> {
        let mut image = Vec::new();
        self.store.snapshot().unwrap()(&mut image).unwrap();
        image
    }

    /// Takes the state of another member from its image.
    pub(crate) fn follow(&mut self, other: &mut Member<M>) {
        self.store.restore(&mut &other.image()[..], &[]).unwrap();
        self.index = other.index;
    }

    pub(crate) fn restart(self) -> Member<M> {
        let Member { store, path, index, level, directory } = self;
        drop(store);
        Member { store: reopen(&path), path, index, level, directory }
    }

    /// Opens the file as another program would.
    pub(crate) fn outside(&self) -> Connection {
        let mut db = Connection::open(&self.path).unwrap();
        M::connect(&mut db).unwrap();
        db
    }
}

#[track_caller]
pub(crate) fn assert_fails<T, E: std::fmt::Display>(result: Result<T, E>, words: &str) {
    let error = result.err().expect("it has succeeded").to_string();
    assert!(error.contains(words), "{error}");
}
