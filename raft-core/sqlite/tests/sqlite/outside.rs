//! Other programs on a node's file.

use std::sync::mpsc;
use std::thread;

use raft_core::state_machine::OnDiskStateMachine as _;
use raft_core_sqlite::{Rejected, SqliteMachine, Store};
use rusqlite::Connection;

use crate::script::{Member, Script, assert_fails, migration, query, service, sql, try_each};

const SCHEMA: &str = "CREATE TABLE t (id INTEGER PRIMARY KEY, n); CREATE INDEX i ON t (twice(n));
    CREATE TABLE w (k PRIMARY KEY) WITHOUT ROWID; INSERT INTO t VALUES (5, 1)";

#[test]
fn outside_writes_fail_also_after_a_restore() {
    let (mut member, mut restored) = (Member::with(SCHEMA), Member::new());
    restored.follow(&mut member);
    for member in [member, restored] {
        let writes =
            ["INSERT INTO t VALUES (6, 1)", "UPDATE t SET n = 2", "DELETE FROM t", "DELETE FROM w"];
        for write in writes {
            assert_fails(member.outside().execute_batch(write), "only_raft_may_write");
        }
    }
}

#[test]
fn readers_and_maintenance_do_no_harm() {
    let mut member = Member::with(SCHEMA);
    for maintenance in ["PRAGMA wal_checkpoint(TRUNCATE)", "ANALYZE", "VACUUM", "REINDEX"] {
        let before = member.image();
        query(&member.outside(), maintenance).unwrap();
        assert!(member.image() == before, "{maintenance}");
        member.ask("UPDATE t SET n = n + 1");
        member = member.restart();
    }

    let reader = member.outside();
    reader.execute_batch("BEGIN").unwrap();
    assert_eq!(query(&reader, "SELECT n FROM t").unwrap(), "5");
    member.ask("UPDATE t SET n = 6");
    member.follow(&mut Member::with(SCHEMA));
    assert_eq!(query(&reader, "SELECT n FROM t").unwrap(), "5");
    reader.execute_batch("END").unwrap();
    assert_eq!(query(&reader, "SELECT n FROM t").unwrap(), "1");
}

const JOBS: &str = "CREATE TABLE jobs (id INTEGER PRIMARY KEY, state, due);
    CREATE INDEX by_due ON jobs (due); CREATE INDEX by_state ON jobs (state);
    WITH RECURSIVE n (i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 300)
    INSERT INTO jobs SELECT i, 'new', 300 - i FROM n;
    CREATE TABLE notes (text); INSERT INTO notes VALUES ('a'), ('b'), ('c');
    DELETE FROM notes WHERE text = 'a'";

#[test]
fn analyze_and_vacuum_on_one_file_change_no_reply() {
    let next_job = "SELECT id FROM jobs WHERE state = 'new' AND due > 290 LIMIT 1";
    let steps = [
        try_each("SELECT id FROM jobs ORDER BY id LIMIT 2", "INSERT INTO jobs (id) VALUES ($)"),
        sql(next_job),
        sql("INSERT OR ROLLBACK INTO jobs (id) VALUES (1)"),
        sql(next_job),
        sql("SELECT rowid, text FROM notes"),
    ];
    let expected = Member::with(JOBS).batch(&steps);
    assert_eq!(expected[4], Ok("2|b,3|c".into()));

    for maintenance in ["ANALYZE", "VACUUM"] {
        let mut member = Member::with(JOBS);
        member.outside().execute_batch(maintenance).unwrap();
        assert_eq!(member.batch(&steps), expected, "{maintenance}");

        member.outside().execute_batch(maintenance).unwrap();
        assert_eq!(member.restart().batch(&steps), expected, "{maintenance} and a restart");
    }
}

service!(
    Impatient,
    &[SCHEMA],
    fn connect(db: &mut Connection) -> rusqlite::Result<()> {
        query(db, "PRAGMA busy_timeout = 1")?;
        Script::connect(db)
    }
);

#[test]
fn a_batch_waits_for_a_lock() {
    check_waiting(Member::new());
}

#[test]
fn a_batch_waits_for_a_lock_although_connect_has_set_a_short_timeout() {
    check_waiting(Member::<Impatient>::within(&std::env::temp_dir()));
}

fn check_waiting<M: SqliteMachine<Reply = String>>(mut member: Member<M>) {
    assert_eq!(member.step(migration(1, SCHEMA)), Err(Rejected::Migrated));
    let (other, (locked, has_locked)) = (Connection::open(&member.path).unwrap(), mpsc::channel());
    let holder = thread::spawn(move || {
        for _ in 0..5 {
            other.execute_batch("BEGIN IMMEDIATE").unwrap();
            locked.send(()).unwrap();
            // This is the lock's length. The test passes however long it turns out to be.
            thread::sleep(std::time::Duration::from_millis(50));
            other.execute_batch("ROLLBACK").unwrap();
        }
    });
    for () in has_locked {
        member.ask("UPDATE t SET n = n + 1");
    }
    holder.join().unwrap();
    assert_eq!(member.ask("SELECT n FROM t"), "6");
}

#[test]
fn a_changed_schema_stops_a_node_and_its_start_until_it_is_undone() {
    let mut member = Member::with(SCHEMA);
    let other = member.outside();
    other.execute_batch("CREATE TABLE forgotten (n); INSERT INTO forgotten VALUES (7)").unwrap();
    assert_fails(member.try_batch(&[sql("SELECT 1")]), "forgotten");
    assert_fails(member.store.snapshot(), "forgotten");
    assert_fails(Store::<Script>::open(&member.path), "forgotten");
    assert_eq!(query(&other, "SELECT n FROM forgotten").unwrap(), "7");

    other.execute_batch("DROP TABLE forgotten").unwrap();
    let mut member = member.restart();
    assert_eq!(member.ask("SELECT n FROM t"), "1");

    other.execute_batch("DROP TRIGGER \"_raft_guard DELETE t\"; DELETE FROM t").unwrap();
    assert_fails(Store::<Script>::open(&member.path), "_raft_guard DELETE t");
}

#[test]
fn a_file_that_was_set_back_stops_a_node_and_tells_its_old_position() {
    let mut member = Member::with(SCHEMA);
    let (other, copy) = (member.outside(), member.beside("copy.db"));
    other.execute("VACUUM INTO ?", [copy.to_str()]).unwrap();
    member.ask("UPDATE t SET n = 2");
    set_back(&other, &copy);

    assert_fails(member.try_batch(&[sql("SELECT 1")]), "restart the node");
    assert_fails(member.store.snapshot(), "restart the node");
    assert_eq!(member.restart().store.records().unwrap(), [(b"index".to_vec(), b"1".to_vec())]);
}

/// Does to the crate's own tables what `.restore` of sqlite3 does to all.
pub(crate) fn set_back(db: &Connection, copy: &std::path::Path) {
    db.execute("ATTACH ? AS old", [copy.to_str()]).unwrap();
    for table in ["_raft_state", "_raft_records"] {
        let sql =
            format!("DELETE FROM main.{table}; INSERT INTO main.{table} SELECT * FROM old.{table}");
        db.execute_batch(&sql).unwrap();
    }
}

#[test]
#[cfg(unix)]
fn other_users_can_read_neither_a_database_nor_its_export() {
    use std::fs::{self, Permissions};
    use std::os::unix::fs::PermissionsExt as _;
    use std::path::PathBuf;

    let mode = |file: &PathBuf| fs::metadata(file).unwrap().permissions().mode() & 0o777;
    let member = Member::with(SCHEMA);
    let files = ["node.db", "node.db-wal", "node.db-shm"].map(|name| member.beside(name));
    assert_eq!(files.each_ref().map(mode), [0o600; 3]);

    let exported = member.beside("exported.db");
    Store::<Script>::export(&member.path, &exported).unwrap();
    assert_eq!(mode(&exported), 0o600);

    // An earlier release has left this mode, and a reader keeps the WAL across the restart.
    let reader = member.outside();
    query(&reader, "SELECT n FROM t").unwrap();
    for file in &files {
        fs::set_permissions(file, Permissions::from_mode(0o644)).unwrap();
    }
    let _restarted = member.restart();
    assert_eq!(files.each_ref().map(mode), [0o640; 3]);
}
