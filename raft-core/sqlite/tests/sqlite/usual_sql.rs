//! SQL that a `Database` runs as plain SQLite does, and SQL that it refuses with the cure.

use futures_util::future::join_all;
use raft_core_sqlite::{Error, Service, sql};
use rusqlite::functions::FunctionFlags;
use rusqlite::{Connection, ffi};
use telegraph_test_support::{assert_one_passes, this_test_program, until};

use crate::club::BRIEF;
use crate::script::assert_fails;
use crate::team::{Team, ask};

const FAMILY: &str = "
    CREATE TABLE parents (id INTEGER PRIMARY KEY, price DEFAULT 10);
    CREATE TABLE children (parent REFERENCES parents DEFERRABLE INITIALLY DEFERRED);
    CREATE INDEX by_parent ON children (parent);
    CREATE TABLE pets (owner REFERENCES parents, name UNIQUE ON CONFLICT ROLLBACK)";
const FIRST: Service = Service::new("family", &[FAMILY]);

#[tokio::test(flavor = "multi_thread")]
async fn deferred_keys_are_checked_at_the_end_of_each_write_of_a_batch() {
    let team = Team::of(FIRST).await;
    let child = "INSERT INTO children VALUES (?)";
    let write = async |id: usize| {
        let db = &team.members[id % 3];
        let parent = sql("INSERT INTO parents (id) SELECT ?1 WHERE ?1 % 2", [id as i64]);
        db.transaction([sql(child, [id as i64]), parent]).await.err().map(|it| it.sqlite_code())
    };
    for (id, code) in join_all((0..40).map(write)).await.into_iter().enumerate() {
        assert_eq!(code, (id % 2 == 0).then_some(Some(ffi::SQLITE_CONSTRAINT_FOREIGNKEY)));
    }

    let db = &team.members[0];
    let early = "INSERT INTO pets VALUES (50, 'rex'); INSERT INTO parents (id) VALUES (50)";
    db.execute(&format!("PRAGMA defer_foreign_keys = ON; {early}"), ()).await.unwrap();
    assert_fails(db.execute(&early.replace("50", "60").replace("rex", "tom"), ()).await, "FOREIGN");

    let orphan = db.write(move |tx| Ok::<_, Error>(tx.execute(child, [99])?)).await;
    assert_eq!(orphan.unwrap_err().sqlite_code(), Some(ffi::SQLITE_CONSTRAINT_FOREIGNKEY));
    assert_eq!(ask(db, "SELECT count(*) FROM children").await, "20");
    db.compare().await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn all_members_get_the_same_statistics_also_from_a_snapshot() {
    const STATISTICS: &str = "SELECT idx, stat FROM sqlite_stat1 WHERE tbl = 'children'";
    let mut team = Team::of(FIRST).await;
    team.stop(2).await;
    let db = team.members[0].clone();
    db.execute("INSERT INTO parents (id) VALUES (1)", ()).await.unwrap();
    db.execute_many("INSERT INTO children VALUES (?)", [[1]; 50]).await.unwrap();
    db.execute("ANALYZE", ()).await.unwrap();
    db.execute("PRAGMA optimize", ()).await.unwrap();

    for member in &team.members[..2] {
        assert_eq!(ask(member, STATISTICS).await, "by_parent|50 50");
        member.node().take_snapshot().await.unwrap();
    }
    team.start(2, FIRST).await;
    assert_eq!(ask(&team.members[2], STATISTICS).await, "by_parent|50 50");
    db.compare().await.unwrap();
}

#[tokio::test]
async fn a_text_may_have_several_statements_which_are_one_transaction() {
    let db = FIRST.temporary().await.unwrap();
    let both = "BEGIN; INSERT INTO parents (id) VALUES (?1);
        INSERT INTO pets VALUES (last_insert_rowid(), ?2); COMMIT;";
    assert_eq!(db.execute(both, (7, "rex")).await.unwrap(), 2);

    let taken = db.execute(both, (8, "rex")).await.unwrap_err();
    assert_eq!(taken.sqlite_code(), Some(ffi::SQLITE_CONSTRAINT_UNIQUE));
    assert_eq!(ask(&db, "SELECT id, name FROM parents, pets").await, "7|rex");
}

#[tokio::test]
async fn the_counters_of_an_earlier_call_are_refused() {
    let db = FIRST.temporary().await.unwrap();
    db.execute("INSERT INTO parents (id) VALUES (7)", ()).await.unwrap();
    let next = db.execute("INSERT INTO children VALUES (last_insert_rowid())", ());
    assert_fails(next.await, "RETURNING");
    let both = "UPDATE parents SET price = 1; INSERT INTO children VALUES (last_insert_rowid())";
    assert_fails(db.execute(both, ()).await, "RETURNING");

    let read =
        db.read(|db| db.query_row("SELECT last_insert_rowid()", [], |it| it.get::<_, i64>(0)));
    assert_fails(read.await, "no earlier call");
}

#[tokio::test]
async fn the_time_zone_may_be_used_only_in_utc() {
    const NAME: &str = "usual_sql::the_time_zone_may_be_used_only_in_utc";
    let Ok(zone) = std::env::var("TESTED_ZONE") else {
        for zone in ["UTC", "<+02>-2"] {
            let mut test = this_test_program();
            test.args(["--exact", NAME]).env("TZ", zone).env("TESTED_ZONE", zone);
            assert_one_passes(test);
        }
        return;
    };

    let db = FIRST.temporary().await.unwrap();
    let local = "SELECT datetime('2020-06-01 12:00', 'localtime', 'utc')";
    let found: Result<String, _> = db.write_row(local, ()).await;
    match zone.as_str() {
        "UTC" => assert_eq!(found.unwrap(), "2020-06-01 12:00:00"),
        _ => assert_fails(found, "TZ=UTC"),
    }
}

#[tokio::test]
async fn a_write_calls_only_functions_that_are_declared_deterministic() {
    let service = FIRST.connect(|db: &mut Connection| {
        db.create_scalar_function("uuid", 0, FunctionFlags::SQLITE_UTF8, |_| Ok(4))
    });
    let db = service.temporary().await.unwrap();
    let insert = "INSERT INTO parents (id) VALUES (uuid())";
    assert_fails(db.execute(insert, ()).await, "SQLITE_DETERMINISTIC");
    assert_fails(db.write(move |tx| anyhow::Ok(tx.execute(insert, [])?)).await, "DETERMINISTIC");
    assert_eq!(ask(&db, "SELECT uuid()").await, "4");

    for call in ["fts5_locale('es', 'hola')", "FTS5_SOURCE_ID()"] {
        let insert = format!("INSERT INTO parents (id) VALUES (unicode(hex({call})))");
        assert_fails(db.execute(&insert, ()).await, "differs between the members");
    }

    let leaving = FIRST.connect(|db| db.execute_batch("CREATE TEMP VIEW one AS SELECT 1"));
    assert_fails(leaving.temporary().await, "temporary");
}

#[tokio::test(flavor = "multi_thread")]
async fn new_code_waits_for_a_migration_that_changes_data_unless_that_is_harmless() {
    const IN_CENTS: Service =
        Service::new("family", &[FAMILY, "UPDATE parents SET price = price * 100"]);
    let mut team = Team::of(FIRST).await;
    team.members[0].execute("INSERT INTO parents VALUES (1, 10)", ()).await.unwrap();
    team.stop(1).await;
    team.start(1, IN_CENTS.harmless_migrations(&[2])).await;
    assert_eq!(ask(&team.members[1], "SELECT price FROM parents").await, "10");

    team.stop(2).await;
    team.start(2, IN_CENTS).await;
    let new = team.members[2].clone();
    until("it is ready", async || new.readiness().is_ok()).await;
    let insert = "INSERT INTO parents VALUES (2, 1000)";
    let hurried = new.with_timeout(BRIEF);
    assert!(matches!(hurried.execute(insert, ()).await, Err(Error::NotMigrated(_))));
    assert!(matches!(hurried.read(|_| Ok(())).await, Err(Error::NotMigrated(_))));

    let finishing = async {
        team.stop(0).await;
        team.start(0, IN_CENTS).await;
    };
    tokio::join!(new.execute(insert, ()), finishing).0.unwrap();
    assert_eq!(ask(&new, "SELECT price FROM parents").await, "1000,1000");
}

/// Adds a function that an index calls. A later build changes its result.
fn add_rank<const SIGN: i64>(db: &mut Connection) -> rusqlite::Result<()> {
    let flags = FunctionFlags::SQLITE_DETERMINISTIC | FunctionFlags::SQLITE_INNOCUOUS;
    db.create_scalar_function("rank_of", 1, flags, |call| Ok(call.get::<i64>(0)? * SIGN))
}

#[tokio::test(flavor = "multi_thread")]
async fn an_index_that_a_new_build_would_misread_is_rebuilt_at_its_start() {
    const RANKED: Service = Service::new(
        "ranks",
        &["CREATE TABLE t (n); CREATE INDEX by_rank ON t (rank_of(n));
           INSERT INTO t VALUES (1), (2), (3)"],
    );
    let mut team = Team::of(RANKED.connect(add_rank::<1>)).await;
    for nth in 0..3 {
        team.stop(nth).await;
        team.start(nth, RANKED.connect(add_rank::<-1>)).await;
    }
    assert_eq!(team.members[0].execute("DELETE FROM t WHERE n = 2", ()).await.unwrap(), 1);
    assert_eq!(ask(&team.members[1], "SELECT n FROM t WHERE rank_of(n) = -3").await, "3");
}
