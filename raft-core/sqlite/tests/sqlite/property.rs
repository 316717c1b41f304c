//! Random schemas and commands give equal replies and images, however a member came by them.

use std::path::Path;

use raft_core::testing::{MachineSuite, Random};
use raft_core_sqlite::{Rejected, Store};

use crate::script::{Command, Member, Outcome, Script, Step, careless, migration, query};

const TABLES: u64 = 3;
const STEPS: usize = 150;

/// Writes a history. It does not know which steps succeed, so many of them are rejected.
struct Author {
    random: Random,
    migrations: u32,
}

impl Author {
    fn pick<'a>(&mut self, all: &[&'a str]) -> &'a str {
        all[self.random.below(all.len() as u64) as usize]
    }

    fn name(&mut self) -> String {
        format!("t{}", self.random.below(TABLES))
    }

    fn value(&mut self) -> String {
        let special = [
            "NULL",
            "'now'",
            "'2020-01-02'",
            "'Word one'",
            "'word ONE'",
            "x'00ff'",
            "0.1",
            "-1e300",
            "9223372036854775807",
            "random()",
            "randomblob(3)",
            "CURRENT_TIMESTAMP",
            "julianday()",
            "last_insert_rowid()",
            "changes()",
            "CAST(x'ff' AS TEXT)",
            "zeroblob(5000)",
        ];
        if self.random.coin() {
            self.random.below(12).to_string()
        } else {
            self.pick(&special).into()
        }
    }

    /// Each table has the columns `id`, `a` and `b`.
    fn table(&mut self, name: &str) -> String {
        let (id, end) = match self.random.below(5) {
            0 => ("INTEGER PRIMARY KEY AUTOINCREMENT", ""),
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
        let b = self.pick(&[
            "DEFAULT CURRENT_TIMESTAMP",
            "DEFAULT (randomblob(4))",
            "NUMERIC DEFAULT (unixepoch())",
            "REFERENCES t0 (id) ON DELETE CASCADE",
            "REFERENCES t0 (id) ON UPDATE SET NULL",
        ]);
        let more = self.pick(&["", ", g AS (length(a))", ", g AS (date(b)) STORED", ", rowid"]);
        format!("CREATE TABLE {name} (id {id}, a {a}, b {b} {more}) {end};")
    }

    fn addition(&mut self) -> String {
        let (table, n) = (self.name(), self.random.number());
        let when = self.pick(&["AFTER INSERT", "BEFORE INSERT", "AFTER UPDATE"]);
        let trigger =
            |body: &str| format!("CREATE TRIGGER x{n} {when} ON {table} BEGIN {body}; END;");
        match self.random.below(10) {
            0 => format!("CREATE INDEX x{n} ON {table} (date(b));"),
            1 => format!("CREATE INDEX x{n} ON {table} (twice(length(a) IS 1), b) WHERE a > 2;"),
            2 => format!("ALTER TABLE {table} ADD x{n} TEXT DEFAULT 5;"),
            3 => format!("CREATE VIEW x{n} AS SELECT a FROM {table};"),
            4 => trigger("INSERT INTO words VALUES (quote(new.a))"),
            5 => trigger("SELECT RAISE(ROLLBACK, 'no') WHERE new.a = 7"),
            6 => trigger("INSERT INTO log VALUES (datetime('now', '+1 hour'))"),
            7 => format!(
                "{} INSERT OR IGNORE INTO new (id, a, b) SELECT id, a, b FROM {table};
                 DROP TABLE {table}; ALTER TABLE new RENAME TO {table};",
                self.table("new")
            ),
            _ => trigger(&format!("INSERT INTO log VALUES ({n} % 100)")),
        }
    }

    fn schema(&mut self) -> String {
        let words = self.pick(&["fts5(t)", "fts5(t, content = '')", "fts4(t)"]);
        let mut sql = format!(
            "CREATE TABLE log (what ANY) STRICT; CREATE VIRTUAL TABLE words USING {words};
             CREATE VIRTUAL TABLE box USING rtree(id, low, high);"
        );
        sql.extend((0..TABLES).map(|nth| self.table(&format!("t{nth}"))));
        sql
    }

    fn statement(&mut self) -> String {
        let (table, [id, a, b]) = (self.name(), [(); 3].map(|()| self.value()));
        let or = self.pick(&["", "", "OR IGNORE", "OR REPLACE", "OR FAIL", "OR ROLLBACK"]);
        let n = self.random.below(5);
        match self.random.below(12) {
            0..3 => format!("INSERT {or} INTO {table} (a) VALUES ({a})"),
            3 | 4 => format!("INSERT {or} INTO {table} (id, a, b) VALUES ({id}, {a}, {b})"),
            5 => format!("INSERT {or} INTO {table} (id, a) VALUES ({id}, {a}), (NULL, {b})"),
            6 => format!("UPDATE {or} {table} SET a = {a}, id = id + {n} WHERE id % 5 = {n}"),
            7 => {
                format!("DELETE FROM {table} WHERE id % 5 = {n}; DELETE FROM log WHERE rowid = {n}")
            }
            8 => format!("INSERT INTO words VALUES ('w{n} word ' || quote({a}))"),
            9 => format!("INSERT INTO box VALUES (NULL, {n}, {a})"),
            10 => format!("SELECT rowid FROM words WHERE words MATCH 'w{n}'"),
            _ => format!("SELECT a, last_insert_rowid(), changes() FROM {table} LIMIT 3"),
        }
    }

    fn step(&mut self) -> Step {
        if self.migrations == 0 {
            self.migrations = 1;
            return migration(1, &self.schema());
        }
        let [first, second] = [(); 2].map(|()| self.statement());
        let seed = [self.random.below(256) as u8; 32];
        match self.random.below(12) {
            0 => migration(self.migrations + 1, &self.addition()),
            1 => careless(&[&first, &second]),
            2 => Step::Command(Command::Sql(first)),
            3 if !first.starts_with("SELECT") => {
                Step::Seeded(seed, Command::Sql(format!("{first}; {second}")))
            }
            _ => Step::Seeded(seed, Command::Sql(first)),
        }
    }
}

/// Returns a history with its outcomes and its image, from a member that takes one step at a time.
fn history(seed: u64) -> (Vec<Step>, Vec<Outcome>, Member) {
    let mut author = Author { random: Random::new(seed), migrations: 0 };
    let (mut steps, mut outcomes, mut member) = (Vec::new(), Vec::new(), Member::new());
    for _ in 0..STEPS {
        let step = author.step();
        let outcome = member.step(step.clone());
        if let (Step::Migration { number, .. }, Err(Rejected::Migrated)) = (&step, &outcome) {
            author.migrations = *number;
        }
        steps.push(step);
        outcomes.push(outcome);
    }
    assert_eq!(outcomes[0], Err(Rejected::Migrated), "{:?}", steps[0]);
    (steps, outcomes, member)
}

/// Returns the outcomes of the history.
fn check(seed: u64) -> Vec<Outcome> {
    println!("to repeat this run: RAFT_TEST_SEED={seed}");
    let (steps, expected, mut reference) = history(seed);
    let image = reference.image();

    let mut whole = Member::new();
    assert_eq!(whole.batch(&steps), expected);
    assert!(whole.image() == image, "one batch gives another image");

    let (mut random, mut done) = (Random::new(!seed), 0);
    let (mut member, mut spare) = (Member::new(), whole);
    while done < STEPS {
        let end = STEPS.min(done + 1 + random.below(20) as usize);
        for (nth, outcome) in (done..).zip(member.batch(&steps[done..end])) {
            assert_eq!(outcome, expected[nth], "step {nth}: {:?}", steps[nth]);
        }
        done = end;
        match random.below(3) {
            0 => member = member.restart(),
            // The spare has an earlier or a later state, which the image must replace.
            1 => {
                spare.follow(&mut member);
                std::mem::swap(&mut member, &mut spare);
            }
            _ => {}
        }
    }
    assert!(member.image() == image, "batches, restarts and restores give another image");
    assert_eq!(query(&member.outside(), "PRAGMA integrity_check").unwrap(), "ok");
    expected
}

/// Returns `RAFT_TEST_SEED`, or else a new seed.
fn first_seed() -> u64 {
    let given = std::env::var("RAFT_TEST_SEED").ok().and_then(|it| it.parse().ok());
    given.unwrap_or_else(|| std::time::UNIX_EPOCH.elapsed().unwrap().as_nanos() as u64)
}

fn check_seeds(count: u64) {
    let first = first_seed();
    let all = Vec::from_iter((first..first + count).flat_map(check));
    let applied = all.iter().filter(|it| it.is_ok()).count();
    println!("{applied} of {} steps were applied commands", all.len());
    assert!(applied > all.len() / 4 && all.contains(&Err(Rejected::RolledBack)));
}

#[test]
fn images_are_equal_across_batch_sizes_restarts_and_restores() {
    check_seeds(8);
}

#[test]
#[ignore = "takes minutes: .ci/run sqlite"]
fn images_are_equal_for_many_seeds() {
    check_seeds(150);
}

#[test]
fn the_store_obeys_the_laws_of_the_engine() {
    let seed = first_seed();
    let mut steps = history(seed).0.into_iter();
    let open = |directory: &Path| Store::<Script>::open(directory.join("node.db")).unwrap();
    let suite = MachineSuite::new(open, move |_: &mut Random| steps.next().unwrap().encode());
    suite.seed(seed).commands(40).check().unwrap();
}
