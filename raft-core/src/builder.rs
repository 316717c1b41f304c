//! Builder that configures and starts a node.

use std::net::{SocketAddr, TcpListener};
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use raft_core_wire::member::{ClusterId, Member, NodeId};
use raft_core_wire::position::Position;
use raft_core_wire::tls::Tls;
use tonic::service::Routes;

use crate::config::Config;
use crate::error::StartError;
use crate::node::Node;
use crate::node::environment::Environment;
use crate::node::storage::prepare_data_dir;
use crate::state_machine::OnDiskStateMachine;
use crate::transport::bound_listener::BoundListener;
use crate::typed::TypedNode;
use crate::typed::adapter::Adapter;
use crate::typed::queries::Queries;
use crate::typed::shared::Shared;
use crate::typed::state_machine::StateMachine;
use crate::types::assembly::Assembly;
use crate::types::formation_veto::FormationVeto;
use crate::types::start_options::StartOptions;

/// Builds a [`Config`] step by step and starts a node with it.
///
/// Required are the data directory, the members (or an [`Assembly`]), and either
/// [`tls`](NodeBuilder::tls) or [`allow_plaintext`](NodeBuilder::allow_plaintext). Everything else
/// has a default, which [`Config`] documents and [`configure`](NodeBuilder::configure) changes.
/// Settings are validated at start; the error names the invalid field.
#[derive(Debug)]
#[must_use = "a builder does nothing until the node is started"]
pub struct NodeBuilder {
    config: Config,
    listener: Option<TcpListener>,
    services: Routes,
    environment: Environment,
    leader_priority: u8,
    pub(crate) options: StartOptions,
}

impl Node {
    /// Creates a builder for the member with this id. The id must not be 0, and must never have
    /// been used for another node.
    pub fn builder(node_id: NodeId) -> NodeBuilder {
        Config { node_id, ..Config::default() }.into()
    }

    /// Creates a builder for a node that finds its cluster by itself and generates its own id.
    pub fn assemble(assembly: Assembly) -> NodeBuilder {
        Config { assembly: Some(assembly), ..Config::default() }.into()
    }
}

impl From<Config> for NodeBuilder {
    fn from(config: Config) -> NodeBuilder {
        NodeBuilder {
            config,
            listener: None,
            services: Routes::default(),
            environment: Environment::default(),
            leader_priority: 0,
            options: StartOptions::default(),
        }
    }
}

impl NodeBuilder {
    /// Sets the directory for all data of the node. It is created if it does not exist. Only one
    /// process can use it at a time.
    pub fn data_dir(mut self, path: impl Into<PathBuf>) -> NodeBuilder {
        self.config.data_dir = path.into();
        self
    }

    /// Sets the address on which the node accepts connections from other members. Required if there
    /// are any: the default is a free port on the loopback interface.
    pub fn listen(mut self, address: impl Into<SocketAddr>) -> NodeBuilder {
        self.config.listen = address.into();
        self
    }

    /// Uses a socket that is already listening, instead of an address given to
    /// [`listen`](NodeBuilder::listen): for example one from a service manager, or one whose port
    /// the system chose and the other members already know.
    pub fn listener(mut self, listener: TcpListener) -> NodeBuilder {
        self.listener = Some(listener);
        self
    }

    /// Adds a member by its id and the `host:port` at which the other members reach it. Every
    /// member must be given the same list, which includes the member itself.
    pub fn member(mut self, id: NodeId, address: impl Into<String>) -> NodeBuilder {
        self.config.members.push(Member::new(id, address));
        self
    }

    /// Adds several members.
    pub fn members(mut self, members: impl IntoIterator<Item = Member>) -> NodeBuilder {
        self.config.members.extend(members);
        self
    }

    /// Sets the id of a running cluster that this node is to join ([`Node::add_learner`]), instead
    /// of the cluster that its member list would form. The list then needs only this node and some
    /// members of that cluster.
    pub fn cluster_id(mut self, id: ClusterId) -> NodeBuilder {
        self.config.cluster_id = Some(id);
        self
    }

    /// Sets the credentials for mutual TLS between members.
    pub fn tls(mut self, tls: Tls) -> NodeBuilder {
        self.config.tls = Some(tls);
        self
    }

    /// Allows members to communicate without TLS. Anyone who can reach the port can then write to
    /// the cluster.
    pub fn allow_plaintext(mut self) -> NodeBuilder {
        self.config.allow_plaintext = true;
        self
    }

    /// Refuses every caller whose certificate is not a member's. By default, another certificate of
    /// the CA allows the calls of a [remote client](crate::guide::cluster#certificates). Without
    /// TLS, this has no effect.
    pub fn members_only(mut self, members_only: bool) -> NodeBuilder {
        self.options.members_only = members_only;
        self
    }

    /// Adds the application's own gRPC services. They are served at the same address and, with TLS,
    /// only to members. Use [`Node::channel`] to call them.
    pub fn services(mut self, services: Routes) -> NodeBuilder {
        self.services = services;
        self
    }

    /// Replaces the network, disk, clock and randomness of the node, for tests.
    #[cfg(feature = "testing")]
    pub fn environment(mut self, environment: Environment) -> NodeBuilder {
        self.environment = environment;
        self
    }

    /// Scales all timing for members that have more than 150 ms of round trip between them; see
    /// [`Config::fit_round_trip`]. [`Node::advised_round_trip`] and the log name the value to use.
    pub fn max_round_trip(mut self, round_trip: Duration) -> NodeBuilder {
        self.config.fit_round_trip(round_trip);
        self
    }

    /// Makes this member the [preferred leader](crate::guide::operations#preferred-leader) among
    /// voters of a lower priority. The default is 0. Elections ignore it: their winner hands over.
    pub fn leader_priority(mut self, priority: u8) -> NodeBuilder {
        self.leader_priority = priority;
        self
    }

    /// Keeps this node a learner. Leaders refuse to promote it, and with an [`Assembly`] it only
    /// joins a cluster that others have formed. A node that has a vote already keeps it, and
    /// leaders of version 0.1.0 ignore the setting.
    pub fn never_votes(mut self, never_votes: bool) -> NodeBuilder {
        self.options.never_votes = never_votes;
        self
    }

    /// Proposes no wake-ups and sorts no tables, so that the copy of a backup keeps its state
    /// while it is inspected.
    #[doc(hidden)]
    pub fn no_timers(mut self) -> NodeBuilder {
        self.options.no_timers = true;
        self
    }

    /// Lifts this node's [fence](crate::guide::operations#diverged-replicas), and lets it take no
    /// new one while it runs. **A replica that differs from the others then gives wrong answers,
    /// and can pass its state on to new members.**
    pub fn no_fence(mut self, no_fence: bool) -> NodeBuilder {
        self.options.no_fence = no_fence;
        self
    }

    /// Declares that the application looks at its own store only after [`Node::wait_for_read`] or
    /// [`Node::applied`], and that nobody waits for a side effect of `apply`. A state in memory and
    /// tables are always treated in this way.
    ///
    /// Until somebody first reads, subscribes or watches the status on this node, it then needs
    /// fewer messages as a follower, and may apply the last of frequent commands 10 ms late.
    pub fn reads_through_node(mut self, reads_through_node: bool) -> NodeBuilder {
        self.options.reads_through_node = reads_through_node;
        self
    }

    /// Starts although this build [replies differently](crate::error::ChangedReply) to commands up
    /// to a position. **Results that callers were told then change.** The environment variable
    /// `RAFT_ACCEPT_CHANGED_REPLIES` does the same without a new build, and
    /// `RAFT_ACCEPT_CHANGED_BUILDS` covers
    /// [a whole rollout](crate::guide::evolution#if-a-build-is-refused).
    pub fn accept_changed_replies(mut self, upto: Position) -> NodeBuilder {
        self.options.accept_changed_replies.upto = Some(upto);
        self
    }

    /// Keeps a new cluster from forming while `veto` returns a reason, for example because backups
    /// show that the service has had data. The node still joins a cluster that exists.
    ///
    /// The other new nodes that reach this one wait too, unless they are older than 0.1.2. All
    /// report the reason in [`Node::waiting_for`]. `veto` may block, and is called several times a
    /// second until the node has a cluster.
    pub fn veto_formation(
        mut self,
        veto: impl Fn() -> Option<String> + Send + Sync + 'static,
    ) -> NodeBuilder {
        self.options.veto_formation = Some(FormationVeto(Arc::new(veto)));
        self
    }

    /// Allows commands and queries to be [nested](crate::guide::types#nesting) more deeply than the
    /// default of 256 levels. A lower value has no effect. The leader decides for commands, so give
    /// all members the same value.
    pub fn max_nesting(mut self, levels: u32) -> NodeBuilder {
        self.options.max_nesting = levels.max(StartOptions::default().max_nesting);
        self
    }

    /// Allows more streams of queries on one connection than the default of 32, for clients that
    /// open one for each query. A lower value has no effect. Each stream whose client does not read
    /// can hold one more answer in memory.
    pub fn max_query_streams(mut self, streams: u16) -> NodeBuilder {
        self.options.max_query_streams = streams.max(StartOptions::default().max_query_streams);
        self
    }

    /// Keeps at least this much of the log behind the newest snapshot, so that
    /// [subscribers](crate::guide::guarantees#subscriptions) can resume after a longer absence. By
    /// default, only [`Config::keep_entries`] applies. A low disk overrides both.
    pub fn keep_log_bytes(mut self, bytes: u64) -> NodeBuilder {
        self.options.keep_log_bytes = bytes;
        self
    }

    /// Limits the replies that a typed service keeps on disk for the commands in its log; default
    /// 256 MB. Each takes 25 bytes more than its encoding, and they are removed in files of about
    /// 1 MiB. A low disk lowers the limit to 1 MiB. Zero stores none, and removes those on disk.
    pub fn keep_reply_bytes(mut self, bytes: u64) -> NodeBuilder {
        self.options.keep_reply_bytes = bytes;
        self
    }

    /// Changes any setting that has no method of its own.
    pub fn configure(mut self, change: impl FnOnce(&mut Config)) -> NodeBuilder {
        change(&mut self.config);
        self
    }

    /// Creates the data directory and the node's identity in it if they do not exist, and returns
    /// the lineage id of the node's cluster ([`Node::lineage_id`]) as far as it is known. This is
    /// the id from the node's first start, even if the members have changed since. It is all zeros
    /// for a node that finds its cluster itself and has not found one yet. A node that joins a
    /// restored cluster learns the lineage id from its members later;
    /// [`belongs_to`](OnDiskStateMachine::belongs_to) passes it to the state machine in time.
    ///
    /// Call this before a state machine opens its own files: on a full disk, it releases the space
    /// that the node reserved for a start. Blocks. Fails if the configuration is invalid, and if
    /// the directory is in use or belongs to another node.
    pub fn prepare(&self) -> Result<ClusterId, StartError> {
        prepare_data_dir(&self.config)
    }

    /// Starts the node with an in-memory state machine. The state is empty at first and is then
    /// restored from the last snapshot and the log. [`StateMachine::VERSION`] sets the command
    /// version that the node can read. Call [`TypedNode::bootstrap`] afterwards to form the
    /// cluster.
    ///
    /// Must be called within a tokio runtime that has time and network enabled. If it returns a
    /// [`StartError`], no part of the node is left running.
    pub async fn start<M: StateMachine>(self) -> Result<TypedNode<M>, StartError> {
        let (adapter, state) = Adapter::<M>::new();
        Box::pin(self.start_typed(adapter, state)).await
    }

    /// Works like [`start`](NodeBuilder::start), and answers the queries of remote clients.
    pub async fn start_with_queries<M: Queries>(self) -> Result<TypedNode<M>, StartError> {
        let (adapter, state) = Adapter::<M>::new();
        Box::pin(self.start_typed(adapter.with_queries(), state)).await
    }

    async fn start_typed<M: StateMachine>(
        mut self,
        adapter: Adapter<M>,
        state: Shared<M>,
    ) -> Result<TypedNode<M>, StartError> {
        self.config.readable_version = M::VERSION;
        let node = self.start_on_disk(adapter).await?;
        let node = TypedNode::new(node, state);
        node.try_empty_image().await;
        Ok(node)
    }

    /// Starts the node with a state machine that stores its own state; otherwise like
    /// [`start`](NodeBuilder::start).
    pub async fn start_on_disk(self, machine: impl OnDiskStateMachine) -> Result<Node, StartError> {
        let NodeBuilder {
            mut config,
            listener,
            services,
            mut environment,
            leader_priority,
            options,
        } = self;
        if let Some(listener) = listener {
            let listening = BoundListener::new(listener)
                .map_err(|source| StartError::Bind { address: config.listen, source })?;
            config.listen = listening.address();
            environment.transport = Arc::new(listening);
        }
        let node =
            Node::start_as(config, Box::new(machine), services, environment, options).await?;
        node.set_leader_priority(leader_priority);
        Ok(node)
    }
}
