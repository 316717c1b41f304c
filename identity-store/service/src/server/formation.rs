//! Formation of the cluster in the background, and its announcement.

use std::net::SocketAddr;
use std::sync::Arc;

use raft_core::Node;
use raft_core::error::BootstrapError;
use raft_core_discovery::{DiscoveryError, DiscoveryReply, Responder};
use tokio::sync::{Mutex, watch};

use crate::edge::state::Edge;

const LOG: &str = "telegraph_manager::server::formation";

/// Returns the answer to discovery requests: the port for clients, and the cluster.
pub(super) fn discovery_reply(
    rest_addr: SocketAddr,
    node: &Node,
) -> Result<DiscoveryReply, DiscoveryError> {
    DiscoveryReply::new(rest_addr.port(), &node.lineage_id().to_string())
}

/// Forms or joins the cluster, however long its members take to start, and then announces it with
/// `responder`. If this manager has no place in it, sends the reason.
pub(super) async fn form_cluster(
    edge: Edge,
    responder: Arc<Mutex<Option<Responder>>>,
    rest_addr: SocketAddr,
    sender: watch::Sender<Option<Arc<BootstrapError>>>,
) {
    match edge.api.node.bootstrap().await {
        Ok(()) => {
            if let Some(responder) = &*responder.lock().await
                && let Ok(reply) = discovery_reply(rest_addr, &edge.api.node)
            {
                responder.announce(reply);
            }
        }
        // The node reports the reason.
        Err(BootstrapError::Stopped(_)) => {}
        Err(error) => {
            tracing::error!(
                target: LOG, %error,
                "this manager failed to form or join its cluster and is stopping; correct the \
                 cause, then start it again"
            );
            edge.set_stopping();
            sender.send_replace(Some(Arc::new(error)));
        }
    }
}
