//! Random transactions go through the handles of three members of a `Database`, as lists, texts and
//! closures. One member misses each round, and so has other batches. A migration is rolled out
//! between the rounds. Seeds that draw clocks, statistics and random values have no oracle and no
//! migration, and only their members are compared.

use std::path::PathBuf;

use raft_core::testing::Random;
use raft_core_sqlite::{
    Database, Error, Rejected, Row, Service, SqliteMachine as _, Transaction, sql,
};
use rusqlite::Connection;
use telegraph_test_support::{PATIENCE, until};

use super::author::{Author, Call};
use crate::club::Site;
use crate::images::assert_same_schema;
use crate::oracle::{Oracle, rejection, rows};
use crate::script::{Outcome, Script, migration, query, show_row};

const MEMBERS: usize = 3;

/// Number of transactions in a round.
const TRANSACTIONS: usize = 24;

#[derive(Clone, Copy, Debug)]
enum Way {
    List,
    /// One text with all statements.
    Text,
    Closure,
}

/// Why a closure has undone its transaction.
enum Ended {
    Surprised(String),
    Failed(Error),
}

impl From<Error> for Ended {
    fn from(error: Error) -> Ended {
        Ended::Failed(error)
    }
}

struct Cluster {
    members: Vec<Database>,
    migrations: Vec<&'static str>,
    site: Site,
}

/// Returns the outcomes of the transactions.
#[tokio::main]
pub(super) async fn check(seed: u64) -> Vec<Outcome> {
    let is_plain = seed % 4 != 3;
    let mut author = Author { random: Random::new(seed), migrations: 0, is_plain, is_old: false };
    let mut oracle = is_plain.then(Oracle::new);

    let schema = author.schema();
    if let Some(oracle) = &mut oracle {
        assert_eq!(oracle.step(&migration(1, &schema)), Err(Rejected::Migrated), "{schema}");
    }
    let mut cluster = Cluster::start(schema).await;
    let mut outcomes = cluster.round(&mut author, oracle.as_ref()).await;

    if let Some(oracle) = &mut oracle {
        // A build whose migration fails does not start.
        let mut scripts = std::iter::repeat_with(|| author.script());
        let script = scripts.find(|it| oracle.step(&migration(2, it)) == Err(Rejected::Migrated));
        cluster.roll_out(script.unwrap()).await;
    }
    outcomes.extend(cluster.round(&mut author, oracle.as_ref()).await);

    let exported = cluster.site.path("exported.db");
    cluster.service().export(cluster.path(0), &exported).unwrap();
    assert_same_schema(&cluster.path(0), &exported);
    outcomes
}

impl Cluster {
    async fn start(schema: String) -> Cluster {
        let schema: &str = schema.leak();
        let site = Site::of(MEMBERS);
        let mut cluster = Cluster { members: Vec::new(), migrations: vec![schema], site };
        for nth in 0..MEMBERS {
            let member = cluster.start_member(nth).await;
            cluster.members.push(member);
        }
        cluster.members[0].node().bootstrap().await.unwrap();
        cluster.wait_for_migrations().await;
        cluster
    }

    fn service(&self) -> Service {
        Service::new("model", self.migrations.clone().leak()).connect(Script::connect)
    }

    fn path(&self, nth: usize) -> PathBuf {
        self.site.path(&format!("{nth}.db"))
    }

    async fn start_member(&self, nth: usize) -> Database {
        let builder = self.site.builder(nth as u64 + 1).configure(|config| config.keep_entries = 0);
        let starting = Box::pin(self.service().start_node(builder, self.path(nth)));
        starting.await.unwrap().with_timeout(PATIENCE)
    }

    async fn wait_for_migrations(&self) {
        let has_all = |it: &Database| it.migrations() as usize == self.migrations.len();
        until("all have migrated", async || self.members.iter().all(has_all)).await;
    }

    async fn roll_out(&mut self, script: String) {
        self.migrations.push(script.leak());
        for nth in 0..MEMBERS {
            self.members[nth].node().shutdown().await.unwrap();
            self.members[nth] = self.start_member(nth).await;
        }
        self.wait_for_migrations().await;
    }

    /// The absent member catches up from the log, in batches, or from a snapshot.
    async fn round(&mut self, author: &mut Author, oracle: Option<&Oracle>) -> Vec<Outcome> {
        let absent = author.random.below(MEMBERS as u64) as usize;
        let present = [(absent + 1) % MEMBERS, (absent + 2) % MEMBERS];
        self.members[absent].node().shutdown().await.unwrap();

        let mut outcomes = Vec::new();
        for nth in present.into_iter().cycle().take(TRANSACTIONS) {
            let calls = author.transaction();
            let is_one_text = calls.iter().all(|call| call.expected_rows.is_none());
            let way = match author.random.below(3) {
                0 => Way::Closure,
                1 if is_one_text => Way::Text,
                _ => Way::List,
            };
            let outcome = send(&self.members[nth], &calls, way).await;
            if let Some(oracle) = oracle {
                // A `Database` keeps the code of a failure that rolls back.
                let mut failure = None;
                let expected = oracle.transact(|db| {
                    run(db, &calls, way).inspect_err(|error| failure = Some(rejection(error)))
                });
                let expected = expected.map_err(|reason| failure.unwrap_or(reason));
                assert_eq!(outcome, expected, "{way:?} of {calls:?} after {:#?}", self.migrations);
            }
            outcomes.push(outcome);
        }

        if author.random.coin() {
            for nth in present {
                self.members[nth].node().take_snapshot().await.unwrap();
            }
        }
        self.members[absent] = self.start_member(absent).await;
        self.compare(oracle).await;
        outcomes
    }

    async fn compare(&self, oracle: Option<&Oracle>) {
        let mut expected = oracle.map(Oracle::rows);
        for (nth, member) in self.members.iter().enumerate() {
            let found = member.read(|db| Ok(rows(db))).await.unwrap();
            assert_eq!(found, *expected.get_or_insert_with(|| found.clone()), "member {nth}");
            assert_same_schema(&self.path(0), &self.path(nth));
        }
        self.members[0].compare().await.unwrap();
    }
}

/// Runs a transaction on a member.
async fn send(db: &Database, calls: &[Call], way: Way) -> Outcome {
    let statement = |call: &Call| match call.expected_rows {
        Some(rows) => sql(&call.sql, ()).expect_rows(rows),
        None => sql(&call.sql, ()),
    };
    let effect = |outcome: &raft_core_sqlite::Outcome| {
        let rows: Vec<Row> = outcome.rows().unwrap();
        let rows = Vec::from_iter(rows.iter().map(|row| show_row(row.values())));
        show_effect(outcome.changed(), &rows.join(","))
    };

    let result = match way {
        Way::List => {
            let outcomes = db.transaction(calls.iter().map(statement)).await;
            outcomes.map(|all| String::from_iter(all.iter().map(effect)))
        }
        Way::Text => {
            let text = String::from_iter(calls.iter().map(|call| format!("{};\n", call.sql)));
            db.execute(&text, ()).await.map(|changed| show_effect(changed, ""))
        }
        Way::Closure => {
            let calls = calls.to_vec();
            match db.write(move |tx| run_in_closure(tx, &calls)).await {
                Ok(effects) | Err(Ended::Surprised(effects)) => Ok(effects),
                Err(Ended::Failed(error)) => Err(error),
            }
        }
    };
    result.or_else(|error| match error {
        Error::UnexpectedRows { statement, rows, .. } => Ok(show_surprise(statement, rows)),
        Error::Rejected { reason, .. } => Err(reason),
        Error::Sqlite(error) => Err(rejection(&error)),
        other => panic!("{other}: {calls:?}"),
    })
}

fn run_in_closure(tx: &Transaction<'_>, calls: &[Call]) -> Result<String, Ended> {
    let statements = calls.iter().map(|call| tx.prepare(&call.sql));
    let statements = statements.collect::<Result<Vec<_>, _>>().map_err(Error::from)?;

    let mut effects = String::new();
    for (nth, (call, mut statement)) in calls.iter().zip(statements).enumerate() {
        let show = |row: &rusqlite::Row<'_>| {
            Ok(show_row((0..).map_while(|column: usize| row.get_ref(column).ok())))
        };
        let rows = statement.query_map([], show).and_then(Iterator::collect::<Result<Vec<_>, _>>);
        let rows = rows.map_err(Error::from)?.join(",");
        let changed = if is_query(&call.sql) { 0 } else { tx.changes() };
        if call.expected_rows.is_some_and(|expected| expected != changed) {
            return Err(Ended::Surprised(show_surprise(nth, changed)));
        }
        effects += &show_effect(changed as usize, &rows);
    }
    Ok(effects)
}

/// Runs the statements in a transaction of plain SQLite.
fn run(db: &Connection, calls: &[Call], way: Way) -> rusqlite::Result<String> {
    // A member compiles all statements before it proposes any.
    for call in calls {
        db.prepare(&call.sql)?;
    }

    let mut effects = String::new();
    let mut all_changed = 0;
    for (nth, Call { sql, expected_rows }) in calls.iter().enumerate() {
        let rows = query(db, sql)?;
        let changed = if is_query(sql) { 0 } else { db.changes() };
        if expected_rows.is_some_and(|expected| expected != changed) {
            db.execute_batch("ROLLBACK; BEGIN")?;
            return Ok(show_surprise(nth, changed));
        }
        effects += &show_effect(changed as usize, &rows);
        all_changed += changed as usize;
    }
    Ok(if let Way::Text = way { show_effect(all_changed, "") } else { effects })
}

fn is_query(sql: &str) -> bool {
    sql.starts_with("SELECT")
}

fn show_effect(changed: usize, rows: &str) -> String {
    format!("{changed} rows were changed, and [{rows}] were returned. ")
}

fn show_surprise(statement: usize, rows: u64) -> String {
    format!("Statement {statement} has found {rows} rows.")
}
