//! No read, and no long pattern, blocks or stops a node.

use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, mpsc};
use std::time::Duration;

use raft_core::error::ReadError;
use raft_core_sqlite::{Error, SqliteNode};
use rusqlite::Connection;
use telegraph_test_support::{PATIENCE, until};
use tokio::sync::oneshot;

use crate::club::{BRIEF, Site, ask};
use crate::script::{Command, assert_fails, query, service};

/// Number of reads that run at a time.
const WORKERS: usize = 16;

const COUNT: &str = "SELECT count(*) FROM notes";

service!(Notes, &["CREATE TABLE notes (text)"]);

async fn write(node: &SqliteNode<Notes>, sql: &str) {
    node.propose(Command::Sql(sql.into()), PATIENCE).await.unwrap();
}

/// Runs one statement that only an error ends, and leaves the processors to others.
fn read_for_ever(db: &Connection) -> rusqlite::Result<()> {
    let endless = "WITH RECURSIVE n (i) AS (SELECT 1 UNION ALL SELECT i FROM n) SELECT i FROM n";
    let mut statement = db.prepare(endless)?;
    let mut rows = statement.query([])?;
    while rows.next()?.is_some() {
        std::thread::sleep(Duration::from_millis(1));
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn reads_end_when_their_callers_have_left() {
    let site = Site::of(1);
    let node = site.start_alone::<Notes>().await;
    let running = Arc::new(AtomicUsize::new(0));
    let callers = [(); WORKERS].map(|()| {
        let node = node.clone();
        let running = Arc::clone(&running);
        let look = move |db: &Connection| {
            running.fetch_add(1, Ordering::Relaxed);
            let result = read_for_ever(db);
            running.fetch_sub(1, Ordering::Relaxed);
            result
        };
        tokio::spawn(async move { node.read(PATIENCE, look).await })
    });
    until("all of them run", async || running.load(Ordering::Relaxed) == WORKERS).await;

    write(&node, "INSERT INTO notes VALUES ('a')").await;
    let further = node.read(BRIEF, |_| Ok(())).await;
    assert!(matches!(further, Err(Error::Read(ReadError::Timeout))), "{further:?}");

    for caller in callers {
        caller.abort();
    }
    until("all of them have ended", async || running.load(Ordering::Relaxed) == 0).await;
    let long = "WITH RECURSIVE n (i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 9000)
        SELECT count(*) FROM n, notes";
    assert_eq!(ask(&node, long).await, "9000");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_slow_read_sees_one_position_and_holds_up_no_other_call() {
    let site = Site::of(1);
    let node = site.start_alone::<Notes>().await;
    // After a small read, the node expects the next one to be small too.
    node.read(PATIENCE, |_| Ok(())).await.unwrap();
    let (begins, has_begun) = oneshot::channel();
    let (release, released) = mpsc::channel();
    let look = move |db: &Connection| {
        begins.send(()).unwrap();
        let () = released.recv().unwrap();
        query(db, COUNT)
    };
    let reader = node.clone();
    let slow = tokio::spawn(async move { reader.read(PATIENCE, look).await });
    has_begun.await.unwrap();

    write(&node, "INSERT INTO notes VALUES ('a')").await;
    assert_eq!(ask(&node, COUNT).await, "1");
    release.send(()).unwrap();
    assert_eq!(slow.await.unwrap().unwrap().value, "0");
}

#[tokio::test(flavor = "multi_thread")]
async fn the_panic_of_a_read_reaches_its_caller_and_costs_no_worker() {
    let site = Site::of(1);
    let node = site.start_alone::<Notes>().await;
    for _ in 0..=WORKERS {
        let node = node.clone();
        let look = |_: &Connection| -> rusqlite::Result<()> { panic!("on purpose") };
        let ended = tokio::spawn(async move { node.read(PATIENCE, look).await }).await;
        assert_eq!(ended.unwrap_err().into_panic().downcast_ref::<&str>(), Some(&"on purpose"));
    }
    assert_eq!(ask(&node, COUNT).await, "0");
}

#[tokio::test(flavor = "multi_thread")]
async fn each_of_many_callers_reads_its_own_write() {
    let site = Site::of(1);
    let node = site.start_alone::<Notes>().await;
    let callers = Vec::from_iter((0..2 * WORKERS).map(|caller| {
        let node = node.clone();
        tokio::spawn(async move {
            for round in 1..=5 {
                write(&node, &format!("INSERT INTO notes VALUES ({caller})")).await;
                let own = format!("{COUNT} WHERE text = {caller}");
                let answer = node.read(PATIENCE, move |db| query(db, &own)).await.unwrap();
                assert_eq!(answer.value, round.to_string());
            }
        })
    }));
    for caller in callers {
        caller.await.unwrap();
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn no_pattern_overflows_the_stack_of_a_command_or_of_a_read() {
    /// SQLite allows patterns of 50,000 bytes, and recurses for each wildcard.
    const WILDCARDS: usize = 24_990;
    let like = |wildcards: usize| format!("WHERE text LIKE '%{}'", "a%".repeat(wildcards));
    let site = Site::of(1);
    let node = site.start_alone::<Notes>().await;
    write(&node, &format!("INSERT INTO notes VALUES ('{}')", "a".repeat(WILDCARDS))).await;

    let search = async |wildcards: usize| {
        let sql = format!("{COUNT} {}", like(wildcards));
        node.read(PATIENCE, move |db| query(db, &sql)).await
    };
    assert_eq!(search(4990).await.unwrap().value, "1");
    assert_fails(search(WILDCARDS).await, "pattern too complex");

    write(&node, &format!("DELETE FROM notes {}", like(WILDCARDS))).await;
    assert_eq!(ask(&node, COUNT).await, "0");
}
