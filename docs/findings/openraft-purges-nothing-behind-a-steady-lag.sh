#!/usr/bin/env bash
# A leader purges nothing, not even what every member has, while one member lags steadily.
#
# openraft 0.10.0-alpha.37 with openraft-memstore of the same version; valid input throughout. A leader
# takes a hundred commands a second, writes a snapshot after every ten, and is to keep no entry that a
# snapshot contains. Its learner is half a second away, and never more than about a second behind. A
# purge is postponed as a whole while any entry of it is still to be sent, and each snapshot moves the
# end of the purge on. So the learner never passes that end, and the log grows as long as the load
# lasts. Whoever purges by `Raft::trigger` can wait for one purge before asking for the next.
#
# Seen, in virtual time, in hundreds of entries:
#   0 ms away: last 30, learner has 30, purged 29
#   500 ms away: last 30, learner has 29, purged 0
#
# Fails when that has changed. Needs cargo and its registry; takes about a minute.
set -euo pipefail
place=$(mktemp -d)
trap 'rm -rf "$place"' EXIT
mkdir "$place/src"
cat > "$place/Cargo.toml" <<'TOML'
[package]
name = "lagging"
version = "0.0.0"
edition = "2024"

[dependencies]
openraft = { version = "=0.10.0-alpha.37", features = ["serde", "type-alias"] }
openraft-memstore = "=0.10.0-alpha.37"
tokio = { version = "1.54", features = ["rt", "macros", "time", "test-util"] }
TOML
cat > "$place/src/main.rs" <<'RUST'
use std::collections::BTreeMap;
use std::future::Future;
use std::io::Cursor;
use std::sync::Arc;
use std::time::Duration;

use openraft::alias::{SnapshotOf, VoteOf};
use openraft::async_runtime::watch::WatchReceiver as _;
use openraft::errors::{RPCError, ReplicationClosed, StreamingError};
use openraft::network::{RPCOption, RaftNetworkFactory, RaftNetworkV2};
use openraft::raft::{
    AppendEntriesRequest, AppendEntriesResponse, SnapshotResponse, VoteRequest, VoteResponse,
};
use openraft::{Config, SnapshotPolicy};
use openraft_memstore::{
    ClientRequest, IntoMemClientRequest as _, MemStateMachine, TypeConfig, new_mem_store,
};
use tokio::time::sleep;

type Raft = openraft::Raft<TypeConfig, Arc<MemStateMachine>>;

/// The way to the learner, and the time that it takes.
#[derive(Clone)]
struct Link(Option<Raft>, Duration);

impl RaftNetworkFactory<TypeConfig> for Link {
    type Network = Link;

    async fn new_client(&mut self, _: u64, _: &()) -> Link {
        self.clone()
    }
}

impl RaftNetworkV2<TypeConfig> for Link {
    type SnapshotData = Cursor<Vec<u8>>;

    async fn append_entries(
        &mut self,
        request: AppendEntriesRequest<TypeConfig>,
        _: RPCOption,
    ) -> Result<AppendEntriesResponse<TypeConfig>, RPCError<TypeConfig>> {
        sleep(self.1).await;
        Ok(self.0.as_ref().unwrap().append_entries(request).await.unwrap())
    }

    async fn vote(
        &mut self,
        _: VoteRequest<TypeConfig>,
        _: RPCOption,
    ) -> Result<VoteResponse<TypeConfig>, RPCError<TypeConfig>> {
        unreachable!("a learner is not asked")
    }

    async fn full_snapshot(
        &mut self,
        _: VoteOf<TypeConfig>,
        _: SnapshotOf<TypeConfig, Self::SnapshotData>,
        _: impl Future<Output = ReplicationClosed> + Send + 'static,
        _: RPCOption,
    ) -> Result<SnapshotResponse<TypeConfig>, StreamingError<TypeConfig>> {
        unreachable!("the learner has been there from the start")
    }
}

async fn start(id: u64, link: Link) -> Raft {
    let config = Config {
        snapshot_policy: SnapshotPolicy::LogsSinceLast(10),
        max_in_snapshot_log_to_keep: 0,
        heartbeat_interval: 1000,
        election_timeout_min: 3000,
        election_timeout_max: 4000,
        ..Config::default()
    };
    let (log, machine) = new_mem_store();
    Raft::new(id, Arc::new(config.validate().unwrap()), link, log, machine).await.unwrap()
}

#[tokio::main(flavor = "current_thread", start_paused = true)]
async fn main() {
    for away in [0, 500] {
        let learner = start(2, Link(None, Duration::ZERO)).await;
        let leader = start(1, Link(Some(learner.clone()), Duration::from_millis(away))).await;
        leader.initialize(BTreeMap::from([(1, ())])).await.unwrap();
        leader.wait(Some(Duration::from_secs(30))).current_leader(1, "it leads").await.unwrap();
        sleep(Duration::from_secs(1)).await;
        leader.add_learner(2, (), true).await.unwrap();
        sleep(Duration::from_secs(5)).await;
        for serial in 0..3000 {
            leader.client_write(ClientRequest::make_request("client", serial)).await.unwrap();
            sleep(Duration::from_millis(10)).await;
        }
        let [ours, theirs] = [&leader, &learner].map(|it| it.metrics().borrow_watched().clone());
        let [last, has, purged] =
            [ours.last_log_index, theirs.last_log_index, ours.purged.map(|it| it.index)]
                .map(|index| index.unwrap_or(0) / 100);
        println!("{away} ms away: last {last}, learner has {has}, purged {purged}");
        leader.shutdown().await.unwrap();
        learner.shutdown().await.unwrap();
    }
}
RUST
seen=$(cd "$place" && CARGO_TARGET_DIR="$place/target" cargo run --quiet)
echo "$seen"
expected='0 ms away: last 30, learner has 30, purged 29
500 ms away: last 30, learner has 29, purged 0'
[ "$seen" = "$expected" ] || { echo "this has changed" >&2; exit 1; }
