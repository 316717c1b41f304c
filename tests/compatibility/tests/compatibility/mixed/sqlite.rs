//! The release's `sqlite_ledger` beside a next build of it, which has a second migration and runs
//! in this process.

mod database;
#[path = "../../../../../raft-core/sqlite/examples/sqlite_ledger/ledger.rs"]
mod ledger;

use std::fs;
use std::net::SocketAddr;

use raft_core::Context;
use raft_core_host::embedded::{Error, Operator, Running, Settings};
use raft_core_sqlite::{SqliteMachine, SqliteNode, Store};
use rusqlite::Transaction;
use serde::{Deserialize, Serialize};
use serde_json::json;
use telegraph_service::testing::{
    BUSY_ROUND_TRIP, PATIENCE, Process, eventually, free_address, shown, text,
};
use tempfile::TempDir;
use tokio::runtime::Runtime;

use crate::site::programs::Programs::Old;
use crate::site::request;

struct NextLedger;

#[derive(Serialize, Deserialize)]
enum Command {
    Post(ledger::Posting),
}

impl SqliteMachine for NextLedger {
    type Command = Command;
    type Reply = ledger::Outcome;

    const MIGRATIONS: &[&str] =
        &[ledger::SCHEMA, "CREATE UNIQUE INDEX no_repeat ON postings (account, amount)"];

    fn apply(db: &Transaction, command: Command, _: &Context) -> rusqlite::Result<ledger::Outcome> {
        let Command::Post(posting) = command;
        ledger::post(db, &posting)
    }
}

type Upgraded = Running<SqliteNode<NextLedger>>;

struct Site {
    runtime: Runtime,
    root: TempDir,
    /// The release's program.
    program: &'static str,
    raft: [SocketAddr; 3],
    http: [SocketAddr; 3],
}

#[test]
#[ignore = "needs a release: mixed.sh"]
fn a_failing_migration_in_a_mixed_cluster_costs_neither_the_writes_nor_the_rollback() {
    let site = Site::new("examples/sqlite_ledger");
    let mut old = [0, 1, 2].map(|nth| site.start_old(nth));
    site.post(2, "first");

    old[2].kill();
    let upgraded = site.start_next(2).unwrap();
    // With a second posting of that amount, the migration would fail.
    site.post(0, "second");
    let balance = upgraded.node().read(PATIENCE, |db| ledger::balance(db, "cash"));
    assert_eq!(site.runtime.block_on(balance).unwrap().value, 10);
    assert_eq!(upgraded.node().migrations(), 1);
    site.stop(upgraded);

    old[2].start();
    site.post(2, "third");
    assert_eq!(site.balance(1), "15");

    old[1].kill();
    let refusal = site.start_next(1).expect_err("it is refused").to_string();
    assert!(refusal.contains("migration 2 has failed: UNIQUE constraint failed"), "{refusal}");
    old[1].start();
    site.post(1, "fourth");
    assert_eq!([0, 1, 2].map(|nth| site.balance(nth)), ["20"; 3]);
}

impl Site {
    fn new(program: &'static str) -> Site {
        let root = tempfile::tempdir().unwrap();
        let certs = root.path().join("certs");
        let output = Old.run(program, &["cluster", "certs", "init", "--dir", text(&certs)]);
        assert!(output.status.success(), "{}", shown(&output));
        fs::create_dir(root.path().join("logs")).unwrap();

        let addresses = || [(); 3].map(|()| free_address());
        let runtime = Runtime::new().unwrap();
        Site { runtime, root, program, raft: addresses(), http: addresses() }
    }

    fn path(&self, name: &str) -> String {
        text(&self.root.path().join(name)).into()
    }

    fn flags(&self, nth: usize) -> Vec<(&'static str, String)> {
        let hosts = Vec::from_iter(self.raft.iter().map(SocketAddr::to_string));
        vec![
            ("name", format!("n{nth}")),
            ("data-dir", self.path(&format!("data{nth}"))),
            ("advertise", "127.0.0.1".into()),
            ("raft-listen", self.raft[nth].to_string()),
            ("bootstrap-expect", hosts.len().to_string()),
            ("discovery-host", hosts.join(",")),
            ("max-round-trip", BUSY_ROUND_TRIP.into()),
            ("stop-wait", "1s".into()),
            ("ca", self.path("certs/ca.pem")),
            ("cert", self.path("certs/node.pem")),
            ("key", self.path("certs/node.key")),
        ]
    }

    fn start_old(&self, nth: usize) -> Process {
        let own = [("db", self.path(&format!("{nth}.db"))), ("http", self.http[nth].to_string())];
        let flags = self.flags(nth).into_iter().chain(own);
        let mut line = vec!["serve".to_owned()];
        line.extend(flags.map(|(name, value)| format!("--{name}={value}")));

        let mut process =
            Old.process(self.program, line, self.path(&format!("logs/{nth}")).into(), 0);
        process.start();
        process
    }

    fn settings(&self, nth: usize) -> Settings {
        let flags = self.flags(nth).into_iter();
        flags.fold(Settings::default(), |all, (name, value)| all.set(name, value))
    }

    fn start_next(&self, nth: usize) -> Result<Upgraded, Error> {
        let settings = self.settings(nth);
        let db = self.path(&format!("{nth}.db"));
        let operator = Operator::new("ledger");
        let starting = operator.start(settings, |node| Store::<NextLedger>::start(node, db));
        self.runtime.block_on(Box::pin(starting))
    }

    fn stop(&self, member: Upgraded) {
        self.runtime.block_on(Box::pin(member.stop())).unwrap();
    }

    /// Posts an amount of 5 at a member that runs the release, and returns the reply.
    fn post(&self, nth: usize, reference: &str) -> String {
        let url = format!("http://{}/postings", self.http[nth]);
        let posting = json!({ "reference": reference, "account": "cash", "amount": 5 });
        let send = || request::send(None, |client| client.post(&url).json(&posting));
        let (status, reply) = eventually("the ledger takes a write", send);
        assert_eq!(status, 200, "{reply}");
        reply
    }

    fn balance(&self, nth: usize) -> String {
        let url = format!("http://{}/balances/cash", self.http[nth]);
        eventually("the ledger answers", || request::send(None, |client| client.get(&url))).1
    }
}
