//! Writes to a large typed state while its three members write snapshots, at once or in turn.
//!
//! Each member is a process, so that its memory is its own. They keep in step through the state.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::io::{self, Write as _};
use std::net::{SocketAddr, TcpListener};
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::Result;
use futures_util::future::try_join_all;
use raft_core::membership::Member;
use raft_core::{Context, Node, StateMachine, TypedNode};
use serde::{Deserialize, Serialize};
use telegraph_benches::{Process, Usage, forget_peak};
use tokio::time::{Instant, sleep, timeout};

const MEMBERS: usize = 3;
/// Size of a value, and number of values in a MiB.
const KIB: u64 = 1024;
/// Number of callers on each member.
const CALLERS: u64 = 8;
/// Pause of a caller after each write, and between two checks of a condition.
const PAUSE: Duration = Duration::from_millis(10);
/// Time after which a write counts as failed.
const WRITE_TIMEOUT: Duration = Duration::from_secs(5);
/// Time after which a member ends by itself.
const LIFETIME: Duration = Duration::from_secs(900);

#[derive(Clone, Default, Serialize, Deserialize)]
struct Table<const READS_BACK: bool> {
    values: BTreeMap<u64, String>,
    /// Members that have written their snapshots.
    done: BTreeSet<u64>,
}

#[derive(Serialize, Deserialize)]
enum Command {
    /// Creates the values of the MiB with this number.
    Fill(u64),
    Put(u64, String),
    Done(u64),
}

impl<const READS_BACK: bool> StateMachine for Table<READS_BACK> {
    type Command = Command;
    type Reply = ();

    const READS_SNAPSHOTS_BACK: bool = READS_BACK;

    fn apply(&mut self, command: Command, _: &Context) {
        match command {
            Command::Fill(mib) => {
                self.values.extend((mib * KIB..(mib + 1) * KIB).map(|key| (key, value())))
            }
            Command::Put(key, value) => _ = self.values.insert(key, value),
            Command::Done(id) => _ = self.done.insert(id),
        }
    }
}

fn value() -> String {
    "v".repeat(KIB as usize)
}

/// Task of one member.
#[derive(Serialize, Deserialize)]
pub(crate) struct Task {
    id: u64,
    addresses: Vec<SocketAddr>,
    directory: PathBuf,
    mib: u64,
    reads_back: bool,
    snapshots: u64,
    in_turn: bool,
}

/// Prints a row for each size and member, with and without reading back.
pub(crate) async fn measure(
    parent: &Path,
    sizes: &[u64],
    snapshots: u64,
    in_turn: bool,
) -> Result<()> {
    let head = "| MiB | reads back | member | snapshot, s | writes | failed | longest, ms \
                | elections | before, MiB | peak, MiB | peak / state |";
    writeln!(io::stdout(), "{head}\n{}|", "|---".repeat(11))?;
    for (mib, reads_back) in sizes.iter().flat_map(|mib| [(*mib, true), (*mib, false)]) {
        let files = tempfile::tempdir_in(parent)?;
        let ports = [(); MEMBERS].map(|()| TcpListener::bind("127.0.0.1:0"));
        let addresses = ports.into_iter().map(|port| port?.local_addr());
        let addresses = addresses.collect::<io::Result<Vec<_>>>()?;
        let (mut processes, mut rows) = (Vec::new(), Vec::new());
        for id in 1..=MEMBERS as u64 {
            let (addresses, directory) = (addresses.clone(), files.path().join(id.to_string()));
            let task = Task { id, addresses, directory, mib, reads_back, snapshots, in_turn };
            let arguments = ["--typed-member".into(), serde_json::to_string(&task)?];
            let log = task.directory.with_extension("log");
            processes.push(Process::unattended(std::env::current_exe()?, arguments, log));
            rows.push(task.directory.with_extension("row"));
        }
        processes.iter_mut().try_for_each(Process::try_start)?;
        for row in rows {
            while !fs::read_to_string(&row).is_ok_and(|row| row.ends_with('\n')) {
                processes.iter_mut().try_for_each(Process::check)?;
                sleep(PAUSE).await;
            }
            io::stdout().write_all(&fs::read(row)?)?;
        }
    }
    Ok(())
}

/// Runs a member until it is killed.
pub(crate) async fn member(task: &Task) -> Result<()> {
    match task.reads_back {
        true => timeout(LIFETIME, Box::pin(run::<true>(task))).await?,
        false => timeout(LIFETIME, Box::pin(run::<false>(task))).await?,
    }
}

async fn run<const B: bool>(task: &Task) -> Result<()> {
    let Task { id, mib, snapshots, .. } = *task;
    let members = (1..).zip(&task.addresses).map(|(id, at)| Member::new(id, at.to_string()));
    let builder = Node::builder(id).data_dir(&task.directory).members(members).allow_plaintext();
    let node = builder.listen(task.addresses[id as usize - 1]).start::<Table<B>>().await?;
    node.bootstrap().await?;
    let session = node.open_session(LIFETIME).await?;
    for part in (id - 1..mib).step_by(MEMBERS) {
        session.propose(&Command::Fill(part), LIFETIME).await?;
    }
    while node.read_local(|table| table.values.len() as u64).await?.value < mib * KIB {
        sleep(PAUSE).await;
    }
    let process = [std::process::id()];
    forget_peak(&process)?;
    let (before, term) = (Usage::of(&process)?.resident_bytes >> 20, node.status().term);
    let snapshotting = async {
        let earlier = if task.in_turn { id as usize - 1 } else { 0 };
        while node.read_local(|table| table.done.len()).await?.value < earlier {
            sleep(PAUSE).await;
        }
        let began = Instant::now();
        for _ in 0..snapshots {
            node.node().take_snapshot().await?;
        }
        let seconds = began.elapsed().as_secs_f64() / snapshots as f64;
        session.propose(&Command::Done(id), LIFETIME).await?;
        anyhow::Ok(seconds)
    };
    let callers = (0..CALLERS).map(|caller| call(&node, id * CALLERS + caller, mib * KIB));
    let (seconds, writes) = tokio::try_join!(snapshotting, try_join_all(callers))?;
    let writes = writes.concat();
    let (count, failed) = (writes.len(), writes.iter().filter(|(_, failed)| *failed).count());
    let longest = writes.iter().map(|(took, _)| took.as_millis()).max().unwrap_or_default();
    let (peak, elections) = (Usage::of(&process)?.peak_bytes >> 20, node.status().term - term);
    let ratio = peak as f64 / mib as f64;
    let row = format!(
        "| {mib} | {B} | {id} | {seconds:.1} | {count} | {failed} | {longest} | {elections} \
         | {before} | {peak} | {ratio:.2} |\n"
    );
    fs::write(task.directory.with_extension("row"), row)?;
    // The others may still need this member.
    Err(node.node().stopped().await.into())
}

/// Overwrites values until all members are done. Returns each write's time and whether it failed.
async fn call<const B: bool>(
    node: &TypedNode<Table<B>>,
    mut key: u64,
    keys: u64,
) -> Result<Vec<(Duration, bool)>> {
    let mut writes = Vec::new();
    while node.read_local(|table| table.done.len()).await?.value < MEMBERS {
        key = (key + 7919) % keys;
        let began = Instant::now();
        let failed = node.propose(&Command::Put(key, value()), WRITE_TIMEOUT).await.is_err();
        writes.push((began.elapsed(), failed));
        sleep(PAUSE).await;
    }
    Ok(writes)
}
