//! A program's description of its database, from which the members start.

use std::net::{Ipv4Addr, TcpListener};
use std::path::Path;
use std::time::Duration;

use raft_core::error::{MachineError, StartError};
use raft_core::offline::backup::BackupSummary;
use raft_core::{Config, Node, NodeBuilder};
use raft_core_base::disk::threads;
use rusqlite::Connection;
use tokio::sync::oneshot;

use crate::additive;
use crate::database::handle::Database;
use crate::database::machine::Statements;
use crate::database::member::Member;
use crate::database::writes::apply_entry;
use crate::error::Error;
use crate::file::File;
use crate::machine::Definition;
use crate::plain::{self, Claim};
use crate::store::Store;

/// Time for the migrations of a temporary database.
const MIGRATION_WAIT: Duration = Duration::from_secs(60);

/// A program that keeps its data in a replicated [`Database`].
#[derive(Clone, Copy, Debug)]
#[must_use]
pub struct Service {
    #[cfg_attr(not(feature = "operator"), allow(dead_code, reason = "only operators see it"))]
    pub(crate) name: &'static str,
    /// The words that precede an operator's command.
    #[cfg_attr(not(feature = "operator"), allow(dead_code, reason = "only operators see it"))]
    pub(crate) command: &'static str,
    pub(crate) definition: Definition,
    configure: fn(&mut Config),
    harmless_migrations: &'static [u32],
}

impl Service {
    /// Takes the name of the program, and the SQL of its [migrations](crate#migrations). The name
    /// has lower-case letters, digits and dashes. It prefixes the environment variables and the
    /// backups, and the certificates contain it, so do not change it in a later release.
    ///
    /// # Panics
    /// If there is no migration.
    pub const fn new(name: &'static str, migrations: &'static [&'static str]) -> Service {
        assert!(!migrations.is_empty(), "a service needs at least one migration");
        let definition = Definition {
            migrations,
            edited_migrations: &[],
            connect: |_| Ok(()),
            is_limited: true,
            runs_in_utc: false,
        };
        Service { name, command: name, definition, configure: |_| {}, harmless_migrations: &[] }
    }

    /// Sets the words that precede an operator's command, such as `notes cluster`, for the advice
    /// in messages. The default is the program's name.
    pub const fn invoked_as(mut self, command: &'static str) -> Service {
        self.command = command;
        self
    }

    /// Prepares each connection, as [`SqliteMachine::connect`](crate::SqliteMachine::connect) does.
    ///
    /// Roll out a new function or collation before any write uses it. A member that lacks it stops
    /// at that write, until it is started with the new build.
    pub const fn connect(
        mut self,
        connect: fn(&mut Connection) -> rusqlite::Result<()>,
    ) -> Service {
        self.definition.connect = connect;
        self
    }

    /// Changes settings that have no flag, such as `max_entry_bytes`, however a node is started.
    pub const fn configure(mut self, configure: fn(&mut Config)) -> Service {
        self.configure = configure;
        self
    }

    /// Declares intended edits of migrations that have been applied. A node refuses a build with
    /// any other edit, and its error has the text to add here.
    pub const fn edited_migrations(mut self, edits: &'static [&'static str]) -> Service {
        self.definition.edited_migrations = edits;
        self
    }

    /// Names the migrations, counted from 1, before which this build's calls are right too. During
    /// a rollout, an upgraded member's calls wait for any other migration that does more than add.
    pub const fn harmless_migrations(mut self, numbers: &'static [u32]) -> Service {
        self.harmless_migrations = numbers;
        self
    }

    /// Starts a bare node on the database at `path`, like [`Store::start`]. Only members can call
    /// it, because a command can read and change every table.
    pub async fn start_node(
        self,
        builder: NodeBuilder,
        path: impl AsRef<Path>,
    ) -> Result<Database, StartError> {
        self.start_member(builder, path.as_ref()).await.map(Database::new)
    }

    /// Starts a cluster of one member in a temporary directory, for tests. It has had all
    /// migrations when this returns, and is deleted with its last handle. It has a thread of its
    /// own, so a test may block.
    pub async fn temporary(self) -> Result<Database, StartError> {
        let (started, starting) = oneshot::channel();
        let run = async move {
            let (last_handle, dropped) = oneshot::channel();
            let db = Box::pin(self.start_temporary(last_handle)).await;
            let progress = db.as_ref().ok().map(|db| db.member().node.progress.clone());
            drop(started.send(db));

            // The node needs its runtime until it has closed the store.
            let _ = dropped.await;
            if let Some(mut progress) = progress {
                while progress.changed().await.is_ok() {}
            }
        };

        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
        let runtime = runtime.map_err(MachineError::from)?;
        threads::spawn("raft-temporary", move || runtime.block_on(run))
            .map_err(MachineError::from)?;
        starting.await.map_err(MachineError::new)?
    }

    async fn start_temporary(
        self,
        last_handle: oneshot::Sender<()>,
    ) -> Result<Database, StartError> {
        let scratch = tempfile::tempdir().map_err(MachineError::from)?;
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).map_err(MachineError::from)?;
        let address = listener.local_addr().map_err(MachineError::from)?;
        let builder = Node::builder(1)
            .member(1, address.to_string())
            .listener(listener)
            .data_dir(scratch.path().join("raft"))
            .allow_plaintext()
            .configure(|config| config.disk_check = false);

        let mut member = self.start_member(builder, &scratch.path().join("db")).await?;
        member.temporary = Some((scratch, last_handle));
        let node = &member.node;
        node.node().internal().rehearse_migrations().await.map_err(StartError::Migration)?;
        node.node().bootstrap().await.map_err(MachineError::new)?;
        node.wait_for_tables(MIGRATION_WAIT).await.map_err(MachineError::new)?;
        Ok(Database::new(member))
    }

    /// Turns a plain database into a backup, as [`Store::import`] does. Blocks.
    pub fn import(
        self,
        database: impl AsRef<Path>,
        migrations: u32,
        backup: impl AsRef<Path>,
    ) -> Result<BackupSummary, Error> {
        let claim = Claim { number: migrations, is_trusted: false };
        Store::<Statements>::import_as(self.definition, database.as_ref(), claim, backup.as_ref())
    }

    /// Turns a plain database into a backup, as [`Store::import_trusting_number`] does. Blocks.
    pub fn import_trusting_number(
        self,
        database: impl AsRef<Path>,
        migrations: u32,
        backup: impl AsRef<Path>,
    ) -> Result<BackupSummary, Error> {
        let claim = Claim { number: migrations, is_trusted: true };
        Store::<Statements>::import_as(self.definition, database.as_ref(), claim, backup.as_ref())
    }

    /// Copies the database of a member to a plain one, as [`Store::export`] does. Blocks.
    pub fn export(self, database: impl AsRef<Path>, plain: impl AsRef<Path>) -> Result<u32, Error> {
        Ok(plain::export(self.definition, database.as_ref(), plain.as_ref())?.migrations)
    }

    async fn start_member(self, builder: NodeBuilder, path: &Path) -> Result<Member, StartError> {
        let file = File::new(path, self.definition).map_err(MachineError::new)?;
        let builder = builder.configure(self.configure).members_only(true);
        let node =
            Store::start_as(self.definition, apply_entry, builder, file.path.clone()).await?;
        let required =
            additive::last_required(self.definition.migrations, self.harmless_migrations);
        Ok(Member::new(node, file, required))
    }
}
