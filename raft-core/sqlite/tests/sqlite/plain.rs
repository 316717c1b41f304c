//! Images, the import and the export.

use std::fs;
use std::path::Path;

use raft_core::Context;
use raft_core::state_machine::OnDiskStateMachine as _;
use raft_core_sqlite::{Error, Rejected, SqliteMachine, Store};
use rusqlite::config::DbConfig;
use rusqlite::functions::FunctionFlags;
use rusqlite::{Connection, Transaction};

use crate::script::{Command, Member, Script, assert_fails, migration, query};

/// Has one of everything that an image must keep.
const RICH: &str = r#"
    PRAGMA user_version = 3; PRAGMA application_id = 4;
    CREATE TABLE p (id INTEGER PRIMARY KEY AUTOINCREMENT, name UNIQUE, next AS (id + 1));
    CREATE TABLE "odd ""name" (k TEXT COLLATE NOCASE PRIMARY KEY, v) WITHOUT ROWID;
    CREATE TABLE loose (rowid, v); CREATE INDEX own ON loose (twice(rowid));
    CREATE VIRTUAL TABLE f USING fts5(t); CREATE VIRTUAL TABLE box USING rtree(id, a, b);
    CREATE VIEW v AS SELECT name FROM p;
    CREATE TRIGGER copy AFTER INSERT ON p BEGIN INSERT INTO f VALUES (new.name); END;
    INSERT INTO p (name) VALUES ('one'), ('gone'); DELETE FROM p WHERE id = 2;
    INSERT INTO "odd ""name" VALUES ('b', x''), ('A', CAST(x'ff00fe' AS TEXT));
    INSERT INTO loose (_rowid_, rowid, v) VALUES (-4, 1, 1e999), (9, 2, NULL);
    INSERT INTO box VALUES (1, 2, 3)"#;

/// Returns the schema, and the rows of all tables in the order of their keys.
pub(crate) fn content(path: &Path) -> Vec<String> {
    let db = Connection::open(path).unwrap();
    let ask = |sql: &str| query(&db, sql).unwrap();
    let own = "name NOT GLOB '_raft*'";
    let mut all = vec![
        ask("SELECT * FROM pragma_user_version, pragma_application_id"),
        ask(&format!("SELECT name, sql FROM sqlite_schema WHERE {own} ORDER BY name")),
    ];

    let tables = format!(
        "SELECT name, wr FROM pragma_table_list WHERE {own} AND type IN ('table', 'shadow')
         AND name NOT GLOB 'sqlite_*schema' ORDER BY name"
    );
    let mut tables = db.prepare(&tables).unwrap();
    for table in tables.query_map([], |row| <(String, bool)>::try_from(row)).unwrap() {
        let (name, lacks_rowid) = table.unwrap();
        let (name, id) = (name.replace('"', "\"\""), if lacks_rowid { "" } else { "_rowid_," });
        all.push(ask(&format!("SELECT {id} * FROM \"{name}\" ORDER BY 1, 2")));
    }
    all
}

pub(crate) fn plain(path: &Path, sql: &str) {
    let mut db = Connection::open(path).unwrap();
    Script::connect(&mut db).unwrap();
    db.create_scalar_function("unknown", 1, FunctionFlags::SQLITE_DETERMINISTIC, |_| Ok(0))
        .unwrap();
    db.execute_batch(sql).unwrap();
}

#[test]
fn an_export_of_a_restored_node_equals_a_plain_database() {
    let mut member = Member::new();
    member.follow(&mut Member::with(RICH));
    let (expected, exported) = (member.beside("expected.db"), member.beside("exported.db"));
    plain(&expected, RICH);
    assert_eq!(Store::<Script>::export(&member.path, &exported).unwrap(), 1);
    assert_eq!(content(&exported), content(&expected));

    let db = Connection::open(&exported).unwrap();
    db.execute_batch("INSERT INTO p (name) VALUES ('free')").unwrap();
    assert_eq!(query(&db, "SELECT max(id), (SELECT rowid FROM f('free')) FROM p").unwrap(), "3|3");
    assert_eq!(query(&db, "SELECT name FROM sqlite_schema WHERE name GLOB '_raft*'").unwrap(), "");

    assert_fails(Store::<Script>::export(&member.path, &exported), "exists");
    assert_fails(
        Store::<Script>::export(&exported, member.beside("x")),
        "not the database of a node",
    );
    assert_eq!(query(&db, "SELECT count(*) FROM p").unwrap(), "2");
}

#[test]
fn neither_an_import_nor_a_start_changes_a_plain_database() {
    let directory = tempfile::tempdir().unwrap();
    let [source, backup] = ["source.db", "backup"].map(|name| directory.path().join(name));
    plain(&source, RICH);
    let before = fs::read(&source).unwrap();

    assert_fails(Store::<Script>::import(&source, 41, &backup), "has only 40");
    Store::<Script>::import_trusting_number(&source, 1, &backup).unwrap();
    assert!(matches!(Store::<Script>::open(&source), Err(Error::Unreplicated)));
    assert!(fs::read(&source).unwrap() == before);
    assert_eq!(fs::read_dir(&directory).unwrap().count(), 2);
}

#[test]
fn an_import_names_everything_that_it_cannot_support() {
    let directory = tempfile::tempdir().unwrap();
    let [source, backup] = ["source.db", "backup"].map(|name| directory.path().join(name));
    let import = || Store::<Script>::import(&source, 1, &backup);
    assert_fails(import(), "source.db");
    assert!(!source.exists());
    fs::write(&source, "no database, but long enough to be looked at").unwrap();
    assert_fails(import(), "not a database");
    fs::write(&source, "").unwrap();
    assert_fails(import(), "no tables");

    plain(
        &source,
        "CREATE TABLE fine (n UNIQUE); CREATE TABLE _raft_mine (n);
         CREATE TABLE late (n REFERENCES fine (n) DEFERRABLE INITIALLY DEFERRED);
         CREATE INDEX mine ON late (unknown(n)); CREATE TABLE hidden (rowid, oid, _rowid_);
         CREATE TABLE noted (n);
         CREATE TRIGGER note AFTER UPDATE OF n ON noted BEGIN SELECT unknown(1); END;
         CREATE TABLE used (id INTEGER PRIMARY KEY AUTOINCREMENT);
         INSERT INTO used VALUES (9223372036854775807); PRAGMA writable_schema = ON;
         INSERT INTO sqlite_schema
         VALUES ('table', 'alien', 'alien', 0, 'CREATE VIRTUAL TABLE alien USING absent')",
    );
    let error = import().unwrap_err().to_string();
    let named = ["_raft_mine", "mine", "hidden", "noted", "used", "alien"];
    for name in named.iter().chain(&["sqlite_sequence"]) {
        assert!(error.contains(&format!("\n- {name}: ")), "{name} in {error}");
    }
    // An old rusqlite quotes the index's statement, which has the name of its table.
    let rest = error.replace("CREATE INDEX mine ON late", "");
    assert!(!rest.contains("fine") && !rest.contains("late") && !backup.exists(), "{error}");
}

#[test]
fn the_file_of_a_former_member_is_imported_with_its_own_number() {
    let mut member = Member::new();
    member.follow(&mut Member::with_old(RICH));
    assert_fails(
        Store::<Script>::import(&member.path, 2, member.beside("backup")),
        "had 1 migrations",
    );
    Store::<Script>::import(&member.path, 1, member.beside("backup")).unwrap();
}

#[test]
fn the_first_format_of_images_is_written_and_read() {
    let sized = |tag: &str, text: &str| {
        [tag.as_bytes(), &(text.len() as u32).to_le_bytes(), text.as_bytes()].concat()
    };
    let pinned = [
        b"raftsql\x01\x01\0\0\0\x01".to_vec(),
        sized("X", "PRAGMA user_version = 0"),
        sized("X", "PRAGMA application_id = 0"),
        sized("X", "CREATE TABLE t (a, b, c, d)"),
        sized("P", r#"INSERT OR ABORT INTO "t" (rowid,"a","b","c","d") VALUES (?,?,?,?,?)"#),
        b"i\x01\0\0\0\0\0\0\0nr\0\0\0\0\0\0\xf8\x3ft\x01\0\0\0ab\x01\0\0\0\xff".to_vec(),
        sized("X", "DELETE FROM sqlite_sequence"),
        sized("P", r#"INSERT OR ABORT INTO "sqlite_sequence" (rowid,"name","seq") VALUES (?,?,?)"#),
        b"E".to_vec(),
    ]
    .concat();
    let schema = "CREATE TABLE t (a, b, c, d); INSERT INTO t VALUES (NULL, 1.5, 'a', x'ff')";
    assert_eq!(
        Member::with_old(schema).image().escape_ascii().to_string(),
        pinned.escape_ascii().to_string()
    );

    let mut member = Member::with(RICH);
    member.store.restore(&mut &pinned[..], &[]).unwrap();
    assert_eq!(member.ask("SELECT * FROM t"), "NULL|1.5|a|xff");
}

#[test]
fn a_cut_foreign_or_newer_image_is_refused_and_changes_nothing() {
    let (image, mut member) = (Member::with(RICH).image(), Member::with("CREATE TABLE t (n)"));
    member.step(migration(2, "INSERT INTO t VALUES (1)")).unwrap_err();
    let before = (member.image(), member.store.records().unwrap());

    for length in (0..image.len()).step_by(97).chain([image.len() - 1]) {
        assert_fails(member.store.restore(&mut &image[..length], &[]), "cut off");
    }
    for (offset, words) in [(0, "not written by"), (7, "newer program"), (9, "newer program")] {
        let mut changed = image.clone();
        changed[offset] += 2;
        assert_fails(member.store.restore(&mut &changed[..], &[]), words);
    }
    assert!((member.image(), member.store.records().unwrap()) == before);
}

/// Turns on SQLite's defensive mode.
struct Defensive;

impl SqliteMachine for Defensive {
    type Command = Command;
    type Reply = String;

    const MIGRATIONS: &[&str] = Script::MIGRATIONS;

    fn apply(db: &Transaction, command: Command, at: &Context) -> rusqlite::Result<String> {
        Script::apply(db, command, at)
    }

    fn connect(db: &mut Connection) -> rusqlite::Result<()> {
        db.set_db_config(DbConfig::SQLITE_DBCONFIG_DEFENSIVE, true)?;
        Script::connect(db)
    }
}

#[test]
fn virtual_tables_are_restored_and_exported_in_defensive_mode() {
    let [mut member, mut restored] =
        [(); 2].map(|()| Member::<Defensive>::within(&std::env::temp_dir()));
    assert_eq!(member.step(migration(1, RICH)), Err(Rejected::Migrated));
    restored.follow(&mut member);
    assert!(restored.image() == member.image());

    let exported = member.beside("exported.db");
    Store::<Defensive>::export(&restored.path, &exported).unwrap();
    assert_eq!(content(&exported), content(&member.path));
    Store::<Defensive>::import_trusting_number(&exported, 1, member.beside("backup")).unwrap();
}

#[test]
fn a_virtual_table_on_a_view_is_replaced_by_a_restore() {
    let schema = "CREATE TABLE t (text); CREATE VIEW v AS SELECT rowid, text FROM t;
        CREATE VIRTUAL TABLE f USING fts4(content='v')";
    let (mut member, mut other) = (Member::with(schema), Member::with(schema));
    member.follow(&mut other);
    assert!(member.image() == other.image());
    member.store.reset().unwrap();
    assert!(!member.store.holds_data().unwrap());
}

#[test]
fn an_import_names_the_tables_that_would_reject_all_writes() {
    let directory = tempfile::tempdir().unwrap();
    let [source, backup] = ["source.db", "backup"].map(|name| directory.path().join(name));
    plain(
        &source,
        "CREATE TABLE fine (text); CREATE VIRTUAL TABLE fine_words USING fts4(content='fine');
         CREATE TRIGGER fill AFTER INSERT ON fine
         BEGIN INSERT INTO Fine_Words (docid, text) VALUES (new.rowid, new.text); END;
         CREATE TABLE orphan (n REFERENCES gone (id));
         CREATE TABLE loose (n); CREATE TABLE child (n REFERENCES loose (n));
         CREATE VIRTUAL TABLE words USING fts5(text, content='fine', tokenize='porter');
         PRAGMA writable_schema = ON;
         UPDATE sqlite_schema SET sql = replace(sql, 'porter', 'absent') WHERE name = 'words'",
    );
    let error = Store::<Script>::import(&source, 1, &backup).unwrap_err().to_string();
    for name in ["orphan", "child", "words"] {
        assert!(error.contains(&format!("\n- {name}: ")), "{name} in {error}");
    }
    assert!(!error.contains("\n- fine"), "{error}");
}

#[test]
fn a_file_has_the_first_format_and_a_later_one_is_refused() {
    let member = Member::with_old("CREATE TABLE t (n)");
    let db = member.outside();
    assert_eq!(query(&db, "SELECT * FROM _raft_state").unwrap(), "1|1|1|1|1|1");
    db.execute_batch("UPDATE _raft_state SET format = 4").unwrap();

    assert_fails(Store::<Script>::open(&member.path), "has format 4");
    assert_fails(Store::<Script>::export(&member.path, member.beside("plain")), "has format 4");
    assert_fails(Store::<Script>::import(&member.path, 1, member.beside("backup")), "has format 4");
}
