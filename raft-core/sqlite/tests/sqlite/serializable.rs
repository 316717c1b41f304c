//! Closures on all members are strictly serializable, through kills, pauses and partitions.
//!
//! Each transaction reads two registers, and may write its own id to the first. It also stores what
//! it has read, so the database tells the order of the writes, even of those that nobody
//! acknowledged.

mod checker;

use std::os::unix::process::CommandExt as _;
use std::time::{Duration, UNIX_EPOCH};
use std::{env, fs};

use raft_core::testing::Random;
use raft_core_sqlite::{Database, Error, Service, Transaction};
use rusqlite::Connection;
use telegraph_test_support::{
    PATIENCE, Process, assert_one_passes, clean_command, this_test_program, wait_until, wrapped,
};

use crate::fleet;
use crate::serializable::checker::{Call, Outcome, Reads, check};

const REGISTERS: Service = Service::new(
    "registers",
    &["CREATE TABLE registers (key INTEGER PRIMARY KEY, value DEFAULT 0);
       CREATE TABLE journal (id, reads);
       INSERT INTO registers (key) VALUES (0), (1), (2), (3), (4), (5), (6), (7)"],
);
const READ: &str = "SELECT value FROM registers WHERE key = ?";

/// The group of the first member's process, by which the firewall knows its packets.
const FIRST_GROUP: u32 = 61_000;

#[derive(Clone, Copy, Debug)]
enum Fault {
    Kill,
    Pause,
    Partition,
}

#[test]
fn a_history_is_strictly_serializable_through_kills_and_pauses() {
    const NAME: &str = "serializable::a_history_is_strictly_serializable_through_kills_and_pauses";
    if fleet::own_number().is_some() {
        return be_a_member(false);
    }
    run(NAME, &[Fault::Kill, Fault::Pause, Fault::Kill]).unwrap();
}

#[test]
#[ignore = "needs root and nft, and takes a minute: .ci/run sqlite"]
fn a_history_is_strictly_serializable_through_partitions_too() {
    const NAME: &str = "serializable::a_history_is_strictly_serializable_through_partitions_too";
    if fleet::own_number().is_some() {
        return be_a_member(false);
    }
    if env::var_os("HAS_OWN_NETWORK").is_none() {
        let mut test = this_test_program();
        test.args(["--ignored", "--exact", NAME]).env("HAS_OWN_NETWORK", "1");
        return assert_one_passes(wrapped(&["unshare", "--net"], &test));
    }

    assert!(clean_command("ip").args(["link", "set", "lo", "up"]).status().unwrap().success());
    run(NAME, &[Fault::Partition, Fault::Kill, Fault::Pause].repeat(15)).unwrap();
}

#[test]
fn the_checker_finds_reads_outside_the_transaction() {
    if fleet::own_number().is_some() {
        return be_a_member(true);
    }
    let found = run("serializable::the_checker_finds_reads_outside_the_transaction", &[]);
    assert!(found.is_err());
}

/// Lets each fault hit one member, and checks the history.
fn run(test: &str, faults: &[Fault]) -> Result<(), String> {
    let root = tempfile::tempdir().unwrap();
    let directories = [0, 1, 2].map(|nth| root.path().join(nth.to_string()));
    directories.iter().for_each(|it| fs::create_dir(it).unwrap());
    let mut members = Vec::new();
    let mut ports = Vec::new();
    for (nth, (mut command, address)) in fleet::commands(test, directories).into_iter().enumerate()
    {
        if env::var_os("HAS_OWN_NETWORK").is_some() {
            command.gid(FIRST_GROUP + nth as u32);
        }
        members.push(fleet::start(command, root.path(), nth));
        ports.push(address.port());
    }

    let mut random = Random::new(now());
    wait_for_commits(&members, None);
    for fault in faults {
        let nth = random.below(3) as usize;
        match fault {
            Fault::Kill => {
                members[nth].kill();
                members[nth].said("");
            }
            Fault::Pause => members[nth].signal("STOP"),
            Fault::Partition => cut_off(nth, ports[nth]),
        }
        wait_for_commits(&members, Some(nth));
        match fault {
            Fault::Kill => members[nth].start(),
            Fault::Pause => members[nth].signal("CONT"),
            Fault::Partition => nft("delete table inet partition"),
        }
        wait_for_commits(&members, None);
    }

    // The first member is current once its own callers have ended.
    for member in &mut members {
        member.send("end").unwrap();
        wait_until("its callers end", PATIENCE, || !member.said("ended").is_empty());
    }
    members[0].send("compare").unwrap();
    wait_until("all are equal", PATIENCE, || !members[0].said("equal").is_empty());

    let calls = members.iter().flat_map(|it| it.said("call "));
    let calls = Vec::from_iter(calls.map(|line| serde_json::from_str(&line).unwrap()));
    check(&calls, &journal(&Connection::open(root.path().join("0/db")).unwrap()))
}

/// Waits until each member but the absent one has committed further transactions.
fn wait_for_commits(members: &[Process], absent: Option<usize>) {
    let commits = |it: &Process| it.said("call ").iter().filter(|it| it.contains("Wrote")).count();
    let before = Vec::from_iter(members.iter().map(commits));
    for (nth, member) in members.iter().enumerate().filter(|(nth, _)| Some(*nth) != absent) {
        wait_until("it commits", PATIENCE, || commits(member) >= before[nth] + 30);
    }
}

fn cut_off(nth: usize, port: u16) {
    let group = FIRST_GROUP + nth as u32;
    nft(&format!(
        "table inet partition {{ chain out {{ type filter hook output priority 0; \
         meta skgid {group} drop; tcp dport {port} drop; }}; }}"
    ));
}

fn nft(rules: &str) {
    assert!(clean_command("nft").arg(rules).status().unwrap().success());
}

fn journal(db: &Connection) -> Vec<(i64, Reads)> {
    let mut all = db.prepare("SELECT id, reads FROM journal").unwrap();
    let rows = all.query_map([], |row| Ok((row.get(0)?, row.get::<_, String>(1)?))).unwrap();
    rows.map(Result::unwrap).map(|(id, it)| (id, serde_json::from_str(&it).unwrap())).collect()
}

fn now() -> u64 {
    UNIX_EPOCH.elapsed().unwrap().as_micros() as u64
}

#[tokio::main(worker_threads = 2)]
async fn be_a_member(has_fault: bool) {
    let db = fleet::join(REGISTERS).await.with_timeout(Duration::from_secs(3));
    let (end, has_ended) = tokio::sync::watch::channel(false);
    let mut callers = tokio::task::JoinSet::new();
    for caller in 0..4 {
        let (db, has_ended) = (db.clone(), has_ended.clone());
        let mut random = Random::new(now() << 2 | caller);
        callers.spawn(async move {
            while !*has_ended.borrow() {
                let call = transact(&db, &mut random, has_fault).await;
                println!("call {}", serde_json::to_string(&call).unwrap());
            }
        });
    }

    let mut lines = std::io::stdin().lines();
    lines.next();
    end.send_replace(true);
    callers.join_all().await;
    println!("ended");
    for _ in lines {
        db.with_timeout(PATIENCE).compare().await.unwrap();
        println!("equal");
    }
}

async fn transact(db: &Database, random: &mut Random, has_fault: bool) -> Call {
    let id = (random.number() >> 2) as i64 + 1;
    let keys = [random.below(8) as i64, random.below(8) as i64];
    let writes = random.below(4) > 0;
    let began = now();

    let mut early = None;
    if has_fault {
        early = db.read(move |db| db.query_row(READ, [keys[0]], |row| row.get(0))).await.ok();
    }
    let closure = move |tx: &Transaction<'_>| {
        let read = |key: i64| tx.query_row(READ, [key], |row| row.get(0));
        let reads =
            [(keys[0], early.map_or_else(|| read(keys[0]), Ok)?), (keys[1], read(keys[1])?)];
        if writes {
            tx.execute("UPDATE registers SET value = ? WHERE key = ?", [id, keys[0]])?;
            let reads = serde_json::to_string(&reads).unwrap();
            tx.execute("INSERT INTO journal VALUES (?, ?)", (id, reads))?;
        }
        Ok::<Reads, Error>(reads)
    };
    let result = match random.below(4) {
        0 => db.write_once(id.to_string().as_str(), "", closure).await,
        _ => db.write(closure).await,
    };

    let outcome = match result {
        Ok(reads) if writes => Outcome::Wrote(reads),
        Ok(reads) => Outcome::Read(reads),
        Err(error) if error.may_have_happened() => Outcome::Unknown,
        Err(_) => Outcome::Failed,
    };
    Call { id, began, ended: now(), outcome }
}
