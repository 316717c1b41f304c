//! Each kind of difference between members is found, and a healthy member is never fenced.

use std::fs;
use std::os::unix::fs::FileExt as _;
use std::path::Path;

use raft_core_sqlite::{Database, Service};
use rusqlite::Connection;
use rusqlite::functions::FunctionFlags;
use telegraph_test_support::{PATIENCE, until};

use crate::script::{assert_fails, query};
use crate::team::{Team, ask};

const TABLES: &str = "
    CREATE TABLE payees (id INTEGER PRIMARY KEY AUTOINCREMENT, iban TEXT);
    CREATE TABLE payments (payee REFERENCES payees ON DELETE CASCADE);
    CREATE VIRTUAL TABLE search USING fts5(text);
    INSERT INTO payees (iban) VALUES ('XX00-1111-2222'); INSERT INTO payments VALUES (1);
    INSERT INTO search VALUES ('word')";
const BANK: Service = Service::new("bank", &[TABLES]).connect(add_own::<0>);
const PAY: &str = "INSERT INTO payments VALUES (NULL)";

/// Adds a function that is declared deterministic, but has another value on each member.
fn add_own<const VALUE: i64>(db: &mut Connection) -> rusqlite::Result<()> {
    db.create_scalar_function("own", 0, FunctionFlags::SQLITE_DETERMINISTIC, |_| Ok(VALUE))
}

/// Waits until the last member is fenced, and returns why.
async fn only_last_is_fenced(team: &Team) -> String {
    let [first, second, last] = &team.members[..] else { unreachable!() };
    until("it is fenced", async || last.node().fence_reason().is_some()).await;
    assert_fails(last.read(|_| Ok(())).await, "fenced");
    for healthy in [first, second] {
        healthy.execute(PAY, ()).await.unwrap();
        assert_eq!(healthy.node().fence_reason(), None);
    }
    last.node().fence_reason().unwrap()
}

/// Changes the file of the last member while that is stopped.
async fn tamper(change: impl FnOnce(&Path)) -> Team {
    let mut team = Team::of(BANK).await;
    team.members[2].execute(PAY, ()).await.unwrap();
    team.stop(2).await;
    // Its idle connections would keep their pages.
    team.members.pop();
    change(&team.path(2));
    team.members.push(team.members[0].clone());
    team.start(2, BANK).await;
    team
}

fn flip_bit(path: &Path) {
    query(&Connection::open(path).unwrap(), "PRAGMA wal_checkpoint(TRUNCATE)").unwrap();
    let at = fs::read(path).unwrap().windows(9).position(|it| it == b"XX00-1111").unwrap();
    fs::File::options().write(true).open(path).unwrap().write_all_at(b"3", at as u64 + 5).unwrap();
}

fn finding(db: &Database) -> Option<String> {
    db.node().task_errors().all().remove("rows-differ").flatten()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_write_that_stores_another_value_on_one_member_fences_it() {
    let team = Team::with([BANK, BANK, BANK.connect(add_own::<1>)]).await;
    team.members[0].execute("INSERT INTO payees (iban) VALUES (own())", ()).await.unwrap();
    only_last_is_fenced(&team).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_cascade_that_one_member_leaves_out_fences_it() {
    let careless = BANK.connect(|db| db.execute_batch("PRAGMA foreign_keys = OFF"));
    let team = Team::with([BANK, BANK, careless]).await;
    team.members[0].execute("DELETE FROM payees", ()).await.unwrap();
    only_last_is_fenced(&team).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_migration_that_stores_another_value_is_found_when_it_has_run() {
    const SECOND: Service = Service::new("bank", &[TABLES, "UPDATE payees SET iban = own()"]);
    let mut team = Team::of(BANK).await;
    for (nth, connect) in [add_own::<0>, add_own::<0>, add_own::<1>].into_iter().enumerate() {
        team.stop(nth).await;
        team.start(nth, SECOND.connect(connect)).await;
    }
    assert!(only_last_is_fenced(&team).await.contains("payees"));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_migration_that_copies_the_order_of_a_rebuilt_schema_is_found() {
    const FIRST: &str = "CREATE TABLE payments (payee); CREATE INDEX by_payee ON payments (payee);
        CREATE TABLE objects (name)";
    const COPY: &str = "INSERT INTO objects SELECT name FROM sqlite_master
        WHERE name IN ('by_payee', 'objects')";
    let mut team = Team::of(Service::new("bank", &[FIRST])).await;
    team.members[2].execute(PAY, ()).await.unwrap();
    ask(&team.members[2], "SELECT 1").await;
    team.members[2].node().take_snapshot().await.unwrap();

    for nth in (0..3).rev() {
        team.stop(nth).await;
        if nth == 2 {
            for ending in ["", "-wal", "-shm"] {
                let _ = fs::remove_file(team.site.path(&format!("2.db{ending}")));
            }
        }
        team.start(nth, Service::new("bank", &[FIRST, COPY])).await;
    }
    assert!(only_last_is_fenced(&team).await.contains("objects"));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_flipped_bit_is_found_after_a_start() {
    let team = tamper(flip_bit).await;
    assert!(only_last_is_fenced(&team).await.contains("payees"));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_backup_tells_of_a_flipped_bit() {
    let team = tamper(flip_bit).await;
    let node = team.members[2].node();
    let backup = Box::pin(node.begin_fresh_backup(PATIENCE)).await.unwrap();
    assert!(backup.save(team.site.path("backup")).await.unwrap().is_fenced);
}

#[tokio::test(flavor = "multi_thread")]
async fn another_programs_write_to_a_virtual_table_or_a_sequence_is_found() {
    let team = tamper(|path| {
        let writes = "INSERT INTO search VALUES ('other'); UPDATE sqlite_sequence SET seq = 7";
        Connection::open(path).unwrap().execute_batch(writes).unwrap();
    });
    assert!(only_last_is_fenced(&team.await).await.contains("search, sqlite_sequence"));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_difference_without_a_majority_stays_in_the_status_through_a_restart() {
    let services = [add_own::<0>, add_own::<1>, add_own::<2>].map(|it| BANK.connect(it));
    let mut team = Team::with(services).await;
    team.members[0].execute("UPDATE payees SET iban = own()", ()).await.unwrap();
    for db in &team.members {
        until("it is shown", async || finding(db).is_some_and(|it| it.contains("payees"))).await;
    }
    assert_fails(team.members[1].compare().await, "rows in payees differ");

    for nth in 0..3 {
        team.stop(nth).await;
    }
    team.start(0, services[0]).await;
    until("it is shown again", async || finding(&team.members[0]).is_some()).await;
    assert_eq!(team.members[0].node().fence_reason(), None);
}

#[tokio::test(flavor = "multi_thread")]
async fn healthy_members_are_equal_whatever_their_batches_and_snapshots() {
    let mut team = Team::of(BANK).await;
    team.stop(2).await;
    for round in 0..2 {
        for nth in 0..30 {
            let both = "INSERT INTO search VALUES (?1); DELETE FROM search WHERE rowid = ?1 / 2";
            team.members[0].execute(both, [round * 30 + nth]).await.unwrap();
        }
        if round == 0 {
            team.members[0].node().take_snapshot().await.unwrap();
            team.members[1].node().take_snapshot().await.unwrap();
        }
    }
    assert_fails(team.members[0].compare().await, "has not taken part");

    team.start(2, BANK).await;
    ask(&team.members[2], "SELECT 1").await;
    for db in &team.members {
        db.compare().await.unwrap();
        assert_eq!((db.node().fence_reason(), finding(db)), (None, None));
    }
}
