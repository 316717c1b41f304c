//! What an embedder with a store of its own has from 0.1.3 on: the example `ledger` on SQLite, with
//! its import, its data directory, its backups and its archived log.

use std::fs;
use std::path::Path;

use serde_json::{Value, json};
use telegraph_service::testing::{
    PATIENCE, Process, clean_command, eventually, free_address, shown, wait_until,
};
use tempfile::TempDir;

use crate::site::programs::Programs::{self, New};
use crate::site::request;
use crate::stored::records::for_each_release_with;
use crate::stored::retries::words;

const PROGRAM: &str = "examples/ledger";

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
    for_each_release_with("ledger", |records| {
        check_postings(records.unpack("ledger").path());

        let root = records.unpack("ledger");
        fs::remove_dir_all(root.path().join("store")).unwrap();
        check_postings(root.path());
    });
}

#[test]
#[ignore = "needs the ledger from build-ledger.sh: .ci/run stored-data"]
fn the_archive_and_the_import_of_a_ledger_are_restored_whole() {
    for_each_release_with("ledger", |records| {
        let restored = |source| {
            let root = records.unpack("ledger");
            fs::remove_dir_all(root.path().join("store")).unwrap();
            fs::remove_dir_all(root.path().join("data")).unwrap();
            restore(root.path(), New, source);
            root
        };
        check_postings(restored("~/backups --latest").path());

        let root = restored("~/import.backup");
        let mut ledger = Ledger::start(root.path(), New, "");
        assert_eq!([ledger.balance("cash"), ledger.balance("bank")], [100, 7]);
    });
}

/// Leaves one posting in a snapshot, and two only in the log and its archived pieces.
pub(super) fn write(programs: Programs) -> TempDir {
    let directory = tempfile::tempdir().unwrap();
    let root = directory.path();
    fs::create_dir(root.join("store")).unwrap();
    let mut sqlite = clean_command("sqlite3");
    assert!(sqlite.arg(root.join("store/ledger.db")).arg(OLD_DATABASE).status().unwrap().success());
    run(root, programs, "import ~/store/ledger.db ~/import.backup");
    restore(root, programs, "~/import.backup");

    let mut ledger = Ledger::start(root, programs, "--backup-dir=~/backups --backup-log-every=1s");
    let attempt = |line| programs.run(PROGRAM, &words(root, line));
    wait_until("the first backup is there", PATIENCE, || {
        attempt("cluster backups ~/backups").status.success()
    });
    ledger.post("sale", 25);
    run(root, programs, "cluster backup --snapshot ~/snapshot.backup --data-dir ~/data");
    ledger.post("too much", -1000);
    ledger.post("refund", -5);
    wait_until("all postings are archived", PATIENCE, || {
        shown(&attempt("cluster log --backup ~/backups --latest --proposed")).contains("refund")
    });
    ledger.process.kill();
    directory
}

/// Each repeated posting must get its first reply, and change nothing.
fn check_postings(root: &Path) {
    let mut ledger = Ledger::start(root, New, "");
    assert_eq!([ledger.balance("cash"), ledger.balance("bank")], [120, 7]);
    assert_eq!(ledger.post("deposit", 5000), json!({ "Balance": 5120 }));

    assert_eq!(ledger.post("sale", 25), json!({ "Balance": 125 }));
    assert_eq!(ledger.post("too much", -1000), json!("Overdrawn"));
    assert_eq!(ledger.post("refund", -5), json!({ "Balance": 120 }));
    assert_eq!(ledger.balance("cash"), 5120);
    assert!(ledger.process.terminate().success());
}

fn restore(root: &Path, programs: Programs, source: &str) {
    run(root, programs, &format!("cluster restore {source} {}", node_flags()));
}

fn node_flags() -> String {
    format!(
        "--data-dir=~/data --name=ledger --bootstrap-expect=1 --advertise=127.0.0.1 \
         --discovery-host=127.0.0.1 --raft-listen={}",
        free_address()
    )
}

impl Ledger {
    fn start(root: &Path, programs: Programs, flags: &str) -> Ledger {
        for folder in ["store", "logs"] {
            fs::create_dir_all(root.join(folder)).unwrap();
        }
        if !root.join("certs").exists() {
            run(root, programs, "cluster certs init --dir ~/certs");
        }

        let address = free_address().to_string();
        let serve = format!(
            "serve --db=~/store/ledger.db --http={address} --ca=~/certs/ca.pem \
             --cert=~/certs/node.pem --key=~/certs/node.key {} {flags}",
            node_flags()
        );
        let log = root.join("logs/ledger.log");
        let mut process = programs.process(PROGRAM, words(root, &serve), log, 0);
        process.start();
        Ledger { address, process }
    }

    fn post(&mut self, reference: &str, amount: i32) -> Value {
        let posting = json!({ "reference": reference, "account": "cash", "amount": amount });
        self.call("postings", Some(&posting))
    }

    fn balance(&mut self, account: &str) -> i64 {
        self.call(&format!("balances/{account}"), None).as_i64().unwrap()
    }

    fn call(&mut self, route: &str, body: Option<&Value>) -> Value {
        let url = format!("http://{}/{route}", self.address);
        let (status, reply) = eventually("the ledger answers", || {
            self.process.assert_running();
            request::send(None, |client| match body {
                Some(body) => client.post(&url).json(body),
                None => client.get(&url),
            })
        });
        assert_eq!(status, 200, "{reply}");
        serde_json::from_str(&reply).unwrap()
    }
}

fn run(root: &Path, programs: Programs, command: &str) {
    let output = programs.run(PROGRAM, &words(root, command));
    assert!(output.status.success(), "{command}: {}", shown(&output));
}
