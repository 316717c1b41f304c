//! What a command may do, and that no value of a caller stops a node.

use raft_core_sqlite::Rejected::{self, *};
use rusqlite::ffi;

use crate::script::{
    Command, LOCKED_VTAB, Member, Outcome, Step, careless, each, migration, old_migration, query,
    sql, try_each,
};

const HIGHEST: i64 = i64::MAX;

fn done() -> Outcome {
    Ok(String::new())
}

/// Applies the steps in one batch and one by one, and expects the same of both.
#[track_caller]
fn check(schema: &str, cases: &[(Step, Outcome)]) -> Member {
    let (steps, expected): (Vec<_>, Vec<_>) = cases.iter().cloned().unzip();
    let mut together = Member::new();
    let outcomes = together.batch(&[&[migration(1, schema)], &steps[..]].concat());
    assert_eq!(outcomes[0], Err(Migrated));
    assert_eq!(outcomes[1..], expected);

    let mut alone = Member::with(schema);
    assert_eq!(Vec::from_iter(steps.into_iter().map(|step| alone.step(step))), expected);
    assert!(together.image() == alone.image());
    assert_eq!(query(&alone.outside(), "PRAGMA integrity_check").unwrap(), "ok");
    alone
}

#[test]
fn a_violation_undoes_its_whole_command_and_no_other() {
    let schema =
        "CREATE TABLE p (id INTEGER PRIMARY KEY, name UNIQUE NOT NULL CHECK (name <> 'x'));
        CREATE TABLE c (p REFERENCES p); CREATE VIRTUAL TABLE f USING fts5(t, content = '');
        CREATE TRIGGER no BEFORE INSERT ON c WHEN new.p = 9 BEGIN SELECT RAISE(FAIL, 'no'); END";
    let failing = |statement: &str, code| {
        (sql(&format!("INSERT INTO p (name) VALUES ('undone'); {statement}")), Err(Sqlite(code)))
    };
    let cases = [
        (sql("INSERT INTO p (name) VALUES ('first')"), done()),
        failing("INSERT INTO p (name) VALUES ('first')", ffi::SQLITE_CONSTRAINT_UNIQUE),
        failing("INSERT INTO p (name) VALUES (NULL)", ffi::SQLITE_CONSTRAINT_NOTNULL),
        failing("INSERT INTO p (name) VALUES ('x')", ffi::SQLITE_CONSTRAINT_CHECK),
        failing("INSERT INTO p VALUES ('text', 'y')", ffi::SQLITE_MISMATCH),
        failing("INSERT INTO c VALUES (5)", ffi::SQLITE_CONSTRAINT_FOREIGNKEY),
        failing("INSERT INTO c VALUES (9)", ffi::SQLITE_CONSTRAINT_TRIGGER),
        failing("INSERT INTO c VALUES (zeroblob(2000000000))", ffi::SQLITE_TOOBIG),
        failing("INSERT INTO c VALUES (json('{'))", ffi::SQLITE_ERROR),
        failing("INSERT INTO c VALUES (abs(-9223372036854775808))", ffi::SQLITE_ERROR),
        failing("INSERT INTO c VALUES (twice('text'))", ffi::SQLITE_ERROR),
        failing("INSERT INTO c SELECT rowid FROM f('\"')", ffi::SQLITE_ERROR),
        failing("INSERT INTO f (f, rowid, t) VALUES ('delete', 7, 'a')", ffi::SQLITE_CORRUPT_VTAB),
        failing("INSERT INTO nowhere VALUES (1)", ffi::SQLITE_ERROR),
        (sql("INSERT INTO p (name) VALUES ('last')"), done()),
        (sql("SELECT * FROM p ORDER BY id"), Ok("1|first,2|last".into())),
    ];
    check(schema, &cases);
}

#[test]
fn a_rollback_clause_rejects_only_its_command_even_if_apply_goes_on() {
    let schema = "CREATE TABLE t (n UNIQUE ON CONFLICT ROLLBACK);
        CREATE TRIGGER no BEFORE INSERT ON t WHEN new.n = 3
        BEGIN SELECT RAISE(ROLLBACK, 'no'); END";
    let (again, other) = ("INSERT INTO t VALUES (1)", "INSERT INTO t VALUES (8)");
    let cases = [
        (sql(again), done()),
        (sql(again), Err(RolledBack)),
        (sql("INSERT INTO t VALUES (3)"), Err(RolledBack)),
        (careless(&[again]), Err(RolledBack)),
        (careless(&[again, other]), Err(RolledBack)),
        (careless(&[again, "SAVEPOINT own", other]), Err(RolledBack)),
        (careless(&[again, "SAVEPOINT own", other, "RELEASE own"]), Err(RolledBack)),
        (sql("SAVEPOINT own; INSERT INTO t VALUES (2)"), done()),
        (sql("SELECT n FROM t ORDER BY n"), Ok("1,2".into())),
    ];
    check(schema, &cases);
}

#[test]
fn no_id_exhausts_a_table() {
    let schema = "CREATE TABLE a (id INTEGER PRIMARY KEY AUTOINCREMENT, name UNIQUE);
        CREATE TABLE r (id INTEGER PRIMARY KEY); CREATE VIRTUAL TABLE f USING fts5(t)";
    let ignored = format!("INSERT OR IGNORE INTO a VALUES ({HIGHEST}, 'one')");
    let refused = |text: String| (sql(&text), Err(HighestRowId));
    let cases = [
        (sql("INSERT INTO a (name) VALUES ('one'); INSERT INTO r VALUES (1)"), done()),
        refused(format!("INSERT INTO r VALUES ({HIGHEST})")),
        refused(format!("UPDATE r SET id = {HIGHEST}")),
        refused(format!("INSERT INTO f (rowid, t) VALUES ({HIGHEST}, 'a')")),
        refused(format!("INSERT INTO a VALUES ({HIGHEST}, 'two'), (NULL, 'three')")),
        refused(ignored.clone()),
        refused(format!("{ignored}, (NULL, 'two')")),
        refused(format!("{ignored}; INSERT INTO a (name) VALUES ('two')")),
        (sql("INSERT INTO a (name) VALUES ('two')"), done()),
        (sql("SELECT * FROM a ORDER BY id"), Ok("1|one,2|two".into())),
    ];
    check(schema, &cases);
}

#[test]
fn now_is_log_time_also_in_defaults_and_triggers() {
    let schema = "CREATE TABLE t (a DEFAULT CURRENT_TIMESTAMP, b DEFAULT (unixepoch()), c);
        CREATE TRIGGER stamp AFTER INSERT ON t BEGIN UPDATE t SET c = time('now', '+1 hour'); END";
    let is = |text: &str, rows: &str| (sql(text), Ok(rows.to_owned()));
    let cases = [
        (sql("INSERT INTO t DEFAULT VALUES"), done()),
        is("SELECT * FROM t", "2001-09-11 01:46:40|1000172800|02:46:40"),
        is("SELECT CURRENT_DATE, CURRENT_TIME, strftime('%f')", "2001-09-13|01:46:40|40.123"),
        is(
            "SELECT date('NOW'), date(x'6e6f77'), date('now' || char(0) || 'x')",
            &["2001-09-14"; 3].join("|"),
        ),
        is("SELECT julianday() - 2452167 BETWEEN 0.574 AND 0.575", "1"),
        is("SELECT date('now', 'unixepoch')", "NULL"),
        is(
            "SELECT date('2020-02-28', '+2 days'), date('never'), strftime()",
            "2020-03-01|NULL|NULL",
        ),
        is("SELECT strftime(x'ff' || '%Y', 0) LIKE '%-%'", "1"),
        (sql("SELECT datetime(0, 'localtime')"), Err(LocalTime)),
        (careless(&["SELECT datetime('2020-01-01', 'UTC')"]), Err(LocalTime)),
    ];
    check(schema, &cases);

    // Older versions of SQLite lack these two.
    if rusqlite::version_number() >= 3_043_000 {
        let newer = "SELECT datetime('subsec'), timediff('now', '2001-09-11')";
        check("", &[is(newer, "2001-09-11 01:46:40.123|+0000-00-00 01:46:40.123")]);
    }
}

#[test]
fn now_reaches_no_index_and_no_generated_column() {
    let schema = "CREATE TABLE t (at DEFAULT (datetime('now')), day AS (julianday(at)) STORED);
        CREATE INDEX by_day ON t (date(at)); CREATE TABLE u (at); INSERT INTO u VALUES ('now')";
    let cases = [
        (sql("INSERT INTO t DEFAULT VALUES"), done()),
        (sql("INSERT INTO t VALUES ('now')"), Err(IndexedTime)),
        (sql("SELECT date(CURRENT_TIMESTAMP), time('now')"), Ok("2001-09-13|01:46:40".into())),
        (migration(2, "CREATE INDEX late ON u (unixepoch(at))"), Err(IndexedTime)),
        (migration(2, "ALTER TABLE u ADD late AS (unixepoch(at))"), Err(IndexedTime)),
        (sql("SELECT unixepoch('now') > 0"), Ok("1".into())),
        (sql("DELETE FROM t WHERE date(at) = '2001-09-11'"), done()),
        (sql("SELECT count(*) FROM t"), Ok("0".into())),
    ];
    check(schema, &cases);
}

#[test]
fn random_values_need_a_seed_and_then_follow_from_it() {
    let schema = "CREATE TABLE t (token DEFAULT (randomblob(40)))";
    let insert = "INSERT INTO t DEFAULT VALUES";
    let seeded = |byte: u8, text: &str| Step::Seeded([byte; 32], Command::Sql(text.into()));
    let cases = [
        (sql(insert), Err(Unseeded)),
        (careless(&["SELECT random()"]), Err(Unseeded)),
        (seeded(1, insert), done()),
        (seeded(1, insert), done()),
        (seeded(1, "SELECT randomblob(1e9 | 0)"), Err(Sqlite(ffi::SQLITE_TOOBIG))),
        (seeded(1, "SELECT random() <> random(), length(randomblob(-1))"), Ok("1|1".into())),
        (sql("SELECT count(DISTINCT token), min(length(token)) FROM t"), Ok("2|40".into())),
    ];
    check(schema, &cases);

    // Logs are replayed by later releases. This is SHA-256 of seed, term 1, index 2 and a zero.
    let drawn = |byte| Member::with("").step(seeded(byte, "SELECT randomblob(8)")).unwrap();
    assert_eq!(drawn(1), "x64d331908d55f262");
    assert_ne!(drawn(2), drawn(1));
}

#[test]
fn what_could_differ_between_nodes_is_forbidden() {
    let forbidden = [
        "COMMIT",
        "ROLLBACK",
        "RELEASE _RAFT",
        "ATTACH ':memory:' AS other",
        "ANALYZE",
        "CREATE TABLE u (n)",
        "DROP TABLE t",
        "CREATE TEMP TABLE u (n)",
        "PRAGMA defer_foreign_keys = ON",
        "PRAGMA user_version = 3",
        "SELECT * FROM pragma_page_count",
        "SELECT count(*) FROM dbstat",
        "SELECT count(*) FROM _raft_records",
        "DELETE FROM _raft_state",
        "SELECT sqlite_version()",
        "INSERT INTO t DEFAULT VALUES",
    ];
    let cases =
        forbidden.map(|text| (careless(&["INSERT INTO t VALUES (1)", text]), Err(Forbidden)));
    let mut member = check("CREATE TABLE t (n DEFAULT (total_changes()))", &cases);
    assert_eq!(
        member.ask("SELECT count(*) FROM t UNION ALL SELECT value FROM json_each('[5]')"),
        "0,5"
    );
}

#[test]
fn a_command_sees_no_counter_of_an_earlier_one() {
    let counters = (sql("SELECT last_insert_rowid(), changes()"), Ok("0|1".into()));
    let insert = (sql("INSERT INTO t VALUES (1), (2); INSERT INTO f VALUES ('a'), ('b')"), done());
    check("CREATE TABLE t (n); CREATE VIRTUAL TABLE f USING fts5(t)", &[insert, counters]);
}

#[test]
fn the_reasons_keep_their_numbers() {
    let all: [Rejected; 10] = [
        Sqlite(1),
        RolledBack,
        Forbidden,
        Unseeded,
        LocalTime,
        IndexedTime,
        HighestRowId,
        NotMigrated,
        Unsupported,
        Migrated,
    ];
    let encoded = all.map(|it| raft_core::command::codec::encode(&it).unwrap()).concat();
    assert_eq!(encoded, [0, 2, 1, 2, 3, 4, 5, 6, 7, 8, 9]);
}

#[test]
fn subsec_is_log_time_in_both_arguments_of_timediff() {
    // Older versions of SQLite lack the function.
    if rusqlite::version_number() < 3_043_000 {
        return;
    }
    let is = |text: &str, rows: &str| (sql(text), Ok(rows.to_owned()));
    let cases = [
        is("SELECT timediff('2001-09-11', 'subsec')", "-0000-00-00 01:46:40.123"),
        is("SELECT timediff('SubSecond', '2001-09-12')", "+0000-00-00 01:46:40.123"),
    ];
    check("", &cases);

    let schema = "CREATE TABLE t (at); CREATE INDEX age ON t (timediff('2000-01-01', at))";
    check(schema, &[(sql("INSERT INTO t VALUES ('subsec')"), Err(IndexedTime))]);
}

#[test]
fn a_migration_that_exhausts_a_sequence_stops_no_node() {
    let schema = format!(
        "CREATE TABLE a (id INTEGER PRIMARY KEY AUTOINCREMENT, name UNIQUE);
         INSERT INTO a (name) VALUES ('one'); INSERT OR IGNORE INTO a VALUES ({HIGHEST} - 1, 'one')"
    );
    let insert = "INSERT OR IGNORE INTO a (name) VALUES ('one'), ('two')";
    let rows = (sql("SELECT * FROM a"), Ok("1|one".into()));
    check(&schema, &[(migration(2, insert), Err(HighestRowId)), rows]);
    check("", &[(migration(2, &format!("{schema}; {insert}")), Err(HighestRowId))]);
}

#[test]
fn an_old_migration_finds_virtual_tables_as_after_a_restart() {
    let schema = "CREATE TABLE t (text); CREATE VIRTUAL TABLE f USING fts4(content='t');
        CREATE VIRTUAL TABLE g USING fts5(text); INSERT INTO g VALUES ('first')";
    let search = || (sql("SELECT count(*) FROM f WHERE f MATCH 'a'"), Ok("0".into()));
    let both = old_migration(2, "DROP TABLE t; DROP TABLE f");
    let in_order = old_migration(2, "INSERT INTO g VALUES ('third'); DROP TABLE f; DROP TABLE t");
    let cases = [
        search(),
        (old_migration(2, "SELECT * FROM f; DROP TABLE t"), Err(Unsupported)),
        search(),
        (both.clone(), Err(Sqlite(ffi::SQLITE_ERROR))),
        (sql("INSERT INTO g VALUES ('second')"), done()),
        (in_order, Err(Migrated)),
        (sql("INSERT INTO g VALUES ('fourth')"), done()),
        (sql("SELECT count(*) FROM g('first OR second OR third OR fourth')"), Ok("4".into())),
    ];
    check(schema, &cases);
    assert_eq!(Member::with(schema).restart().step(both), Err(Sqlite(ffi::SQLITE_ERROR)));
}

#[test]
fn a_migration_has_one_outcome_whether_or_not_a_virtual_table_was_in_use() {
    let schema = "CREATE TABLE t (text); CREATE VIRTUAL TABLE f USING fts4(content='t')";
    let both = migration(2, "DROP TABLE t; DROP TABLE f");
    let outcome = Member::with(schema).restart().step(both.clone());
    let search = (sql("SELECT count(*) FROM f WHERE f MATCH 'a'"), Ok("0".into()));
    check(schema, &[search, (both, outcome)]);
}

#[test]
fn a_write_to_an_r_tree_that_is_being_read_rejects_only_its_command() {
    let schema = "CREATE TABLE bookings (id INTEGER PRIMARY KEY, start, stop, clash);
        CREATE VIRTUAL TABLE spans USING rtree(id, start, stop);
        CREATE TRIGGER keep AFTER INSERT ON bookings
        BEGIN INSERT INTO spans VALUES (new.id, new.start, new.stop); END";
    let book = |start: u32, stop: u32| {
        sql(&format!(
            "INSERT INTO bookings (start, stop, clash) VALUES ({start}, {stop},
             EXISTS (SELECT 1 FROM spans WHERE start < {stop} AND stop > {start}))"
        ))
    };
    let clear = each("SELECT id FROM spans WHERE start >= 0", "DELETE FROM spans WHERE id = $");
    let cases = [
        (clear.clone(), done()),
        (book(1, 5), done()),
        (book(10, 20), done()),
        (book(2, 4), Err(Sqlite(LOCKED_VTAB))),
        (clear, Err(Sqlite(LOCKED_VTAB))),
        (book(6, 8), done()),
        (sql("SELECT count(*) FROM bookings JOIN spans USING (id)"), Ok("3".into())),
    ];
    check(schema, &cases);
}

const ORDERS: &str = "CREATE TABLE orders (id INTEGER PRIMARY KEY, amount, done DEFAULT 0);
    CREATE TABLE stock (count CHECK (count >= 0));
    INSERT INTO stock VALUES (10); INSERT INTO orders (amount) VALUES (4), (99), (5)";

const SERVE: &str = "UPDATE orders SET done = 1 WHERE id = $;
    UPDATE stock SET count = count - (SELECT amount FROM orders WHERE id = $)";

#[test]
fn a_savepoint_within_an_open_write_rejects_only_its_command() {
    let claim = try_each("UPDATE orders SET done = 1 RETURNING id", SERVE);
    let served = sql("SELECT sum(done) FROM orders");
    check(ORDERS, &[(claim, Err(Sqlite(ffi::SQLITE_BUSY))), (served, Ok("0".into()))]);
}

#[test]
fn a_savepoint_within_a_loop_is_undone_also_in_the_batch_of_a_migration() {
    let serve = try_each("SELECT id FROM orders WHERE NOT done ORDER BY id", SERVE);
    let cases = [
        (serve.clone(), Ok("1,3".into())),
        (migration(2, "CREATE TABLE undone (n); not sql"), Err(Sqlite(ffi::SQLITE_ERROR))),
        (serve.clone(), done()),
        (old_migration(2, "CREATE TABLE later (n)"), Err(Migrated)),
        (serve.clone(), done()),
        (sql("INSERT OR ROLLBACK INTO orders (id) VALUES (1)"), Err(RolledBack)),
        (serve, done()),
        (sql("SELECT done, count FROM orders, stock ORDER BY id"), Ok("1|1,0|1,1|1".into())),
    ];
    check(ORDERS, &cases);
}

const VOCABULARY: &str = "CREATE VIRTUAL TABLE docs USING fts5(body);
    CREATE VIRTUAL TABLE words USING fts5vocab(docs, 'row'); CREATE TABLE hints (word);
    INSERT INTO docs VALUES ('ant bee fox')";

#[test]
fn the_first_command_after_a_restart_or_a_restore_reads_a_vocabulary() {
    let copy = "INSERT INTO hints SELECT term FROM words";
    let mut member = check(VOCABULARY, &[(sql(copy), done())]).restart();
    assert_eq!(member.run(copy), done());

    let mut restored = Member::new();
    restored.follow(&mut member);
    assert_eq!(restored.run(copy), done());
    assert_eq!(restored.ask("SELECT count(*) FROM hints"), "9");
}

#[test]
fn a_batch_that_is_rolled_back_leaves_no_trace_in_a_table_with_a_vocabulary() {
    let mut member = Member::with(
        "CREATE VIRTUAL TABLE docs USING fts5(body); CREATE TABLE once (n UNIQUE);
         CREATE VIRTUAL TABLE words USING fts5vocab(docs, 'row'); INSERT INTO once VALUES (1)",
    );
    let search = sql("SELECT count(*) FROM docs WHERE docs MATCH 'fox'");
    let outcomes = member.batch(&[
        search.clone(),
        sql("INSERT INTO docs VALUES ('fox')"),
        search,
        sql("INSERT OR ROLLBACK INTO once VALUES (1)"),
    ]);
    assert_eq!(outcomes[..3], ["0", "", "1"].map(|it| Ok(it.to_owned())));
}

#[test]
fn a_loop_over_a_vocabulary_has_one_outcome_whatever_its_batch_has_written() {
    let write = sql("INSERT INTO docs VALUES ('cat')");
    let undo = "SAVEPOINT one; INSERT INTO hints VALUES ($); ROLLBACK TO one; RELEASE one";
    let walk = each("SELECT cnt FROM words", undo);

    let mut alone = Member::with(VOCABULARY);
    assert_eq!(alone.step(write.clone()), done());
    let outcome = alone.step(walk.clone());
    assert_eq!(Member::with(VOCABULARY).batch(&[write, walk]), [done(), outcome]);
}

#[test]
fn a_migration_adds_no_check_that_would_read_the_real_clock() {
    let schema = "CREATE TABLE offers (until); INSERT INTO offers VALUES ('2005-01-01')";
    let add = |text: &str| migration(2, &format!("ALTER TABLE offers ADD {text}"));
    let cases = [
        (add("CHECK (until > CURRENT_TIMESTAMP)"), Err(Unsupported)),
        (add("CONSTRAINT lasts CHECK (until > date('now'))"), Err(Unsupported)),
        (add("CHECK (random() > 0)"), Err(Unsupported)),
    ];
    let mut member = check(schema, &cases);

    // The offer has ended by the real clock, but not by log time.
    assert_eq!(member.step(add("note CHECK (until > CURRENT_TIMESTAMP)")), Err(Migrated));
}
