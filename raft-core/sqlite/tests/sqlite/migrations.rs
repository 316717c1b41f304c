//! Migrations on one member.

use raft_core::Position;
use raft_core::internal::Level;
use raft_core::metric::TaskErrors;
use raft_core::state_machine::{Entry, OnDiskStateMachine as _};
use raft_core_sqlite::Rejected::{self, *};
use rusqlite::{Connection, ffi};

use crate::oracle::{Oracle, rows};
use crate::script::{Member, Step, migration, old_migration, service, sql};

const FAMILY: &str = "CREATE TABLE p (id INTEGER PRIMARY KEY);
    CREATE TABLE c (p REFERENCES p ON DELETE CASCADE);
    INSERT INTO p VALUES (1); INSERT INTO c VALUES (1)";

const ORPHANS: Rejected = Sqlite(ffi::SQLITE_CONSTRAINT_FOREIGNKEY);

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
    check_failures(migration);
}

#[test]
fn a_failed_old_migration_changes_nothing_and_a_corrected_one_follows() {
    check_failures(old_migration);
}

fn check_failures(migration: fn(u32, &str) -> Step) {
    let mut member = Member::with(FAMILY);
    // A replay must refuse what 0.2.0 has refused, such as deferred keys.
    member.level = Level::FIRST;
    let before = member.image();
    let failing = [
        ("not sql", Sqlite(ffi::SQLITE_ERROR)),
        ("INSERT OR ROLLBACK INTO p VALUES (1)", RolledBack),
        ("PRAGMA foreign_keys = OFF; DELETE FROM p", ORPHANS),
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
        assert_eq!(member.run("INSERT INTO c VALUES (5)"), Err(ORPHANS), "{text}");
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

/// Migrations of [`FAMILY`], as people and their tools write them.
const FORMS: [&str; 14] = [
    "\u{feff}ALTER TABLE p ADD name DEFAULT 'a;b';\r\n/* ; */ ;;\r\n-- The end",
    "BEGIN TRANSACTION; ALTER TABLE p ADD name; COMMIT; BEGIN IMMEDIATE; DELETE FROM c; END",
    "BEGIN; CREATE TABLE undone (n); DELETE FROM p; ROLLBACK; INSERT INTO p VALUES (2)",
    "SAVEPOINT own; DELETE FROM p; ROLLBACK TO own; INSERT INTO p VALUES (2); RELEASE own",
    "CREATE TEMPORARY TABLE kept AS SELECT * FROM c; DELETE FROM c;
     INSERT INTO c SELECT * FROM kept; DROP TABLE kept",
    "CREATE TEMP TABLE kept (n); CREATE TEMP VIEW shown AS SELECT * FROM kept;
     CREATE TEMP TRIGGER copy AFTER INSERT ON p BEGIN INSERT INTO c VALUES (new.id); END;
     INSERT INTO p VALUES (2)",
    "PRAGMA defer_foreign_keys=ON; PRAGMA foreign_keys=OFF;
     CREATE TABLE new_p (id INTEGER PRIMARY KEY AUTOINCREMENT, name);
     INSERT INTO new_p (id) SELECT id FROM p; DROP TABLE p; ALTER TABLE new_p RENAME TO p;
     PRAGMA foreign_key_check; PRAGMA foreign_keys=ON; PRAGMA defer_foreign_keys=OFF;",
    "PRAGMA foreign_keys = 0; PRAGMA legacy_alter_table = ON; ALTER TABLE p RENAME TO old;
     CREATE TABLE p (id INTEGER PRIMARY KEY, name); INSERT INTO p (id) SELECT id FROM old;
     DROP TABLE old",
    "BEGIN; PRAGMA defer_foreign_keys = ON; INSERT INTO c VALUES (2); INSERT INTO p VALUES (2);
     COMMIT",
    "PRAGMA journal_mode = WAL; PRAGMA synchronous = OFF; CREATE INDEX by_p ON c (p); ANALYZE;
     REINDEX; VACUUM; PRAGMA optimize; PRAGMA user_version = 2",
    "DELETE FROM p; INSERT INTO p VALUES (1)",
    "PRAGMA foreign_keys = ON; REPLACE INTO p VALUES (1)",
    "CREATE TABLE log (n); CREATE TRIGGER note AFTER INSERT ON p BEGIN
       INSERT INTO log VALUES (CASE WHEN new.id > 1 THEN 'end;' END); INSERT INTO log VALUES (0);
     END; INSERT INTO p VALUES (2)",
    "CREATE VIRTUAL TABLE docs USING fts5(body); INSERT INTO docs VALUES ('fox');
     CREATE VIRTUAL TABLE words USING fts5vocab(docs, 'row');
     CREATE TABLE hints AS SELECT term FROM words",
];

#[test]
fn the_usual_forms_of_migrations_run_as_in_plain_sqlite_and_leave_no_setting_behind() {
    let later = [
        sql("INSERT INTO c VALUES (5)"),
        sql("INSERT INTO p (id) VALUES (7)"),
        sql("SELECT count(*) FROM sqlite_temp_schema WHERE name NOT GLOB '_raft*'"),
        migration(3, "ALTER TABLE p RENAME TO parents"),
        sql("INSERT INTO c VALUES (7)"),
    ];
    for form in FORMS {
        let steps = [&[migration(1, FAMILY), migration(2, form)], &later[..]].concat();
        let mut oracle = Oracle::new();
        let expected = Vec::from_iter(steps.iter().map(|step| oracle.step(step)));
        assert_eq!(expected[1..3], [Err(Migrated), Err(ORPHANS)], "{form}");

        let mut member = Member::new();
        assert_eq!(member.batch(&steps), expected, "{form}");
        assert_eq!(rows(&member.outside()), oracle.rows(), "{form}");
    }
}

#[test]
fn a_refusal_names_its_statement_and_line() {
    let mut member = Member::with_old(FAMILY);
    let errors = TaskErrors::default();
    member.store.internal().report_to(errors.clone());

    let refused = [
        ("ATTACH ':memory:' AS other", "another database"),
        ("PRAGMA writable_schema = ON", "PRAGMA writable_schema cannot be replicated"),
        ("PRAGMA case_sensitive_like = ON", "PRAGMA case_sensitive_like cannot be replicated"),
        ("DELETE FROM _raft_state", "the use of _raft_state"),
        ("CREATE TEMP TABLE u (id INTEGER PRIMARY KEY AUTOINCREMENT)", "AUTOINCREMENT in a"),
        ("INSERT INTO p VALUES (total_changes())", "could differ between nodes"),
        ("ALTER TABLE p ADD CHECK (id < unixepoch())", "create a new table"),
        ("VACUUM INTO ':memory:'", "within a transaction"),
        ("ROLLBACK", "no transaction is active"),
        ("INSERT INTO p VALUES (1)", "UNIQUE constraint failed: p.id"),
    ];
    for (statement, cause) in refused {
        let text = format!("CREATE TABLE undone (n);\n-- Why.\n{statement};\nDROP TABLE undone");
        assert_ne!(member.step(migration(2, &text)), Err(Migrated), "{statement}");

        let why = errors.all()["migration"].clone().unwrap();
        assert!(why.starts_with("migration 2 has failed") && why.contains(cause), "{why}");
        assert!(why.contains(&format!("line 3: {statement}")), "{why}");
    }

    assert_eq!(member.step(old_migration(2, "CREATE TABLE undone (n)")), Err(Migrated));
    assert!(!errors.is_failing("migration"));
}

#[test]
fn a_replayed_cascade_follows_the_rules_under_which_it_was_logged() {
    let replace = "PRAGMA foreign_keys = ON; DELETE FROM p; INSERT INTO p VALUES (1)";
    for (entry, children) in [(old_migration(2, replace), "1"), (migration(2, replace), "0")] {
        let log = [old_migration(1, FAMILY), entry, sql("SELECT count(*) FROM c")];
        let expected = [Err(Migrated), Err(Migrated), Ok(children.to_owned())];
        assert_eq!(Member::new().batch(&log), expected);
    }
}

#[test]
fn a_migration_that_asks_for_keys_is_restricted_by_them() {
    let mut member = Member::with(&FAMILY.replace("CASCADE", "RESTRICT"));
    let replace = "DELETE FROM p; INSERT INTO p VALUES (1)";
    let strict = member.step(migration(2, &format!("PRAGMA foreign_keys = ON; {replace}")));
    assert_eq!(strict, Err(Sqlite(ffi::SQLITE_CONSTRAINT_TRIGGER)));

    let deferred = format!("PRAGMA foreign_keys = ON; PRAGMA defer_foreign_keys = ON; {replace}");
    assert_eq!(member.step(migration(2, &deferred)), Err(Migrated));
}

#[test]
fn keys_that_are_turned_on_within_a_transaction_stay_off() {
    let mut member = Member::with(FAMILY);
    let rebuild = "PRAGMA foreign_keys = OFF; BEGIN; PRAGMA foreign_keys = ON;
        CREATE TABLE new (id INTEGER PRIMARY KEY); INSERT INTO new SELECT id FROM p; DROP TABLE p;
        ALTER TABLE new RENAME TO p; COMMIT";
    assert_eq!(member.step(migration(2, rebuild)), Err(Migrated));
    assert_eq!(member.ask("SELECT count(*) FROM c"), "1");
}

#[test]
fn what_an_old_migration_was_denied_stays_denied() {
    let mut member = Member::with_old(FAMILY);
    let denied = [
        ("BEGIN; DELETE FROM c; COMMIT", Forbidden),
        ("COMMIT", Forbidden),
        ("CREATE TABLE temp.u (n)", Forbidden),
        ("CREATE TEMP TRIGGER u AFTER INSERT ON p BEGIN SELECT 1; END", Forbidden),
        ("PRAGMA defer_foreign_keys = ON", Forbidden),
        ("PRAGMA legacy_alter_table = ON", Forbidden),
        ("PRAGMA encoding", Forbidden),
        ("ANALYZE", Forbidden),
        ("DELETE FROM p", ORPHANS),
    ];
    let before = member.image();
    for (text, reason) in denied {
        assert_eq!(member.step(old_migration(2, text)), Err(reason), "{text}");
    }
    assert!(member.image() == before);
}

service!(
    WithoutKeys,
    &["", ""],
    fn connect(db: &mut Connection) -> rusqlite::Result<()> {
        db.execute_batch("PRAGMA foreign_keys = OFF")
    }
);

/// Returns a member of a service that has no foreign keys, and so a child 9 without a parent.
fn with_an_orphan() -> Member<WithoutKeys> {
    let mut member = Member::within(&std::env::temp_dir());
    let schema = format!("{FAMILY}; INSERT INTO c VALUES (9)");
    assert_eq!(member.step(migration(1, &schema)), Err(Migrated));
    member
}

#[test]
fn a_migration_may_keep_old_orphans_but_leaves_no_new_one() {
    let mut member = Member::new();
    member.store.restore(&mut &with_an_orphan().image()[..], &[]).unwrap();
    let refused = [
        "INSERT INTO c VALUES (8)",
        "INSERT INTO c VALUES (9)",
        "PRAGMA foreign_keys = OFF; UPDATE c SET p = 8 WHERE p = 9",
        "PRAGMA foreign_keys = OFF; DELETE FROM c WHERE p = 9; DELETE FROM p",
        "DROP TABLE p",
        "CREATE TABLE w (p PRIMARY KEY REFERENCES p) WITHOUT ROWID; INSERT INTO w VALUES (8)",
    ];
    for text in refused {
        assert_eq!(member.step(migration(2, text)), Err(ORPHANS), "{text}");
    }

    let rebuild = "CREATE TABLE children (note, parent REFERENCES p);
        INSERT INTO children (parent) SELECT p FROM c ORDER BY p DESC; DROP TABLE c";
    assert_eq!(member.step(migration(2, rebuild)), Err(Migrated));
    assert_eq!(member.ask("SELECT parent FROM children ORDER BY rowid"), "9,1");
}

#[test]
fn a_service_without_foreign_keys_has_none_in_its_migrations() {
    let mut member = with_an_orphan();
    assert_eq!(member.step(migration(2, "DELETE FROM p")), Err(Migrated));
    assert_eq!(member.ask("SELECT p FROM c ORDER BY p"), "1,9");
}

#[test]
fn a_migration_creates_no_table_that_is_too_wide_for_a_snapshot() {
    let table = |name: &str, columns: usize, end: &str| {
        let columns = String::from_iter((1..columns).map(|nth| format!(", c{nth}")));
        format!(
            "CREATE TABLE {name} (id PRIMARY KEY {columns}) {end};
             INSERT INTO {name} (id) VALUES (1);"
        )
    };
    let mut member = Member::new();
    assert_eq!(member.step(migration(1, &table("a", 2000, ""))), Err(Unsupported));

    let widest = table("a", 1999, "") + table("b", 2000, "WITHOUT ROWID").as_str();
    assert_eq!(member.step(migration(1, &widest)), Err(Migrated));
    assert_eq!(member.step(migration(2, "ALTER TABLE a ADD last")), Err(Unsupported));

    let mut restored = Member::new();
    restored.follow(&mut member);
    assert_eq!(restored.ask("SELECT a.id, b.id FROM a, b"), "1|1");
}
