//! Draws schemas, migrations and commands.

use raft_core::testing::Random;

use crate::script::{Command, Step, careless, migration, old_migration};

const TABLES: u64 = 3;

const VALUES: [&str; 9] = [
    "NULL",
    "'2020-01-02'",
    "'Word one'",
    "'word ONE'",
    "x'00ff'",
    "0.1",
    "-1e300",
    "CAST(x'ff' AS TEXT)",
    "zeroblob(5000)",
];

/// With these, a member differs from plain SQLite by design.
const GUARDED_VALUES: [&str; 8] = [
    "'now'",
    "9223372036854775807",
    "random()",
    "randomblob(3)",
    "CURRENT_TIMESTAMP",
    "julianday()",
    "last_insert_rowid()",
    "changes()",
];

/// One statement of a transaction of a `Database`.
#[derive(Clone, Debug)]
pub(super) struct Call {
    pub(super) sql: String,
    /// Only a write has one.
    pub(super) expected_rows: Option<u64>,
}

/// Writes a history. It does not know which commands succeed, so many of them are rejected.
pub(super) struct Author {
    pub(super) random: Random,
    /// Number of the migrations that have succeeded.
    pub(super) migrations: u32,
    /// Whether to draw only what plain SQLite does alike: no clock, no random value, and nothing
    /// that depends on how far a failed statement has come, or on when FTS writes.
    pub(super) is_plain: bool,
    /// Whether to draw the migrations of 0.1.4.
    pub(super) is_old: bool,
}

impl Author {
    pub(super) fn step(&mut self) -> Step {
        let kind = if self.is_old { old_migration } else { migration };
        if self.migrations == 0 {
            return kind(1, &self.schema());
        }

        let command = match self.random.below(16) {
            0 => return kind(self.migrations + 1, &self.script()),
            1 if !self.is_plain => return careless(&[&self.write(), &self.write()]),
            2 => return Step::Command(Command::Sql(self.write())),
            3 => Command::Sql(format!("{}; {}", self.write(), self.write())),
            4 => Command::Sql(format!("{}; {}", self.savepoint(), self.write())),
            5..8 => self.walk(),
            8..11 => Command::Sql(self.read()),
            _ => Command::Sql(self.write()),
        };
        Step::Seeded([self.random.below(256) as u8; 32], command)
    }

    /// Returns the statements of a transaction of a `Database`.
    pub(super) fn transaction(&mut self) -> Vec<Call> {
        let count = 1 + self.random.below(2) * self.random.below(3);
        (0..count).flat_map(|_| self.calls()).collect()
    }

    fn calls(&mut self) -> Vec<Call> {
        let (sql, expected_rows) = match self.random.below(10) {
            3 if !self.is_plain => {
                let local = "INSERT INTO log VALUES (datetime('now', 'localtime'))";
                (self.pick(&["ANALYZE", "PRAGMA optimize", local]).into(), None)
            }
            4 => {
                let table = self.name();
                let parent = self.random.below(12);
                let early = format!("INSERT INTO {table} (a, b) VALUES ({parent}, {parent})");
                (format!("{early}; INSERT INTO t0 (id, a, b) VALUES ({parent}, 20, NULL)"), None)
            }
            0 => (self.read(), None),
            1 => (self.write(), Some(self.random.below(2))),
            2 => {
                let table = self.name();
                let a = self.value();
                (format!("INSERT INTO {table} (a) VALUES ({a}) RETURNING id, a, b"), None)
            }
            _ => (self.write(), None),
        };
        sql.split("; ").map(|sql| Call { sql: sql.into(), expected_rows }).collect()
    }

    fn pick<'a>(&mut self, all: &[&'a str]) -> &'a str {
        all[self.random.below(all.len() as u64) as usize]
    }

    /// Picks one of `plain`, or of `guarded` too if the history may have those.
    fn pick_of<'a>(&mut self, plain: &[&'a str], guarded: &[&'a str]) -> &'a str {
        if self.is_plain { self.pick(plain) } else { self.pick(&[plain, guarded].concat()) }
    }

    fn name(&mut self) -> String {
        format!("t{}", self.random.below(TABLES))
    }

    fn value(&mut self) -> String {
        if self.random.coin() {
            self.random.below(12).to_string()
        } else {
            self.pick_of(&VALUES, &GUARDED_VALUES).into()
        }
    }

    pub(super) fn schema(&mut self) -> String {
        let words = self.pick(&["fts5(t)", "fts5(t)", "fts5(t, content = '')", "fts4(t)"]);
        let terms = if self.is_old || words == "fts4(t)" {
            "VIEW terms AS SELECT 'word' AS term"
        } else {
            "VIRTUAL TABLE terms USING fts5vocab(words, 'row')"
        };
        let mut sql = format!(
            "CREATE TABLE log (what ANY) STRICT; INSERT INTO log VALUES (1), (2), (3);
             CREATE VIRTUAL TABLE words USING {words}; CREATE {terms};
             INSERT INTO words VALUES ('w0 word'), ('w1 word');
             CREATE VIRTUAL TABLE box USING rtree(id, low, high);
             INSERT INTO box VALUES (1, 1, 2), (2, 2, 4);"
        );
        sql.extend((0..TABLES).map(|nth| self.table(&format!("t{nth}"))));
        sql.push_str("INSERT INTO t0 (id, a, b) VALUES (1, 1, NULL), (2, 2, NULL);");
        sql.extend((0..2).map(|_| self.trigger()));
        sql
    }

    /// Each table has the columns `id`, `a` and `b`.
    fn table(&mut self, name: &str) -> String {
        let (id, end) = match self.random.below(5) {
            0 => ("INTEGER PRIMARY KEY AUTOINCREMENT", ""),
            1 if self.is_plain => ("PRIMARY KEY DESC DEFAULT 4", "WITHOUT ROWID"),
            1 => ("PRIMARY KEY DESC DEFAULT (random() % 9)", "WITHOUT ROWID"),
            2 => ("UNIQUE", ""),
            _ => ("INTEGER PRIMARY KEY", ""),
        };
        let a = self.pick(&[
            "",
            "TEXT COLLATE NOCASE UNIQUE",
            "UNIQUE ON CONFLICT ROLLBACK",
            "REAL NOT NULL",
            "UNIQUE ON CONFLICT REPLACE",
            "CHECK (a IS NOT 3)",
        ]);
        let deferred =
            if self.is_old { "" } else { "REFERENCES t0 (id) DEFERRABLE INITIALLY DEFERRED" };
        let b = self.pick_of(
            &[
                deferred,
                "DEFAULT '2020-01-02'",
                "DEFAULT 1 REFERENCES t0 (id) ON DELETE CASCADE",
                "REFERENCES t0 (id) ON UPDATE SET NULL",
            ],
            &["DEFAULT CURRENT_TIMESTAMP", "DEFAULT (randomblob(4))", "DEFAULT (unixepoch())"],
        );
        let more = self.pick(&["", ", g AS (length(a))", ", g AS (date(b)) STORED", ", rowid"]);
        format!("CREATE TABLE {name} (id {id}, a {a}, b {b} {more}) {end};")
    }

    fn trigger(&mut self) -> String {
        let table = self.name();
        let when = self.pick(&["AFTER INSERT", "BEFORE INSERT", "AFTER UPDATE"]);
        let body = self.pick_of(
            &[
                "INSERT INTO words VALUES (quote(new.a))",
                "INSERT INTO box VALUES (NULL, 1, 5)",
                "INSERT INTO log VALUES (new.a)",
                "INSERT INTO log SELECT * FROM (WITH RECURSIVE n (i) AS
                    (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 2) SELECT i FROM n)",
                "SELECT RAISE(ROLLBACK, 'no') WHERE new.a = 7",
                "SELECT RAISE(ABORT, 'no') WHERE new.a = 5",
            ],
            &["INSERT INTO log VALUES (datetime('now', '+1 hour'))"],
        );
        format!("CREATE TRIGGER x{} {when} ON {table} BEGIN {body}; END;", self.random.number())
    }

    /// Returns a migration in one of the forms that people and their tools write.
    pub(super) fn script(&mut self) -> String {
        let is_rebuild = self.random.below(4) == 0;
        let change = if is_rebuild { self.rebuild() } else { self.change() };
        let change = match self.random.below(6) {
            0 => format!("SAVEPOINT own; {change} RELEASE own;"),
            _ if self.is_old => change,
            1 | 2 => format!("BEGIN TRANSACTION;\r\n{change}\r\nCOMMIT;"),
            3 => format!("BEGIN; DROP TABLE log; ROLLBACK; {change}"),
            4 if !self.is_plain => format!("{change} ANALYZE; VACUUM; PRAGMA optimize;"),
            _ => change,
        };

        let keys_off = format!("PRAGMA foreign_keys=OFF; {change} PRAGMA foreign_keys=ON;");
        match self.random.below(3) {
            0 if !self.is_old => {
                format!("PRAGMA defer_foreign_keys=ON; {keys_off} PRAGMA defer_foreign_keys=OFF;")
            }
            1 if !self.is_plain => change,
            _ if is_rebuild => keys_off,
            _ => change,
        }
    }

    fn rebuild(&mut self) -> String {
        let table = self.name();
        format!(
            "{} INSERT OR IGNORE INTO new (id, a, b) SELECT id, a, b FROM {table};
             DROP TABLE {table}; ALTER TABLE new RENAME TO {table};",
            self.table("new")
        )
    }

    /// Some of these fail on the data, and some always.
    fn change(&mut self) -> String {
        let table = self.name();
        let n = self.random.number();
        match self.random.below(13) {
            0 => format!("CREATE INDEX x{n} ON {table} (date(b));"),
            1 => format!("CREATE INDEX x{n} ON {table} (twice(length(a) IS 1), b) WHERE a > 2;"),
            2 => format!("CREATE UNIQUE INDEX x{n} ON {table} (b);"),
            3 => format!("ALTER TABLE {table} ADD x{n} TEXT DEFAULT 5;"),
            4 => format!("DELETE FROM log; ALTER TABLE {table} ADD x{n} NOT NULL;"),
            5 => format!("CREATE VIEW x{n} AS SELECT a FROM {table};"),
            6 => format!("{} INSERT INTO nowhere VALUES (1);", self.trigger()),
            7 => format!("DELETE FROM t0 WHERE id % 2 = {};", n % 2),
            8 | 9 => format!("{};", self.write()),
            10 if !self.is_old => format!(
                "CREATE TEMP TABLE kept AS SELECT a FROM {table} LIMIT 2;
                 INSERT INTO log SELECT a FROM kept;"
            ),
            _ => self.trigger(),
        }
    }

    fn write(&mut self) -> String {
        let table = self.name();
        let [id, a, b] = [(); 3].map(|()| self.value());
        let or = self.pick(&["", "", "", "OR IGNORE", "OR REPLACE", "OR FAIL", "OR ROLLBACK"]);
        let n = self.random.below(5);
        let insert = format!("INSERT {or} INTO {table}");
        match self.random.below(16) {
            15 => format!(
                "WITH RECURSIVE n (i) AS (SELECT {n} UNION ALL SELECT i + 1 FROM n WHERE i < 5)
                 {insert} (a) SELECT i FROM n"
            ),
            0..3 => format!("{insert} (a) VALUES ({a})"),
            3 => format!("{insert} (id, a, b) VALUES ({id}, {a}, {b})"),
            4 => format!("{insert} (id, a) VALUES ({id}, {a}), (NULL, {b})"),
            5 => format!("{insert} (a) VALUES (EXISTS (SELECT 1 FROM box WHERE high > {n}))"),
            6 => format!("{insert} (a) SELECT term FROM terms LIMIT 2"),
            7 => format!("{insert} (a) SELECT rowid FROM words WHERE words MATCH 'w{n}' LIMIT 2"),
            8 => format!("UPDATE {or} {table} SET a = {a}, id = id + {n} WHERE id % 5 = {n}"),
            9 => format!("DELETE FROM {table} WHERE id % 5 = {n}"),
            10 => format!("DELETE FROM log WHERE rowid = {n}; INSERT INTO log VALUES ({a})"),
            11 | 12 => format!("INSERT INTO words VALUES ('w{n} word ' || quote({a}))"),
            13 => format!("INSERT INTO box VALUES (NULL, {n}, {a})"),
            _ => format!("UPDATE box SET high = high + (SELECT id FROM box) WHERE id = {n}"),
        }
    }

    fn read(&mut self) -> String {
        let table = self.name();
        let n = self.random.below(5);
        match self.random.below(7) {
            0 => format!("SELECT rowid FROM words WHERE words MATCH 'w{n}'"),
            1 => "SELECT term FROM terms LIMIT 4".into(),
            2 => format!("SELECT id FROM box WHERE high > {n}"),
            3 => "SELECT rowid FROM log".into(),
            4 if !self.is_plain => "SELECT last_insert_rowid(), changes()".into(),
            5 => format!("SELECT id, b FROM {table} WHERE a > {n} AND id > 0 LIMIT 2"),
            _ => format!("SELECT a FROM {table} LIMIT 3"),
        }
    }

    fn savepoint(&mut self) -> String {
        let write = self.write();
        self.in_savepoint(&write)
    }

    fn in_savepoint(&mut self, sql: &str) -> String {
        let undo = self.pick(&["", "ROLLBACK TO own;"]);
        format!("SAVEPOINT own; {sql}; {undo} RELEASE own")
    }

    /// Returns a loop that writes while its query is open.
    fn walk(&mut self) -> Command {
        let table = self.name();
        let n = self.random.below(5);
        let (query, own_write) = match self.random.below(6) {
            0 => ("SELECT id FROM box LIMIT 3".into(), "DELETE FROM box WHERE id = $".into()),
            1 => (
                "SELECT rowid FROM words WHERE words MATCH 'word' LIMIT 3".into(),
                "DELETE FROM words WHERE rowid = $".into(),
            ),
            2 => (
                "SELECT length(term) FROM terms LIMIT 3".into(),
                "INSERT INTO box VALUES (NULL, 5, $)".into(),
            ),
            3 => (
                format!("UPDATE {table} SET a = a WHERE id % 5 = {n} RETURNING length(id)"),
                "INSERT INTO log VALUES ($)".into(),
            ),
            4 => (
                "SELECT rowid FROM log LIMIT 3".into(),
                format!("INSERT INTO {table} (id, a) VALUES ($, $)"),
            ),
            _ => (
                format!("SELECT length(a) FROM {table} LIMIT 3"),
                format!("DELETE FROM {table} WHERE id = $"),
            ),
        };

        let is_search = query.contains("words") || query.contains("terms");
        let may_write_anything = !(self.is_plain && is_search);
        let body = if may_write_anything && self.random.coin() { self.write() } else { own_write };
        match self.random.below(3) {
            0 => Command::Each { query, body },
            1 => Command::Each { query, body: self.in_savepoint(&body) },
            _ => Command::TryEach { query, body },
        }
    }
}
