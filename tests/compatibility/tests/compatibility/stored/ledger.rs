//! What an embedder with a store of its own has from 0.1.3 on: the example `ledger` on SQLite, with
//! its import, its data directory, its backups and its archived log. From 0.1.4 on, the same ledger
//! also exists as a typed service of `raft-core-sqlite`, and from 0.2.0 on as a `Database`. Both
//! run their migration on the imported rows.

use std::fs;
use std::path::Path;

use serde_json::{Value, json};
use telegraph_service::testing::{
    PATIENCE, Process, clean_command, eventually, free_address, shown, wait_until,
};
use tempfile::TempDir;

use crate::site::programs::Programs::{self, New};
use crate::site::request;
use crate::stored::records::{check_with_releases, for_each_release_with};
use crate::stored::retries::words;

pub(super) const OWN_STORE: &str = "examples/ledger";
pub(super) const SQLITE_STORE: &str = "examples/sqlite_ledger";
pub(super) const DATABASE: &str = "examples/sql_ledger";

/// The rows from before replication.
const OLD_DATABASE: &str = "CREATE TABLE postings (reference TEXT, account TEXT, amount INTEGER);
    INSERT INTO postings VALUES ('opening', 'cash', 100), ('apertura ñ', 'bank', 7)";

struct Ledger {
    address: String,
    process: Process,
}

#[test]
#[ignore = "needs the ledger from build-ledger.sh: .ci/run stored-data"]
fn a_ledger_opens_whole_with_and_without_its_store() {
    for_each_release_with("ledger", |it| check_opening(it.unpack("ledger").path(), OWN_STORE));
}

#[test]
#[ignore = "needs the ledger from build-ledger.sh: .ci/run stored-data"]
fn the_archive_and_the_import_of_a_ledger_are_restored_whole() {
    for_each_release_with("ledger", |it| check_restores(it.unpack("ledger").path(), OWN_STORE));
}

#[test]
fn a_database_of_the_sqlite_crate_opens_and_is_restored_whole() {
    check_with_releases("sqlite", &write(New, SQLITE_STORE), |root| {
        check_opening(root, SQLITE_STORE);
        check_restores(root, SQLITE_STORE);
    });
}

#[test]
fn a_database_with_an_import_and_an_archive_opens_and_is_restored_whole() {
    check_with_releases("statements", &write(New, DATABASE), |root| {
        check_opening(root, DATABASE);
        check_restores(root, DATABASE);
    });
}

fn check_opening(original: &Path, program: &str) {
    check_postings(copy_without(original, &[]).path(), program);
    check_postings(copy_without(original, &["store"]).path(), program);
}

fn check_restores(original: &Path, program: &str) {
    let restored = |source| {
        let root = copy_without(original, &["store", "data"]);
        restore(root.path(), New, program, source);
        root
    };
    check_postings(restored("~/backups").path(), program);

    let root = restored("~/import.backup");
    let mut ledger = Ledger::start(root.path(), New, program, "");
    assert_eq!([ledger.balance("cash"), ledger.balance("bank")], [100, 7]);
}

pub(crate) fn copy_without(original: &Path, folders: &[&str]) -> TempDir {
    let root = tempfile::tempdir().unwrap();
    let copied = clean_command("cp").arg("-a").arg(original.join(".")).arg(root.path()).status();
    assert!(copied.unwrap().success());
    folders.iter().for_each(|it| fs::remove_dir_all(root.path().join(it)).unwrap());
    root
}

/// Leaves one posting in a snapshot, and two only in the log and its archived pieces.
pub(super) fn write(programs: Programs, program: &str) -> TempDir {
    let directory = tempfile::tempdir().unwrap();
    let root = directory.path();
    fs::create_dir(root.join("store")).unwrap();
    // A node of the SQLite crate leaves the old file alone, and makes a database of its own.
    let old = if program == OWN_STORE { "store/ledger.db" } else { "old.db" };
    rusqlite::Connection::open(root.join(old)).unwrap().execute_batch(OLD_DATABASE).unwrap();
    let import = if program == DATABASE { "cluster import --migrations 0" } else { "import" };
    run(root, programs, program, &format!("{import} ~/{old} ~/import.backup"));
    restore(root, programs, program, "~/import.backup");

    let mut ledger =
        Ledger::start(root, programs, program, "--backup-dir=~/backups --backup-log-every=1s");
    let attempt = |line| programs.run(program, &words(root, line));
    wait_until("the first backup is there", PATIENCE, || {
        attempt("cluster backups ~/backups").status.success()
    });
    ledger.post("sale", 25);
    run(root, programs, program, "cluster backup --snapshot ~/snapshot.backup --data-dir ~/data");
    ledger.post("too much", -1000);
    ledger.post("refund", -5);
    wait_until("all postings are archived", PATIENCE, || {
        shown(&attempt("cluster log --backup ~/backups --latest --proposed")).contains("refund")
    });
    ledger.process.kill();
    directory
}

/// Each posting that was applied must get its first reply again, and change nothing.
fn check_postings(root: &Path, program: &str) {
    let mut ledger = Ledger::start(root, New, program, "");
    assert_eq!([ledger.balance("cash"), ledger.balance("bank")], [120, 7]);
    assert_eq!(ledger.post("deposit", 5000), Some(5120));

    assert_eq!(ledger.post("sale", 25), Some(125));
    assert_eq!(ledger.post("refund", -5), Some(120));
    assert_eq!(ledger.balance("cash"), 5120);

    // In a `Database`, a condition that has failed leaves the key unused. That holds once the
    // cluster has recorded the upgrade of its member, for which a start does not wait.
    let retried = (program == DATABASE).then_some(4120);
    let mut retry = || ledger.post("too much", -1000);
    let first = eventually("a retry is applied", || {
        Some(retry()).filter(|answer| answer.is_some() || retried.is_none())
    });
    assert_eq!([first, retry()], [retried; 2]);
    assert!(ledger.process.terminate().success());
}

fn restore(root: &Path, programs: Programs, program: &str, source: &str) {
    run(root, programs, program, &format!("cluster restore {source} {}", node_flags()));
}

fn node_flags() -> String {
    format!(
        "--data-dir=~/data --name=ledger --bootstrap-expect=1 --advertise=127.0.0.1 \
         --discovery-host=127.0.0.1 --raft-listen={}",
        free_address()
    )
}

impl Ledger {
    fn start(root: &Path, programs: Programs, program: &str, flags: &str) -> Ledger {
        for folder in ["store", "logs"] {
            fs::create_dir_all(root.join(folder)).unwrap();
        }
        if !root.join("certs").exists() {
            run(root, programs, program, "cluster certs init --dir ~/certs");
        }

        let address = free_address().to_string();
        let serve = format!(
            "serve --db=~/store/ledger.db --http={address} --ca=~/certs/ca.pem \
             --cert=~/certs/node.pem --key=~/certs/node.key {} {flags}",
            node_flags()
        );
        let log = root.join("logs/ledger.log");
        let mut process = programs.process(program, words(root, &serve), log, 0);
        process.start();
        Ledger { address, process }
    }

    /// Returns the new balance, or `None` if the account would be overdrawn.
    fn post(&mut self, reference: &str, amount: i32) -> Option<i64> {
        let posting = json!({ "reference": reference, "account": "cash", "amount": amount });
        match self.call("postings", Some(&posting)) {
            // The typed ledgers and the `Database` answer in different forms.
            (200, reply) if reply == r#""Overdrawn""# => None,
            (409, reply) if reply == "overdrawn" => None,
            (200, reply) => {
                let reply: Value = serde_json::from_str(&reply).unwrap();
                Some(reply.get("Balance").unwrap_or(&reply).as_i64().unwrap())
            }
            other => panic!("{other:?}"),
        }
    }

    fn balance(&mut self, account: &str) -> i64 {
        let (status, reply) = self.call(&format!("balances/{account}"), None);
        assert_eq!(status, 200, "{reply}");
        reply.parse().unwrap()
    }

    fn call(&mut self, route: &str, body: Option<&Value>) -> (u16, String) {
        let url = format!("http://{}/{route}", self.address);
        eventually("the ledger answers", || {
            self.process.assert_running();
            request::send(None, |client| match body {
                Some(body) => client.post(&url).json(body),
                None => client.get(&url),
            })
        })
    }
}

fn run(root: &Path, programs: Programs, program: &str, command: &str) {
    let output = programs.run(program, &words(root, command));
    assert!(output.status.success(), "{command}: {}", shown(&output));
}
