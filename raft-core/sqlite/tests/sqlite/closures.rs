//! Transactions as closures.

use std::sync::atomic::Ordering::SeqCst;
use std::sync::atomic::{AtomicBool, AtomicU32};
use std::sync::{Arc, mpsc};

use futures_util::future::join_all;
use raft_core_sqlite::{Database, Error, Service, Transaction, sql, sql_many};
use rusqlite::{OptionalExtension as _, ffi, named_params};

use crate::script::assert_fails;
use crate::team::{Team, ask, turns};

const BANK: Service = Service::new(
    "bank",
    &["CREATE TABLE accounts (id INTEGER PRIMARY KEY, name TEXT UNIQUE, balance DEFAULT 10);
       INSERT INTO accounts (name) VALUES ('ada'), ('alan')"],
);
const OPEN: &str = "INSERT INTO accounts (name) VALUES (?)";
const BALANCES: &str = "SELECT balance FROM accounts ORDER BY id";

/// Adds one to Ada's balance, and returns the new one.
fn increment(tx: &Transaction<'_>) -> Result<i64, Error> {
    let before: i64 = tx.query_row(BALANCES, [], |row| row.get(0))?;
    tx.execute("UPDATE accounts SET balance = ? WHERE id = 1", [before + 1])?;
    Ok(before + 1)
}

#[tokio::test]
async fn a_closure_has_the_calls_of_rusqlite_and_sees_its_own_writes() {
    let db = BANK.temporary().await.unwrap();
    let found = db.write(|tx| {
        let amy = tx.prepare_cached(OPEN)?.insert(["amy"])?;
        assert_eq!((amy, tx.last_insert_rowid()), (3, 3));
        assert_eq!(tx.execute("UPDATE accounts SET balance = :b", named_params! {":b": 1.5})?, 3);

        let taken = tx.execute(OPEN, ["amy"]).unwrap_err();
        assert_eq!(taken.sqlite_error_code(), Some(rusqlite::ErrorCode::ConstraintViolation));
        let nobody = "SELECT id FROM accounts WHERE name = 'nobody'";
        assert_eq!(tx.query_row(nobody, [], |row| row.get::<_, i64>(0)).optional()?, None);

        tx.savepoint()?.execute(OPEN, ["undone"])?;
        let part = tx.savepoint()?;
        part.execute(OPEN, ["kept"])?;
        part.commit()?;

        let mut names = tx.prepare("SELECT name AS who, id FROM accounts ORDER BY id")?;
        let mut found = Vec::new();
        for row in names.query_map([], |row| Ok((row.get("who")?, row.get::<_, i64>(1)?)))? {
            let (name, id): (String, _) = row?;
            tx.execute("UPDATE accounts SET balance = balance + id WHERE id = ?", [id])?;
            found.push(name);
        }
        Ok::<_, Error>(found)
    });
    assert_eq!(found.await.unwrap(), ["ada", "alan", "amy", "kept"]);
    assert_eq!(ask(&db, BALANCES).await, "2.5,3.5,4.5,14");
}

#[tokio::test]
async fn an_error_or_a_panic_of_a_closure_reaches_its_caller_and_changes_nothing() {
    let db = BANK.temporary().await.unwrap();
    let failing = db.write(|tx| -> anyhow::Result<()> { anyhow::bail!("at {}", increment(tx)?) });
    assert_fails(failing.await, "at 11");

    let taken = db.write(|tx| Ok::<_, Error>(increment(tx)? + tx.prepare(OPEN)?.insert(["ada"])?));
    assert_eq!(taken.await.unwrap_err().sqlite_code(), Some(ffi::SQLITE_CONSTRAINT_UNIQUE));

    let other = db.clone();
    let panicking = |tx: &Transaction<'_>| -> Result<(), Error> { panic!("{:?}", increment(tx)) };
    let ended = tokio::spawn(async move { other.write(panicking).await }).await;
    assert!(ended.unwrap_err().is_panic());
    assert_eq!(db.write(increment).await.unwrap(), 11);
}

#[tokio::test]
async fn a_closure_that_hangs_loses_its_transaction_and_its_member_goes_on() {
    let db = BANK.temporary().await.unwrap();
    let (release, released) = mpsc::channel::<()>();
    let (report, reports) = mpsc::channel();
    let hanging = db.write(move |tx| {
        increment(tx)?;
        let _ = released.recv();
        report.send(increment(tx).is_ok()).unwrap();
        Ok::<_, Error>(())
    });
    assert_fails(hanging.await, "outside SQLite");

    assert_eq!(db.write(increment).await.unwrap(), 11);
    drop(release);
    assert!(!reports.recv().unwrap(), "it has reached the database after its deadline");
    assert_eq!(ask(&db, BALANCES).await, "11,10");
}

#[tokio::test(flavor = "multi_thread")]
async fn random_values_and_the_time_are_stored_as_the_closure_has_seen_them() {
    let team = Team::of(BANK).await;
    let draw =
        "UPDATE accounts SET name = random() || strftime('%s %f') WHERE id = 1 RETURNING name";
    for db in &team.members {
        let name = db.write(move |tx| Ok::<String, Error>(tx.query_row(draw, [], |it| it.get(0))?));
        let name = name.await.unwrap();
        for other in &team.members {
            assert_eq!(ask(other, "SELECT name FROM accounts WHERE id = 1").await, name);
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn no_closure_starves_or_is_doubled_beside_a_stream_of_writes_to_its_row() {
    let team = Team::of(BANK).await;
    let is_over = AtomicBool::new(false);
    let stream = async |db: &Database| {
        let mut count = 0;
        while !is_over.load(SeqCst) {
            let plain = "UPDATE accounts SET balance = balance + 1 WHERE id = 1";
            count += db.execute(plain, ()).await.unwrap();
        }
        count
    };
    let closures = async {
        let all = team.members.iter().cycle().take(90).map(|db| db.write(increment));
        let mut seen = Vec::from_iter(join_all(all).await.into_iter().map(Result::unwrap));
        is_over.store(true, SeqCst);
        seen.sort_unstable();
        seen.dedup();
        seen.len()
    };

    let (plain, distinct) = tokio::join!(join_all(team.members.iter().map(stream)), closures);
    assert_eq!(distinct, 90);
    let total = 10 + 90 + plain.iter().sum::<usize>();
    assert_eq!(ask(&team.members[2], BALANCES).await, format!("{total},10"));
    team.members[0].compare().await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn a_closure_that_only_reads_or_fails_has_seen_every_acknowledged_write() {
    let team = Team::of(BANK).await;
    let balance = |tx: &Transaction<'_>| tx.query_row(BALANCES, [], |row| row.get::<_, i64>(0));
    for nth in 0..30 {
        let written = team.members[nth % 3].write(increment).await.unwrap();
        let reading = team.members[(nth + 1) % 3].write(move |tx| Ok::<_, Error>(balance(tx)?));
        let failing = team.members[(nth + 2) % 3]
            .write(move |tx| -> anyhow::Result<()> { anyhow::bail!("{}", balance(tx)?) });
        let (read, failed) = tokio::join!(reading, failing);
        assert_eq!(read.unwrap(), written);
        assert_eq!(failed.unwrap_err().to_string(), written.to_string());
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_repeated_request_gets_its_first_value_at_any_member() {
    let team = Team::of(BANK).await;
    let open = |tx: &Transaction<'_>| Ok::<_, Error>(tx.prepare(OPEN)?.insert(["amy"])?);
    let all = team.members.iter().cycle().take(6);
    for id in join_all(all.map(|db| db.write_once("opening", "amy", open))).await {
        assert_eq!(id.unwrap(), 3);
    }

    // The closure itself now fails, because the name is taken.
    let db = &team.members[1];
    assert_eq!(db.write_once("opening", "amy", open).await.unwrap(), 3);
    assert!(db.write_once("opening", "may", increment).await.unwrap_err().is_key_reused());
    assert_eq!(ask(db, BALANCES).await, "10,10,10");
}

#[tokio::test]
async fn a_refusal_does_not_use_a_key_up() {
    let db = BANK.temporary().await.unwrap();
    let runs = Arc::new(AtomicU32::new(0));
    let second_time = move |tx: &Transaction<'_>| {
        anyhow::ensure!(runs.fetch_add(1, SeqCst) > 0, "not yet");
        Ok(increment(tx)?)
    };
    assert_fails(db.write_once("closure", "", second_time.clone()).await, "not yet");
    assert_eq!(db.write_once("closure", "", second_time).await.unwrap(), 11);

    // The retry has read a newer version, so its values differ.
    let set = "UPDATE accounts SET balance = 0 WHERE id = 1 AND balance = ?";
    for (keyed, balance) in [(db.with_key("list"), 11), (db.with_request("request", "reset"), 0)] {
        let stale = keyed.transaction([sql(set, [10]).expect_rows(1)]).await;
        assert!(matches!(stale, Err(Error::UnexpectedRows { .. })), "{stale:?}");
        for _ in 0..2 {
            keyed.transaction([sql(set, [balance]).expect_rows(1)]).await.unwrap();
        }
    }
    assert_eq!(ask(&db, BALANCES).await, "0,10");
}

#[tokio::test]
async fn many_rows_share_one_text_and_a_large_closure_takes_a_turn() {
    let db = BANK.temporary().await.unwrap();
    let long = format!("{OPEN} -- {}", "x".repeat(3000));
    assert_eq!(db.execute_many(&long, (0..900).map(|nth| [nth])).await.unwrap(), 900);
    assert_eq!(turns(&db, ""), 0);

    let twice = db.transaction([sql_many(OPEN, [["new"], ["ada"]])]).await.unwrap_err();
    assert_eq!(twice.sqlite_code(), Some(ffi::SQLITE_CONSTRAINT_UNIQUE));

    let filling = db.write(move |tx| {
        let mut open = tx.prepare(&long)?;
        (900..5000).try_for_each(|nth| open.execute([nth]).map(drop)).map_err(Error::from)
    });
    filling.await.unwrap();
    assert_eq!(ask(&db, "SELECT count(*) FROM accounts").await, "5002");
    assert_eq!(turns(&db, "large"), 1);
}
