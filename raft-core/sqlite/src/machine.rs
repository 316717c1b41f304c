//! The trait that a service implements, and the entries of its log.

use std::fmt;
use std::sync::LazyLock;

use raft_core::Context;
use rusqlite::{Connection, Transaction};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

/// Whether SQLite takes UTC for the local time, both in summer and in winter.
pub(crate) static ZONE_IS_UTC: LazyLock<bool> = LazyLock::new(|| {
    let is_utc = "SELECT min(datetime('now', column1, 'localtime') = datetime('now', column1))
        FROM (VALUES ('+0 months'), ('+4 months'), ('+8 months'))";
    let db = Connection::open_in_memory();
    db.and_then(|db| db.query_row(is_utc, [], |row| row.get(0))).unwrap_or(false)
});

/// A service whose state is an SQLite database.
pub trait SqliteMachine: 'static {
    /// Command that callers propose. Make it an enum, because a later release can only append
    /// variants.
    type Command: Serialize + DeserializeOwned + Send + Sync + 'static;

    /// Reply that the proposer of a command receives. The same holds for it.
    type Reply: Serialize + DeserializeOwned + Send + Sync + 'static;

    /// The SQL of the [migrations](crate#migrations), numbered from 1. There is at least one, and a
    /// release only appends to them. Their count is the version of the build.
    const MIGRATIONS: &'static [&'static str];

    /// Digests of refused edits of the types to override, as
    /// [`StateMachine::ACCEPTED_CHANGES`](raft_core::StateMachine::ACCEPTED_CHANGES).
    const ACCEPTED_CHANGES: &'static [&'static str] = &[];

    /// Declares intended edits of migrations that have been applied. A node refuses a build with
    /// any other edit, and its error has the text to add here.
    const EDITED_MIGRATIONS: &'static [&'static str] = &[];

    /// Promises that every member runs in the time zone UTC, so that `'localtime'` and `'utc'` may
    /// be used. A member in another zone does not start.
    const RUNS_IN_UTC: bool = false;

    /// Applies a command. An error undoes it, and becomes a [rejection](crate::Rejected). One of
    /// the disk stops the node instead, so **return every error that you do not expect**.
    fn apply(
        db: &Transaction<'_>,
        command: Self::Command,
        context: &Context,
    ) -> rusqlite::Result<Self::Reply>;

    /// Returns the number of the migration that a command needs, which `apply` finds in
    /// [`Context::version`]. The default is the last one, so that an upgraded member takes no
    /// commands until all voters are upgraded.
    fn version_of(_command: &Self::Command) -> u32 {
        Self::MIGRATIONS.len() as u32
    }

    /// Returns whether a command only deletes data. Such a command is still accepted while a disk
    /// is low, as with [`StateMachine::frees_space`](raft_core::StateMachine::frees_space).
    fn frees_space(_command: &Self::Command) -> bool {
        false
    }

    /// Prepares each connection that this crate opens: add your functions, collations and modules
    /// here. They must give the same results on every member, so a write may call a function only
    /// if it has the flag `SQLITE_DETERMINISTIC`. Foreign keys are already on. Do not change the
    /// database, and create no temporary object. The crate keeps its own `busy_timeout`,
    /// `synchronous` and checkpoints.
    fn connect(_db: &mut Connection) -> rusqlite::Result<()> {
        Ok(())
    }
}

/// What a build says about its database, apart from its commands.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Definition {
    pub(crate) migrations: &'static [&'static str],
    pub(crate) edited_migrations: &'static [&'static str],
    pub(crate) connect: fn(&mut Connection) -> rusqlite::Result<()>,
    /// Whether the commands carry their SQL, and so are held to the limits of `limits.rs`.
    pub(crate) is_limited: bool,
    /// Whether a typed service promises to run in UTC.
    pub(crate) runs_in_utc: bool,
}

impl Definition {
    pub(crate) fn of<M: SqliteMachine>() -> Definition {
        const { assert!(!M::MIGRATIONS.is_empty(), "a service needs at least one migration") };
        Definition {
            migrations: M::MIGRATIONS,
            edited_migrations: M::EDITED_MIGRATIONS,
            connect: M::connect,
            is_limited: false,
            runs_in_utc: M::RUNS_IN_UTC,
        }
    }

    /// Returns whether what this member proposes may use `'localtime'` and `'utc'`.
    pub(crate) fn is_utc(&self) -> bool {
        if self.is_limited { *ZONE_IS_UTC } else { self.runs_in_utc }
    }

    /// Returns the number of the last migration, which is the version of the build.
    pub(crate) fn version(&self) -> u32 {
        self.migrations.len() as u32
    }
}

pub(crate) type Seed = [u8; 32];

/// What is proposed for a command `C`. Create it with `into`, or with [`seeded`](Input::seeded).
#[derive(Clone, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Input<C>(pub(crate) Kind<C>);

// Logs and backups contain this layout, so only append variants. `propose_once` finds the seed by
// their names.
#[derive(Clone, Serialize, Deserialize)]
pub(crate) enum Kind<C> {
    Command(C),
    Seeded(Seed, C),
    /// Only 0.1.4 proposes this, and it keeps the rules of that release.
    Migration(Migration),
    /// A migration by the rules of `script.rs`.
    Script(Migration),
}

/// It carries its SQL, so that all members and all replays run the same, whatever their builds.
#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct Migration {
    pub(crate) number: u32,
    /// Whether the proposer knows no later one.
    pub(crate) is_last: bool,
    pub(crate) seed: Seed,
    pub(crate) sql: String,
}

impl Migration {
    /// Returns the migration that follows `done` of a build's migrations.
    pub(crate) fn after(done: u32, all: &[&str], seed: Seed) -> Option<Migration> {
        let sql = (*all.get(done as usize)?).to_owned();
        let number = done + 1;
        Some(Migration { number, is_last: number as usize == all.len(), seed, sql })
    }
}

impl<C> Input<C> {
    /// Adds 32 random bytes, so that the command may call `random` and `randomblob`, also in
    /// defaults and triggers. Their values are the same on every member. They are fit for tokens,
    /// except against someone who can read the log or a backup.
    ///
    /// # Panics
    /// If the operating system gives no random bytes.
    pub fn seeded(command: C) -> Input<C> {
        Input(Kind::Seeded(new_seed(), command))
    }

    /// Returns the command, or `None` for a migration, which a subscription also delivers.
    pub fn command(&self) -> Option<&C> {
        match &self.0 {
            Kind::Command(command) | Kind::Seeded(_, command) => Some(command),
            Kind::Migration(_) | Kind::Script(_) => None,
        }
    }
}

impl<C> From<C> for Input<C> {
    fn from(command: C) -> Input<C> {
        Input(Kind::Command(command))
    }
}

/// Leaves out the seed, which is a secret.
impl<C: fmt::Debug> fmt::Debug for Input<C> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Input").field(&self.command()).finish()
    }
}

pub(crate) fn new_seed() -> Seed {
    let mut seed = Seed::default();
    getrandom::fill(&mut seed).expect("the operating system gives random bytes");
    seed
}
