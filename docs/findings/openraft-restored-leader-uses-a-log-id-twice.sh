#!/usr/bin/env bash
# A leader that resumes its term after a power loss gives one log id to two different entries.
#
# openraft 0.10.0-alpha.37 with openraft-memstore of the same version; valid input throughout. A leader
# sends an entry to its followers while its own flush is pending. If it loses power then, it rightly
# comes back without the entry. With `enable_leader_restore`, it leads on in the same term, and its next
# entry gets the same term and index. The follower takes that for the one it has. The write is
# acknowledged, and the two logs differ below the commit index. The option's documentation warns only of
# a lost state machine together with a lost committed pointer; here both are kept.
#
# Seen:
#   restore true: at the log id of the acknowledged write, node 1 has "after", node 2 has "before"
#   restore false: at the log id of the acknowledged write, node 1 has "after", node 2 has "after"
#
# Fails when that has changed. Needs cargo and its registry; takes about a minute.
set -euo pipefail
place=$(mktemp -d)
trap 'rm -rf "$place"' EXIT
mkdir "$place/src"
cat > "$place/Cargo.toml" <<'TOML'
[package]
name = "finding"
version = "0.0.0"
edition = "2024"

[dependencies]
openraft = { version = "=0.10.0-alpha.37", features = ["serde", "type-alias"] }
openraft-memstore = "=0.10.0-alpha.37"
tokio = { version = "1.54", features = ["rt", "macros", "time", "test-util"] }
TOML
cat > "$place/src/main.rs" <<'RUST'
use std::collections::BTreeMap;
use std::io::{self, Cursor};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use openraft::alias::{EntryOf, LogIdOf, SnapshotOf, VoteOf};
use openraft::errors::{RPCError, ReplicationClosed, StreamingError, Unreachable};
use openraft::network::{RPCOption, RaftNetworkFactory, RaftNetworkV2};
use openraft::raft::{AppendEntriesRequest, AppendEntriesResponse, SnapshotResponse, VoteRequest, VoteResponse};
use openraft::storage::{IOFlushed, LogState, RaftLogStorage};
use openraft::{EntryPayload, RaftLogReader as _};
use openraft_memstore::{ClientRequest, MemLogStore, MemStateMachine, TypeConfig as C, new_mem_store};
use tokio::time::sleep;

type Raft = openraft::Raft<C, Arc<MemStateMachine>>;

/// A log whose flushes stay pending while it has a list for them.
#[derive(Clone)]
struct Slow(Arc<MemLogStore>, Arc<Mutex<Option<Vec<IOFlushed<C>>>>>);

impl RaftLogStorage<C> for Slow {
    type LogReader = Arc<MemLogStore>;

    async fn append<I>(&mut self, entries: I, mut flushed: IOFlushed<C>) -> io::Result<()>
    where
        I: IntoIterator<Item = EntryOf<C>, IntoIter: Send> + Send,
    {
        if let Some(pending) = &mut *self.1.lock().unwrap() {
            pending.push(std::mem::replace(&mut flushed, IOFlushed::noop()));
        }
        self.0.append(entries, flushed).await
    }
    async fn get_log_state(&mut self) -> io::Result<LogState<C>> { self.0.get_log_state().await }
    async fn get_log_reader(&mut self) -> Arc<MemLogStore> { self.0.clone() }
    async fn save_vote(&mut self, it: &VoteOf<C>) -> io::Result<()> { self.0.save_vote(it).await }
    async fn save_committed(&mut self, it: Option<LogIdOf<C>>) -> io::Result<()> { self.0.save_committed(it).await }
    async fn read_committed(&mut self) -> io::Result<Option<LogIdOf<C>>> { self.0.read_committed().await }
    async fn truncate_after(&mut self, it: Option<LogIdOf<C>>) -> io::Result<()> { self.0.truncate_after(it).await }
    async fn purge(&mut self, it: LogIdOf<C>) -> io::Result<()> { self.0.purge(it).await }
}

/// The way to the other node.
#[derive(Clone, Default)]
struct Wire(Arc<Mutex<Option<Raft>>>);

impl Wire {
    fn other(&self) -> Raft { self.0.lock().unwrap().clone().unwrap() }
}

impl RaftNetworkFactory<C> for Wire {
    type Network = Wire;
    async fn new_client(&mut self, _: u64, _: &()) -> Wire { self.clone() }
}

impl RaftNetworkV2<C> for Wire {
    type SnapshotData = Cursor<Vec<u8>>;

    async fn append_entries(&mut self, it: AppendEntriesRequest<C>, _: RPCOption) -> Result<AppendEntriesResponse<C>, RPCError<C>> {
        Ok(self.other().append_entries(it).await.map_err(|error| Unreachable::new(&error))?)
    }
    async fn vote(&mut self, it: VoteRequest<C>, _: RPCOption) -> Result<VoteResponse<C>, RPCError<C>> {
        Ok(self.other().vote(it).await.map_err(|error| Unreachable::new(&error))?)
    }
    async fn full_snapshot(
        &mut self, _: VoteOf<C>, _: SnapshotOf<C, Self::SnapshotData>,
        _: impl Future<Output = ReplicationClosed> + Send + 'static, _: RPCOption,
    ) -> Result<SnapshotResponse<C>, StreamingError<C>> {
        unreachable!("there is no snapshot")
    }
}

async fn run(restore: bool) {
    let config = Arc::new(openraft::Config { enable_leader_restore: Some(restore), ..Default::default() });
    let write = |text: &str| ClientRequest { client: text.into(), serial: 1, status: text.into() };
    let ((log, machine), (other_log, other_machine)) = (new_mem_store(), new_mem_store());
    let (mut slow, to_first, to_second) = (Slow(log.clone(), Arc::default()), Wire::default(), Wire::default());
    let second = Raft::new(2, config.clone(), to_first.clone(), other_log.clone(), other_machine).await.unwrap();
    *to_second.0.lock().unwrap() = Some(second.clone());
    let start_first = async |log| {
        let first = Raft::new(1, config.clone(), to_second.clone(), log, machine.clone()).await.unwrap();
        to_first.0.lock().unwrap().insert(first).clone()
    };
    let first = start_first(slow.clone()).await;
    first.initialize(BTreeMap::from([(1, ()), (2, ())])).await.unwrap();
    sleep(Duration::from_secs(5)).await;

    let flushed = slow.get_log_state().await.unwrap().last_log_id;
    *slow.1.lock().unwrap() = Some(Vec::new());
    tokio::time::timeout(Duration::from_millis(5), first.client_write(write("before"))).await.unwrap_err();
    // The power loss takes exactly what was never reported as flushed.
    first.shutdown().await.unwrap();
    slow.truncate_after(flushed).await.unwrap();
    let first = start_first(Slow(log.clone(), Arc::default())).await;
    sleep(Duration::from_secs(30)).await;

    let leader = if first.current_leader().await == Some(1) { &first } else { &second };
    let at = leader.client_write(write("after")).await.unwrap().log_id;
    print!("restore {restore}: at the log id of the acknowledged write");
    for (node, mut log) in [(1, log), (2, other_log)] {
        let entry = log.try_get_log_entries(at.index..).await.unwrap().remove(0);
        assert_eq!(entry.log_id, at);
        let EntryPayload::Normal(request) = entry.payload else { unreachable!() };
        print!(", node {node} has {:?}", request.status);
    }
    println!();
}

#[tokio::main(flavor = "current_thread", start_paused = true)]
async fn main() {
    run(true).await;
    run(false).await;
}
RUST
seen=$(cd "$place" && CARGO_TARGET_DIR="$place/target" cargo run --quiet)
echo "$seen"
expected='restore true: at the log id of the acknowledged write, node 1 has "after", node 2 has "before"
restore false: at the log id of the acknowledged write, node 1 has "after", node 2 has "after"'
[ "$seen" = "$expected" ] || { echo "this has changed" >&2; exit 1; }
