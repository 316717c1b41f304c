#!/usr/bin/env bash
# A node that is started again on its log says at first, in its metrics, that it has none.
#
# openraft 0.10.0-alpha.37 with openraft-memstore of the same version; valid input throughout. A
# cluster of one writes five commands, is shut down, and is started again on the same store. When
# `Raft::new` has returned, the metrics name neither a log index nor a term, until the core's task has
# run once. Whoever asks them whether a node is new takes one with data for a fresh one, and may form
# another cluster with it. `Raft::with_raft_state` waits for the core, and tells the truth.
#
# Seen:
#   metrics: last log index None, term 0
#   core:    last log index Some(6), term 1
#
# Fails when that has changed. Needs cargo and its registry; takes about a minute.
set -euo pipefail
place=$(mktemp -d)
trap 'rm -rf "$place"' EXIT
mkdir "$place/src"
cat > "$place/Cargo.toml" <<'TOML'
[package]
name = "restarted"
version = "0.0.0"
edition = "2024"

[dependencies]
openraft = { version = "=0.10.0-alpha.37", features = ["serde", "type-alias"] }
openraft-memstore = "=0.10.0-alpha.37"
tokio = { version = "1.54", features = ["rt", "macros", "time"] }
TOML
cat > "$place/src/main.rs" <<'RUST'
use std::collections::BTreeMap;
use std::future::Future;
use std::io::Cursor;
use std::sync::Arc;
use std::time::Duration;

use openraft::alias::{SnapshotOf, VoteOf};
use openraft::async_runtime::watch::WatchReceiver as _;
use openraft::errors::{RPCError, ReplicationClosed, StreamingError, Unreachable};
use openraft::network::{RPCOption, RaftNetworkFactory, RaftNetworkV2};
use openraft::raft::{
    AppendEntriesRequest, AppendEntriesResponse, SnapshotResponse, VoteRequest, VoteResponse,
};
use openraft_memstore::{
    ClientRequest, IntoMemClientRequest as _, MemLogStore, MemStateMachine, TypeConfig,
    new_mem_store,
};

type Raft = openraft::Raft<TypeConfig, Arc<MemStateMachine>>;

/// There is nobody else.
struct Nobody;

fn nobody() -> Unreachable<TypeConfig> {
    Unreachable::from_string("there is nobody else")
}

impl RaftNetworkFactory<TypeConfig> for Nobody {
    type Network = Nobody;

    async fn new_client(&mut self, _: u64, _: &()) -> Nobody {
        Nobody
    }
}

impl RaftNetworkV2<TypeConfig> for Nobody {
    type SnapshotData = Cursor<Vec<u8>>;

    async fn append_entries(
        &mut self,
        _: AppendEntriesRequest<TypeConfig>,
        _: RPCOption,
    ) -> Result<AppendEntriesResponse<TypeConfig>, RPCError<TypeConfig>> {
        Err(nobody().into())
    }

    async fn vote(
        &mut self,
        _: VoteRequest<TypeConfig>,
        _: RPCOption,
    ) -> Result<VoteResponse<TypeConfig>, RPCError<TypeConfig>> {
        Err(nobody().into())
    }

    async fn full_snapshot(
        &mut self,
        _: VoteOf<TypeConfig>,
        _: SnapshotOf<TypeConfig, Self::SnapshotData>,
        _: impl Future<Output = ReplicationClosed> + Send + 'static,
        _: RPCOption,
    ) -> Result<SnapshotResponse<TypeConfig>, StreamingError<TypeConfig>> {
        Err(nobody().into())
    }
}

async fn start(log: &Arc<MemLogStore>, machine: &Arc<MemStateMachine>) -> Raft {
    let config = Arc::new(openraft::Config::default().validate().unwrap());
    Raft::new(1, config, Nobody, log.clone(), machine.clone()).await.unwrap()
}

#[tokio::main(flavor = "current_thread")]
async fn main() {
    let (log, machine) = new_mem_store();
    let raft = start(&log, &machine).await;
    raft.initialize(BTreeMap::from([(1, ())])).await.unwrap();
    raft.wait(Some(Duration::from_secs(30))).current_leader(1, "it leads").await.unwrap();
    for serial in 0..5 {
        raft.client_write(ClientRequest::make_request("client", serial)).await.unwrap();
    }
    raft.shutdown().await.unwrap();

    let raft = start(&log, &machine).await;
    let (index, term) = {
        let metrics = raft.metrics();
        let metrics = metrics.borrow_watched();
        (metrics.last_log_index, metrics.current_term)
    };
    println!("metrics: last log index {index:?}, term {term}");
    raft.with_raft_state(|_| ()).await.unwrap();
    let (index, term) = {
        let metrics = raft.metrics();
        let metrics = metrics.borrow_watched();
        (metrics.last_log_index, metrics.current_term)
    };
    println!("core:    last log index {index:?}, term {term}");
}
RUST
seen=$(cd "$place" && CARGO_TARGET_DIR="$place/target" cargo run --quiet)
echo "$seen"
expected='metrics: last log index None, term 0
core:    last log index Some(6), term 1'
[ "$seen" = "$expected" ] || { echo "this has changed" >&2; exit 1; }
