//! Migrations that a rehearsal refuses, because they would not do what they seem to do.

use raft_core_sqlite::Service;
use rusqlite::functions::FunctionFlags;

use crate::script::assert_fails;

const TABLES: &str = "
    CREATE TABLE users (id INTEGER PRIMARY KEY);
    CREATE TABLE posts (owner REFERENCES users ON DELETE CASCADE);
    INSERT INTO users VALUES (1); INSERT INTO posts VALUES (1)";

fn with(migration: &'static str) -> Service {
    Service::new("site", vec![TABLES, migration].leak())
        .connect(|db| db.create_scalar_function("uuid", 0, FunctionFlags::SQLITE_UTF8, |_| Ok(4)))
}

#[tokio::test]
async fn a_misleading_migration_is_refused_with_its_cause() {
    let cases = [
        ("-- migrate:up\nCREATE TABLE a (b);\n-- migrate:down\nDROP TABLE a;", "\"down\" section"),
        ("-- +goose Up\nCREATE TABLE a (b);\n-- +goose Down\nDROP TABLE a;", "\"down\" section"),
        ("-- a table\rCREATE TABLE a (b);\r", "CR alone"),
        ("CREATE TABLE a (b);\0CREATE TABLE c (d)", "NUL"),
        (
            "PRAGMA foreign_keys = ON; CREATE TABLE new (id INTEGER PRIMARY KEY);
             INSERT INTO new SELECT * FROM users; DROP TABLE users;
             ALTER TABLE new RENAME TO users",
            "takes 1 rows of posts along",
        ),
        ("CREATE TABLE a (b DEFAULT (uuid()))", "SQLITE_DETERMINISTIC"),
        ("UPDATE posts SET owner = uuid() - 3", "SQLITE_DETERMINISTIC"),
        ("CREATE TABLE a (b DEFAULT (sqlite_version()))", "differs between the members"),
        (
            "CREATE TRIGGER t AFTER INSERT ON users BEGIN INSERT INTO gone VALUES (1); END",
            "each INSERT would fail",
        ),
        ("CREATE TABLE a AS SELECT fts5_source_id()", "differs between the members"),
        ("CREATE TABLE a AS SELECT id, id, id, id, id, id FROM users", "six columns of one name"),
        ("CREATE VIRTUAL TABLE pages USING dbstat", "pages"),
    ];
    for (migration, why) in cases {
        assert_fails(with(migration).temporary().await, why);
    }
}

#[tokio::test]
async fn an_empty_down_section_and_a_careful_rebuild_pass() {
    let migration = "PRAGMA foreign_keys = OFF; CREATE TABLE new (id INTEGER PRIMARY KEY);
        INSERT INTO new SELECT * FROM users; DROP TABLE users; ALTER TABLE new RENAME TO users;
        -- migrate:down
    ";
    let db = with(migration).temporary().await.unwrap();
    assert_eq!(crate::team::ask(&db, "SELECT owner FROM posts").await, "1");
}
