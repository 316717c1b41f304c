//! The one connection that changes a node's database.

use std::fs::OpenOptions;

use bytes::Bytes;
use raft_core::Context;
use raft_core::command::Protocol;
use raft_core::command::support::applied_in;
use raft_core::state_machine::{Entry, MachineError, RecordChanges, Records};
use rusqlite::TransactionBehavior::Immediate;
use rusqlite::{Connection, OpenFlags, Transaction};

use crate::batch::{Batch, Findings};
use crate::error::{Error, Rejected};
use crate::file::File;
use crate::guards::Guards;
use crate::image::{self, Image};
use crate::machine::{Input, SqliteMachine};
use crate::schema;
use crate::state::{self, State};
use crate::system;

/// Raft's log makes each write durable. A restore grows the WAL to the size of the database, and
/// the limit shrinks it again.
const SETTINGS: &str = "PRAGMA synchronous = NORMAL; PRAGMA journal_size_limit = 67108864";

/// For commands. Nothing is written before the commit, so `apply` never meets a full disk, whose
/// error it could ignore.
const IN_MEMORY: &str = "PRAGMA cache_spill = OFF; PRAGMA temp_store = MEMORY";

/// For migrations, which may change more than fits into memory. SQLite cannot change this within a
/// transaction, so it also holds for the commands in their batch.
const SPILLING: &str = "PRAGMA cache_spill = ON; PRAGMA temp_store = FILE";

pub(crate) struct Writer {
    pub(crate) db: Connection,
    guards: Guards,
    /// What the last transaction has left.
    pub(crate) state: State,
    /// SQLite's count of changes of the schema, when that was last found to be right.
    schema_version: i64,
    spills: bool,
}

impl Writer {
    /// Creates the database if it does not exist. Changes none that it refuses.
    pub(crate) fn open(file: &File) -> Result<Writer, Error> {
        // To open and close an existing file would release this process's locks on it.
        if !file.path.exists() {
            system::open_private(OpenOptions::new().create(true), &file.path).map_err(Error::io)?;
        }
        let mut db = file.open(OpenFlags::SQLITE_OPEN_READ_WRITE)?;
        let is_new = !state::exists(&db)?;
        if !is_new {
            state::check_format(&db)?;
        } else if !schema::objects(&db)?.is_empty() {
            return Err(Error::Unreplicated);
        }
        system::close_to_others(&file.path);

        // Without a WAL, snapshots and readers would block `apply`.
        if schema::texts(&db, "PRAGMA journal_mode = WAL", [])? != ["wal"] {
            return Err(Error::File("SQLite cannot use a WAL here; use a local disk".into()));
        }
        db.execute_batch(SETTINGS)?;
        db.execute_batch(IN_MEMORY)?;

        let first = db.transaction_with_behavior(Immediate)?;
        if is_new {
            state::create(&first)?;
        }
        state::check_schema(&first)?;
        let (state, schema_version) = (State::read(&first)?, schema_version(&first)?);
        first.commit()?;

        let guards = Guards::install(&mut db)?;
        Ok(Writer { db, guards, state, schema_version, spills: false })
    }

    pub(crate) fn apply<M, P>(
        &mut self,
        entries: &[Entry],
        records: RecordChanges<'_>,
    ) -> Result<(Vec<Bytes>, Findings), MachineError>
    where
        M: SqliteMachine,
        P: Protocol<Command = Input<M::Command>, Reply = Result<M::Reply, Rejected>>,
    {
        let may_migrate = entries.iter().any(|it| it.version > self.state.migrated.number);
        let mut findings = Findings::default();
        findings.spills = may_migrate;

        // This ends, because each entry causes at most two repetitions, and spilling one more.
        let (replies, state, schema_version) = 'attempt: loop {
            self.set_spilling(findings.spills).map_err(MachineError::new)?;
            let db = self.begin(may_migrate).map_err(MachineError::new)?;
            let migrated = self.state.migrated;
            let mut batch = Batch { db, guards: &self.guards, migrated, findings: &mut findings };
            let mut replies = Vec::with_capacity(entries.len());
            for entry in entries {
                let at = Context::new(entry.position, entry.time_unix_ms, entry.version);
                replies.push(entry.apply_typed::<P, _>(|input| batch.apply::<M>(input, &at))?);
                if batch.db.is_autocommit() {
                    continue 'attempt;
                }
            }

            let position = entries.last().map_or(self.state.position, |last| last.position);
            let state =
                State { commits: self.state.commits + 1, position, migrated: batch.migrated };
            let committed = commit(batch.db, &state, &records(&replies));
            break (replies, state, committed.map_err(MachineError::new)?);
        };

        (self.state, self.schema_version) = (state, schema_version);
        Ok((replies, findings))
    }

    /// Replaces all content and all records in one transaction.
    pub(crate) fn replace(
        &mut self,
        file: &File,
        image: Option<Image<'_>>,
        records: &Records,
    ) -> Result<(), Error> {
        let present = records.iter().filter_map(|(key, value)| Some((key.clone(), value.clone()?)));
        let state = State {
            commits: self.state.commits + 1,
            position: applied_in(&Vec::from_iter(present)),
            migrated: image.as_ref().map(|image| image.migrated).unwrap_or_default(),
        };

        // This connection has no guards, and spills.
        let mut loader = file.open(OpenFlags::SQLITE_OPEN_READ_WRITE)?;
        image::prepare_loading(&loader)?;
        let db = loader.transaction_with_behavior(Immediate)?;
        schema::clear(&db)?;
        image.map_or(Ok(()), |image| image.load(&db))?;
        schema::lock(&db)?;
        state::record_schema(&db)?;
        state::remove_records(&db)?;
        commit(db, &state, records)?;

        *self = Writer::open(file)?;
        Ok(())
    }

    fn set_spilling(&mut self, spills: bool) -> rusqlite::Result<()> {
        if spills != self.spills {
            self.db.execute_batch(if spills { SPILLING } else { IN_MEMORY })?;
            self.spills = spills;
        }
        Ok(())
    }

    /// Begins a transaction, unless another program has changed the database.
    fn begin(&self, may_migrate: bool) -> Result<Transaction<'_>, Error> {
        // SQLite waits for a lock only if a transaction takes it before its first read.
        let db = Transaction::new_unchecked(&self.db, Immediate)?;
        self.state.check(&db)?;
        if schema_version(&db)? != self.schema_version {
            state::check_schema(&db)?;
        }
        // An earlier attempt may have rolled a migration back.
        if may_migrate {
            self.guards.study(&db)?;
        }
        Ok(db)
    }
}

/// Returns the version of the committed schema.
fn commit(db: Transaction<'_>, state: &State, records: &Records) -> rusqlite::Result<i64> {
    state.write(&db, records)?;
    let version = schema_version(&db)?;
    db.commit().map(|()| version)
}

fn schema_version(db: &Connection) -> rusqlite::Result<i64> {
    schema::number(db, "PRAGMA schema_version")
}
