//! Finds other clusters at the addresses where a node looks for its own. Two clusters of one
//! service would both acknowledge writes. A cluster behind a partition cannot be seen.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;
use std::{fmt, io};

use futures_util::future::join_all;
use hyper_util::rt::TokioIo;
use raft_core::membership::ClusterId;
use raft_core::{Config, Node, Position, Tls};
use raft_core_net::discovery::Discovery;
use raft_core_wire::rpc::tls::CallerTls;
use telegraph_proto::raft::raft_service_client::RaftServiceClient;
use telegraph_proto::raft::{Caller, HelloReply, HelloRequest};
use tokio::net::TcpStream;
use tokio::time::{Instant, timeout, timeout_at};
use tonic::Code;
use tonic::transport::Endpoint;
use tower::service_fn;

/// Name of the observation of a rival.
pub(crate) const RIVAL: &str = "rival";

/// Version of the nodes' protocol in which they are greeted.
const PROTOCOL_VERSION: u32 = 1;

/// The places where a node looks for the others.
#[derive(Clone, Debug)]
pub struct Neighbourhood {
    listed: BTreeSet<String>,
    discovery: Option<Discovery>,
}

/// A cluster, as its nodes that answer describe it.
#[derive(Debug, Default)]
pub struct Rival {
    pub id: ClusterId,
    pub addresses: Vec<String>,
    pub has_leader: bool,
    voters: u32,
    applied: Option<Position>,
}

/// What answers at some addresses. Nodes without data are left out.
#[derive(Debug, Default)]
pub struct Survey {
    pub clusters: Vec<Rival>,
    /// Addresses that accept a connection, but do not say whose they are, each with the reason.
    pub unknown: Vec<String>,
}

impl Neighbourhood {
    #[must_use]
    pub fn of(node: &Config) -> Neighbourhood {
        Neighbourhood {
            listed: node.members.iter().map(|it| it.address.clone()).collect(),
            discovery: node.assembly.as_ref().map(|assembly| assembly.discovery.clone()),
        }
    }

    /// Returns all addresses, however long the name servers take.
    pub async fn addresses(&self) -> BTreeSet<String> {
        let mut addresses = self.listed.clone();
        if let Some(discovery) = &self.discovery {
            if let Some(alias) = &discovery.dns {
                // The search would pass over a slow first lookup.
                let _ = raft_core_net::resolve(&format!("{}:{}", alias.name, alias.port)).await;
            }
            addresses.extend(discovery.find().await.into_iter().map(|found| found.address));
        }
        // A slow name server must not make a running node seem absent. The answers are kept.
        join_all(addresses.iter().map(|address| raft_core_net::resolve(address))).await;
        addresses
    }

    /// Returns the addresses that are found within `limit`, and without a scan of the network.
    pub(crate) async fn nearby(&self, limit: Duration) -> BTreeSet<String> {
        let mut addresses = self.listed.clone();
        if let Some(discovery) = self.discovery.clone() {
            let found = timeout(limit, Discovery { sweep: None, ..discovery }.find()).await;
            addresses.extend(found.into_iter().flatten().map(|found| found.address));
        }
        addresses
    }
}

/// Returns the clusters at some addresses that are not that of a node.
pub(crate) async fn rivals_of(
    node: &Node,
    addresses: &BTreeSet<String>,
    limit: Duration,
) -> Vec<Rival> {
    // A node without a cluster is about to join the one that answers.
    if node.status().voters.is_empty() {
        return Vec::new();
    }

    let tls = node.watch_tls().borrow().clone();
    let mut clusters = survey(addresses, tls.as_ref(), limit).await.clusters;
    clusters.retain(|it| it.id != node.cluster_id());
    clusters
}

/// Asks all addresses at once whose they are. One that accepts no connection within `limit` counts
/// as absent.
pub async fn survey(addresses: &BTreeSet<String>, tls: Option<&Tls>, limit: Duration) -> Survey {
    let deadline = Instant::now() + limit;
    let ask = async |address: &String| {
        let dialled = timeout_at(deadline, raft_core_net::dial(address)).await;
        let Ok(Ok(stream)) = dialled else { return Ok(None) };
        let tls = tls.ok_or_else(|| anyhow::anyhow!("asking it needs --ca, --cert and --key"))?;
        let greeted = timeout_at(deadline, greet(stream, tls)).await;
        greeted.map_err(|_| anyhow::anyhow!("no answer within {limit:?}"))?
    };
    let answers = join_all(addresses.iter().map(ask)).await;
    let mut clusters: BTreeMap<ClusterId, Rival> = BTreeMap::new();
    let mut unknown = Vec::new();
    for (address, answer) in addresses.iter().zip(answers) {
        match answer {
            Ok(Some(reply)) if !reply.fresh => {
                let id = reply.caller.as_ref().and_then(|it| it.cluster_id[..].try_into().ok());
                if let Some(id) = id {
                    let first = || Rival { id, ..Rival::default() };
                    clusters.entry(id).or_insert_with(first).add(address, &reply);
                }
            }
            Ok(_) => {}
            Err(why) => unknown.push(format!("{address} ({why})")),
        }
    }
    Survey { clusters: clusters.into_values().collect(), unknown }
}

/// Greets a node as a guest. Returns `None` if no node with data is behind the connection.
async fn greet(stream: TcpStream, tls: &Tls) -> anyhow::Result<Option<HelloReply>> {
    use io::ErrorKind::{BrokenPipe, ConnectionReset, NotConnected, UnexpectedEof};
    let mut stream = match CallerTls::new(tls)?.connect(stream).await {
        // A forwarded port accepts and closes connections while its node is stopped.
        Err(error) if matches!(error.kind(), BrokenPipe | ConnectionReset | UnexpectedEof) => {
            return Ok(None);
        }
        secured => Some(TokioIo::new(secured?)),
    };
    let once = service_fn(move |_| {
        std::future::ready(stream.take().ok_or_else(|| io::Error::from(NotConnected)))
    });
    let channel = Endpoint::from_static("http://node").connect_with_connector(once).await?;
    let caller = Some(Caller { protocol_version: PROTOCOL_VERSION, ..Caller::default() });
    let request = HelloRequest { caller, ..HelloRequest::default() };
    match RaftServiceClient::new(channel).hello(request).await {
        Ok(reply) => Ok(Some(reply.into_inner())),
        // An empty node that never votes answers so. An error of the connection has a source.
        Err(status)
            if status.code() == Code::Unavailable
                && std::error::Error::source(&status).is_none() =>
        {
            Ok(None)
        }
        Err(status) => anyhow::bail!("{}", status.message()),
    }
}

impl Rival {
    fn add(&mut self, address: &str, reply: &HelloReply) {
        self.addresses.push(address.into());
        self.has_leader |= reply.leader_node_id != 0;
        let applied = reply.applied.map(|at| Position { term: at.term, index: at.index });
        if applied >= self.applied {
            self.applied = applied;
            self.voters = reply.voters;
        }
    }
}

impl fmt::Display for Rival {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "cluster {} answers at {}", self.id, self.addresses.join(", "))?;
        f.write_str(if self.has_leader { " (it has a leader" } else { " (it has no leader" })?;
        if let Some(applied) = self.applied {
            write!(f, "; voters: {}; data up to {applied}", self.voters)?;
        }
        f.write_str(")")
    }
}
