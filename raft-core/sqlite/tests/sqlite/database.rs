//! A service that sends its SQL.

use std::fs;
use std::sync::Arc;

use raft_core::ReadLevel;
use raft_core_client::discovery::Discovery;
use raft_core_client::{Client, ClientConfig};
use raft_core_sqlite::{Database, Error, Row, Service, SqliteMachine as _, returned, sql};
use rusqlite::limits::Limit;
use rusqlite::{Connection, ffi, named_params, params, params_from_iter};
use telegraph_test_support::{PATIENCE, clean_command, until};

use crate::club::{BRIEF, Site};
use crate::cluster::{issue_certificates, tls};
use crate::disk::mount;
use crate::script::{Script, assert_fails};
use crate::team::ask;

const TABLES: &str = "
    CREATE TABLE accounts (id INTEGER PRIMARY KEY, name TEXT UNIQUE, balance DEFAULT 10);
    CREATE TABLE entries (account REFERENCES accounts, token DEFAULT (randomblob(8)),
        at DEFAULT CURRENT_TIMESTAMP);
    CREATE TABLE tags (name PRIMARY KEY) WITHOUT ROWID;
    CREATE VIEW names AS SELECT name FROM tags;
    CREATE TRIGGER naming INSTEAD OF INSERT ON names
        BEGIN INSERT INTO tags VALUES (new.name); END";
const FIRST: Service = Service::new("bank", &[TABLES]);
const SECOND: Service = Service::new("bank", &[TABLES, "ALTER TABLE accounts ADD mail"]);

const OPEN: &str = "INSERT INTO accounts (name) VALUES (?) RETURNING id";
const DEBIT: &str = "UPDATE accounts SET balance = balance - ?2 WHERE id = ?1 AND balance >= ?2";
const CREDIT: &str = "UPDATE accounts SET balance = balance + ?2 WHERE id = ?1";

async fn start(site: &Site, service: Service, id: u64) -> Database {
    let db = service.start_node(site.builder(id), site.path(&format!("{id}.db"))).await.unwrap();
    let forming = db.node().clone();
    tokio::spawn(async move { forming.bootstrap().await });
    db
}

#[tokio::test(flavor = "multi_thread")]
async fn a_service_can_raise_the_size_of_a_write() {
    let name = "x".repeat(2 << 20);
    let usual = FIRST.temporary().await.unwrap();
    let refused = usual.execute(OPEN, [&name]).await.unwrap_err();
    assert!(!refused.may_have_happened(), "{refused}");

    let service = FIRST.configure(|config| config.max_entry_bytes = 4 << 20);
    let larger = service.temporary().await.unwrap();
    assert_eq!(larger.execute(OPEN, [&name]).await.unwrap(), 1);
}

#[tokio::test(flavor = "multi_thread")]
async fn parameters_are_those_of_rusqlite_and_rows_are_typed() {
    let db = FIRST.temporary().await.unwrap();
    let id: i64 = db.write_row(OPEN, ["ada'; DROP TABLE accounts"]).await.unwrap();
    assert_eq!(id, 1);

    let named = "SELECT :b, @a, $c, :b, '?', x$y FROM (SELECT 1 AS x$y) -- :d";
    let row = db.write_row(named, named_params! {"@a": 1.5, ":b": "b", "$c": [0_u8, 1]});
    let row: (String, f64, Vec<u8>, String, String, bool) = row.await.unwrap();
    assert_eq!(row, ("b".into(), 1.5, vec![0, 1], "b".into(), "?".into(), true));

    let numbered = db.write_rows("VALUES (?3), (?), (?1)", params![1, 2, None::<i64>, 4]);
    let numbered: Vec<Option<i64>> = numbered.await.unwrap();
    assert_eq!(numbered, [None, Some(4), Some(1)]);

    let mixed = db.write_rows("VALUES (:a), (?), (?1), (:a), ($1), (?)", (1, 2, 3, 4));
    let mixed: Vec<i64> = mixed.await.unwrap();
    assert_eq!(mixed, [1, 2, 1, 1, 3, 4]);

    let unusual = db.write_rows("VALUES (:a$b), ($a::b), (?2AND 1), (:a$b)", (7, 8));
    let unusual: Vec<i64> = unusual.await.unwrap();
    assert_eq!(unusual, [7, 8, 1, 7]);

    let many = format!("VALUES (?){}", ", (?)".repeat(4999));
    let many: Vec<i64> = db.write_rows(&many, params_from_iter(0..5000_i64)).await.unwrap();
    assert_eq!(many, Vec::from_iter(0..5000_i64));

    let defaults = "INSERT INTO entries (account) VALUES (1) RETURNING token, at";
    let row: Row = db.write_row(defaults, ()).await.unwrap();
    assert_eq!(row.get::<Vec<u8>>(0).unwrap().len(), 8);
    assert!(row.get::<String>(1).unwrap().starts_with("20"));
    assert_eq!(db.execute("DELETE FROM entries;", ()).await.unwrap(), 1);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_mistaken_call_is_explained_and_never_proposed() {
    let db = FIRST.temporary().await.unwrap();
    let position = async || db.read_at(ReadLevel::Linearizable, |_| Ok(())).await.unwrap().position;
    let before = position().await;
    assert_fails(db.execute(OPEN, ("a", "b")).await, "Wrong number of parameters");
    assert_fails(db.execute("DELETE FROM tags", [1]).await, "Wrong number of parameters");
    assert_fails(db.execute("SELECT :a", named_params! {":b": 1}).await, ":b");
    assert_fails(db.execute("DROP TABLE tags", ()).await, "in a migration");
    assert_fails(db.execute("COMMIT", ()).await, "cannot have this COMMIT");
    assert_fails(db.execute("-- nothing", ()).await, "no statement");
    assert_fails(db.execute("SELECT rootpage FROM SQLITE_MASTER", ()).await, "only a read");
    let others = "DELETE FROM tags WHERE name NOT IN rarray(?)";
    assert_fails(db.execute(others, [None::<i64>]).await, "json_each");

    let typo = db.transaction([sql(OPEN, ["ada"]), sql("SELECT lenght(1)", ())]).await.unwrap_err();
    assert_eq!(typo.sqlite_code(), Some(ffi::SQLITE_ERROR));
    assert!(typo.to_string().contains("statement 1: no such function: lenght"), "{typo}");

    // The node may complete its own member record. A write would add a session and a command.
    assert!(position().await.index <= before.index + 1);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_write_whose_row_cannot_be_read_says_that_it_has_happened() {
    let db = FIRST.temporary().await.unwrap();
    let wrong_type: Result<String, _> = db.write_row(OPEN, ["ada"]).await;
    let no_returning: Result<i64, _> = db.write_row(CREDIT, (1, 5)).await;
    for error in [wrong_type.unwrap_err(), no_returning.unwrap_err()] {
        assert!(matches!(error, Error::UnreadableRow(_)) && error.may_have_happened(), "{error}");
    }
    assert_eq!(ask(&db, "SELECT balance FROM accounts").await, "15");

    let nothing: Result<i64, _> = db.write_row("DELETE FROM tags RETURNING name", ()).await;
    assert!(matches!(nothing, Err(Error::Sqlite(rusqlite::Error::QueryReturnedNoRows))));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_transaction_is_all_or_nothing() {
    let db = FIRST.temporary().await.unwrap();
    let entry = "INSERT INTO entries (account) VALUES (?)";
    let opening = [sql(OPEN, ["ada"]), sql(OPEN, ["alan"]), sql(entry, [returned(1, 0)])];
    assert_eq!(db.transaction(opening).await.unwrap()[2].changed(), 1);
    assert_eq!(ask(&db, "SELECT account FROM entries").await, "2");

    let transfer = || [sql(CREDIT, (2, 6)), sql(DEBIT, (1, 6)).expect_rows(1)];
    db.transaction(transfer()).await.unwrap();
    let overdrawn = db.transaction(transfer()).await;
    assert!(matches!(overdrawn, Err(Error::UnexpectedRows { statement: 1, rows: 0, .. })));

    let nobody = "SELECT id FROM accounts WHERE name = 'nobody'";
    let lookup = [sql(CREDIT, (1, 1)), sql(nobody, ()), sql(entry, [returned(1, 0)])];
    let missing = db.transaction(lookup).await;
    assert!(matches!(missing, Err(Error::UnexpectedRows { statement: 1, rows: 0, .. })));

    let taken = db.transaction([sql(CREDIT, (1, 1)), sql(OPEN, ["ada"])]).await.unwrap_err();
    assert_eq!(taken.sqlite_code(), Some(ffi::SQLITE_CONSTRAINT_UNIQUE));
    assert!(taken.to_string().contains("statement 1: UNIQUE constraint failed: accounts.name"));
    assert_eq!(ask(&db, "SELECT balance FROM accounts ORDER BY id").await, "4,16");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_write_with_a_key_is_applied_once() {
    let db = FIRST.temporary().await.unwrap();
    db.execute(OPEN, ["ada"]).await.unwrap();
    let keyed = db.with_key("order-1");
    for _ in 0..2 {
        assert_eq!(keyed.execute(CREDIT, (1, 5)).await.unwrap(), 1);
    }
    for other in [keyed.execute(CREDIT, (1, 6)), keyed.execute(DEBIT, (1, 5))] {
        let error = other.await.unwrap_err();
        assert!(error.is_key_reused() && !error.is_unavailable(), "{error}");
    }
    assert_eq!(ask(&db, "SELECT balance FROM accounts").await, "15");
}

#[tokio::test(flavor = "multi_thread")]
async fn the_first_writes_without_a_quorum_keep_their_own_timeouts_and_have_not_happened() {
    let site = Site::of(2);
    let (db, other) = (start(&site, FIRST, 1).await, start(&site, FIRST, 2).await);
    db.with_timeout(PATIENCE)
        .with_key("no session")
        .execute("INSERT INTO tags VALUES (1)", ())
        .await
        .unwrap();
    other.node().halt().await;

    let (patient, hurried) = (db.with_timeout(PATIENCE), db.with_timeout(BRIEF));
    let error = tokio::select! {
        biased;
        ended = patient.execute(OPEN, ["alan"]) => panic!("{ended:?}"),
        ended = hurried.execute(OPEN, ["amy"]) => ended.unwrap_err(),
    };
    assert!(error.is_unavailable() && !error.may_have_happened(), "{error}");
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs root, to mount a small disk: .ci/run root-tests"]
async fn deletions_pass_on_a_disk_that_is_too_low_for_a_session() {
    const FILES: &str = "CREATE TABLE files (data); INSERT INTO files VALUES (zeroblob(11 << 20))";
    const MIB: u64 = 1 << 20;
    let disk = tempfile::tempdir().unwrap();
    mount(disk.path(), "size=64m");
    let site = Site::of(1);
    let builder = site.builder(1).configure(|config| {
        config.low_disk_bytes = 16 * MIB;
        config.low_disk_percent = 50;
    });
    let starting = Service::new("files", &[FILES]).start_node(builder, disk.path().join("db"));
    let db = starting.await.unwrap();
    db.node().bootstrap().await.unwrap();
    until("it has its tables", async || db.readiness().is_ok()).await;
    let wal_bytes = || fs::metadata(disk.path().join("db-wal")).unwrap().len();
    until("the WAL has shrunk", async || wal_bytes() < MIB).await;

    // About 6 MiB stay free. A session needs half of the mark, and a deletion a quarter.
    fs::write(disk.path().join("ballast"), vec![1_u8; 47 << 20]).unwrap();
    until("sessions are refused", async || db.node().open_session(PATIENCE).await.is_err()).await;

    let (insert, delete) = ("INSERT INTO files VALUES (1)", "DELETE FROM files WHERE 0");
    assert_fails(db.execute(insert, ()).await, "low disk");
    assert_fails(db.transaction([sql(delete, ()), sql(insert, ())]).await, "low disk");
    let chosen = "WITH old (id) AS (SELECT 0), other AS (SELECT 0)
        DELETE FROM files WHERE rowid IN old";
    assert_eq!(db.execute(chosen, ()).await.unwrap(), 0);
    let condition = sql("SELECT 1 FROM files", ()).expect_rows(1);
    let outcomes = db.transaction([condition, sql("DELETE FROM files", ())]).await.unwrap();
    assert_eq!(outcomes[1].changed(), 1);

    db.node().shutdown().await.unwrap();
    assert!(clean_command("umount").arg("--lazy").arg(disk.path()).status().unwrap().success());
}

#[tokio::test(flavor = "multi_thread")]
async fn only_members_can_call_a_database() {
    let site = Site::of(1);
    let certs = site.path("certs");
    issue_certificates(&certs).await;
    let builder = site.builder(1).tls(tls(&certs, "node"));
    let db = FIRST.start_node(builder, site.path("1.db")).await.unwrap();
    db.node().bootstrap().await.unwrap();
    db.execute(OPEN, ["ada"]).await.unwrap();

    let discovery = Discovery::fixed([site.addresses[0].to_string()]);
    let tls = Some(tls(&certs, "client-till"));
    let config = ClientConfig { discovery, tls, ..Default::default() };
    until("the reason for the refusal", async || {
        let refused = Box::pin(Client::connect(config.clone(), 5 * BRIEF)).await.unwrap_err();
        refused.to_string().contains("serves only members")
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_statement_beyond_the_limits_is_rejected_and_the_next_one_runs() {
    let db = FIRST.temporary().await.unwrap();
    let empty_texts = "WITH d AS (VALUES (0), (1), (2), (3), (4), (5), (6), (7))
        SELECT '' FROM d a, d b, d c, d e, d f, d g, (VALUES (0), (1))";
    let copies = format!("VALUES (?){}", ", (?)".repeat(299));
    let copies = sql(&copies, params_from_iter(vec![returned(0, 0); 300]));
    let too_much = [
        (vec![sql(empty_texts, ())], "may return 1 MiB"),
        (vec![sql("SELECT zeroblob(1000000)", ()), copies], "parameters may have"),
        (vec![sql("SELECT length(zeroblob(300000000))", ())], "too big"),
        (vec![sql("SELECT zeroblob(2000000)", ())], "may return 1 MiB"),
    ];
    for (statements, why) in too_much {
        let error = db.transaction(statements).await.unwrap_err();
        assert_eq!(error.sqlite_code(), Some(ffi::SQLITE_TOOBIG), "{error}");
        assert!(error.to_string().contains(why), "{error}");
    }
    assert_eq!(db.execute("INSERT INTO tags VALUES (1)", ()).await.unwrap(), 1);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_lower_limit_of_the_service_holds_for_every_write() {
    let service = FIRST.connect(|db| {
        let _ = db.set_limit(Limit::SQLITE_LIMIT_LENGTH, 100_000);
        Ok(())
    });
    let db = service.temporary().await.unwrap();
    for _ in 0..2 {
        assert_fails(db.execute("SELECT length(zeroblob(100001))", ()).await, "too big");
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "changes a million rows twice: .ci/run sqlite"]
async fn a_write_may_change_more_than_a_million_rows_with_its_cascades() {
    const FAMILY: &str = "
        CREATE TABLE parents (id INTEGER PRIMARY KEY);
        CREATE TABLE children (parent REFERENCES parents ON DELETE CASCADE);
        INSERT INTO parents VALUES (1)";
    let million = "WITH d AS (VALUES (0), (1), (2), (3), (4), (5), (6), (7), (8), (9))
        INSERT INTO children SELECT 1 FROM d a, d b, d c, d e, d f, d g";
    let db = Service::new("family", &[FAMILY]).temporary().await.unwrap().with_timeout(PATIENCE);
    assert_eq!(db.execute(million, ()).await.unwrap(), 1_000_000);
    assert_eq!(db.execute("DELETE FROM parents", ()).await.unwrap(), 1);
    assert_eq!(ask(&db, "SELECT count(*) FROM children").await, "0");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_rollout_takes_writes_throughout_and_applies_each_once() {
    let site = Site::of(3);
    let mut members = Vec::new();
    for id in 1..=3 {
        members.push(start(&site, FIRST, id).await);
    }
    members[0].execute(OPEN, ["ada"]).await.unwrap();

    let mail = "UPDATE accounts SET mail = 'a'";
    for (nth, id) in (0..).zip(1..=3) {
        // One of the three leads, and is halted while these writes are under way.
        let other = members[(nth + 1) % 3].clone();
        let writing = tokio::spawn(async move {
            for _ in 0..10 {
                other.execute(CREDIT, (1, 1)).await.unwrap();
            }
        });
        members[nth].node().halt().await;
        writing.await.unwrap();

        members[nth] = start(&site, SECOND, id).await;
        members[nth].execute(CREDIT, (1, 1)).await.unwrap();
        if id < 3 {
            let early = members[nth].with_timeout(5 * BRIEF).execute(mail, ()).await;
            assert!(matches!(early, Err(Error::NotMigrated(_))), "{early:?}");
        }
    }

    assert_eq!(members[2].execute(mail, ()).await.unwrap(), 1);
    until("all have migrated", async || members.iter().all(|it| it.migrations() == 2)).await;
    assert_eq!(ask(&members[0], "SELECT balance, mail FROM accounts").await, "43|a");
}

#[tokio::test(flavor = "multi_thread")]
async fn only_a_write_that_needs_the_pending_migration_waits_for_it() {
    let site = Site::of(2);
    let old = start(&site, FIRST, 1).await.with_timeout(PATIENCE);
    let second = start(&site, FIRST, 2).await;
    old.execute(OPEN, ["ada"]).await.unwrap();
    second.node().halt().await;
    let new = start(&site, SECOND, 2).await.with_timeout(PATIENCE);

    // These reads take all connections of the pool while the two writes run.
    let (entered, mut entries) = tokio::sync::mpsc::unbounded_channel();
    let hold = Arc::new(tokio::sync::Mutex::new(()));
    let held = hold.lock().await;
    for _ in 0..16 {
        let (db, entered, hold) = (new.clone(), entered.clone(), Arc::clone(&hold));
        let look = move |_: &Connection| -> rusqlite::Result<()> {
            entered.send(()).unwrap();
            drop(hold.blocking_lock());
            Ok(())
        };
        tokio::spawn(async move { db.read(look).await });
        entries.recv().await.unwrap();
    }
    new.execute("INSERT INTO names VALUES ('through a view')", ()).await.unwrap();
    new.execute(r#"UPDATE "accounts" SET "balance" = 11"#, ()).await.unwrap();
    drop(held);

    // Without the column, SQLite would take its name for a string, and delete every row.
    let with_mail = r#"DELETE FROM accounts WHERE "mail" IS NOT NULL"#;
    let early = new.with_timeout(5 * BRIEF).execute(with_mail, ()).await;
    assert!(matches!(early, Err(Error::NotMigrated(_))), "{early:?}");
    assert_fails(early, "no such column: mail");

    old.with_key("order").execute(CREDIT, (1, 1)).await.unwrap();
    old.node().halt().await;
    let _upgraded = start(&site, SECOND, 1).await;
    assert_eq!(new.execute(with_mail, ()).await.unwrap(), 0);
    new.with_key("order").execute(CREDIT, (1, 1)).await.unwrap();
    assert_eq!(ask(&new, "SELECT balance FROM accounts").await, "12");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_member_that_lacks_a_function_of_the_proposer_stops_and_loses_no_write() {
    let next = FIRST.connect(Script::connect);
    let site = Site::of(3);
    let new = start(&site, next, 1).await.with_timeout(PATIENCE);
    let _second = start(&site, next, 2).await;
    let old = start(&site, FIRST, 3).await.with_timeout(PATIENCE);

    let doubled = "INSERT INTO tags VALUES (twice(4321))";
    assert_fails(old.execute(doubled, ()).await, "no such function");
    new.execute(doubled, ()).await.unwrap();
    let why = tokio::time::timeout(PATIENCE, old.node().stopped()).await.unwrap().to_string();
    assert!(why.contains("no such function: twice") && !why.contains("twice(4321)"), "{why}");

    old.node().halt().await;
    let upgraded = start(&site, next, 3).await.with_timeout(PATIENCE);
    assert_eq!(ask(&upgraded, "SELECT name FROM tags").await, "8642");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_temporary_database_names_a_wrong_migration() {
    let wrong = Service::new("bank", &[TABLES, "ALTER TABLE acounts ADD mail"]);
    assert_fails(wrong.temporary().await, "migration 2 has failed: no such table: acounts");
}
