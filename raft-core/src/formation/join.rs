//! Asks the leader of a cluster, by way of any member, to admit this node.

use std::collections::BTreeSet;

use raft_core_wire::member::{ClusterId, NodeId};
use telegraph_proto::raft as proto;
use telegraph_proto::raft::join_reply::Result as Reply;

use crate::formation::admission::rejection;
use crate::formation::hello::HelloClient;
use crate::formation::peer::Peer;
use crate::types::membership::MemberRecord;
use crate::types::waiting::JoinRejection;

/// Maximum number of redirects; more would be a loop.
const HINTS_MAX: usize = 5;

/// Outcome of a request to join.
#[derive(Debug)]
pub(crate) enum JoinResult {
    /// This node is now a member.
    Yes {
        /// All members, as the leader knows them.
        listed: Vec<MemberRecord>,
        /// Ids of removed members.
        removed: BTreeSet<NodeId>,
        /// Whether the cluster holds writes back after a restore.
        is_held: bool,
    },
    /// An operator has to resolve a problem.
    Refused(JoinRejection, String),
    /// A later attempt may succeed.
    NotNow(String),
}

/// Asks one member after another until one is the leader or knows it.
pub(crate) async fn join(
    hello_client: &HelloClient,
    cluster: ClusterId,
    members: Vec<(Peer, String)>,
) -> JoinResult {
    let mut last = String::new();
    for (peer, at) in members {
        match ask(hello_client, cluster, peer.member.id, at).await {
            Ok(joined) => return joined,
            Err(why) => last = why,
        }
    }
    JoinResult::NotNow(format!(
        "no leader has accepted the join request yet; retrying. If this lasts, check that the \
         cluster has a leader. The last attempt: {last}"
    ))
}

/// Asks one member, and follows its redirects to the leader. Returns the reason if no node could
/// decide.
async fn ask(
    hello_client: &HelloClient,
    cluster: ClusterId,
    id: NodeId,
    at: String,
) -> Result<JoinResult, String> {
    let (mut id, mut at) = (id, at);
    for _ in 0..=HINTS_MAX {
        match hello_client.ask_join(id, &at).await?.result {
            Some(Reply::Joined(joined)) => {
                return read(cluster, joined).ok_or_else(|| format!("{at} sent an invalid reply"));
            }
            Some(Reply::NotLeader(hint)) if hint.leader_node_id != 0 => {
                (id, at) = (hint.leader_node_id, hint.leader_address);
            }
            Some(Reply::NotLeader(_)) => return Err(format!("{at} knows no leader")),
            Some(Reply::Refused(refused)) => return Ok(refusal(&refused)),
            None => return Err(format!("{at} sent an invalid reply")),
        }
    }
    Err("too many redirects while looking for the leader".into())
}

fn refusal(refused: &proto::JoinRefused) -> JoinResult {
    let detail = refused.detail.clone();
    match rejection(refused.reason()) {
        Some(reason) => JoinResult::Refused(reason, detail),
        None => JoinResult::NotNow(detail),
    }
}

fn read(cluster: ClusterId, joined: proto::Joined) -> Option<JoinResult> {
    if *joined.cluster_id != cluster {
        return None;
    }
    let membership = joined.membership?.membership?;
    let removed = membership.tombstones.into_iter().collect();
    let listed = membership.members.into_iter().map(MemberRecord::from).collect();
    Some(JoinResult::Yes { listed, removed, is_held: joined.is_held })
}
