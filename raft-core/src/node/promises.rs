//! Calls of a node that finds its cluster itself: waiting for membership and releasing a promise.

use raft_core_wire::stop_reason::StopReason;

use crate::error::{BootstrapError, OperatorError};
use crate::node::Node;
use crate::runtime::blocking::spawn_blocking;
use crate::types::status::{Role, Status};

impl Node {
    /// Makes a node without a cluster forget its promise to form one and the cluster it has seen,
    /// so that it can make another promise. Returns true if there was either. A node that belongs
    /// to a cluster forgets nothing.
    ///
    /// A promise blocks forever if one of the nodes that were to form the cluster lost its data
    /// before it had promised, too ([`Event::Blocked`](crate::Event::Blocked) reports this). Before
    /// you release it, **make sure that no node has formed that cluster**. Release it on all of the
    /// nodes: a node that keeps its promise can still form the cluster with the nodes it believes
    /// to have promised as well, next to the one that the others form.
    ///
    /// A node that has seen a cluster waits for it forever
    /// ([`Event::Waiting`](crate::Event::Waiting) reports this) and neither joins nor forms another
    /// one. Release it only if **no member of that cluster will ever come back**, and on all nodes
    /// that wait for it. Otherwise there are two clusters when a member does come back.
    ///
    /// Fails if the node's members are configured, and on a disk error.
    pub async fn release_promise(&self) -> Result<bool, OperatorError> {
        let Some(formation_state) = self.running.formation_state.clone() else {
            return Err(OperatorError::NotAssembled);
        };
        let released = spawn_blocking(move || formation_state.promises.release()).await;
        match released {
            Ok(Ok(released)) => Ok(released),
            Ok(Err(error)) => {
                tracing::error!(
                    %error,
                    "failed to delete the promise to form a cluster; check the disk and retry"
                );
                Err(OperatorError::Storage)
            }
            Err(_) => Err(StopReason::Halted.into()),
        }
    }

    /// Waits until this node, which finds its cluster itself, is a member.
    pub(super) async fn assembled(&self) -> Result<(), BootstrapError> {
        let mut status = self.running.status.clone();
        let there = |status: &Status| status.role == Role::Stopped || !status.voters.is_empty();
        match status.wait_for(there).await {
            Ok(status) if status.role != Role::Stopped => Ok(()),
            _ => Err(self.reason().into()),
        }
    }
}
