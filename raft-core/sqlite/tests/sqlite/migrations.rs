//! Migrations on one member.

use raft_core::Position;
use raft_core::state_machine::{Entry, OnDiskStateMachine as _};
use raft_core_sqlite::Rejected::*;
use rusqlite::ffi;

use crate::script::{Member, migration, sql};

const FAMILY: &str = "CREATE TABLE p (id INTEGER PRIMARY KEY);
    CREATE TABLE c (p REFERENCES p ON DELETE CASCADE);
    INSERT INTO p VALUES (1); INSERT INTO c VALUES (1)";

#[test]
fn migrations_run_once_and_in_order_and_commands_come_after_them() {
    let mut member = Member::new();
    let first = migration(1, "CREATE TABLE t (n); INSERT INTO t VALUES (1)");
    let second = migration(2, "INSERT INTO t VALUES (2)");
    let steps = [sql("SELECT 1"), second.clone(), first.clone(), first, second.clone()];
    let expected = [NotMigrated, NotMigrated, Migrated, Migrated, Migrated].map(Err);
    assert_eq!(member.batch(&steps), expected);

    let mut restored = Member::new();
    restored.follow(&mut member.restart());
    assert_eq!(restored.step(second), Err(Migrated));
    assert_eq!(restored.ask("SELECT n FROM t"), "1,2");
    assert_eq!(restored.store.next_wake_up().unwrap().unwrap().command.version, 3);
}

#[test]
fn a_migration_under_a_lower_version_is_refused() {
    let mut member = Member::with(FAMILY);
    let payload = migration(2, "DROP TABLE c").encode().payload;
    let entry = Entry::new(Position { term: 1, index: 2 }, 0, 1, payload);
    member.store.apply(&[entry], &|_| Vec::new()).unwrap();
    assert_eq!(member.ask("SELECT count(*) FROM c"), "1");
}

#[test]
fn a_rebuilt_table_keeps_its_children_and_its_guards() {
    let mut member = Member::with(FAMILY);
    let rebuild = "PRAGMA foreign_keys = OFF; CREATE TABLE new (id INTEGER PRIMARY KEY, token);
        INSERT INTO new SELECT id, randomblob(4) FROM p; DROP TABLE p;
        ALTER TABLE new RENAME TO p; PRAGMA foreign_keys = ON; PRAGMA user_version = 2";
    assert_eq!(member.step(migration(2, rebuild)), Err(Migrated));
    assert_eq!(member.ask("SELECT count(*), length(token) FROM c, p"), "1|4");
    assert!(member.outside().execute_batch("DELETE FROM p").is_err());

    member.ask("DELETE FROM p");
    assert_eq!(member.ask("SELECT count(*) FROM c"), "0");
}

#[test]
fn a_failed_migration_changes_nothing_and_a_corrected_one_follows() {
    let mut member = Member::with(FAMILY);
    let before = member.image();
    let failing = [
        ("not sql", Sqlite(ffi::SQLITE_ERROR)),
        ("INSERT OR ROLLBACK INTO p VALUES (1)", RolledBack),
        ("DELETE FROM p", Sqlite(ffi::SQLITE_CONSTRAINT_FOREIGNKEY)),
        ("COMMIT", Forbidden),
        ("CREATE TABLE temp.u (n)", Forbidden),
        ("CREATE TEMP TRIGGER u AFTER INSERT ON p BEGIN SELECT 1; END", Forbidden),
        ("DROP TABLE _raft_records", Forbidden),
        ("ALTER TABLE c RENAME TO _raft_c", Unsupported),
        ("CREATE TABLE u (p REFERENCES p DEFERRABLE /* ! */ INITIALLY\nDEFERRED)", Unsupported),
        ("CREATE TABLE u (rowid, oid, _rowid_)", Unsupported),
        ("CREATE TABLE u (at DEFAULT (datetime('now', 'localtime')))", Unsupported),
        ("CREATE TABLE u (at DEFAULT (date('now'))); CREATE INDEX i ON u (date(at))", Unsupported),
        ("ALTER TABLE c ADD broken AS (json('{' || p))", Unsupported),
    ];
    for (text, reason) in failing {
        let text = format!("CREATE TABLE undone (n); {text}");
        assert_eq!(member.step(migration(2, &text)), Err(reason), "{text}");
        assert!(member.image() == before, "{text}");
        assert_eq!(member.run("INSERT INTO c VALUES (5)"), Err(Sqlite(787)), "{text}");
        assert!(member.outside().execute_batch("DELETE FROM c").is_err(), "{text}");
    }

    let harmless = "CREATE TABLE u (p REFERENCES p NOT DEFERRABLE INITIALLY DEFERRED,
        zone CHECK (zone IN ('utc', 'deferrable initially deferred')), date DEFAULT (date('now')));
        CREATE INDEX by_date ON u (date); ALTER TABLE u ADD n CHECK (n > 0);
        ALTER TABLE u RENAME zone TO area; ALTER TABLE u DROP n";
    assert_eq!(member.step(migration(2, harmless)), Err(Migrated));
    assert_eq!(member.ask("INSERT INTO u DEFAULT VALUES"), "");
}

#[test]
fn a_migration_may_not_take_away_the_key_of_a_parent() {
    let mut member = Member::with(FAMILY);
    let rebuild = "CREATE TABLE new (id); INSERT INTO new SELECT id FROM p; DROP TABLE p;
        ALTER TABLE new RENAME TO p";
    assert_eq!(member.step(migration(2, rebuild)), Err(Sqlite(ffi::SQLITE_ERROR)));
    assert_eq!(member.ask("INSERT INTO c VALUES (1)"), "");
}
