//! Peak memory of members whose state is many times their cache.
//!
//! Run it in a clone of the repository:
//!
//! ```text
//! cargo bench -p raft-core-redb --bench large_state [-- CACHE_MIB]
//! ```
//!
//! For each size, one process loads the state, reads it and takes a snapshot; a second one joins by
//! that snapshot; a third restarts the first. Fails if the peak grows by more than a tenth of what
//! the state does. Memory is read from `/proc`, so it runs only on Linux.

#![allow(clippy::print_stdout, reason = "it reports its figures")]

use std::io::{BufRead as _, BufReader};
use std::net::TcpListener;
use std::path::Path;
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};
use std::{env, fs};

use anyhow::{Context as _, Result, ensure};
use raft_core::membership::Member;
use raft_core::{Context, Node, NodeBuilder, Position};
use raft_core_redb::{MachineError, RedbMachine, RedbNode, Store, Table};
use serde::{Deserialize, Serialize};

/// Sizes of the state, as multiples of the cache.
const FACTORS: [u64; 2] = [10, 30];
const VALUE_BYTES: usize = 1000;
const BATCH: u64 = 256;
const READS: u64 = 20_000;
const TIMEOUT: Duration = Duration::from_secs(3600);

#[derive(Serialize, Deserialize)]
struct Pairs(Table<u64, String>);

impl RedbMachine for Pairs {
    type Command = (u64, String);
    type Reply = bool;

    fn apply(&mut self, (key, value): (u64, String), _: &Context) -> Result<bool, MachineError> {
        self.0.insert(&key, &value)
    }
}

/// Returns a row. Consecutive ones lie far apart.
fn row(number: u64) -> (u64, String) {
    let key = number.wrapping_mul(0x9e37_79b9_7f4a_7c15);
    (key, value(key))
}

fn value(key: u64) -> String {
    format!("{key:020}").repeat(VALUE_BYTES / 20)
}

#[tokio::main]
async fn main() -> Result<()> {
    let arguments = Vec::from_iter(env::args().skip(1).filter(|it| it != "--bench"));
    let cache_mib: u64 = arguments.first().map_or(Ok(64), |it| it.parse()).context("CACHE_MIB")?;
    ensure!((4..=1 << 16).contains(&cache_mib), "CACHE_MIB must be from 4 to 65536");
    let [_, factor, directory, role @ ..] = &*arguments else { return compare(cache_mib) };
    let rows = (cache_mib << 20) * factor.parse::<u64>()? / VALUE_BYTES as u64;
    let store = Store::<Pairs>::new().cache_bytes((cache_mib << 20).try_into()?);
    // Both states have to fill the buffer, on any machine.
    let store = store.write_buffer_bytes(48 << 20);
    let socket = TcpListener::bind("127.0.0.1:0")?;
    let (address, began) = (socket.local_addr()?.to_string(), Instant::now());
    let builder = |id: u64| {
        let builder = Node::builder(id).data_dir(Path::new(directory).join(id.to_string()));
        builder.member(id, &address).listener(socket).allow_plaintext()
    };
    let (builder, step): (NodeBuilder, _) = match role {
        [] => {
            let node = store.start(builder(1).configure(|it| it.keep_entries = 0)).await?;
            return lead(&node, rows, &arguments).await;
        }
        [leader, cluster] => {
            let cluster = cluster.parse()?;
            (builder(2).member(1, leader).cluster_id(cluster), "new member")
        }
        _ => (builder(1), "restart"),
    };
    let node = store.start(builder).await?;
    println!("{address}");
    node.node().watch_status().wait_for(|status| status.applied.index >= rows).await?;
    let took = began.elapsed();
    let is_right = |row: &Result<(u64, String), _>| matches!(row, Ok(it) if it.1 == value(it.0));
    let count = move |pairs: &Pairs| Ok(pairs.0.iter().filter(is_right).count() as u64);
    ensure!(node.read(TIMEOUT, count).await?.value == rows, "rows are missing");
    ensure!(node.node().status().rebuilds == 0, "the tables were rebuilt");
    report(step, took)?;
    Ok(node.shutdown().await?)
}

fn compare(cache_mib: u64) -> Result<()> {
    let mut peaks = [0; 2];
    for (factor, peak) in FACTORS.into_iter().zip(&mut peaks) {
        println!("\ncache {cache_mib} MiB, state {} MiB", cache_mib * factor);
        println!("{:16} seconds | peak MiB", "");
        let directory = tempfile::tempdir_in(env!("CARGO_TARGET_TMPDIR"))?;
        for role in [None, Some("restart")] {
            let mut command = Command::new(env::current_exe()?);
            command.args([cache_mib, factor].map(|it| it.to_string())).arg(directory.path());
            let output = command.args(role).stderr(Stdio::inherit()).output()?;
            for line in String::from_utf8(output.stdout)?.lines() {
                let Some((_, mib)) = line.split_once(" | ") else { continue };
                *peak = mib.parse::<u64>()?.max(*peak);
                println!("{line}");
            }
            ensure!(output.status.success(), "a member has failed");
        }
        let file = fs::metadata(directory.path().join("1/tables.redb"))?;
        println!("file: {} MiB", file.len() >> 20);
    }
    let (state, memory) =
        (cache_mib * (FACTORS[1] - FACTORS[0]), peaks[1].saturating_sub(peaks[0]));
    println!("\n{state} MiB more state took {memory} MiB more memory");
    ensure!(memory <= state / 10, "memory grows with the state");
    Ok(())
}

async fn lead(node: &RedbNode<Pairs>, rows: u64, arguments: &[String]) -> Result<()> {
    node.bootstrap().await?;
    report("empty", Duration::ZERO)?;
    let began = Instant::now();
    for first in (0..rows).step_by(BATCH as usize) {
        let batch = (first..rows.min(first + BATCH)).map(|number| node.encode(&row(number)));
        let batch = batch.collect::<Result<Vec<_>, _>>()?;
        for applied in node.node().propose_batch(batch, TIMEOUT).await {
            ensure!(applied?.answer::<bool>()?.value, "a key was there before");
        }
    }
    report("load", began.elapsed())?;

    let began = Instant::now();
    let wanted = (0..READS).map(move |number| row(number * rows / READS));
    let look = |pairs: &Pairs| {
        wanted.map(|(key, value)| Ok(u64::from(pairs.0.get(&key)? == Some(value)))).sum()
    };
    ensure!(node.read::<u64>(TIMEOUT, look).await?.value == READS, "rows are missing");
    report(&format!("{READS} reads"), began.elapsed())?;

    let (node, began) = (node.node(), Instant::now());
    node.take_snapshot().await?;
    report("snapshot", began.elapsed())?;
    // Without the beginning of the log, a new member needs the snapshot.
    while node.subscribe(Some(Position::default())).next().await.is_ok() {
        tokio::time::sleep(Duration::from_millis(10)).await;
    }

    let (mut command, began) = (Command::new(env::current_exe()?), Instant::now());
    command.args(arguments).args([node.local_addr().to_string(), node.cluster_id().to_string()]);
    let mut second = command.stdout(Stdio::piped()).spawn()?;
    let mut lines = BufReader::new(second.stdout.take().context("no output")?).lines();
    let address = lines.next().context("the new member has not started")??;
    let added = node.add_learner(Member::new(2, address), TIMEOUT).await;
    added.inspect_err(|_| drop(second.kill()))?;
    println!("{}", lines.next().context("the new member has failed")??);
    ensure!(second.wait()?.success(), "the new member has failed");
    report("its leader", began.elapsed())?;
    node.remove(2, TIMEOUT).await?;
    Ok(node.shutdown().await?)
}

/// Prints the highest resident memory of this process so far.
fn report(step: &str, took: Duration) -> Result<()> {
    let status = fs::read_to_string("/proc/self/status").context("this bench needs Linux")?;
    let peak = status.lines().find_map(|line| line.strip_prefix("VmHWM:")).context("no VmHWM")?;
    let kib: u64 = peak.trim_end_matches("kB").trim().parse()?;
    println!("{step:16} {:7.1} | {}", took.as_secs_f64(), kib >> 10);
    Ok(())
}
