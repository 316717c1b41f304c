//! Parts of a node whose consensus runs. Its service and its monitors are started from them.

use std::net::SocketAddr;
use std::sync::Arc;

use tokio::sync::watch;

use crate::config::Config;
use crate::consensus::Engine;
use crate::consensus::machine::worker::Machine;
use crate::formation::state::FormationState;
use crate::membership::client::MemberClient;
use crate::node::storage::NodeStorage;
use crate::reads::queries::QueryRunner;
use crate::runtime::tasks::TaskSet;
use crate::transport::listener::ConnectionLimits;
use crate::types::status::Status;

/// Parts of a node.
pub(crate) struct NodeParts {
    /// Configuration of the node.
    pub(crate) config: Config,
    /// Everything that is open on disk, and the observer.
    pub(crate) storage: NodeStorage,
    /// Client for calls to the other members.
    pub(crate) members: MemberClient,
    /// Consensus engine.
    pub(crate) engine: Engine,
    /// State machine.
    pub(crate) machine: Machine,
    /// Answers queries, if the state machine has any.
    pub(crate) queries: Option<Arc<QueryRunner>>,
    /// Tasks of the node.
    pub(crate) tasks: TaskSet,
    /// Connections to the member port.
    pub(crate) connection_limits: ConnectionLimits,
    /// Address the node listens at.
    pub(crate) address: SocketAddr,
    /// State of cluster formation; `None` if the members are configured.
    pub(crate) formation_state: Option<Arc<FormationState>>,
    /// Status of the node.
    pub(crate) status: watch::Receiver<Status>,
}
