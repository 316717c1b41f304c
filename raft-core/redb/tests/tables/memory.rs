//! The default size of the write buffer: on this machine, beside other stores, and in a container.

use std::fs;
use std::path::{Path, PathBuf};

use futures_util::{StreamExt as _, stream};
use raft_core::state_machine::OnDiskStateMachine as _;
use raft_core::testing::Cluster;
use raft_core::{Context, Node};
use raft_core_base::memory::Memory;
use raft_core_redb::internal::inspection::buffer;
use raft_core_redb::testing::RedbCluster;
use raft_core_redb::{MachineError, Reader, RedbMachine, RedbNode, Store, Table};
use serde::{Deserialize, Serialize};
use telegraph_test_support::{Process, until};

use super::member::{TIMEOUT, alone, fresh_key, start};
use super::process::{child_arguments, start_child};

const MIB: usize = 1 << 20;

/// Where Linux has its control groups.
const GROUPS: &str = "/sys/fs/cgroup";

/// Size of the default table of idempotency keys.
const KEYS: u64 = 131_072;

/// With replies of this size, that table takes all the memory that a grown one may take.
const REPLY_BYTES: usize = 590;

const ROW_BYTES: usize = 3000;
const ROWS_PER_COMMAND: u64 = 200;

#[derive(Serialize, Deserialize)]
struct Rows(Table<u64, String>);

#[derive(Serialize, Deserialize)]
enum Command {
    Reply,
    Grow,
}

impl RedbMachine for Rows {
    type Command = Command;
    type Reply = String;

    fn apply(&mut self, command: Command, _: &Context) -> Result<String, MachineError> {
        if matches!(command, Command::Grow) {
            let first = self.0.len()?;
            for key in first..first + ROWS_PER_COMMAND {
                self.0.insert(&key, &"x".repeat(ROW_BYTES))?;
            }
        }
        Ok("x".repeat(REPLY_BYTES))
    }
}

fn size(reader: &Reader<Rows>) -> usize {
    buffer(reader).unwrap().size_bytes
}

#[tokio::test]
async fn the_nodes_of_a_process_share_its_memory_unless_they_are_temporary_or_have_a_size() {
    // The stores of other tests would share it too.
    if child_arguments().is_some() {
        return Box::pin(start_stores_side_by_side()).await;
    }
    let mut child = start_child("the_nodes_of_a_process_share", &["alone"]);
    assert!(child.wait_for_exit().success(), "{:?}", child.said(""));
    assert_eq!(child.said("all sizes").len(), 1);
}

async fn start_stores_side_by_side() {
    let root = tempfile::tempdir().unwrap();
    let directory = |name: &str| root.path().join(name);
    let amount = (Memory::read().unwrap().total_bytes as usize / 16).min(320 * MIB);
    let one_of = |stores: usize| (amount / stores).max(64 * MIB) - 16 * MIB;

    let first = start::<Rows>(&directory("first")).await;
    assert_eq!(size(first.reader()), one_of(1));

    let set = Store::<Rows>::new().write_buffer_bytes(MIB);
    let set = set.start(alone(&directory("set"))).await.unwrap();
    assert_eq!(size(set.reader()), MIB);

    let trial = alone(&directory("trial")).configure(|it| it.internal.is_temporary = true);
    let trial = Store::<Rows>::new().start(trial).await.unwrap();
    let kit = RedbCluster::of(Cluster::of(1), Store::<Rows>::new).await;
    let without_node = Store::<Rows>::new().directory(directory("without node"));
    without_node.records().unwrap();
    for reader in [trial.reader(), kit.member(1).reader(), &without_node.reader()] {
        assert_eq!(size(reader), 48 * MIB);
    }
    assert_eq!(size(first.reader()), one_of(1));

    let second = start::<Rows>(&directory("second")).await;
    assert_eq!([size(first.reader()), size(second.reader())], [one_of(2); 2]);
    first.shutdown().await.unwrap();
    assert_eq!(size(second.reader()), one_of(1));
    println!("all sizes are right");
}

/// A control group with a limit of memory, and one without a limit within it.
struct Container {
    outer: PathBuf,
    inner: PathBuf,
}

impl Container {
    /// Creates it in the version of control groups that has this machine's memory controller.
    fn of(bytes: usize) -> Container {
        let groups = fs::read_to_string("/proc/self/cgroup").unwrap();
        let own = |prefix| groups.lines().find_map(|line| Some(line.split_once(prefix)?.1));
        match own(":memory:/") {
            Some(own) => Container::of_version_1(own, bytes),
            None => Container::of_version_2(own("0::/").unwrap(), bytes),
        }
    }

    /// Creates it below the group of this process, whose limits thus still apply.
    fn of_version_1(own: &str, bytes: usize) -> Container {
        let container = Container::below(&Path::new(GROUPS).join("memory").join(own), bytes);
        container.set("memory.limit_in_bytes", bytes);
        container.set("memory.swappiness", 0);
        container
    }

    /// A group with processes cannot limit others below it, so this takes the nearest that can.
    fn of_version_2(own: &str, bytes: usize) -> Container {
        let limits_memory = |group: &&Path| {
            let controllers = fs::read_to_string(group.join("cgroup.subtree_control"));
            controllers.is_ok_and(|names| names.contains("memory"))
        };
        let own = Path::new(GROUPS).join(own);
        let parent = own.ancestors().find(limits_memory).expect("a group with a memory controller");

        let container = Container::below(parent, bytes);
        container.set("memory.max", bytes);
        container.set("cgroup.subtree_control", "+memory");
        // A kernel that does not count swap lacks this file.
        if container.outer.join("memory.swap.max").exists() {
            container.set("memory.swap.max", 0);
        }
        container
    }

    fn below(parent: &Path, bytes: usize) -> Container {
        let outer = parent.join(format!("tables-{}-{bytes}", std::process::id()));
        let inner = outer.join("service");
        fs::create_dir_all(&inner).unwrap();
        Container { outer, inner }
    }

    fn set(&self, file: &str, value: impl ToString) {
        fs::write(self.outer.join(file), value.to_string()).unwrap();
    }

    /// Starts a child that calls [`start_in_container`].
    fn run(&self, test: &str, directory: &Path, role: &str) -> Process {
        start_child(test, &[self.inner.to_str().unwrap(), directory.to_str().unwrap(), role])
    }
}

impl Drop for Container {
    fn drop(&mut self) {
        let _ = fs::remove_dir(&self.inner);
        let _ = fs::remove_dir(&self.outer);
    }
}

async fn start_in_container(arguments: &[String]) -> RedbNode<Rows> {
    let members = Path::new(&arguments[0]).join("cgroup.procs");
    fs::write(members, std::process::id().to_string()).unwrap();
    start(Path::new(&arguments[1])).await
}

#[tokio::test]
#[ignore = "needs root and control groups: .ci/run small-container"]
async fn buffer_and_cache_take_128_mib_in_a_container_of_2_gib() {
    if let Some(arguments) = child_arguments() {
        let node = start_in_container(&arguments).await;
        println!("buffer {}", size(node.reader()) / MIB);
        return std::future::pending().await;
    }
    let directory = tempfile::tempdir().unwrap();
    let container = Container::of(2048 * MIB);
    let mut service = container.run("in_a_container_of_2_gib", directory.path(), "start");
    service.says("buffer ", 1).await;
    assert_eq!(service.said("buffer "), ["112"]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs root and control groups: .ci/run small-container"]
async fn full_keys_buffer_and_cache_fit_into_a_container_of_512_mib() {
    if let Some(arguments) = child_arguments() {
        return Box::pin(serve(&arguments)).await;
    }
    // Files in a temporary directory could lie in memory, and count towards the limit.
    let directory = tempfile::tempdir_in(env!("CARGO_TARGET_TMPDIR")).unwrap();
    let container = Container::of(512 * MIB);
    let run = |role| container.run("into_a_container_of_512_mib", directory.path(), role);

    let mut service = run("fill");
    service.says("keys ", 1).await;
    service.says("rows ", 1).await;
    service.kill();

    let mut restarted = run("restart");
    restarted.says("rows ", 1).await;
    assert_eq!(restarted.said("rows "), service.said("rows "));
}

async fn serve(arguments: &[String]) {
    let node = start_in_container(arguments).await;
    assert_eq!(size(node.reader()), 48 * MIB);
    if arguments[2] == "fill" {
        Box::pin(fill_keys(&node)).await;
        println!("keys are full");
        Box::pin(fill_buffer_and_take_snapshot(&node)).await;
    }

    // The scan fills the cache.
    let count = |rows: &Rows| Ok(rows.0.iter().flatten().count());
    let rows = node.read(TIMEOUT, count).await.unwrap().value;
    assert!(rows * ROW_BYTES > 48 * MIB);
    let is_full = |name| metric(node.node(), name) == KEYS;
    until("a full table of keys", async || is_full("raft_idempotency_keys ")).await;
    assert!(is_full("raft_idempotency_keys_limit "));

    // The replies count as used, and the cached files do not.
    let memory = Memory::read().unwrap();
    let most_room = 512 * MIB - KEYS as usize * REPLY_BYTES;
    assert!((32 * MIB..most_room).contains(&(memory.available_bytes as usize)), "{memory:?}");

    println!("rows {rows}");
    std::future::pending().await
}

async fn fill_keys(node: &RedbNode<Rows>) {
    let command = Command::Reply;
    let proposals =
        stream::iter(0..KEYS).map(|_| node.propose_once(fresh_key(), &command, TIMEOUT));
    let mut outcomes = proposals.buffer_unordered(512);
    while let Some(outcome) = outcomes.next().await {
        outcome.unwrap();
    }
}

/// The snapshot copies the keys while the buffer is nearly full, and more rows arrive.
async fn fill_buffer_and_take_snapshot(node: &RedbNode<Rows>) {
    let grow = async |commands: usize| {
        for _ in 0..commands {
            node.propose(&Command::Grow, TIMEOUT).await.unwrap();
        }
    };
    grow(40).await;
    while buffer(node.reader()).unwrap().used_bytes < 32 * MIB {
        grow(1).await;
    }

    let (snapshot, ()) = tokio::join!(node.node().take_snapshot(), grow(60));
    snapshot.unwrap();
}

/// Returns the number after `prefix` on the page of metrics.
fn metric(node: &Node, prefix: &str) -> u64 {
    node.metrics().lines().find_map(|line| line.strip_prefix(prefix)).unwrap().parse().unwrap()
}
