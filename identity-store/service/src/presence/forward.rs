//! Forwarding of renewals to the leader, in batches.

use std::time::Duration;

use raft_core::Node;
use raft_core::membership::NodeId;
use telegraph_proto::account::AccountId;
use telegraph_proto::identity::manager_service_client::ManagerServiceClient;
use telegraph_proto::identity::{RenewRequest, Renewal};
use tokio::time::Instant;

use crate::presence::handle::MAX_RENEWALS;
use crate::presence::inbox::PresenceUpdate;

/// Error of a batch that did not arrive. The batch is kept and sent again.
#[derive(Debug, thiserror::Error)]
pub(super) enum ForwardError {
    #[error("failed to forward presence to the leader: there is no connection to node {0}")]
    NoChannel(NodeId),
    #[error(
        "failed to forward presence: node {to} is not the leader; it reports {leader} as leader"
    )]
    NotLeader { to: NodeId, leader: NodeId },
    #[error("failed to forward presence to node {to}: {source}")]
    Call { to: NodeId, source: Box<tonic::Status> },
    #[error("failed to forward presence to the leader: node {0} did not answer in time")]
    Timeout(NodeId),
}

/// Sends renewals to `leader`, and waits for each batch until `deadline` is over or it leads no
/// more. On failure, returns those that did not arrive, with the error.
pub(super) async fn forward(
    node: &Node,
    leader: NodeId,
    deadline: Duration,
    mut renewals: Vec<(AccountId, PresenceUpdate)>,
) -> Result<(), (Vec<(AccountId, PresenceUpdate)>, ForwardError)> {
    while !renewals.is_empty() {
        let rest = renewals.len().saturating_sub(MAX_RENEWALS);
        if let Err(error) = send(node, leader, deadline, &renewals[rest..]).await {
            return Err((renewals, error));
        }
        renewals.truncate(rest);
    }
    Ok(())
}

async fn send(
    node: &Node,
    leader: NodeId,
    deadline: Duration,
    batch: &[(AccountId, PresenceUpdate)],
) -> Result<(), ForwardError> {
    assert!(batch.len() <= MAX_RENEWALS, "a batch is bounded");
    let now = Instant::now();
    let age_ms = |received_at: Instant| {
        u64::try_from(now.saturating_duration_since(received_at).as_millis()).unwrap_or(u64::MAX)
    };
    let renewals = batch
        .iter()
        .map(|(account, update)| Renewal {
            account_id: account.as_bytes().to_vec(),
            age_ms: age_ms(update.received_at),
            ended_presence_version: update.ended_presence_version.unwrap_or(0),
        })
        .collect();
    let request = RenewRequest {
        cluster_id: node.cluster_id().as_bytes().to_vec(),
        from_node_id: node.status().node_id,
        renewals,
        from_incarnation: node.internal().incarnation().to_vec(),
    };
    let channel = node.channel(leader).ok_or(ForwardError::NoChannel(leader))?;
    let mut client = ManagerServiceClient::new(channel);
    let mut status = node.watch_status();
    let call = tokio::select! {
        call = tokio::time::timeout(deadline, client.renew(request)) => call.ok(),
        _ = status.wait_for(|status| status.leader != Some(leader)) => None,
    };
    let reply = call
        .ok_or(ForwardError::Timeout(leader))?
        .map_err(|source| ForwardError::Call { to: leader, source: Box::new(source) })?
        .into_inner();
    if reply.accepted {
        return Ok(());
    }
    Err(ForwardError::NotLeader { to: leader, leader: reply.leader_node_id })
}
