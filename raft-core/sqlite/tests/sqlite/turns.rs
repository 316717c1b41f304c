//! Writes that are too large or too slow to be proposed without a trial, and reads that end.

use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::SeqCst;
use std::time::Duration;

use futures_util::future::join_all;
use raft_core::error::ReadError;
use raft_core_sqlite::{Database, Error, Service};
use rusqlite::functions::FunctionFlags;
use telegraph_test_support::{PATIENCE, until};

use crate::club::BRIEF;
use crate::script::{assert_fails, query};
use crate::team::{Team, ask, turns};

const SITE: Service = Service::new(
    "site",
    &["CREATE TABLE users (id INTEGER PRIMARY KEY, name, posts DEFAULT 0);
       CREATE TABLE posts (id INTEGER PRIMARY KEY, owner REFERENCES users ON DELETE CASCADE, title);
       CREATE INDEX by_owner ON posts (owner);
       CREATE TABLE notices (owner, text);
       CREATE VIRTUAL TABLE search USING fts5(text);
       WITH RECURSIVE n (i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 3000)
       INSERT INTO users (id, name) SELECT i, 'user ' || i FROM n;
       INSERT INTO posts SELECT id, id, 'title ' || id FROM users"],
);
const SMALL: &str = "INSERT INTO notices VALUES (1, 'small')";
const ENDLESS: &str =
    "WITH RECURSIVE n (i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n) SELECT count(*) FROM n";

#[tokio::test]
async fn everyday_writes_take_no_turn_and_the_others_are_counted_by_their_cause() {
    let db = SITE.temporary().await.unwrap().with_timeout(PATIENCE);
    let cases = [
        ("", SMALL),
        ("", "UPDATE users SET posts = (SELECT count(*) FROM posts WHERE owner = 7) WHERE id = 7"),
        (
            "",
            "INSERT INTO notices SELECT owner, title FROM users JOIN posts ON owner = users.id
             WHERE users.id = 5",
        ),
        ("", "DELETE FROM users WHERE id = 3000"),
        ("", "UPDATE users SET name = 'nine' WHERE name = 'user 9'"),
        ("", "INSERT INTO search VALUES ('one row')"),
        ("large", "UPDATE users SET posts = 1"),
        ("large", "INSERT INTO search SELECT name FROM users"),
        (
            "recursive",
            "WITH RECURSIVE n (i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 3)
             INSERT INTO notices SELECT i, 'walked' FROM n",
        ),
        ("join", "INSERT INTO notices SELECT name, title FROM users, posts LIMIT 2"),
        ("sort", "INSERT INTO notices SELECT id, name FROM users ORDER BY name LIMIT 2"),
    ];
    for (cause, text) in cases {
        let before = turns(&db, cause);
        assert!(db.execute(text, ()).await.unwrap() > 0, "{text}");
        assert_eq!(turns(&db, cause) - before, u64::from(!cause.is_empty()), "{text}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_write_that_never_ends_changes_nothing_and_all_members_go_on() {
    let team = Team::of(SITE).await;
    let careless = [
        format!("INSERT INTO notices (owner) {ENDLESS}"),
        "INSERT INTO notices (owner) SELECT count(*) FROM users a, users b, posts".into(),
        "UPDATE users SET posts = (SELECT count(*) FROM posts a, posts b
         WHERE a.title > b.title || users.name)"
            .into(),
    ];
    for (db, text) in team.members.iter().zip(careless) {
        db.execute(SMALL, ()).await.unwrap();
        let hurried = db.with_key(text.as_str()).with_timeout(Duration::from_millis(1500));
        until("it meets its limit", async || match hurried.execute(&text, ()).await {
            Err(Error::Limit(why)) => why.contains("a third of what its timeout"),
            other => !other.unwrap_err().is_unavailable(),
        })
        .await;

        db.with_key(text.as_str()).execute(SMALL, ()).await.unwrap();
    }
    for db in &team.members {
        assert_eq!(ask(db, "SELECT count(*), max(text) FROM notices").await, "6|small");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn large_writes_of_all_members_are_applied_once_among_small_ones() {
    let team = Team::of(SITE).await;
    let large = async |db: &Database| {
        assert_eq!(db.execute("UPDATE users SET posts = posts + 1", ()).await.unwrap(), 3000);
    };
    let small = async |db: &Database| {
        for _ in 0..20 {
            db.execute(SMALL, ()).await.unwrap();
        }
    };
    let all = || team.members.iter().cycle().take(9);
    tokio::join!(join_all(all().map(large)), join_all(all().map(small)));

    let counts = "SELECT min(posts), max(posts), (SELECT count(*) FROM notices) FROM users";
    assert_eq!(ask(&team.members[1], counts).await, "9|9|180");
    team.members[1].compare().await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn a_member_that_dies_in_its_turn_does_not_hold_the_others_up() {
    let team = Team::of(SITE).await;
    let leader = &team.members[team.leader().await];
    let follower = &team.members[(team.leader().await + 1) % 3];
    leader.execute(SMALL, ()).await.unwrap();

    let turn = follower.node().internal().take_turn(PATIENCE).await.unwrap();
    follower.node().halt().await;
    leader.execute(SMALL, ()).await.unwrap();
    drop(turn);
}

#[tokio::test]
async fn a_trial_ends_when_its_caller_leaves() {
    let db = SITE.temporary().await.unwrap();
    let patient = db.with_timeout(PATIENCE * 100);
    tokio::select! {
        ended = patient.execute(ENDLESS, ()) => panic!("{ended:?}"),
        () = until("it has its turn", async || turns(&db, "recursive") == 1) => {}
    }
    db.with_timeout(PATIENCE).execute(SMALL, ()).await.unwrap();
}

#[tokio::test]
async fn an_entry_of_the_engine_waits_for_the_end_of_a_turn() {
    let db = SITE.temporary().await.unwrap();
    let node = db.node();
    let turn = node.internal().take_turn(PATIENCE).await.unwrap();
    assert!(node.open_session(BRIEF).await.is_err());
    assert!(db.with_timeout(BRIEF).compare().await.is_err());

    drop(turn);
    node.open_session(PATIENCE).await.unwrap();
}

#[tokio::test]
async fn a_read_ends_at_a_timeout_that_its_caller_has_set() {
    let db = SITE.temporary().await.unwrap();
    let hurried = db.with_timeout(Duration::from_millis(300));
    let (report, mut reports) = tokio::sync::mpsc::unbounded_channel();
    until("one has begun in time, and was interrupted", async || {
        let report = report.clone();
        let endless =
            hurried.read(move |db| query(db, ENDLESS).inspect_err(|_| _ = report.send(())));
        assert!(matches!(endless.await, Err(Error::Read(ReadError::Timeout))));
        reports.try_recv().is_ok()
    })
    .await;
}

#[tokio::test]
async fn a_write_above_the_limit_is_refused_before_it_is_compiled() {
    let db = SITE.temporary().await.unwrap();
    let text = format!("INSERT INTO nowhere VALUES (1){}", ", (1)".repeat(300_000));
    assert_fails(db.execute(&text, ()).await, "too large");
}

/// Whether `work()` is slow at each member.
static IS_SLOW: [AtomicBool; 3] = [const { AtomicBool::new(false) }; 3];

fn add_work<const NTH: usize>(db: &mut rusqlite::Connection) -> rusqlite::Result<()> {
    db.create_scalar_function("work", 0, FunctionFlags::SQLITE_DETERMINISTIC, |_| {
        std::thread::sleep(Duration::from_millis(if IS_SLOW[NTH].load(SeqCst) { 100 } else { 0 }));
        Ok(0)
    })
}

#[tokio::test(flavor = "multi_thread")]
async fn a_leader_that_is_far_slower_than_its_followers_hands_over() {
    let services = [add_work::<0>, add_work::<1>, add_work::<2>].map(|it| SITE.connect(it));
    let team = Team::with(services).await;
    let slow = team.leader().await;
    IS_SLOW[slow].store(true, SeqCst);

    let db = &team.members[slow];
    let load = async |()| {
        while team.leader().await == slow {
            db.execute("INSERT INTO notices VALUES (work(), '')", ()).await.unwrap();
        }
    };
    tokio::time::timeout(PATIENCE, join_all([(); 4].map(load))).await.unwrap();
}

#[tokio::test]
async fn a_recursive_trigger_that_a_foreign_key_fires_takes_a_turn() {
    const TREE: &str = "CREATE TABLE parents (id INTEGER PRIMARY KEY); CREATE TABLE log (n);
        CREATE TABLE children (parent UNIQUE REFERENCES parents ON UPDATE SET NULL);
        CREATE TRIGGER walk AFTER UPDATE ON children BEGIN INSERT INTO log SELECT * FROM
            (WITH RECURSIVE n (i) AS (SELECT 1 UNION SELECT 2 FROM n) SELECT i FROM n); END;
        INSERT INTO parents VALUES (1); INSERT INTO children VALUES (1)";
    let db = Service::new("tree", &[TREE]).temporary().await.unwrap();
    db.execute("UPDATE parents SET id = 2 WHERE id = 1", ()).await.unwrap();
    assert_eq!(ask(&db, "SELECT n FROM log").await, "1,2");
}
