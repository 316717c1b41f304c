//! A migration that fails on the data costs neither the writes nor the rollback.

use std::path::PathBuf;
use std::process::ExitCode;

use raft_core::command::KeyedRequest;
use raft_core::error::StartError;
use raft_core::{Context, Position, ReadLevel};
use raft_core_host::embedded::{Operator, Settings};
use raft_core_sqlite::{SqliteMachine, SqliteNode, Store};
use rusqlite::Transaction;
use telegraph_test_support::{PATIENCE, text, until, until_some};

use crate::club::{BRIEF, Club, Command, MIGRATIONS, Site, ask, join};
use crate::plain::plain;
use crate::script::{assert_fails, migration};

/// What the third migration makes of `ada` and `alan`.
const WHY: &str = "migration 3 has failed: UNIQUE constraint failed: index 'one_initial'";

const NAMES: &str = "SELECT name FROM members ORDER BY id";

/// The third release, with a migration that succeeds.
struct Corrected;

impl SqliteMachine for Corrected {
    type Command = Command;
    type Reply = usize;

    const MIGRATIONS: &[&str] =
        &[MIGRATIONS[0], MIGRATIONS[1], "UPDATE members SET token = 3 WHERE id = 2"];

    fn apply(db: &Transaction, command: Command, at: &Context) -> rusqlite::Result<usize> {
        Club::<3>::apply(db, command, at)
    }
}

/// Writes a plain database that has had the first migration.
fn source(site: &Site, names: &str) -> PathBuf {
    let path = site.path("source.db");
    plain(&path, &format!("{}; INSERT INTO members (name) VALUES {names}", MIGRATIONS[0]));
    path
}

/// Waits until a node reports the failure, and returns the report.
async fn report<M: SqliteMachine>(node: &SqliteNode<M>) -> String {
    let error = || node.node().task_errors().all().remove("migration").flatten();
    let why = until_some("the failure is reported", async || error()).await;
    assert!(why.contains(WHY), "{why}");

    let metrics = node.node().metrics();
    let line = metrics.lines().find(|it| it.contains(r#"task="migration""#)).unwrap();
    assert!(line.starts_with("raft_task_failing") && line.ends_with(" 1"), "{line}");
    why
}

async fn leave<M: SqliteMachine<Command = Command>>(node: &SqliteNode<M>, name: &str) {
    let request = KeyedRequest::new("leave", name);
    node.propose_request(request, Command::Leave(name.into()), PATIENCE).await.unwrap();
}

async fn wait_for_migration<M: SqliteMachine>(node: &SqliteNode<M>, number: u32) {
    let is_failing = || node.node().task_errors().is_failing("migration");
    until("it has the migration", async || node.migrations() == number && !is_failing()).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_build_whose_migration_fails_is_refused_and_the_previous_one_takes_writes() {
    let site = Site::of(1);
    let node = site.start::<Club<1>>(1).await;
    join(&node, "1", "ada").await.unwrap();
    join(&node, "2", "alan").await.unwrap();
    node.node().shutdown().await.unwrap();

    for _ in 0..2 {
        let started = Store::<Club<3>>::start(site.builder(1), site.path("1.db")).await;
        assert!(matches!(started, Err(StartError::Migration(_))), "{started:?}");
        assert_fails(started, WHY);
    }

    // The second migration has passed in the rehearsal, and was undone with it.
    let node = site.start::<Club<1>>(1).await;
    assert_eq!(ask(&node, "SELECT * FROM members ORDER BY id").await, "1|ada,2|alan");
    leave(&node, "alan").await;
    node.node().shutdown().await.unwrap();

    let node = site.start::<Club<3>>(1).await;
    wait_for_migration(&node, 3).await;
    assert_eq!(ask(&node, NAMES).await, "ada");
}

#[tokio::test(flavor = "multi_thread")]
async fn the_leader_keeps_a_failing_migration_out_of_the_log_and_every_member_reports_it() {
    let site = Site::of(3);
    let mut old = Vec::new();
    for id in 1..=3 {
        old.push(site.start::<Club<2>>(id).await);
    }
    join(&old[0], "1", "ada").await.unwrap();
    for node in &old {
        wait_for_migration(node, 2).await;
    }

    // Each passes the rehearsal at its start, because the last one misses the second name.
    let mut new = Vec::new();
    for (id, node) in (1..).zip(old) {
        node.node().shutdown().await.unwrap();
        if id == 3 {
            join(&new[0], "2", "alan").await.unwrap();
        }
        new.push(site.start::<Club<3>>(id).await);
    }
    for node in &new {
        assert!(report(node).await.contains("go back to the previous build"));
        until("it is ready", async || node.readiness().is_ok()).await;
    }

    new.pop().unwrap().node().shutdown().await.unwrap();
    let rolled_back = site.start::<Club<2>>(3).await;
    leave(&rolled_back, "alan").await;
    assert_eq!(ask(&rolled_back, NAMES).await, "ada");
    rolled_back.node().shutdown().await.unwrap();

    new.push(site.start::<Club<3>>(3).await);
    for node in &new {
        wait_for_migration(node, 3).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_restored_node_starts_reports_and_migrates_once_the_data_is_corrected() {
    let site = Site::of(1);
    site.import::<Club<1>>(&source(&site, "('ada'), ('alan')"), 1);

    let node = site.start::<Club<3>>(1).await;
    report(&node).await;
    assert_fails(node.propose(Command::GiveTokens, BRIEF).await, WHY);

    leave(&node, "alan").await;
    wait_for_migration(&node, 3).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_import_is_not_ready_before_the_migrations_that_it_lacks() {
    let site = Site::of(1);
    let source = source(&site, "('ada'), ('alan')");
    site.import::<Club<2>>(&source, 1);
    let on_source = Store::<Club<3>>::start(site.builder(1), &source).await;
    assert!(matches!(on_source, Err(StartError::ForeignStore(_))));

    let node = site.start::<Club<3>>(1).await;
    until("it says why", async || node.readiness().is_err_and(|it| it.contains(WHY))).await;
    assert_eq!(node.migrations(), 1);
    let local = ReadLevel::AtLeast(Position::default());
    assert_fails(node.read_at(local, BRIEF, |_| Ok(())).await, WHY);
    node.node().shutdown().await.unwrap();

    let node = site.start::<Corrected>(1).await;
    assert_eq!(ask(&node, "SELECT name, token FROM members ORDER BY id").await, "ada|NULL,alan|3");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_whose_log_has_the_failed_migration_starts_reports_and_takes_a_correction() {
    let site = Site::of(1);
    site.import::<Club<1>>(&source(&site, "('ada'), ('alan')"), 1);
    let node = site.start::<Club<3>>(1).await;
    join(&node, "1", "bob").await.unwrap();

    // So the log is if a command has changed the data just after the leader's rehearsal.
    for (number, sql) in [(2, MIGRATIONS[1]), (3, MIGRATIONS[2])] {
        node.node().propose(migration(number, sql).encode(), PATIENCE).await.unwrap();
    }
    node.node().shutdown().await.unwrap();
    assert!(Store::<Club<2>>::start(site.builder(1), site.path("1.db")).await.is_err());

    let node = site.start::<Club<3>>(1).await;
    assert!(!report(&node).await.contains("previous build"));
    join(&node, "2", "cy").await.unwrap();
    node.node().shutdown().await.unwrap();

    // The replay of a corrected build runs the logged SQL, which fails again. Then comes its own.
    for name in ["1.db", "1.db-wal", "1.db-shm"] {
        let _ = std::fs::remove_file(site.path(name));
    }
    let node = site.start::<Corrected>(1).await;
    wait_for_migration(&node, 3).await;
    assert_eq!(ask(&node, "SELECT count(*), sum(token) FROM members").await, "4|3");
}

async fn try_restore<M: SqliteMachine>(site: &Site) -> ExitCode {
    let operator = Operator::new("club")
        .with_protocol::<Store<M>>()
        .with_trial(async |node, scratch| Ok(Store::<M>::start(node, scratch.join("db")).await?));
    let backup = site.path("club.backup");
    let line = ["backups", text(&backup), "--try-restore"];
    Box::pin(operator.run_with(&Settings::default(), line)).await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_trial_restore_fails_only_with_the_build_whose_migration_would_fail() {
    let site = Site::of(1);
    let source = source(&site, "('ada'), ('alan')");
    Store::<Club<1>>::import(source, 1, site.path("club.backup")).unwrap();

    assert_eq!(try_restore::<Club<1>>(&site).await, ExitCode::SUCCESS);
    assert_eq!(try_restore::<Club<3>>(&site).await, ExitCode::FAILURE);
    assert_eq!(try_restore::<Corrected>(&site).await, ExitCode::SUCCESS);
}
