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

/// Starts a node, with a [`Config`] that it is made from or builds step by step.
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

    /// Sets [`Config::members_only`].
    pub fn members_only(mut self, members_only: bool) -> NodeBuilder {
        self.config.members_only = members_only;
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
    #[doc(hidden)]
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

    /// Sets [`Config::leader_priority`].
    pub fn leader_priority(mut self, priority: u8) -> NodeBuilder {
        self.config.leader_priority = priority;
        self
    }

    /// Sets [`Config::never_votes`].
    pub fn never_votes(mut self, never_votes: bool) -> NodeBuilder {
        self.config.never_votes = never_votes;
        self
    }

    /// Sets [`Config::no_fence`]. **A replica that differs then gives wrong answers.**
    pub fn no_fence(mut self, no_fence: bool) -> NodeBuilder {
        self.config.no_fence = no_fence;
        self
    }

    /// Sets [`Config::reads_through_node`].
    pub fn reads_through_node(mut self, reads_through_node: bool) -> NodeBuilder {
        self.config.reads_through_node = reads_through_node;
        self
    }

    /// Sets [`Config::accept_changed_replies`]. **Results that callers were told then change.**
    pub fn accept_changed_replies(mut self, upto: Position) -> NodeBuilder {
        self.config.accept_changed_replies = Some(upto);
        self
    }

    /// Sets [`Config::veto_formation`]. `veto` is the function of [`FormationVeto::new`].
    pub fn veto_formation(
        mut self,
        veto: impl Fn() -> Option<String> + Send + Sync + 'static,
    ) -> NodeBuilder {
        self.config.veto_formation = Some(FormationVeto::new(veto));
        self
    }

    /// Sets [`Config::max_nesting`].
    pub fn max_nesting(mut self, levels: u32) -> NodeBuilder {
        self.config.max_nesting = levels;
        self
    }

    /// Sets [`Config::max_query_streams`].
    pub fn max_query_streams(mut self, streams: u16) -> NodeBuilder {
        self.config.max_query_streams = streams;
        self
    }

    /// Sets [`Config::keep_log_bytes`].
    pub fn keep_log_bytes(mut self, bytes: u64) -> NodeBuilder {
        self.config.keep_log_bytes = bytes;
        self
    }

    /// Sets [`Config::keep_reply_bytes`].
    pub fn keep_reply_bytes(mut self, bytes: u64) -> NodeBuilder {
        self.config.keep_reply_bytes = bytes;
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
        let NodeBuilder { mut config, listener, services, mut environment } = self;
        if let Some(listener) = listener {
            let listening = BoundListener::new(listener)
                .map_err(|source| StartError::Bind { address: config.listen, source })?;
            config.listen = listening.address();
            environment.transport = Arc::new(listening);
        }
        Node::start(config, Box::new(machine), services, environment).await
    }
}
