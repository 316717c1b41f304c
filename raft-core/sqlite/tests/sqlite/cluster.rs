//! Nodes on real sockets: readiness, reads, rejections and upgrades.

use std::path::Path;
use std::process::ExitCode;
use std::time::Duration;

use raft_core::command::codec;
use raft_core::error::{CommandError, ProposeError, ReadError, StartError};
use raft_core::{Context, Position, ReadLevel, Tls};
use raft_core_client::discovery::Discovery;
use raft_core_client::{Client, ClientConfig};
use raft_core_host::embedded::{Operator, Settings};
use raft_core_sqlite::{Error, Input, Rejected, SqliteMachine, SqliteNode, Store};
use rusqlite::{Connection, Transaction, ffi};
use telegraph_test_support::{PATIENCE, retry, until};

use crate::club::{BRIEF, Club, Command, Site, ask, join};
use crate::outside::set_back;
use crate::script::{assert_fails, migration, old_migration, query};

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

/// Creates the certificates `node` and `client-till`.
pub(crate) async fn issue_certificates(certs: &Path) {
    let directory = format!("--dir={}", certs.display());
    for words in [vec!["certs", "init"], vec!["certs", "client", "till"]] {
        let line = words.into_iter().chain([directory.as_str()]);
        let ended = Box::pin(Operator::new("club").run_with(&Settings::default(), line)).await;
        assert_eq!(ended, ExitCode::SUCCESS);
    }
}

pub(crate) fn tls(certs: &Path, name: &str) -> Tls {
    let file = |extension: &str| certs.join(name).with_extension(extension);
    Tls::from_files(certs.join("ca.pem"), file("pem"), file("key"), "club").unwrap()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_clients_certificate_proposes_commands_but_no_migration() {
    let site = Site::of(1);
    let certs = site.path("certs");
    issue_certificates(&certs).await;

    let builder = site.builder(1).tls(tls(&certs, "node"));
    let node = Store::<Club<1>>::start(builder, site.path("1.db")).await.unwrap();
    node.node().bootstrap().await.unwrap();
    until("it is ready", async || node.readiness().is_ok()).await;
    let discovery = Discovery::fixed([site.addresses[0].to_string()]);
    let tls = Some(tls(&certs, "client-till"));
    let config = ClientConfig { discovery, tls, ..Default::default() };
    let client = Box::pin(Client::connect(config, PATIENCE)).await.unwrap();

    // The number of a variant can also be written with more bytes than it needs.
    for kind in [migration, old_migration] {
        let plain = kind(1, "DROP TABLE members").encode();
        let padded = [&[plain.payload[0] | 0x80, 0][..], &plain.payload[1..]].concat();
        for command in [plain, raft_core::Command::new(padded)] {
            assert_fails(client.propose(command, PATIENCE).await, "only members may");
        }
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
async fn every_way_to_propose_waits_for_the_migration() {
    let site = Site::of(2);
    let old = site.start::<Club<1>>(1).await;
    let node = site.start::<Club<2>>(2).await;
    join(&node, "1", "ada").await.unwrap();
    let session = retry(&[], || node.open_session(PATIENCE)).await.unwrap();

    let give = [Input::seeded(Command::GiveTokens)];
    let early = [
        node.propose_once("tokens", &give[0], BRIEF).await,
        node.propose_batch(&give, BRIEF).await.remove(0),
        session.propose(&give[0], BRIEF).await,
    ];
    for outcome in early {
        assert!(matches!(outcome, Err(CommandError::NotMigrated { migration: 2 })), "{outcome:?}");
    }

    // A pack does what its neediest operation asks for.
    let pack = |gives: Vec<bool>| match gives.contains(&true) {
        true => Input::seeded(Command::GiveTokens),
        false => Command::Leave("nobody".into()).into(),
    };
    let packer = node.open_packer_with(8, PATIENCE, pack, |reply| vec![reply]).await.unwrap();
    let mut waiting = Box::pin(packer.propose(true));
    tokio::select! {
        biased;
        outcome = &mut waiting => panic!("it has not waited: {outcome:?}"),
        other = packer.propose(false) => assert_eq!(other.unwrap().value, Ok(0)),
    }

    let upgrade = async {
        old.node().shutdown().await.unwrap();
        site.start::<Club<2>>(1).await
    };
    let (under_key, in_session, _upgraded) = tokio::join!(
        node.propose_once("tokens", &give[0], PATIENCE),
        session.propose(&give[0], PATIENCE),
        Box::pin(upgrade),
    );
    assert_eq!(under_key.unwrap().value, Ok(1));
    assert_eq!(in_session.unwrap().value, Ok(1));
    assert_eq!(waiting.await.unwrap().value, Ok(1));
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
    let why = match node.read(PATIENCE, |_| Ok(())).await.unwrap_err() {
        // An entry of the node's own, such as the log time, has met the file first.
        Error::Read(ReadError::Stopped(_)) => node.node().stopped().await.to_string(),
        refusal => refusal.to_string(),
    };
    assert!(why.contains("restart the node"), "{why}");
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
