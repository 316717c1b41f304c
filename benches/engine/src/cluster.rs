//! Members of one cluster, all in this process.

pub(crate) mod counter;
pub(crate) mod echo;
pub(crate) mod link;
pub(crate) mod load;

use std::error::Error;
use std::io;
use std::net::SocketAddr;
use std::path::Path;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use raft_core::error::StartError;
use raft_core::internal::testing::{Environment, MemoryLogs};
use raft_core::membership::{Member, NodeId, cluster_id};
use raft_core::state_machine::OnDiskStateMachine;
use raft_core::{Config, Node, NodeBuilder, Tls};
use rcgen::{BasicConstraints, CertificateParams, CertifiedIssuer, IsCa, KeyPair};
use telegraph_test_support::free_address;
use tempfile::TempDir;
use tonic::service::Routes;
use tonic::transport::Channel;

use crate::cluster::counter::Counter;
use crate::cluster::link::Link;

/// Timeout of the first election, which normally takes half a second. A machine that exceeds it is
/// unsuitable for measurements.
const ELECTION_TIMEOUT: Duration = Duration::from_secs(30);

/// Number of entries or bytes that no bench reaches.
const NEVER: u64 = 1 << 40;

/// Configuration of a cluster.
#[derive(Clone, Copy, Debug)]
pub struct Plan {
    /// Number of members; at least 1.
    pub members: u64,
    /// Whether the members use mutual TLS.
    pub encrypted: bool,
    /// Whether the members write snapshots during the run and purge the log before them.
    pub snapshots: bool,
}

impl Default for Plan {
    /// Three members, as in production.
    fn default() -> Plan {
        Plan { members: 3, encrypted: true, snapshots: true }
    }
}

/// Members that have elected a leader. Dropping it removes their data.
#[derive(Debug)]
pub struct Cluster {
    nodes: Vec<Node>,
    leader: usize,
    plan: Plan,
    tls: Tls,
    members: Vec<Member>,
    directory: TempDir,
    round_trip: Duration,
    links: Mutex<Vec<Link>>,
}

impl Cluster {
    /// Starts members with a state machine that counts commands, with their data in a folder of
    /// `parent`, and waits for a leader.
    ///
    /// # Errors
    ///
    /// If a member does not start, which happens if another program takes its port in the meantime,
    /// or if there is no leader after half a minute.
    pub async fn start(parent: &Path, plan: Plan) -> Result<Cluster, Box<dyn Error>> {
        Box::pin(Cluster::start_with(parent, plan, start_counter)).await
    }

    /// The same, with `start` to start a member from its configuration and services.
    ///
    /// # Errors
    ///
    /// As [`Cluster::start`].
    pub async fn start_with(
        parent: &Path,
        plan: Plan,
        start: impl AsyncFn(Config, Routes) -> Result<Node, StartError>,
    ) -> Result<Cluster, Box<dyn Error>> {
        Box::pin(Cluster::start_apart(parent, plan, Duration::ZERO, start)).await
    }

    /// The same, with a [`Link`] in front of each member and newcomer unless `round_trip` is zero.
    pub async fn start_apart(
        parent: &Path,
        plan: Plan,
        round_trip: Duration,
        start: impl AsyncFn(Config, Routes) -> Result<Node, StartError>,
    ) -> Result<Cluster, Box<dyn Error>> {
        let directory = tempfile::tempdir_in(parent)?;
        let tls = credentials()?;
        let (nodes, members, links) = Default::default();
        let mut cluster =
            Cluster { nodes, leader: 0, plan, tls, members, directory, round_trip, links };
        let all = (1..=plan.members).map(|id| cluster.new_member(id));
        let all = all.collect::<io::Result<Vec<_>>>()?;
        cluster.members.extend(all.iter().map(|(member, _)| member.clone()));
        for (member, listen) in &all {
            let config = cluster.config(member, *listen, &cluster.members);
            cluster.nodes.push(start(config, echo::service()).await?);
        }
        for node in &cluster.nodes {
            node.bootstrap().await?;
        }
        cluster.leader = tokio::time::timeout(ELECTION_TIMEOUT, leader(&cluster.nodes)).await??;
        Ok(cluster)
    }

    /// Returns the member that was leader when the cluster was started. After a later election, it
    /// forwards its calls, which affects the figures.
    pub fn leader(&self) -> &Node {
        &self.nodes[self.leader]
    }

    /// Returns a member that was not leader when the cluster was started, or the leader if it is
    /// the only member.
    pub fn follower(&self) -> &Node {
        &self.nodes[(self.leader + 1) % self.nodes.len()]
    }

    /// Returns the leader's permanent connection to a follower; `None` if it is the only member.
    /// See [`round_trips`](crate::round_trips).
    pub fn channel(&self) -> Option<Channel> {
        self.leader().channel(self.follower().status().node_id)
    }

    /// Starts a node that is not a member yet ([`add_learner`](Node::add_learner)). Its id must be
    /// new. The caller owns the node.
    ///
    /// # Errors
    ///
    /// If the node does not start.
    pub async fn newcomer(
        &self,
        id: NodeId,
        machine: impl OnDiskStateMachine,
    ) -> Result<(Node, Member), Box<dyn Error>> {
        let (member, listen) = self.new_member(id)?;
        let known = [self.members.as_slice(), std::slice::from_ref(&member)].concat();
        let mut config = self.config(&member, listen, &known);
        config.cluster_id = Some(cluster_id(&self.members));
        let builder = NodeBuilder::from(config).services(echo::service());
        Ok((builder.start_on_disk(machine).await?, member))
    }

    /// Stops all members.
    pub async fn shutdown(self) {
        for node in &self.nodes {
            node.halt().await;
        }
    }

    /// Returns a member, and the address at which it listens.
    fn new_member(&self, id: NodeId) -> io::Result<(Member, SocketAddr)> {
        let listen = free_address();
        let link = (!self.round_trip.is_zero()).then(|| Link::to(listen, self.round_trip));
        let link = link.transpose()?;
        let member = Member::new(id, link.as_ref().map_or(listen, Link::address).to_string());
        self.links.lock().unwrap_or_else(PoisonError::into_inner).extend(link);
        Ok((member, listen))
    }

    fn config(&self, member: &Member, listen: SocketAddr, members: &[Member]) -> Config {
        let mut config = Config {
            node_id: member.id,
            data_dir: self.directory.path().join(member.id.to_string()),
            listen,
            members: members.to_vec(),
            tls: self.plan.encrypted.then(|| self.tls.clone()),
            allow_plaintext: !self.plan.encrypted,
            // Calls of the benches are not repeated, and a busy machine delays their handshakes.
            connect_timeout: ELECTION_TIMEOUT,
            ..Config::default()
        };
        if !self.plan.snapshots {
            config.snapshot_after_entries = NEVER;
            config.snapshot_after_bytes = NEVER;
        }
        config
    }
}

/// Creates an authority, and the P-256 certificate that all members share.
fn credentials() -> Result<Tls, rcgen::Error> {
    const NAME: &str = "member";
    let mut parameters = CertificateParams::default();
    parameters.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
    let authority = CertifiedIssuer::self_signed(
        parameters,
        KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256)?,
    )?;
    let key = KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256)?;
    let certificate = CertificateParams::new([NAME.to_owned()])?.signed_by(&key, &authority)?;
    Ok(Tls {
        ca_pem: authority.pem().into_bytes(),
        cert_pem: certificate.pem().into_bytes(),
        key_pem: key.serialize_pem().into_bytes(),
        server_name: NAME.into(),
        files: None,
    })
}

/// Starts a durable member with a state machine that counts commands.
async fn start_counter(config: Config, services: Routes) -> Result<Node, StartError> {
    NodeBuilder::from(config).services(services).start_on_disk(Counter::default()).await
}

/// Starts a member with a state machine that counts commands and with a log in memory. It stores
/// nothing permanently.
///
/// # Errors
///
/// As [`raft_core::NodeBuilder::start_on_disk`].
pub async fn start_counter_in_memory(config: Config, services: Routes) -> Result<Node, StartError> {
    let logs = Arc::new(MemoryLogs::default());
    let environment = Environment { logs, ..Environment::default() };
    let builder = NodeBuilder::from(config).services(services).environment(environment);
    builder.start_on_disk(Counter::default()).await
}

async fn leader(nodes: &[Node]) -> Result<usize, Box<dyn Error>> {
    let first = nodes.first().ok_or("a cluster has members")?;
    // Watching the status would make this member differ from the others, as one that has a reader.
    let mut known = first.status();
    while known.leader.is_none() {
        tokio::time::sleep(Duration::from_millis(5)).await;
        known = first.status();
    }
    let leads = |node: &Node| Some(node.status().node_id) == known.leader;
    nodes.iter().position(leads).ok_or_else(|| "a stranger leads".into())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cluster::echo::round_trips;
    use bytes::Bytes;

    const TIMEOUT: Duration = Duration::from_secs(300);

    #[tokio::test]
    async fn what_is_measured_is_applied_by_a_leader_of_three() {
        let parent = tempfile::tempdir().unwrap();
        let cluster = Box::pin(Cluster::start(parent.path(), Plan::default())).await.unwrap();
        let first = cluster.leader().propose(Bytes::from_static(b"1"), TIMEOUT).await.unwrap();
        let second = cluster.leader().propose(Bytes::from_static(b"2"), TIMEOUT).await.unwrap();
        assert!(first.position < second.position);
        let mut status = cluster.leader().watch_status();
        // The status may lag behind the replies.
        let status = status.wait_for(|status| status.applied >= second.position).await.unwrap();
        assert_eq!(status.voters.len(), 3);
        assert_ne!(cluster.follower().status().node_id, status.node_id);
        drop(status);
        let timings = round_trips(cluster.channel().unwrap(), 256, 2).await.unwrap();
        assert!(!timings.is_empty());
        cluster.shutdown().await;
    }

    #[tokio::test]
    async fn a_newcomer_is_brought_up_to_date_by_one_that_was_alone() {
        let parent = tempfile::tempdir().unwrap();
        let plan = Plan { members: 1, encrypted: false, snapshots: false };
        let cluster = Box::pin(Cluster::start(parent.path(), plan)).await.unwrap();
        assert!(cluster.channel().is_none());
        let applied = cluster.leader().propose(Bytes::from_static(b"1"), TIMEOUT).await.unwrap();
        let (node, member) = Box::pin(cluster.newcomer(2, Counter::default())).await.unwrap();
        cluster.leader().add_learner(member, TIMEOUT).await.unwrap();
        let mut status = node.watch_status();
        let reached = status.wait_for(|status| status.applied >= applied.position);
        tokio::time::timeout(TIMEOUT, reached).await.unwrap().unwrap();
        node.halt().await;
        cluster.shutdown().await;
    }
}
