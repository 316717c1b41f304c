//! Careless statements stop no member, although each has a small disk and little memory. Small
//! writes go on beside them, and the state grows until the disks are low.
//!
//! `RAFT_TEST_SEED` sets the first seed, and `RAFT_TEST_SEEDS` their number.

use std::time::Duration;

use raft_core::testing::Random;
use raft_core_sqlite::{Database, Error, Service};
use telegraph_test_support::{PATIENCE, Process, clean_command, eventually, wait_until, wrapped};

use crate::disk::mount;
use crate::fleet;
use crate::property::{first_seed, setting};
use crate::script::query;

const SITE: Service = Service::new(
    "site",
    &["CREATE TABLE users (id INTEGER PRIMARY KEY, name);
       CREATE TABLE events (id INTEGER PRIMARY KEY, text);
       CREATE TABLE notices (id INTEGER PRIMARY KEY AUTOINCREMENT, text);
       CREATE TABLE visits (at DEFAULT CURRENT_TIMESTAMP);
       CREATE VIRTUAL TABLE search USING fts5 (text);
       CREATE TABLE a (x); CREATE TABLE b (x);
       CREATE TRIGGER ab AFTER INSERT ON a BEGIN INSERT INTO b SELECT id FROM users; END;
       CREATE TRIGGER bc AFTER INSERT ON b
       BEGIN INSERT INTO notices (text) SELECT name FROM users; END;
       WITH RECURSIVE n (i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 3000)
       INSERT INTO users SELECT i, printf('user %0200d', i) FROM n"],
);

/// Free space below which a disk is low.
const MARK_BYTES: u64 = 8 << 20;

const VISIT: &str = "INSERT INTO visits DEFAULT VALUES";

/// Adds 900 kB.
const GROW: &str = "INSERT INTO events (text) SELECT zeroblob(1000) FROM users LIMIT 900";

const CARELESS: [&str; 16] = [
    "INSERT INTO notices (text) SELECT a.name FROM users a, users b",
    "INSERT INTO notices (text) SELECT a.name FROM users a, users b ORDER BY b.name || a.name",
    "INSERT INTO notices (text) SELECT group_concat(a.name) FROM users a, users b",
    "INSERT INTO notices (text) SELECT count(*) FROM users a, users b, users c",
    "INSERT INTO notices (text) VALUES (zeroblob(200000000))",
    "INSERT INTO notices (text) VALUES (printf('%200000000d', 1))",
    "INSERT INTO notices (text) SELECT zeroblob(5000000) FROM users",
    "INSERT INTO search SELECT a.name || b.name FROM users a, users b",
    "INSERT INTO events (text) SELECT text FROM events",
    "INSERT INTO a VALUES (1)",
    "WITH RECURSIVE n (i) AS (SELECT 1 UNION SELECT i + 1 FROM n) \
     INSERT INTO visits SELECT i FROM n",
    "UPDATE events SET text = zeroblob(3000)",
    "DELETE FROM events WHERE id % 2",
    "DELETE FROM events",
    "SELECT a.name FROM users a, users b ORDER BY b.name || a.name",
    "SELECT count(DISTINCT a.name || b.name) FROM users a, users b",
];

#[test]
#[ignore = "needs root, to mount small disks: .ci/run root-tests"]
fn careless_statements_stop_no_member() {
    run_seeds("careless::careless_statements_stop_no_member", 2);
}

#[test]
#[ignore = "needs root, and takes a quarter of an hour: .ci/run sqlite"]
fn many_seeds_of_careless_writes_stop_no_member() {
    run_seeds("careless::many_seeds_of_careless_writes_stop_no_member", 200);
}

#[test]
#[ignore = "needs root, to mount small disks: .ci/run root-tests"]
fn the_advised_deletion_gets_a_cluster_out_of_its_low_disks() {
    if fleet::own_number().is_some() {
        return be_a_member();
    }
    let mut site =
        Site::start("careless::the_advised_deletion_gets_a_cluster_out_of_its_low_disks", 64);

    // A node looks at its disk once a second, and writes could take all of so small a mark in that.
    wait_until("the disks are low", PATIENCE, || {
        while site.free_bytes() > MARK_BYTES && site.send(0, GROW) == "900" {}
        site.send(0, VISIT).contains("low disk")
    });

    let refusal = site.send(1, "DELETE FROM events WHERE id % 7");
    let (_, parts) = refusal.split_once("changes no row: ").unwrap_or_else(|| panic!("{refusal}"));
    wait_until("all is deleted", PATIENCE, || site.send(1, parts) == "0");
    // Neither the log nor a snapshot could use free pages within the file.
    wait_until("the file has shrunk", PATIENCE, || site.free_bytes() > 2 * MARK_BYTES);
    wait_until("writes go on", PATIENCE, || site.send(2, GROW) == "900");
    site.check();
}

fn run_seeds(test: &str, usual_count: u64) {
    if fleet::own_number().is_some() {
        return be_a_member();
    }
    let first = first_seed();
    for seed in first..first + setting("RAFT_TEST_SEEDS").unwrap_or(usual_count) {
        println!("RAFT_TEST_SEED={seed}");
        let mut random = Random::new(seed);
        let mut site = Site::start(test, 48 + random.below(32));

        for _ in 0..3 {
            for _ in 0..random.below(24) {
                site.send(random.below(3) as usize, GROW);
            }
            let statement = CARELESS[random.below(CARELESS.len() as u64) as usize];
            site.send(random.below(3) as usize, statement);
        }
        site.check();
    }
}

struct Site {
    members: Vec<Process>,
    root: tempfile::TempDir,
}

impl Site {
    fn start(test: &str, disk_mib: u64) -> Site {
        let root = tempfile::tempdir().unwrap();
        let disks = [0, 1, 2].map(|nth| root.path().join(nth.to_string()));
        for disk in &disks {
            std::fs::create_dir(disk).unwrap();
            mount(disk, &format!("size={disk_mib}m"));
        }

        let commands = fleet::commands(test, disks.clone());
        let members = commands.into_iter().enumerate().map(|(nth, (mut command, _))| {
            command.env("SQLITE_TMPDIR", &disks[nth]);
            fleet::start(wrapped(&["prlimit", "--data=600000000"], &command), root.path(), nth)
        });
        Site { members: members.collect(), root }
    }

    fn free_bytes(&self) -> u64 {
        let mut df = clean_command("df");
        df.args(["--block-size=1", "--output=avail"]).arg(self.root.path().join("0"));
        let shown = String::from_utf8(df.output().unwrap().stdout).unwrap();
        shown.split_whitespace().last().unwrap().parse().unwrap()
    }

    /// Demands that every member takes a deletion and answers a read.
    fn check(&mut self) {
        for nth in 0..3 {
            // A disk may have been measured while the WAL held a write. That stands for a second.
            let answer = eventually("a deletion is accepted", || {
                Some(self.send(nth, "check")).filter(|it| !it.contains("low disk"))
            });
            assert_eq!(answer, "well");
        }
    }

    /// Returns the number of changed rows, or the error.
    fn send(&mut self, nth: usize, line: &str) -> String {
        self.members[nth].send(line).unwrap();
        let last = self.members[nth].lines_until("answer ").pop().unwrap();
        self.members.iter_mut().for_each(Process::assert_running);
        if line != GROW {
            println!("  {line:.70}: {last:.300}");
        }
        last["answer ".len()..].to_owned()
    }
}

impl Drop for Site {
    fn drop(&mut self) {
        self.members.clear();
        for nth in 0..3 {
            let disk = self.root.path().join(nth.to_string());
            let _ = clean_command("umount").arg("--lazy").arg(disk).status();
        }
    }
}

#[tokio::main(worker_threads = 2)]
async fn be_a_member() {
    let service = SITE.configure(|config| {
        config.low_disk_bytes = MARK_BYTES;
        config.low_disk_percent = 50;
    });
    let db = fleet::join(service).await.with_timeout(PATIENCE);
    db.read(|_| Ok(())).await.unwrap();

    let node = db.node().clone();
    tokio::spawn(async move {
        let why = node.stopped().await;
        tracing::error!(%why, "the node has stopped");
        std::process::exit(1)
    });
    for _ in 0..2 {
        tokio::spawn(visit(db.clone()));
    }

    for line in std::io::stdin().lines().map(Result::unwrap) {
        let answer = answer(&db, line).await.unwrap_or_else(|error| error.to_string());
        println!("answer {answer}");
    }
}

async fn answer(db: &Database, line: String) -> Result<String, Error> {
    let hurried = db.with_timeout(Duration::from_millis(1500));
    if line == "check" {
        // A write that frees space also passes on a low disk, and it shows that the member applies.
        db.execute("DELETE FROM a WHERE 0", ()).await?;
        db.read(|db| query(db, "SELECT count(*) FROM visits")).await.map(|_| "well".into())
    } else if line.starts_with("SELECT") {
        hurried.read(move |db| db.query_row(&line, [], |_| Ok("read".into()))).await
    } else {
        // An operator's deletion has a key, which must not hide the advice.
        let key = format!("{:?}", std::time::SystemTime::now());
        let db = if line.starts_with("DELETE") { db.with_key(key.as_str()) } else { hurried };
        db.execute(&line, ()).await.map(|rows| rows.to_string())
    }
}

async fn visit(db: Database) {
    let mut pace = tokio::time::interval(Duration::from_millis(20));
    pace.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
    loop {
        pace.tick().await;
        let _ = db.execute(VISIT, ()).await;
    }
}
