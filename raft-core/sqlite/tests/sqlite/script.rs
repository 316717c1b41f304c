//! A service that runs any SQL, and a member of it that the test drives in place of the engine.

use std::path::{Path, PathBuf};

use raft_core::command::{TypedReply, codec};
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

pub(crate) struct Script;

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) enum Command {
    /// Runs statements, and replies with the rows if it is a query.
    Sql(String),
    /// Runs each of the statements, and ignores their errors.
    Careless(Vec<String>),
    /// Runs statements, and then fails with a code.
    Fail(String, i32),
}

/// A copy of the crate's own type, which pins its layout in the log.
#[derive(Clone, Debug, Serialize)]
pub(crate) enum Step {
    Command(Command),
    Seeded([u8; 32], Command),
    Migration { number: u32, is_last: bool, seed: [u8; 32], sql: String },
}

pub(crate) type Outcome = Result<String, Rejected>;

impl SqliteMachine for Script {
    type Command = Command;
    type Reply = String;

    const MIGRATIONS: &[&str] = &[""; 40];

    fn apply(db: &Transaction, command: Command, _: &Context) -> rusqlite::Result<String> {
        match command {
            Command::Sql(sql) if sql.starts_with("SELECT") => query(db, &sql),
            Command::Sql(sql) => db.execute_batch(&sql).map(|()| String::new()),
            Command::Careless(all) => Ok(format!(
                "{:?}",
                Vec::from_iter(all.iter().map(|it| db.execute_batch(it).is_ok()))
            )),
            Command::Fail(sql, code) => {
                db.execute_batch(&sql)?;
                Err(rusqlite::Error::SqliteFailure(ffi::Error::new(code), None))
            }
        }
    }

    fn connect(db: &mut Connection) -> rusqlite::Result<()> {
        let flags = FunctionFlags::SQLITE_UTF8 | FunctionFlags::SQLITE_DETERMINISTIC;
        db.create_scalar_function("twice", 1, flags, |call| Ok(call.get::<i64>(0)?.wrapping_mul(2)))
    }
}

/// Returns the rows as `1|a,2|b`.
pub(crate) fn query(db: &Connection, sql: &str) -> rusqlite::Result<String> {
    let show = |value: ValueRef| match value {
        ValueRef::Null => "NULL".to_owned(),
        ValueRef::Integer(number) => number.to_string(),
        ValueRef::Real(number) => format!("{number:?}"),
        ValueRef::Text(bytes) => bytes.escape_ascii().to_string(),
        ValueRef::Blob(bytes) => format!("x{}", hex::encode(bytes)),
    };
    let mut statement = db.prepare_cached(sql)?;
    let rows = statement.query_map([], |row| {
        Ok(Vec::from_iter((0..).map_while(|nth: usize| row.get_ref(nth).ok()).map(show)).join("|"))
    })?;
    Ok(rows.collect::<Result<Vec<_>, _>>()?.join(","))
}

pub(crate) fn sql(text: &str) -> Step {
    Step::Command(Command::Sql(text.into()))
}

pub(crate) fn careless(all: &[&str]) -> Step {
    Step::Command(Command::Careless(all.iter().map(|it| it.to_string()).collect()))
}

pub(crate) fn migration(number: u32, sql: &str) -> Step {
    Step::Migration { number, is_last: true, seed: [7; 32], sql: sql.into() }
}

impl Step {
    pub(crate) fn encode(&self) -> raft_core::Command {
        let version = if let Step::Migration { number, .. } = self { *number } else { 1 };
        raft_core::Command::new(codec::encode(self).unwrap()).with_version(version)
    }
}

pub(crate) struct Member<M = Script> {
    pub(crate) store: Store<M>,
    pub(crate) path: PathBuf,
    /// Index of the last entry.
    pub(crate) index: u64,
    directory: TempDir,
}

impl Member {
    pub(crate) fn with(schema: &str) -> Member {
        let mut member = Member::new();
        assert_eq!(member.step(migration(1, schema)), Err(Rejected::Migrated));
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
        Member { store: Store::open(&path).unwrap(), path, index: 0, directory }
    }

    pub(crate) fn beside(&self, name: &str) -> PathBuf {
        self.directory.path().join(name)
    }

    pub(crate) fn try_batch(&mut self, steps: &[Step]) -> Result<Vec<Outcome>, MachineError> {
        let entry = |(step, index): (&Step, u64)| {
            let raft_core::Command { payload, version, .. } = step.encode();
            Entry::new(Position { term: 1, index }, EPOCH_MS + index * 86_400_000, version, payload)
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
        let Member { store, path, index, directory } = self;
        drop(store);
        Member { store: Store::open(&path).unwrap(), path, index, directory }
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
