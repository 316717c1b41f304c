//! Shared state of the handles of a running node.

use std::net::SocketAddr;
use std::sync::Arc;

use raft_core_base::log::LogStore;
use raft_core_wire::stop_reason::StopReason;
use raft_core_wire::tls::Tls;
use tokio::sync::{mpsc, watch};
use tokio_util::sync::CancellationToken;
use tracing::Span;

use crate::config::Config;
use crate::consensus::Engine;
use crate::consensus::lax_tables::LaxTables;
use crate::consensus::machine::worker::Machine;
use crate::formation::state::FormationState;
use crate::identity::signing_key::SigningKey;
use crate::identity::text_file::DataFiles;
use crate::membership::client::MemberClient;
use crate::node::leading::task::Leading;
use crate::node::shutdown::StopRequest;
use crate::proposals::forward::Forward;
use crate::reads::Reads;
use crate::reads::queries::QueryRunner;
use crate::runtime::random::RandomSource;
use crate::telemetry::observer::Observer;
use crate::transport::listener::ConnectionLimits;
use crate::types::status::Status;

/// State behind a [`Node`](crate::Node) handle.
#[derive(Debug)]
pub(crate) struct Running {
    /// Tracing span of the node.
    pub(crate) span: Span,
    /// Configuration the node was started with.
    pub(crate) config: Config,
    /// Consensus engine.
    pub(crate) engine: Engine,
    /// State machine thread, for the metrics of its queue.
    pub(crate) machine: Machine,
    /// Client for calls to the other members.
    pub(crate) members: MemberClient,
    /// Connections to the member port.
    pub(crate) connection_limits: ConnectionLimits,
    /// Forwards commands to the leader.
    pub(crate) forward: Arc<Forward>,
    /// Starts tasks that run while this node leads.
    pub(crate) leading: Leading,
    /// Serves reads.
    pub(crate) reads: Reads,
    /// Answers queries; `None` if the state machine has none.
    pub(crate) queries: Option<Arc<QueryRunner>>,
    /// Key with which the application signs as this node.
    pub(crate) signing_key: SigningKey,
    /// Files of the data directory.
    pub(crate) files: DataFiles,
    pub(crate) lax_tables: LaxTables,
    /// Log, for its metrics.
    pub(crate) log: Arc<dyn LogStore>,
    /// Metrics and events.
    pub(crate) observer: Observer,
    /// State of cluster formation, if the node finds its cluster itself.
    pub(crate) formation_state: Option<Arc<FormationState>>,
    /// Status of the node.
    pub(crate) status: watch::Receiver<Status>,
    /// Credentials in use; `None` without TLS.
    pub(crate) tls: watch::Receiver<Option<Tls>>,
    /// Random source for session ids.
    pub(crate) random: Arc<dyn RandomSource>,
    /// Address the node listens at.
    pub(crate) address: SocketAddr,
    /// Sends requests to stop the node.
    pub(crate) stop_requests: mpsc::Sender<StopRequest>,
    /// Ends all tasks and connections when it is cancelled.
    pub(crate) end_of_tasks: CancellationToken,
    /// Stop reason, set once the node has stopped.
    pub(crate) ended: watch::Receiver<Option<StopReason>>,
}
