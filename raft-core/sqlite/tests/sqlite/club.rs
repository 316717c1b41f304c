//! A club in three releases, and a site that runs nodes on real sockets.

use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::time::Duration;

use raft_core::command::KeyedRequest;
use raft_core::membership::Member;
use raft_core::offline::restore::{Restore, restore};
use raft_core::{Context, Node, NodeBuilder, Position};
use raft_core_sqlite::{Error, SqliteMachine, SqliteNode, Store};
use rusqlite::Transaction;
use serde::{Deserialize, Serialize};
use telegraph_test_support::{PATIENCE, free_address, until};
use tempfile::TempDir;

use crate::script::query;

pub(crate) const MIGRATIONS: [&str; 3] = [
    "CREATE TABLE members (id INTEGER PRIMARY KEY, name UNIQUE)",
    "ALTER TABLE members ADD token",
    "CREATE UNIQUE INDEX one_initial ON members (substr(name, 1, 1))",
];

/// A timeout for calls that cannot succeed.
pub(crate) const BRIEF: Duration = Duration::from_millis(200);

/// The release with so many migrations.
pub(crate) struct Club<const RELEASE: usize>;

#[derive(Serialize, Deserialize)]
pub(crate) enum Command {
    Join(String),
    GiveTokens,
    Leave(String),
}

impl<const RELEASE: usize> SqliteMachine for Club<RELEASE> {
    type Command = Command;
    type Reply = usize;

    const MIGRATIONS: &[&str] = MIGRATIONS.split_at(RELEASE).0;

    fn apply(db: &Transaction, command: Command, _: &Context) -> rusqlite::Result<usize> {
        match command {
            Command::Join(name) => db.execute("INSERT INTO members (name) VALUES (?)", [name]),
            Command::GiveTokens => db.execute("UPDATE members SET token = randomblob(16)", []),
            Command::Leave(name) => db.execute("DELETE FROM members WHERE name = ?", [name]),
        }
    }

    fn version_of(command: &Command) -> u32 {
        if let Command::GiveTokens = command { 2 } else { 1 }
    }
}

pub(crate) struct Site {
    directory: TempDir,
    pub(crate) addresses: Vec<SocketAddr>,
}

impl Site {
    pub(crate) fn of(size: usize) -> Site {
        let addresses = (0..size).map(|_| free_address()).collect();
        Site { directory: tempfile::tempdir().unwrap(), addresses }
    }

    pub(crate) fn path(&self, name: &str) -> PathBuf {
        self.directory.path().join(name)
    }

    fn members(&self) -> Vec<Member> {
        (1..).zip(&self.addresses).map(|(id, it)| Member::new(id, it.to_string())).collect()
    }

    pub(crate) fn builder(&self, id: u64) -> NodeBuilder {
        Node::builder(id)
            .members(self.members())
            .data_dir(self.path(&format!("raft{id}")))
            .allow_plaintext()
            .configure(|config| config.listen = self.addresses[id as usize - 1])
    }

    pub(crate) async fn start<M: SqliteMachine>(&self, id: u64) -> SqliteNode<M> {
        let path = self.path(&format!("{id}.db"));
        let node = Store::<M>::start(self.builder(id), path).await.unwrap();
        // This waits for the other members.
        let forming = node.node().clone();
        tokio::spawn(async move { forming.bootstrap().await });
        node
    }

    /// Starts the only member, and waits until it has its tables.
    pub(crate) async fn start_alone<M: SqliteMachine>(&self) -> SqliteNode<M> {
        let node = self.start::<M>(1).await;
        until("it is ready", async || node.readiness().is_ok()).await;
        node
    }

    pub(crate) fn import<M: SqliteMachine>(&self, source: &Path, migrations: u32) {
        Store::<M>::import(source, migrations, self.path("backup")).unwrap();
        let (data_dir, members) = (self.path("raft1"), self.members());
        restore(&self.path("backup"), &Restore { data_dir, node_id: 1, members, attempt: 0 })
            .unwrap();
    }
}

/// Has a key, so that an election changes no outcome.
pub(crate) async fn join<M>(node: &SqliteNode<M>, key: &str, name: &str) -> Result<Position, Error>
where
    M: SqliteMachine<Command = Command>,
{
    let request = KeyedRequest::new(key, name);
    Ok(node.propose_request(request, Command::Join(name.into()), PATIENCE).await?.position)
}

pub(crate) async fn ask<M: SqliteMachine>(node: &SqliteNode<M>, sql: &'static str) -> String {
    node.read(PATIENCE, move |db| query(db, sql)).await.unwrap().value
}
