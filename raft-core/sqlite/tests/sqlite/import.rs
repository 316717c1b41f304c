//! An import keeps each value, or refuses.

use std::fs;

use raft_core_sqlite::{SqliteMachine, Store};
use rusqlite::Connection;

use crate::club::{Site, ask};
use crate::plain::plain;
use crate::script::{assert_fails, query, service};

const NOTES: &str = "CREATE TABLE notes (text); CREATE TABLE drafts (text)";
const TITLES: &str = "ALTER TABLE notes ADD title";
const TIDYING: &str = "DROP TABLE drafts; CREATE UNIQUE INDEX one_of_each ON notes (text)";

service!(Notes, &[NOTES, TITLES, TIDYING]);
service!(Anything, &[""]);
service!(
    WithWal,
    &[""],
    fn connect(db: &mut Connection) -> rusqlite::Result<()> {
        query(db, "PRAGMA journal_mode = WAL").map(drop)
    }
);

/// Expects that the import of a database with these statements fails, and changes no file.
#[track_caller]
fn assert_refused<M: SqliteMachine>(sql: &str, migrations: u32, words: &str) {
    let directory = tempfile::tempdir().unwrap();
    let [source, backup] = ["source.db", "backup"].map(|name| directory.path().join(name));
    plain(&source, sql);
    let before = fs::read(&source).unwrap();

    assert_fails(Store::<M>::import(&source, migrations, backup), words);
    assert!(fs::read(&source).unwrap() == before);
    assert_eq!(fs::read_dir(&directory).unwrap().count(), 1);
}

/// Adds a change of the schema of which the stored rows know nothing.
fn rewritten(sql: &str, from: &str, to: &str) -> String {
    format!(
        "{sql}; PRAGMA writable_schema = ON;
         UPDATE sqlite_schema SET sql = replace(sql, {from}, {to})"
    )
}

#[test]
fn an_import_checks_the_number_that_it_is_given() {
    let titled = format!("{NOTES}; {TITLES}");
    assert_refused::<Notes>(NOTES, 2, "it lacks the column notes.title");
    assert_refused::<Notes>(&titled, 3, "it still has the table drafts");
    assert_refused::<Notes>(&titled, 1, "the column notes.title, which migration 2 creates");
}

const PRICES: &str = "CREATE TABLE prices (amount)";
const CENTS: &str = "CREATE INDEX IF NOT EXISTS by_amount ON prices (amount);
    UPDATE prices SET amount = amount * 100";

service!(Prices, &[PRICES, CENTS]);
service!(Dated, &["CREATE TABLE prices (amount); PRAGMA user_version = 20240131"]);

#[test]
fn an_import_refuses_a_number_that_the_file_contradicts_unless_it_is_trusted() {
    for (more, sign) in [
        (CENTS, "it has the index by_amount, which migration 2 creates"),
        ("PRAGMA user_version = 2", "its user_version is 2"),
    ] {
        let sql = format!("{PRICES}; {more}");
        assert_refused::<Prices>(&sql, 1, sign);
        assert_refused::<Prices>(&sql, 1, "--trust-number, or call `import_trusting_number`");

        let directory = tempfile::tempdir().unwrap();
        let [source, backup] = ["source.db", "backup"].map(|name| directory.path().join(name));
        plain(&source, &sql);
        assert_fails(Store::<Prices>::import_trusting_number(&source, 3, &backup), "has only 2");
        Store::<Prices>::import_trusting_number(&source, 1, &backup).unwrap();
    }
}

#[test]
fn a_user_version_passes_if_it_is_the_number_or_the_migrations_have_set_it() {
    let directory = tempfile::tempdir().unwrap();
    let path = |name: &str| directory.path().join(name);
    plain(&path("counted.db"), &format!("{PRICES}; PRAGMA user_version = 1"));
    Store::<Prices>::import(path("counted.db"), 1, path("counted.backup")).unwrap();
    plain(&path("dated.db"), Dated::MIGRATIONS[0]);
    Store::<Dated>::import(path("dated.db"), 1, path("dated.backup")).unwrap();
}

service!(Careful, &["CREATE TABLE IF NOT EXISTS prices (amount)"]);
service!(Seeding, &["CREATE TABLE IF NOT EXISTS prices (amount); INSERT INTO prices VALUES (1)"]);

#[test]
fn a_migration_that_does_no_harm_twice_contradicts_no_number() {
    let directory = tempfile::tempdir().unwrap();
    let [source, backup] = ["source.db", "backup"].map(|name| directory.path().join(name));
    plain(&source, "CREATE TABLE prices (amount)");
    assert_fails(Store::<Seeding>::import(&source, 0, &backup), "which migration 1 creates");
    Store::<Careful>::import(&source, 0, &backup).unwrap();
}

#[test]
fn an_import_says_how_to_load_a_dump() {
    let directory = tempfile::tempdir().unwrap();
    let [dump, backup] = ["dump.sql", "backup"].map(|name| directory.path().join(name));
    fs::write(&dump, format!("BEGIN TRANSACTION;\n{PRICES};\nCOMMIT;\n")).unwrap();
    assert_fails(Store::<Prices>::import(dump, 1, backup), "sqlite3 NEW.db < DUMP.sql");
}

#[test]
fn an_import_rehearses_the_migrations_that_are_left() {
    let twice = format!("{NOTES}; INSERT INTO notes VALUES ('a'), ('a')");
    assert_refused::<Notes>(&twice, 1, "migration 3 has failed: UNIQUE constraint failed");
}

#[test]
fn an_import_refuses_stored_values_that_a_node_would_compute_differently() {
    let invoices = "CREATE TABLE invoices (net REAL, charged AS (round(net, 2)) STORED);
        INSERT INTO invoices VALUES (2.5), (1.25)";
    let words = "invoices: a node would compute other values for the column charged";
    assert_refused::<Anything>(&rewritten(invoices, "'2))'", "'1))'"), 1, words);
}

#[test]
fn an_import_refuses_a_damaged_database() {
    let rows = "CREATE TABLE t (n); CREATE INDEX i ON t (n + 0);
        INSERT INTO t VALUES (1), (1), (NULL)";
    let unique = rewritten(rows, "'INDEX'", "'UNIQUE INDEX'");
    assert_refused::<Anything>(&unique, 1, "an index may be damaged");
    assert_refused::<Anything>(&rewritten(rows, "'(n)'", "'(n NOT NULL)'"), 1, "NULL value in t.n");
}

#[test]
fn an_import_refuses_a_table_that_is_too_wide_for_a_snapshot() {
    let columns = String::from_iter((1..2000).map(|nth| format!(", c{nth}")));
    let wide = format!("CREATE TABLE wide (id {columns})");
    assert_refused::<Anything>(&wide, 1, "wide: a table with a rowid can have 1999 columns");
}

#[test]
fn an_import_says_what_to_do_about_text_that_is_not_in_utf_8() {
    assert_refused::<Anything>("PRAGMA encoding = 'UTF-16'; CREATE TABLE t (n)", 1, ".dump");
    let latin = rewritten("CREATE TABLE latin (n /* ? */)", "'?'", "CAST(x'e9' AS TEXT)");
    assert_refused::<Anything>(&latin, 1, "latin: its definition is not in UTF-8");
}

#[test]
fn an_import_gives_advice_that_works_for_the_file_of_a_killed_writer() {
    let directory = tempfile::tempdir().unwrap();
    let path = |name: &str| directory.path().join(name);
    let writer = Connection::open(path("live.db")).unwrap();
    let unfinished = "CREATE TABLE t (v); INSERT INTO t VALUES (zeroblob(900000));
        PRAGMA cache_size = 2; BEGIN; UPDATE t SET v = randomblob(900000)";
    writer.execute_batch(unfinished).unwrap();
    fs::copy(path("live.db"), path("left.db")).unwrap();
    fs::copy(path("live.db-journal"), path("left.db-journal")).unwrap();

    let import = || Store::<Anything>::import(path("left.db"), 1, path("backup"));
    assert_fails(import(), "open the copy once");
    query(&Connection::open(path("left.db")).unwrap(), "SELECT name FROM sqlite_schema").unwrap();
    import().unwrap();
}

#[test]
fn a_connect_that_asks_for_a_wal_neither_fails_an_import_nor_changes_its_source() {
    let directory = tempfile::tempdir().unwrap();
    let [source, backup] = ["source.db", "backup"].map(|name| directory.path().join(name));
    plain(&source, NOTES);
    let before = fs::read(&source).unwrap();

    Store::<WithWal>::import(&source, 1, backup).unwrap();
    assert!(fs::read(&source).unwrap() == before);
}

service!(Inserted, &[NOTES, PRICES, TITLES, TIDYING]);

#[tokio::test(flavor = "multi_thread")]
async fn an_import_gets_the_migrations_that_it_lacks_and_the_hashes_of_those_that_it_has_had() {
    let site = Site::of(1);
    let source = site.path("source.db");
    plain(&source, &format!("{NOTES}; {TITLES}; INSERT INTO notes VALUES ('a', 'A')"));
    site.import::<Notes>(&source, 2);

    let node = site.start_alone::<Notes>().await;
    assert_eq!(node.migrations(), 3);
    assert_eq!(ask(&node, "SELECT * FROM notes").await, "a|A");
    node.node().shutdown().await.unwrap();
    assert_fails(Store::<Inserted>::open(site.path("1.db")), "migration 2 of this build is not");
    Store::<Notes>::open(site.path("1.db")).unwrap();
}
