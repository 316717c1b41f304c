//! Steps of a start that may take long, or may be left out.

use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use identity_store::{Command, IdentityReader, IdentityStore};
use raft_core::{Node, NodeBuilder};
use raft_core_net::discovery::{DiscoveryError, DiscoveryReply, Responder};
use raft_core_net::listen;
use raft_core_ops::internal::backup::scheduler::BackupPlan;
use raft_core_ops::internal::life::start::Starting;
use tokio::net::TcpListener;
use tokio::sync::Mutex;

use crate::api::passwords::PasswordHasher;
use crate::config::ManagerConfig;
use crate::config::program::PROGRAM;
use crate::log_target::LOG;
use crate::server::error::ManagerError;
use crate::storage::data_dir;

/// Longest time without a command, which also removes expired sessions and deleted accounts.
const TICK_INTERVAL: Duration = Duration::from_secs(10 * 60);

/// Parts that are created where blocking is allowed.
pub(super) struct Prepared {
    pub(super) store: IdentityStore,
    pub(super) reader: IdentityReader,
    pub(super) passwords: PasswordHasher,
    pub(super) starting: Starting,
}

/// Starts once more, with a new view, if replaying the log has met damage in the old one.
pub(super) async fn mending_view<T, F: Future<Output = Result<T, ManagerError>>>(
    config: ManagerConfig,
    start: impl Fn(ManagerConfig) -> F,
) -> Result<T, ManagerError> {
    let view = config.node.data_dir.join(data_dir::VIEW);
    match Box::pin(start(config.clone())).await {
        Err(_) if IdentityStore::has_failed_verification(&view) => Box::pin(start(config)).await,
        started => started,
    }
}

pub(super) async fn prepare(config: &ManagerConfig) -> Result<Prepared, ManagerError> {
    let (node, cost, threads) = (config.node.clone(), config.bcrypt_cost, config.password_threads);
    let starting = Starting::begin(PROGRAM, &node).await;
    let starting =
        starting.map_err(|it| it.downcast().map_or_else(internal, ManagerError::Start))?;
    let prepared = tokio::task::spawn_blocking(move || {
        let directory = &node.data_dir;
        let lineage = *NodeBuilder::from(node.clone()).prepare()?.as_bytes();
        let (store, reader) = IdentityStore::open_lazily(&directory.join(data_dir::VIEW), lineage)?;
        let passwords = PasswordHasher::new(cost, threads).map_err(internal)?;
        Ok(Prepared { store: store.ticking(TICK_INTERVAL), reader, passwords, starting })
    });
    prepared.await.map_err(internal)?
}

/// Returns the settings of the manager's node.
pub(super) fn node(config: &ManagerConfig, backups: &BackupPlan) -> NodeBuilder {
    let mut node = config.node.clone();
    node.readable_version = Command::NEWEST_VERSION;
    config.backups.prepare(NodeBuilder::from(node), PROGRAM, backups).members_only(true)
}

fn internal(error: impl std::fmt::Display) -> ManagerError {
    ManagerError::Internal(error.to_string())
}

pub(super) async fn bind_discovery(
    config: &ManagerConfig,
    rest_addr: SocketAddr,
    node: &Node,
) -> Result<Option<Responder>, ManagerError> {
    let Some(address) = config.discovery_listen else { return Ok(None) };
    let purpose = "discovery (UDP), which --discovery-listen can turn `off`";
    match Responder::bind(address, discovery_reply(rest_addr, node)?).await {
        Err(error) if !config.needs_discovery && error.kind() == io::ErrorKind::AddrInUse => {
            tracing::warn!(
                target: LOG,
                %address,
                "the UDP port is taken, so clients that search the network do not find this \
                 manager: choose another with --discovery-listen, or `off`"
            );
            Ok(None)
        }
        bound => bound.map(Some).map_err(|source| ManagerError::Bind { purpose, address, source }),
    }
}

/// Returns the answer to discovery requests: the port for clients, and the cluster.
fn discovery_reply(rest_addr: SocketAddr, node: &Node) -> Result<DiscoveryReply, DiscoveryError> {
    DiscoveryReply::new(rest_addr.port(), &node.lineage_id().to_string())
}

/// Announces the cluster that the node has formed or joined.
pub(super) async fn announce(
    node: Node,
    responder: Arc<Mutex<Option<Responder>>>,
    rest_addr: SocketAddr,
) {
    if let Some(responder) = &*responder.lock().await
        && let Ok(reply) = discovery_reply(rest_addr, &node)
    {
        responder.announce(reply);
    }
}

pub(super) fn bind_https(
    purpose: &'static str,
    address: SocketAddr,
) -> Result<(TcpListener, SocketAddr), ManagerError> {
    let bound = listen(address).and_then(TcpListener::from_std).and_then(|listener| {
        let address = listener.local_addr()?;
        Ok((listener, address))
    });
    bound.map_err(|source| ManagerError::Bind { purpose, address, source })
}
