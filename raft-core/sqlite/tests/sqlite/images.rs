//! The indexes and constraints of a table come out of an image as they went in.

use std::path::Path;

use raft_core::state_machine::OnDiskStateMachine as _;
use raft_core_sqlite::{Rejected, SqliteMachine as _, Store};
use rusqlite::hooks::{AuthAction, AuthContext, Authorization};
use rusqlite::{Connection, ffi};

use crate::plain::content;
use crate::script::{Member, Script, assert_fails, migration, query, service};

const ODD: &str = r#"
    CREATE TABLE counted (id INTEGER PRIMARY KEY AUTOINCREMENT, name TEXT COLLATE NOCASE UNIQUE);
    CREATE TABLE falling (id INTEGER PRIMARY KEY DESC, n REAL NOT NULL CHECK (n > 0));
    CREATE TABLE aliased (id INTEGER, n UNIQUE, PRIMARY KEY (id DESC));
    CREATE TABLE lenient (a UNIQUE ON CONFLICT REPLACE, b UNIQUE ON CONFLICT IGNORE, c UNIQUE);
    CREATE TABLE doubled (a UNIQUE UNIQUE, b, PRIMARY KEY (a), UNIQUE (b DESC, a COLLATE RTRIM));
    CREATE TABLE "odd ""name" (rowid "my ""type" UNIQUE, [select] VARCHAR(3, 4), oid "");
    CREATE TABLE nocase (k TEXT PRIMARY KEY, v ANY, n INT) STRICT;
    CREATE TABLE child (name REFERENCES counted (name) ON DELETE CASCADE, n, UNIQUE (name, n));
    CREATE TABLE derived (n UNIQUE, next AS (n + 1) STORED UNIQUE);
    CREATE TABLE clustered (k PRIMARY KEY DESC, n UNIQUE) WITHOUT ROWID;
    CREATE TABLE vacant (n UNIQUE);
    CREATE UNIQUE INDEX partial ON falling (n) WHERE n > 2;
    CREATE INDEX computed ON counted (length(name));
    CREATE VIRTUAL TABLE old_words USING fts4(t);
    CREATE VIRTUAL TABLE words USING fts5(t);
    CREATE VIRTUAL TABLE box USING rtree(id, low, high);

    INSERT INTO counted (name) VALUES ('b'), ('A'), (NULL), (NULL), ('gone');
    DELETE FROM counted WHERE name = 'gone';
    INSERT INTO falling VALUES (7, 1), (3, 2.5), ('text', 1), (NULL, 4);
    INSERT INTO aliased VALUES (9, 'x'), (-2, x'00');
    INSERT INTO lenient VALUES (1, 1, 1), (2, 2, 2);
    INSERT INTO doubled VALUES ('b', 1), ('a', 1);
    INSERT INTO "odd ""name" (_rowid_, rowid, [select], oid) VALUES (-5, '1', 2, '3');
    INSERT INTO nocase VALUES ('k', '1', '2');
    INSERT INTO child VALUES ('b', 1), ('A', 1);
    INSERT INTO derived VALUES (2), (1);
    INSERT INTO clustered VALUES (1, 2), (2, 1);
    INSERT INTO old_words VALUES ('one word');
    INSERT INTO words VALUES ('one word');
    INSERT INTO box VALUES (1, 2, 3);
    ALTER TABLE aliased ADD late TEXT DEFAULT 5;
    INSERT INTO aliased VALUES (4, NULL, NULL)"#;

/// The bindings for the SQLite of a system lack this code.
const CONSTRAINT_DATATYPE: i32 = ffi::SQLITE_CONSTRAINT | 12 << 8;

/// Statements that break a constraint of [`ODD`].
const VIOLATIONS: [(&str, i32); 10] = [
    ("INSERT INTO counted (name) VALUES ('a')", ffi::SQLITE_CONSTRAINT_UNIQUE),
    ("INSERT INTO falling VALUES ('7', 1)", ffi::SQLITE_CONSTRAINT_PRIMARYKEY),
    ("INSERT INTO falling VALUES (8, 2.5)", ffi::SQLITE_CONSTRAINT_UNIQUE),
    ("INSERT INTO falling VALUES (8, NULL)", ffi::SQLITE_CONSTRAINT_NOTNULL),
    ("INSERT INTO falling VALUES (8, 0)", ffi::SQLITE_CONSTRAINT_CHECK),
    ("INSERT INTO aliased (id) VALUES (9)", ffi::SQLITE_CONSTRAINT_PRIMARYKEY),
    ("INSERT INTO doubled VALUES ('a ', 1)", ffi::SQLITE_CONSTRAINT_UNIQUE),
    ("INSERT INTO nocase VALUES ('k', 1, 1)", ffi::SQLITE_CONSTRAINT_PRIMARYKEY),
    ("INSERT INTO nocase VALUES ('l', 1, 'text')", CONSTRAINT_DATATYPE),
    ("INSERT INTO child VALUES ('nobody', 1)", ffi::SQLITE_CONSTRAINT_FOREIGNKEY),
];

service!(
    Particular,
    &[""],
    fn connect(db: &mut Connection) -> rusqlite::Result<()> {
        let _ = db.authorizer(Some(|asked: AuthContext<'_>| match asked.action {
            AuthAction::Reindex { .. } => Authorization::Ignore,
            _ => Authorization::Allow,
        }));
        // With this, SQLite moves the root page of one table when it drops another.
        db.execute_batch("PRAGMA auto_vacuum = FULL")
    }
);

/// Opens a database as another program would.
pub(crate) fn open(path: &Path) -> Connection {
    let mut db = Connection::open(path).unwrap();
    Script::connect(&mut db).unwrap();
    db
}

/// Asserts that a copy has the service's objects in their order, and that its indexes are whole.
#[track_caller]
pub(crate) fn assert_same_schema(original: &Path, copy: &Path) {
    let copy = open(copy);
    assert_eq!(definitions(&copy), definitions(&open(original)));
    assert_eq!(query(&copy, "PRAGMA integrity_check").unwrap(), "ok");
}

/// Returns the text of the schema, and the columns, foreign keys and indexes that SQLite makes of
/// it. Only the order within each kind of object has an effect, so an image keeps no other.
fn definitions(db: &Connection) -> [String; 4] {
    let own = "WITH objects AS (
            SELECT rowid AS nth, * FROM sqlite_schema WHERE tbl_name NOT GLOB 'sqlite_*'
            AND tbl_name NOT GLOB '_raft*' AND name NOT GLOB '_raft*' AND name NOT GLOB 'raft_*'
        ), tables AS (SELECT name FROM objects WHERE type = 'table' AND rootpage)";
    let questions = [
        "SELECT type, name, tbl_name, sql FROM objects
         ORDER BY type, sql IS NULL, rootpage = 0, nth",
        "SELECT * FROM tables t, pragma_table_xinfo(t.name) c ORDER BY t.name, c.cid",
        "SELECT * FROM tables t, pragma_foreign_key_list(t.name) k ORDER BY t.name, k.id, k.seq",
        "SELECT * FROM tables t, pragma_index_list(t.name) i, pragma_index_xinfo(i.name) c
         WHERE i.name NOT GLOB 'raft_*' ORDER BY t.name, i.seq, c.seqno",
    ];
    questions.map(|question| query(db, &format!("{own} {question}")).unwrap())
}

#[test]
fn odd_schemas_come_out_of_a_load_and_an_export_as_they_went_in() {
    let mut original = Member::with(ODD);
    let mut restored = Member::new();
    restored.follow(&mut original);
    assert!(restored.image() == original.image());

    let exported = restored.beside("exported.db");
    Store::<Script>::export(&restored.path, &exported).unwrap();
    for copy in [&restored.path, &exported] {
        assert_same_schema(&original.path, copy);
        assert_eq!(content(copy), content(&original.path));
    }
}

#[test]
fn constraints_hold_after_a_load() {
    let mut member = Member::new();
    member.follow(&mut Member::with(ODD));
    for (sql, code) in VIOLATIONS {
        assert_eq!(member.run(sql), Err(Rejected::Sqlite(code)), "{sql}");
    }

    member.ask("INSERT INTO lenient VALUES (1, 3, 3), (4, 2, 4)");
    assert_eq!(member.ask("SELECT * FROM lenient ORDER BY a"), "1|3|3,2|2|2");
    member.ask("DELETE FROM counted WHERE name = 'a'; INSERT INTO counted (name) VALUES ('new')");
    assert_eq!(member.ask("SELECT max(id) FROM counted"), "6");
    assert_eq!(member.ask("SELECT name FROM child"), "b");
}

#[test]
fn an_image_whose_rows_break_a_constraint_is_refused_and_changes_nothing() {
    const SECOND: &[u8] = b"t\x03\0\0\0two";
    const TWIN: &[u8] = b"t\x03\0\0\0one";
    let cases: [(&str, &[u8], &str); 10] = [
        ("(k UNIQUE)", TWIN, "UNIQUE constraint failed: t.k"),
        ("(k PRIMARY KEY DESC)", TWIN, "UNIQUE constraint failed: t.k"),
        ("(k PRIMARY KEY) WITHOUT ROWID", TWIN, "UNIQUE constraint failed: t.k"),
        ("(k UNIQUE ON CONFLICT REPLACE)", TWIN, "UNIQUE constraint failed: t.k"),
        ("(k UNIQUE ON CONFLICT IGNORE)", TWIN, "UNIQUE constraint failed: t.k"),
        ("(k UNIQUE ON CONFLICT ROLLBACK)", TWIN, "UNIQUE constraint failed: t.k"),
        ("(k COLLATE NOCASE UNIQUE)", b"t\x03\0\0\0ONE", "UNIQUE constraint failed: t.k"),
        ("(k UNIQUE NOT NULL ON CONFLICT IGNORE)", b"n", "NOT NULL constraint failed"),
        ("(k TEXT PRIMARY KEY) STRICT", b"n", "NOT NULL constraint failed"),
        ("(k TEXT UNIQUE) STRICT", b"b\x03\0\0\0two", "cannot store BLOB"),
    ];
    let mut member = Member::with("CREATE TABLE t (n UNIQUE); INSERT INTO t VALUES (1)");
    let before = (member.image(), member.store.records().unwrap());

    for (table, value, words) in cases {
        let schema = format!("CREATE TABLE t {table}; INSERT INTO t VALUES ('one'), ('two')");
        let mut image = Member::with(&schema).image();
        let start = image.windows(SECOND.len()).position(|it| it == SECOND).unwrap();
        image.splice(start..start + SECOND.len(), value.iter().copied());

        assert_fails(member.store.restore(&mut &image[..], &[]), words);
        assert!((member.image(), member.store.records().unwrap()) == before, "{table}");
    }
    member.ask("INSERT INTO t VALUES (2)");
    assert_eq!(query(&member.outside(), "PRAGMA integrity_check").unwrap(), "ok");
}

#[test]
fn the_index_of_a_constraint_is_packed_like_one_that_is_built_by_sorting() {
    let used_pages = |schema: &str| {
        let member = Member::with(&format!(
            "{schema}; WITH RECURSIVE n (i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT 2000)
             INSERT INTO t SELECT printf('%0100d', i * 7919 % 2003) FROM n"
        ));
        let exported = member.beside("exported.db");
        Store::<Script>::export(&member.path, &exported).unwrap();
        let used = "SELECT page_count - freelist_count
            FROM pragma_page_count, pragma_freelist_count";
        query(&open(&exported), used).unwrap()
    };
    assert_eq!(
        used_pages("CREATE TABLE t (k UNIQUE)"),
        used_pages("CREATE TABLE t (k); CREATE UNIQUE INDEX i ON t (k)")
    );
}

#[test]
fn a_load_is_whole_for_an_open_connection_and_with_the_settings_of_a_service() {
    let [mut member, mut other] = ["(1)", "(2), (3)"].map(|values| {
        let mut member = Member::<Particular>::within(&std::env::temp_dir());
        let schema = format!("CREATE TABLE t (n UNIQUE); INSERT INTO t VALUES {values}");
        assert_eq!(member.step(migration(1, &schema)), Err(Rejected::Migrated));
        member
    });
    let reader = open(&member.path);
    let by_index = "SELECT rowid, n FROM t INDEXED BY sqlite_autoindex_t_1";
    assert_eq!(query(&reader, by_index).unwrap(), "1|1");

    member.follow(&mut other);
    assert_eq!(query(&reader, by_index).unwrap(), "1|2,2|3");
    assert_same_schema(&other.path, &member.path);
}
