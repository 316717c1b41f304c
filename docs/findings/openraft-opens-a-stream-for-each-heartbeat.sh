#!/usr/bin/env bash
# An idle leader opens a new append stream to every follower for each heartbeat.
#
# openraft 0.10.0-alpha.37 with openraft-memstore of the same version; valid input throughout. Two
# nodes in one process form a cluster and are left alone for three seconds, with a heartbeat every
# 100 ms. `stream_append` is there so that requests share one long stream, and the entries do. Each
# heartbeat, however, is passed to it as a stream of one request, after which the stream ends. Over
# gRPC, that is a call with headers, routing and authentication ten times a second and follower,
# where one message on an open stream would do.
#
# Seen:
#   opened while idle: about one stream for each heartbeat
#   requests in each of them: 1
#
# Fails when that has changed. Needs cargo and its registry; takes about a minute.
set -euo pipefail
place=$(mktemp -d)
trap 'rm -rf "$place"' EXIT
mkdir "$place/src"
cat > "$place/Cargo.toml" <<'TOML'
[package]
name = "heartbeats"
version = "0.0.0"
edition = "2024"

[dependencies]
futures-util = "0.3"
openraft = { version = "=0.10.0-alpha.37", features = ["serde", "type-alias"] }
openraft-memstore = "=0.10.0-alpha.37"
tokio = { version = "1.54", features = ["rt", "macros", "time"] }
TOML
cat > "$place/src/main.rs" <<'RUST'
use std::collections::BTreeMap;
use std::future::Future;
use std::io::Cursor;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use futures_util::{Stream, StreamExt as _};
use openraft::alias::{SnapshotOf, VoteOf};
use openraft::base::{BoxFuture, BoxStream};
use openraft::errors::{RPCError, ReplicationClosed, StreamingError, Unreachable};
use openraft::network::{RPCOption, RaftNetworkFactory, RaftNetworkV2};
use openraft::raft::{
    AppendEntriesRequest, AppendEntriesResponse, SnapshotResponse, StreamAppendResult, VoteRequest,
    VoteResponse,
};
use openraft_memstore::{MemStateMachine, TypeConfig, new_mem_store};

type Raft = openraft::Raft<TypeConfig, Arc<MemStateMachine>>;

/// Nodes by id, and the streams and requests sent to them.
#[derive(Clone, Default)]
struct Wires {
    nodes: Arc<Mutex<BTreeMap<u64, Raft>>>,
    streams: Arc<AtomicU64>,
    requests: Arc<AtomicU64>,
}

struct Wire {
    to: u64,
    wires: Wires,
}

impl Wire {
    fn node(&self) -> Result<Raft, Unreachable<TypeConfig>> {
        let node = self.wires.nodes.lock().unwrap().get(&self.to).cloned();
        node.ok_or_else(|| Unreachable::from_string("it has not started"))
    }
}

impl RaftNetworkFactory<TypeConfig> for Wires {
    type Network = Wire;

    async fn new_client(&mut self, to: u64, _: &()) -> Wire {
        Wire { to, wires: self.clone() }
    }
}

impl RaftNetworkV2<TypeConfig> for Wire {
    type SnapshotData = Cursor<Vec<u8>>;

    async fn append_entries(
        &mut self,
        _: AppendEntriesRequest<TypeConfig>,
        _: RPCOption,
    ) -> Result<AppendEntriesResponse<TypeConfig>, RPCError<TypeConfig>> {
        unreachable!("requests come as streams")
    }

    fn stream_append<'s, S>(
        &'s mut self,
        input: S,
        _: RPCOption,
    ) -> BoxFuture<
        's,
        Result<
            BoxStream<'s, Result<StreamAppendResult<TypeConfig>, RPCError<TypeConfig>>>,
            RPCError<TypeConfig>,
        >,
    >
    where
        S: Stream<Item = AppendEntriesRequest<TypeConfig>> + Send + Unpin + 'static,
    {
        Box::pin(async move {
            let node = self.node()?;
            self.wires.streams.fetch_add(1, Ordering::Relaxed);
            let requests = self.wires.requests.clone();
            let input = input.inspect(move |_| {
                requests.fetch_add(1, Ordering::Relaxed);
            });
            let replies = node.stream_append(input);
            let replies = replies.map(|reply| reply.map_err(|fatal| Unreachable::new(&fatal).into()));
            Ok(Box::pin(replies) as BoxStream<'s, _>)
        })
    }

    async fn vote(
        &mut self,
        request: VoteRequest<TypeConfig>,
        _: RPCOption,
    ) -> Result<VoteResponse<TypeConfig>, RPCError<TypeConfig>> {
        Ok(self.node()?.vote(request).await.map_err(|error| Unreachable::new(&error))?)
    }

    async fn full_snapshot(
        &mut self,
        _: VoteOf<TypeConfig>,
        _: SnapshotOf<TypeConfig, Self::SnapshotData>,
        _: impl Future<Output = ReplicationClosed> + Send + 'static,
        _: RPCOption,
    ) -> Result<SnapshotResponse<TypeConfig>, StreamingError<TypeConfig>> {
        unreachable!("there is no snapshot")
    }
}

#[tokio::main(flavor = "current_thread")]
async fn main() {
    let config = openraft::Config {
        heartbeat_interval: 100,
        election_timeout_min: 1000,
        election_timeout_max: 2000,
        ..openraft::Config::default()
    };
    let (config, wires) = (Arc::new(config.validate().unwrap()), Wires::default());
    for id in [1, 2] {
        let (log, machine) = new_mem_store();
        let raft = Raft::new(id, config.clone(), wires.clone(), log, machine).await.unwrap();
        wires.nodes.lock().unwrap().insert(id, raft);
    }
    let first = wires.nodes.lock().unwrap()[&1].clone();
    first.initialize(BTreeMap::from([(1, ()), (2, ())])).await.unwrap();
    first.wait(Some(Duration::from_secs(30))).current_leader(1, "it leads").await.unwrap();
    tokio::time::sleep(Duration::from_secs(1)).await;

    let count = || {
        (wires.streams.load(Ordering::Relaxed), wires.requests.load(Ordering::Relaxed))
    };
    let (streams, requests) = count();
    tokio::time::sleep(Duration::from_secs(3)).await;
    let (streams, requests) = (count().0 - streams, count().1 - requests);
    // Thirty heartbeats at most, and fewer on a busy machine.
    match streams {
        10..=31 => println!("opened while idle: about one stream for each heartbeat"),
        _ => println!("opened while idle: {streams} streams"),
    }
    println!("requests in each of them: {}", requests / streams.max(1));
}
RUST
seen=$(cd "$place" && CARGO_TARGET_DIR="$place/target" cargo run --quiet)
echo "$seen"
expected='opened while idle: about one stream for each heartbeat
requests in each of them: 1'
[ "$seen" = "$expected" ] || { echo "this has changed" >&2; exit 1; }
