//! Start of etcd members, and calls to them.
//!
//! etcd runs as its makers advise for production; `docs/internals/benchmarks.md` gives the
//! reason for each setting that is not a default.

use std::ffi::OsString;
use std::path::Path;
use std::process::Command;
use std::time::Duration;

use anyhow::{Context as _, bail, ensure};
use bytes::Bytes;
use tonic::transport::Channel;

use crate::credentials::Credentials;
use crate::system::{Address, Layout, Status};

/// Code generated from `proto/etcd.proto`.
#[allow(missing_docs, clippy::all, clippy::pedantic, unused_qualifications, unreachable_pub)]
mod generated {
    tonic::include_proto!("etcdserverpb");
}

use generated::cluster_client::ClusterClient;
use generated::kv_client::KvClient;
use generated::maintenance_client::MaintenanceClient;
use generated::{
    CompactionRequest, MemberAddRequest, MemberRemoveRequest, PutRequest, RangeRequest, RequestOp,
    StatusRequest, TxnRequest,
};

/// Number of entries after which etcd 3.5 takes a snapshot by default.
const SNAPSHOT_ENTRIES: u32 = 100_000;

/// Quota in bytes: room for a million entries with all their older versions.
const QUOTA_BYTES: u64 = 16 << 30;

/// Returns the version of the installed etcd.
///
/// # Errors
///
/// If etcd is not installed; the message explains how to install it.
pub(crate) fn version(program: &Path) -> anyhow::Result<String> {
    let found = Command::new(program).arg("--version").output().with_context(|| {
        format!(
            "failed to run etcd as {}. Get it with benches/get-etcd.sh, and name it with --etcd",
            program.display()
        )
    })?;
    let text = String::from_utf8_lossy(&found.stdout);
    match text.lines().next() {
        Some(line) if found.status.success() => Ok(line.to_owned()),
        _ => bail!("{} --version says nothing", program.display()),
    }
}

/// Returns whether etcd can serve HTTP on a port of its own, which it needs to be fast under TLS.
pub(crate) fn has_http_port(program: &Path) -> bool {
    let help = Command::new(program).arg("--help").output();
    let help = help.map(|it| [it.stdout, it.stderr].concat()).unwrap_or_default();
    String::from_utf8_lossy(&help).contains("--listen-client-http-urls")
}

/// Returns the arguments of member `index` with its data in `directory`.
pub(crate) fn arguments(
    index: usize,
    all: &[Address],
    directory: &Path,
    Credentials { ca, cert, key, .. }: &Credentials,
    layout: Layout,
) -> Vec<OsString> {
    let cluster: Vec<String> = all
        .iter()
        .enumerate()
        .map(|(index, address)| format!("member-{index}=https://{}", address.advertised))
        .collect();
    let client = format!("https://{}", all[index].client);
    let peer = format!("https://{}", all[index].peer);
    let mut arguments: Vec<OsString> = Vec::new();
    let mut flag = |name: &str, value: OsString| {
        arguments.push(format!("--{name}").into());
        arguments.push(value);
    };
    flag("name", format!("member-{index}").into());
    flag("data-dir", directory.into());
    flag("listen-client-urls", client.clone().into());
    // On a port that is shared with HTTP, gRPC over TLS is much slower (etcd-io/etcd#15402).
    if all[index].http != all[index].client {
        flag("listen-client-http-urls", format!("https://{}", all[index].http).into());
    }
    flag("advertise-client-urls", client.into());
    flag("listen-peer-urls", peer.into());
    flag("initial-advertise-peer-urls", format!("https://{}", all[index].advertised).into());
    flag("initial-cluster", cluster.join(",").into());
    flag("initial-cluster-state", "new".into());
    flag("quota-backend-bytes", QUOTA_BYTES.to_string().into());
    if !layout.manual_compaction {
        flag("auto-compaction-mode", "periodic".into());
        flag("auto-compaction-retention", "5m".into());
    }
    flag("snapshot-count", SNAPSHOT_ENTRIES.to_string().into());
    if layout.equal_timers {
        flag("heartbeat-interval", "50".into());
        flag("election-timeout", "400".into());
    }
    flag("logger", "zap".into());
    flag("log-level", "error".into());
    for prefix in ["", "peer-"] {
        flag(&format!("{prefix}trusted-ca-file"), ca.into());
        flag(&format!("{prefix}cert-file"), cert.into());
        flag(&format!("{prefix}key-file"), key.into());
    }
    arguments.push("--client-cert-auth".into());
    arguments.push("--peer-client-cert-auth".into());
    arguments
}

/// Requests the status of a member.
pub(crate) async fn status(channel: &Channel) -> anyhow::Result<Status> {
    let mut service = MaintenanceClient::new(channel.clone());
    let said = service.status(StatusRequest {}).await?.into_inner();
    let id = said.header.context("no header")?.member_id;
    let leader = (said.leader != 0).then_some(said.leader);
    Ok(Status { id, leader, term: said.raft_term, applied: said.raft_applied_index })
}

/// Removes all old versions of the keys.
pub(crate) async fn compact(channel: Channel) -> anyhow::Result<()> {
    let status = MaintenanceClient::new(channel.clone()).status(StatusRequest {}).await?;
    let revision = status.into_inner().header.context("no header")?.revision;
    match KvClient::new(channel).compact(CompactionRequest { revision, physical: true }).await {
        // This code means that nothing was written since the last compaction.
        Err(error) if error.code() != tonic::Code::OutOfRange => Err(error.into()),
        _ => Ok(()),
    }
}

/// Removes the member `id`, and announces a new one.
pub(crate) async fn replace(leader: Channel, id: u64, peer_url: String) -> anyhow::Result<()> {
    let mut cluster = ClusterClient::new(leader);
    once_healthy(async || cluster.member_remove(MemberRemoveRequest { id }).await).await?;
    let request = MemberAddRequest { peer_urls: vec![peer_url] };
    once_healthy(async || cluster.member_add(request.clone()).await).await
}

/// Repeats a change of members, which etcd refuses until they were connected for five seconds.
async fn once_healthy<T>(mut change: impl AsyncFnMut() -> tonic::Result<T>) -> anyhow::Result<()> {
    for _ in 0..40 {
        if change().await.is_ok() {
            return Ok(());
        }
        tokio::time::sleep(Duration::from_millis(500)).await;
    }
    Ok(change().await.map(drop)?)
}

/// Client with unary calls over a few connections.
#[derive(Clone, Debug)]
pub(crate) struct Client {
    services: Vec<KvClient<Channel>>,
}

impl Client {
    /// Takes at least one channel.
    pub(crate) fn over(channels: impl Iterator<Item = Channel>) -> Client {
        Client { services: channels.map(KvClient::new).collect() }
    }

    fn service(&self, turn: usize) -> KvClient<Channel> {
        self.services[turn % self.services.len()].clone()
    }

    /// Writes through the connection selected by `turn`.
    pub(crate) async fn put(&self, turn: usize, key: String, value: Bytes) -> anyhow::Result<()> {
        self.service(turn).put(PutRequest { key: key.into(), value }).await?;
        Ok(())
    }

    /// Writes different keys in one transaction.
    pub(crate) async fn put_all(
        &self,
        turn: usize,
        pairs: Vec<(String, Bytes)>,
    ) -> anyhow::Result<()> {
        let puts = pairs.into_iter().map(|(key, value)| PutRequest { key: key.into(), value });
        let success = puts.map(|put| RequestOp { request_put: Some(put) }).collect();
        ensure!(self.service(turn).txn(TxnRequest { success }).await?.into_inner().succeeded);
        Ok(())
    }

    /// Reads linearizably through the connection selected by `turn`.
    pub(crate) async fn get(&self, turn: usize, key: String) -> anyhow::Result<Option<Bytes>> {
        let reply = self.service(turn).range(RangeRequest { key: key.into() }).await?;
        Ok(reply.into_inner().kvs.into_iter().next().map(|found| found.value))
    }
}
