//! A running node: its start, its calls, its background tasks and its end.
//!
//! - `start.rs`: assembles a node from the other parts of this crate (`parts.rs`). `storage.rs` and
//!   `disk_at_start.rs` open and check the data directory, `serve.rs` starts the gRPC server.
//! - `schema.rs`: checks the types of a typed service against the stored data.
//! - `bootstrap.rs`, `formation.rs`: the first start of a cluster.
//! - `proposals.rs`, `reads.rs`, `session.rs`, `membership.rs`, `operations.rs`, `backup.rs`,
//!   `health.rs`, `key_limits.rs`, `leadership.rs`, `log_time.rs`, `stop.rs`, `strict_mode.rs`,
//!   `readiness.rs`: methods of [`Node`] by topic.
//! - `monitor.rs`: tasks that run as long as the node: membership, addresses, disk, certificate.
//! - `leading.rs`: the application's tasks and timers on the leader.
//! - `shutdown.rs`: shutdown, halt, and the end after a fatal error.
//! - `environment.rs`: external dependencies, which tests replace.
//!
//! May use `config`, `consensus`, `error`, `formation`, `identity`, `membership`, `proposals`,
//! `reads`, `runtime`, `server`, `state_machine`, `storage`, `telemetry`, `transport`, `types`.

pub(crate) mod backup;
mod bootstrap;
mod compare;
mod comparisons;
mod disk_at_start;
pub(crate) mod environment;
mod formation;
pub(crate) mod health;
pub(crate) mod key_limits;
mod leadership;
pub(crate) mod leading;
mod levels;
mod log_time;
mod lost_entries;
mod membership;
mod monitor;
mod operations;
mod own_address;
mod parts;
pub(crate) mod program;
mod promises;
mod proposals;
mod readiness;
mod reads;
mod running;
mod schema;
mod serve;
pub(crate) mod session;
mod shutdown;
mod start;
mod stop;
pub(crate) mod storage;
mod strict_mode;
pub(crate) mod turns;

#[cfg(test)]
mod tests;

use std::net::SocketAddr;
use std::ops::Deref;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use futures_util::future::BoxFuture;
use raft_core_base::metrics::{Family, Page};
use raft_core_wire::member::{ClusterId, Member, NodeId};
use raft_core_wire::position::Position;
use raft_core_wire::stop_reason::StopReason;
use raft_core_wire::tls::Tls;
use tokio::sync::{broadcast, watch};
use tonic::service::Routes;
use tonic::transport::Channel;
use tracing::Instrument as _;

use crate::config::Config;
use crate::consensus::admission::refusal::FormError;
use crate::error::{BootstrapError, StartError};
use crate::node::environment::Environment;
use crate::node::running::Running;
use crate::node::shutdown::StopRequest;
use crate::runtime::tasks;
use crate::state_machine::MachineError;
use crate::state_machine::OnDiskStateMachine;
use crate::telemetry::event::Event;
use crate::telemetry::metrics::labels::PeerLabels;
use crate::telemetry::metrics::node_page::{self, PageInput};
use crate::types::status::Status;

/// A running member of a cluster. The handle is cheap to clone; dropping the last clone halts the
/// node.
///
/// # Methods by task
///
/// - **Start a node:** [`Node::builder`], [`Node::assemble`]
/// - **Form a cluster:** [`Node::bootstrap`], [`Node::waiting_for`], [`Node::release_promise`]
/// - **Write:** [`Node::propose`], [`Node::propose_batch`], [`Node::propose_stream`]
/// - **Retry a write safely:** [`Node::propose_request`], [`Node::propose_once`],
///   [`Node::try_propose_once`], [`Node::open_session`], [`Node::open_session_as`],
///   [`Node::resume_session`], [`Node::set_key_limits`], [`Node::key_limits`],
///   [`Node::position_of_forgotten_reply`]
/// - **Read:** [`Node::wait_for_read`], [`Node::query`], [`Node::applied`], [`Node::subscribe`]
/// - **Manage the members:** [`Node::members`], [`Node::add_learner`], [`Node::promote`],
///   [`Node::replace`], [`Node::remove`]
/// - **Work with the leader:** [`Node::while_leading`], [`Node::transfer_leadership`],
///   [`Node::set_leader_priority`], [`Node::blocked_timers`]
/// - **Take snapshots and backups:** [`Node::take_snapshot`], [`Node::begin_fresh_backup`],
///   [`Node::begin_backup`], [`Node::backup`]
/// - **Answer a probe:** [`Node::readiness`], [`Node::awaited_voters`]
/// - **Monitor:** [`Node::status`], [`Node::watch_status`], [`Node::events`], [`Node::metrics`],
///   [`Node::metric_families`], [`Node::storage_health`], [`Node::fence_reason`],
///   [`Node::task_errors`]
/// - **Check clocks and latency:** [`Node::log_time`], [`Node::accept_clock`],
///   [`Node::advised_round_trip`]
/// - **Identify the cluster:** [`Node::cluster_id`], [`Node::lineage_id`]
/// - **Connect your own services:** [`Node::channel`], [`Node::local_addr`], [`Node::watch_tls`]
/// - **Finish an upgrade:** [`Node::enable_strict_mode`], [`Node::stored_versions`]
/// - **Stop:** [`Node::shutdown`], [`Node::shutdown_within`], [`Node::halt`], [`Node::stopped`]
#[doc(alias("Raft", "RawNode", "NodeHost"))]
#[derive(Clone, Debug)]
pub struct Node {
    running: Arc<Running>,
}

/// The calls of a node that only this project's crates and tests make. Each is in the file of its
/// topic.
#[derive(Clone, Copy, Debug)]
pub struct NodeInternals<'a>(&'a Node);

impl Node {
    /// Starts a member: opens its data directory, brings the state machine in line with the log,
    /// listens and joins consensus. On an error, nothing of the node is left running.
    ///
    /// It is neither generic nor `async`, so that it is compiled once, and not for each machine.
    pub(crate) fn start(
        config: Config,
        machine: Box<dyn OnDiskStateMachine>,
        services: Routes,
        environment: Environment,
    ) -> BoxFuture<'static, Result<Node, StartError>> {
        Box::pin(async move {
            let started = start::start(config, machine, services, environment);
            let running = Box::pin(started.instrument(tasks::node_span())).await?;
            Ok(Node { running: Arc::new(running) })
        })
    }

    /// Forms the cluster of `config.members`, or returns once the cluster exists. Call it on any or
    /// all members, also at the same time: all of them write the same first entry.
    ///
    /// Returns at once on a node that already has entries. The member that forms the cluster waits
    /// for its first commit, but no longer than three times [`Config::connect_timeout`]. Before, a
    /// fresh node asks the other members and **waits without a timeout until all of them have
    /// answered in the same round** that they are fresh, too, or until one answers that it belongs
    /// to the cluster; the leader of that cluster then contacts this node. This way, some members
    /// never form a second cluster while others that may know the first one are away. Spawn the
    /// call if the program has other work to do meanwhile. It may be dropped and called again.
    ///
    /// A node that was given the id of a running cluster ([`Config::cluster_id`]) never forms one.
    /// A node that finds its cluster itself ([`Config::assembly`]) does not need this call; there
    /// it waits until the node is a member.
    ///
    /// A member that refuses this node is asked again, like one that is away, and its reason is
    /// reported as [`Event::Refused`]: this node's data was wiped, or one of the two is configured
    /// for another cluster.
    ///
    /// Fails if the cluster was formed by members other than `config.members` and has not changed
    /// since, and when this node stops.
    #[doc(alias("bootstrap_cluster", "initialize"))]
    pub async fn bootstrap(&self) -> Result<(), BootstrapError> {
        if self.running.formation_state.is_some() {
            return self.assembled().await;
        }
        if self.running.config.cluster_id.is_some() {
            return Ok(());
        }
        let timeout = self.running.config.connect_timeout;
        let Running { members, engine, config, .. } = &*self.running;
        let asking = bootstrap::may_form(members, engine, timeout);
        let may_form = tokio::select! {
            biased;
            reason = self.stopped() => return Err(reason.into()),
            may_form = asking.instrument(self.running.span.clone()) => may_form,
        };
        if !may_form {
            return self.check_voters();
        }
        match engine.initialize(bootstrap::founders(members, &config.members)).await {
            Ok(()) => {
                // The caller is to find the present rules in force.
                let settled = self.running.forward.proposer.founding.settled();
                let _ = tokio::time::timeout(timeout.saturating_mul(3), settled).await;
                Ok(())
            }
            Err(FormError::Stopped) => Err(self.reason().into()),
            Err(FormError::Exists) => self.check_voters(),
        }
    }

    fn check_voters(&self) -> Result<(), BootstrapError> {
        let voters = self.running.engine.voters();
        // If a later entry has changed the members, they may differ from the list that formed the
        // cluster. If there are no voters, another member has formed the cluster and its entry is
        // on the way.
        let changed = self.members().position != Position::default();
        if changed
            || voters.is_empty()
            || ids_and_addresses(&voters) == ids_and_addresses(&self.running.config.members)
        {
            return Ok(());
        }
        Err(BootstrapError::OtherMembers { members: voters })
    }

    /// Position of the last entry that the state machine contains.
    #[doc(alias("applied_index", "last_applied"))]
    #[must_use]
    pub fn applied(&self) -> Position {
        self.running.reads.note_reader();
        self.running.engine.applied().borrow().unwrap_or_default()
    }

    /// Current status of the node. It may lag behind: the reply to a command can arrive before the
    /// status contains its position.
    #[doc(alias("current_leader", "is_leader", "stats"))]
    #[must_use]
    pub fn status(&self) -> Status {
        self.running.status.borrow().clone()
    }

    /// Watches the status of the node.
    #[must_use]
    pub fn watch_status(&self) -> watch::Receiver<Status> {
        self.running.reads.note_reader();
        self.running.status.clone()
    }

    /// Subscribes to the events of this node and its cluster. The first call also delivers the
    /// events since the node started, later calls only new ones. A receiver that falls behind by
    /// more than 1,024 events is notified how many it missed.
    #[doc(alias("register_observer"))]
    #[must_use]
    pub fn events(&self) -> broadcast::Receiver<Event> {
        self.running.observer.events.listen()
    }

    /// Shared connection for the application's own calls to another member, mutually authenticated
    /// if TLS is on. `None` for an unknown node and for this node itself.
    #[must_use]
    pub fn channel(&self, to: NodeId) -> Option<Channel> {
        Some(self.running.members.channels.get(to)?.application)
    }

    /// Id of the cluster that this node belongs to; all zeros until it has found one.
    #[must_use]
    pub fn cluster_id(&self) -> ClusterId {
        self.running.members.registry.identity().cluster_id
    }

    /// Id of the cluster in which this cluster's history began. This is the cluster's own id unless
    /// it was restored from a backup; then it is the id of the first cluster, through any number of
    /// restores. All zeros until the node has found a cluster. A member that joins a restored
    /// cluster knows the id before it has any entry.
    ///
    /// Use this id in user signatures and in everything else that must survive a restore. Use
    /// [`Node::cluster_id`] where clusters must be distinguished, such as in calls: the original
    /// and the restored cluster may run at the same time, and a signature made for one of them is
    /// valid in the other.
    #[must_use]
    pub fn lineage_id(&self) -> ClusterId {
        self.running.members.registry.identity().lineage_id()
    }

    /// Address that the node listens at.
    #[must_use]
    pub fn local_addr(&self) -> SocketAddr {
        self.running.address
    }

    /// Watches the credentials in use; `None` without TLS. They are those of the configuration, or
    /// newer ones found in their files since. A service that uses them at its own ports can follow
    /// them here to be renewed together with the node.
    #[must_use]
    pub fn watch_tls(&self) -> watch::Receiver<Option<Tls>> {
        self.running.tls.clone()
    }

    /// Counters, gauges and latencies in the Prometheus text format. All names begin with `raft_`.
    #[must_use]
    pub fn metrics(&self) -> String {
        self.metrics_page().finish()
    }

    fn metrics_page(&self) -> Page {
        let running = &self.running;
        let in_flight = &running.forward.proposer.in_flight;
        let (load, limit, machine) = (in_flight.load(), in_flight.limit, running.machine.waiting());
        node_page::expose(&PageInput {
            status: &self.status(),
            metrics: &running.observer.metrics,
            low_disk: &running.observer.low_disk,
            store: running.observer.store.get().map(|store| &**store),
            task_errors: &running.observer.task_errors,
            log: running.log.stats(),
            time_gap_ms: self.log_time().map_or(0, |time| time.gap_ms),
            purged_index: running.log.state().purged.map_or(0, |purged| purged.index),
            replicated: running.engine.replicated(),
            labels: PeerLabels::of(running.members.registry.members().values()),
            queues: vec![
                ("proposals", load.commands as u64, limit.commands as u64),
                ("proposal_bytes", load.bytes as u64, limit.bytes as u64),
                ("state_machine", machine.0, machine.1),
            ],
            connections: running.connection_limits.counts(),
        })
    }

    /// The content of [`Node::metrics`] as values, for
    /// [your own exporter](crate::guide::recipes#metrics-in-your-own-exporter).
    #[must_use]
    pub fn metric_families(&self) -> Vec<Family> {
        self.metrics_page().into_families()
    }

    /// Stops the node at once, like a killed process: no leadership transfer, no flush. The data
    /// directory is free when this returns.
    pub async fn halt(&self) {
        self.ordered(StopRequest::Halt).await;
    }

    /// Waits until the node has stopped, on request or by itself, and returns the reason.
    pub async fn stopped(&self) -> StopReason {
        let mut ended = self.running.ended.clone();
        match ended.wait_for(Option::is_some).await {
            Ok(reason) => reason.clone().unwrap_or(StopReason::Halted),
            // The runtime is shutting down.
            Err(_) => StopReason::Halted,
        }
    }

    /// Returns the calls that are no part of the API.
    #[doc(hidden)]
    #[must_use]
    pub fn internal(&self) -> NodeInternals<'_> {
        NodeInternals(self)
    }

    async fn ordered(&self, order: StopRequest) -> StopReason {
        // If the channel is full, another order came first; if it is closed, the node is already
        // stopping.
        let _ = self.running.stop_requests.try_send(order);
        self.stopped().await
    }

    fn reason(&self) -> StopReason {
        // The callers of a failed machine are answered before the node has ended.
        let failure = || {
            let cause = self.running.observer.fatal_error.cause();
            cause.filter(|it| it.is::<MachineError>()).map(StopReason::Failed)
        };
        self.running.ended.borrow().clone().or_else(failure).unwrap_or(StopReason::Halted)
    }
}

impl NodeInternals<'_> {
    /// Members that currently refuse this node, with their reasons; empty in normal operation.
    #[must_use]
    pub fn refusals(self) -> Vec<(NodeId, String)> {
        self.running.members.refusals.all()
    }

    /// Returns `true` if the leader known to this node, possibly the node itself, answers its
    /// calls and has a quorum. False while there is no leader. A node that receives heartbeats but
    /// cannot call the leader cannot forward proposals.
    #[must_use]
    pub fn reaches_leader(self) -> bool {
        let reached = self.running.observer.reached_leader.load(Ordering::Relaxed);
        self.running.status.borrow().leader == Some(reached)
    }

    /// Random id of this node's data directory, 16 bytes. A directory that was wiped and created
    /// anew has another one.
    #[must_use]
    pub fn incarnation(self) -> [u8; 16] {
        self.running.members.registry.identity().incarnation
    }

    /// Ed25519 public key of this node's data directory, as in its record in the membership.
    #[must_use]
    pub fn signing_key(self) -> [u8; 32] {
        self.running.signing_key.public().unwrap_or_default()
    }

    /// Signs a message with the [key](Self::signing_key) of this node. Begin each kind of message
    /// with a label of its own. Labels that begin with `raft-core/` are reserved.
    #[must_use]
    pub fn sign(self, message: &[u8]) -> [u8; 64] {
        self.running.signing_key.sign(message)
    }

    /// Returns `true` if `id` is a member with this `incarnation`. The application's own calls
    /// between nodes should carry both and be checked like this, as consensus calls are.
    #[must_use]
    pub fn knows(self, id: NodeId, incarnation: &[u8]) -> bool {
        self.running.members.registry.is_listed_as(id, incarnation)
    }

    /// This node as it describes itself to the other members.
    #[must_use]
    pub fn own_member(self) -> Member {
        self.running.members.registry.own().member.clone()
    }

    /// Free space on the file system of the data directory, in bytes, measured every second.
    #[must_use]
    pub fn free_bytes(self) -> u64 {
        self.running.observer.low_disk.space().free_bytes
    }

    /// Time since 1970 at which this node's certificate expires; `None` without TLS.
    #[must_use]
    pub fn certificate_expiry(self) -> Option<Duration> {
        self.running.observer.condition().certificate_expiry
    }
}

fn ids_and_addresses(members: &[Member]) -> Vec<(NodeId, &str)> {
    let mut ids_and_addresses: Vec<_> =
        members.iter().map(|m| (m.id, m.address.as_str())).collect();
    ids_and_addresses.sort_unstable();
    ids_and_addresses
}

impl Deref for NodeInternals<'_> {
    type Target = Node;

    fn deref(&self) -> &Node {
        self.0
    }
}

impl AsRef<Node> for Node {
    fn as_ref(&self) -> &Node {
        self
    }
}
