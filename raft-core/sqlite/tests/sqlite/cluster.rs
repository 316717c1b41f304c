//! Nodes on real sockets: readiness, reads, rejections and upgrades.

use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::time::Duration;

use raft_core::command::{KeyedRequest, codec};
use raft_core::error::{CommandError, ProposeError, StartError};
use raft_core::membership::Member;
use raft_core::offline::restore::{Restore, restore};
use raft_core::{Context, Node, NodeBuilder, Position, ReadLevel, Tls};
use raft_core_client::discovery::Discovery;
use raft_core_client::{Client, ClientConfig};
use raft_core_host::embedded::{Operator, Settings};
use raft_core_sqlite::{Error, Input, Rejected, SqliteMachine, SqliteNode, Store};
use rusqlite::{Connection, Transaction, ffi};
use serde::{Deserialize, Serialize};
use telegraph_test_support::{PATIENCE, free_address, retry, until};
use tempfile::TempDir;

use crate::outside::set_back;
use crate::script::{assert_fails, migration, query};

const MIGRATIONS: [&str; 3] = [
    "CREATE TABLE members (id INTEGER PRIMARY KEY, name UNIQUE)",
    "ALTER TABLE members ADD token",
    "CREATE UNIQUE INDEX one_initial ON members (substr(name, 1, 1))",
];

/// A timeout for calls that cannot succeed.
const BRIEF: Duration = Duration::from_millis(200);

/// The release with so many migrations.
struct Club<const RELEASE: usize>;

#[derive(Serialize, Deserialize)]
enum Command {
    Join(String),
    GiveTokens,
}

impl<const RELEASE: usize> SqliteMachine for Club<RELEASE> {
    type Command = Command;
    type Reply = usize;

    const MIGRATIONS: &[&str] = MIGRATIONS.split_at(RELEASE).0;

    fn apply(db: &Transaction, command: Command, _: &Context) -> rusqlite::Result<usize> {
        match command {
            Command::Join(name) => db.execute("INSERT INTO members (name) VALUES (?)", [name]),
            Command::GiveTokens => db.execute("UPDATE members SET token = randomblob(16)", []),
        }
    }

    fn version_of(command: &Command) -> u32 {
        if let Command::Join(_) = command { 1 } else { 2 }
    }
}

struct Site {
    directory: TempDir,
    addresses: Vec<SocketAddr>,
}

impl Site {
    fn of(size: usize) -> Site {
        let addresses = (0..size).map(|_| free_address()).collect();
        Site { directory: tempfile::tempdir().unwrap(), addresses }
    }

    fn path(&self, name: &str) -> PathBuf {
        self.directory.path().join(name)
    }

    fn members(&self) -> Vec<Member> {
        (1..).zip(&self.addresses).map(|(id, it)| Member::new(id, it.to_string())).collect()
    }

    fn builder(&self, id: u64) -> NodeBuilder {
        Node::builder(id)
            .members(self.members())
            .data_dir(self.path(&format!("raft{id}")))
            .allow_plaintext()
            .configure(|config| config.listen = self.addresses[id as usize - 1])
    }

    async fn start<M: SqliteMachine>(&self, id: u64) -> SqliteNode<M> {
        let path = self.path(&format!("{id}.db"));
        let node = Store::<M>::start(self.builder(id), path).await.unwrap();
        // This waits for the other members.
        let forming = node.node().clone();
        tokio::spawn(async move { forming.bootstrap().await });
        node
    }

    fn import<M: SqliteMachine>(&self, source: &Path, migrations: u32) {
        Store::<M>::import(source, migrations, self.path("backup")).unwrap();
        let (data_dir, members) = (self.path("raft1"), self.members());
        restore(&self.path("backup"), &Restore { data_dir, node_id: 1, members, attempt: 0 })
            .unwrap();
    }
}

/// Has a key, so that an election changes no outcome.
async fn join<M>(node: &SqliteNode<M>, key: &str, name: &str) -> Result<Position, Error>
where
    M: SqliteMachine<Command = Command>,
{
    let request = KeyedRequest::new(key, name);
    Ok(node.propose_request(request, Command::Join(name.into()), PATIENCE).await?.position)
}

async fn ask<M: SqliteMachine>(node: &SqliteNode<M>, sql: &'static str) -> String {
    node.read(PATIENCE, move |db| query(db, sql)).await.unwrap().value
}

#[tokio::test(flavor = "multi_thread")]
async fn a_retry_may_have_another_seed_but_not_another_command() {
    let site = Site::of(1);
    let node = site.start::<Club<1>>(1).await;
    until("it is ready", async || node.readiness().is_ok()).await;
    let join = async |name: &str| {
        node.propose_once("key", &Input::seeded(Command::Join(name.into())), PATIENCE).await
    };

    let first = join("amy").await.unwrap();
    assert_eq!(join("amy").await.unwrap().position, first.position);
    assert!(matches!(
        join("may").await,
        Err(CommandError::Propose(ProposeError::KeyReused { .. }))
    ));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_clients_certificate_proposes_commands_but_no_migration() {
    let site = Site::of(1);
    let certs = site.path("certs");
    let directory = format!("--dir={}", certs.display());
    for words in [vec!["certs", "init"], vec!["certs", "client", "till"]] {
        let line = words.into_iter().chain([directory.as_str()]);
        let ended = Box::pin(Operator::new("club").run_with(&Settings::default(), line)).await;
        assert_eq!(ended, ExitCode::SUCCESS);
    }
    let tls = |name: &str| {
        let file = |extension: &str| certs.join(name).with_extension(extension);
        Tls::from_files(certs.join("ca.pem"), file("pem"), file("key"), "club").unwrap()
    };

    let builder = site.builder(1).tls(tls("node"));
    let node = Store::<Club<1>>::start(builder, site.path("1.db")).await.unwrap();
    node.node().bootstrap().await.unwrap();
    until("it is ready", async || node.readiness().is_ok()).await;
    let discovery = Discovery::fixed([site.addresses[0].to_string()]);
    let config = ClientConfig { discovery, tls: Some(tls("client-till")), ..Default::default() };
    let client = Box::pin(Client::connect(config, PATIENCE)).await.unwrap();

    // The number of a variant can also be written with more bytes than it needs.
    let plain = migration(1, "DROP TABLE members").encode();
    let padded = raft_core::Command::new([&[0x82_u8, 0][..], &plain.payload[1..]].concat());
    for command in [plain, padded] {
        assert_fails(client.propose(command, PATIENCE).await, "only members may");
    }

    let ada = codec::encode(&Input::<Command>::from(Command::Join("ada".into()))).unwrap();
    client.propose_once("ada", raft_core::Command::new(ada), PATIENCE).await.unwrap();
    assert_eq!(ask(&node, "SELECT name FROM members").await, "ada");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_new_service_is_ready_with_its_tables_and_reads_at_each_level() {
    let site = Site::of(1);
    let node = site.start::<Club<3>>(1).await;
    until("it is ready", async || node.readiness().is_ok()).await;
    assert_eq!(node.migrations(), 3);

    let position = join(&node, "1", "ada").await.unwrap();
    let stale = ReadLevel::Stale { max_age: Duration::from_secs(1) };
    let local = ReadLevel::AtLeast(Position::default());
    for level in [ReadLevel::Linearizable, ReadLevel::AtLeast(position), stale, local] {
        let read = node.read_at(level, PATIENCE, |db| query(db, "SELECT name FROM members"));
        let answer = read.await.unwrap();
        assert!(answer.value == "ada" && answer.position >= position);
    }
    assert_fails(node.read(PATIENCE, |db| db.execute("DROP TABLE members", [])).await, "readonly");

    let reads =
        Vec::from_iter((0..40).map(|_| node.clone()).map(|node| {
            tokio::spawn(async move { ask(&node, "SELECT count(*) FROM members").await })
        }));
    for read in reads {
        assert_eq!(read.await.unwrap(), "1");
    }

    let unseeded = node.propose(Command::GiveTokens, PATIENCE).await;
    assert!(matches!(unseeded, Err(Error::Rejected { reason: Rejected::Unseeded, .. })));
    assert_eq!(node.propose(Input::seeded(Command::GiveTokens), PATIENCE).await.unwrap().value, 1);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_migration_waits_for_the_last_voter_and_old_commands_go_on() {
    let site = Site::of(3);
    let mut old = Vec::new();
    for id in 1..=3 {
        old.push(site.start::<Club<1>>(id).await);
    }
    join(&old[0], "0", "first").await.unwrap();
    for (nth, node) in old.iter().enumerate() {
        let error = join(node, &format!("again at {nth}"), "first").await.unwrap_err();
        let Error::Rejected { reason, .. } = error else { panic!("{error}") };
        assert_eq!(reason, Rejected::Sqlite(ffi::SQLITE_CONSTRAINT_UNIQUE));
    }

    let mut new = Vec::<SqliteNode<Club<2>>>::new();
    for (id, node) in (1..).zip(old) {
        for upgraded in &new {
            assert_fails(upgraded.propose(Command::GiveTokens, BRIEF).await, "migration 2");
            assert_eq!(upgraded.migrations(), 1);
        }
        node.node().shutdown().await.unwrap();
        let node = site.start::<Club<2>>(id).await;
        until("it is ready", async || node.readiness().is_ok()).await;
        join(&node, &id.to_string(), &format!("at {id}")).await.unwrap();
        new.push(node);
    }

    let give = || new[0].propose(Input::seeded(Command::GiveTokens), PATIENCE);
    assert_eq!(retry(&[], give).await.unwrap().value, 4);
    let tokens = ask(&new[0], "SELECT token FROM members ORDER BY id").await;
    for node in &new {
        assert_eq!(ask(node, "SELECT token FROM members ORDER BY id").await, tokens);
        assert_eq!(ask(node, "SELECT count(DISTINCT token) FROM members").await, "4");
    }

    new[0].node().shutdown().await.unwrap();
    assert_fails(
        Store::<Club<1>>::start(site.builder(1), site.path("1.db")).await,
        "newer program",
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn an_import_is_not_ready_before_the_migrations_that_it_lacks() {
    let site = Site::of(1);
    let source = site.path("source.db");
    let rows = "INSERT INTO members (name) VALUES ('ada'), ('alan')";
    Connection::open(&source).unwrap().execute_batch(&[MIGRATIONS[0], rows].join(";")).unwrap();
    site.import::<Club<3>>(&source, 1);
    let on_source = Store::<Club<3>>::start(site.builder(1), &source).await;
    assert!(matches!(on_source, Err(StartError::ForeignStore(_))));

    // The two names have one initial, so the last migration fails.
    let node = site.start::<Club<3>>(1).await;
    let why = "migration 3 has failed: UNIQUE constraint failed: index 'one_initial'";
    until("it says why", async || node.readiness().is_err_and(|it| it.contains(why))).await;
    assert_eq!(node.migrations(), 2);
    assert_fails(
        node.read_at(ReadLevel::AtLeast(Position::default()), BRIEF, |_| Ok(())).await,
        why,
    );
    node.node().shutdown().await.unwrap();

    // The replay of a corrected build runs the logged SQL, which fails again, and then its own.
    for name in ["1.db", "1.db-wal", "1.db-shm"] {
        let _ = std::fs::remove_file(site.path(name));
    }
    let node = site.start::<Corrected>(1).await;
    assert_eq!(ask(&node, "SELECT name, token FROM members ORDER BY id").await, "ada|NULL,alan|3");
    assert_fails(join(&node, "1", "ada").await, "UNIQUE constraint failed: members.name");
}

struct Corrected;

impl SqliteMachine for Corrected {
    type Command = Command;
    type Reply = usize;

    const MIGRATIONS: &[&str] = &["", "", "UPDATE members SET token = 3 WHERE id = 2"];

    fn apply(db: &Transaction, command: Command, at: &Context) -> rusqlite::Result<usize> {
        Club::<3>::apply(db, command, at)
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_file_that_was_set_back_answers_no_read() {
    let site = Site::of(1);
    let node = site.start::<Club<1>>(1).await;
    join(&node, "1", "ada").await.unwrap();
    let (other, copy) = (Connection::open(site.path("1.db")).unwrap(), site.path("copy.db"));
    other.execute("VACUUM INTO ?", [copy.to_str()]).unwrap();
    join(&node, "2", "bob").await.unwrap();

    set_back(&other, &copy);
    assert_fails(node.read(PATIENCE, |_| Ok(())).await, "restart the node");
    node.node().halt().await;
    drop((node, other));

    for name in ["1.db-wal", "1.db-shm"] {
        let _ = std::fs::remove_file(site.path(name));
    }
    std::fs::rename(copy, site.path("1.db")).unwrap();
    let node = site.start::<Club<1>>(1).await;
    assert_eq!(ask(&node, "SELECT name FROM members ORDER BY id").await, "ada,bob");
}

/// Has a mistake in its SQL, so that it rejects what the first release has acknowledged.
struct Mistaken;

impl SqliteMachine for Mistaken {
    type Command = Command;
    type Reply = usize;

    const MIGRATIONS: &[&str] = Club::<1>::MIGRATIONS;

    fn apply(db: &Transaction, _: Command, _: &Context) -> rusqlite::Result<usize> {
        db.execute("INSERT INTO member DEFAULT VALUES", [])
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_build_that_replays_a_command_differently_is_refused() {
    let site = Site::of(1);
    let node = site.start::<Club<1>>(1).await;
    join(&node, "1", "ada").await.unwrap();
    node.node().shutdown().await.unwrap();
    std::fs::remove_file(site.path("1.db")).unwrap();

    for _ in 0..2 {
        let started = Store::<Mistaken>::start(site.builder(1), site.path("1.db")).await;
        assert!(matches!(started, Err(StartError::ChangedReply(_))), "{started:?}");
    }
    assert_eq!(ask(&site.start::<Club<1>>(1).await, "SELECT name FROM members").await, "ada");
}
