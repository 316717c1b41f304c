//! Join calls: announcements of members that have changed or that hear no leader, and requests of
//! nodes that want to become members.

use std::sync::atomic::Ordering;

use telegraph_proto::raft::join_refused::Reason;
use telegraph_proto::raft::join_reply::Result as Reply;
use telegraph_proto::raft::{JoinRefused, JoinReply, JoinRequest, Joined, NotLeader};
use tonic::Status;

use crate::error::CallerRejected;
use crate::server::Service;
use crate::telemetry::metrics::Rpc;
use crate::transport::socket::Remote;

impl Service {
    /// Answers a join call.
    ///
    /// Every member records the announcement of a listed one, not only the leader, because the
    /// others must reach the member to elect a leader. The leader corrects the membership a little
    /// later (`node/monitor/reconcile.rs`). The member repeats its announcement until its own log
    /// has the correction.
    pub(crate) async fn answer_join(
        &self,
        at: Remote,
        request: JoinRequest,
    ) -> Result<JoinReply, Status> {
        let caller = request.caller.as_ref();
        let admitted = match self.try_admit(Rpc::Join, at, caller).await {
            Ok(admitted) => admitted,
            Err(rejection) => return self.refuse_join(at, &request, &rejection),
        };
        let registry = &self.members.registry;
        if !admitted.is_member || registry.listed(admitted.id).is_none() {
            return self.add_node(admitted, request.member).await;
        }
        if let (Some(caller), Some(said)) = (caller, request.member) {
            registry.record(caller, said.into());
        }
        let identity = registry.identity();
        let result = if self.engine.leader() == Some(identity.node_id) {
            Reply::Joined(Joined {
                is_held: self.engine.guards().is_held.load(Ordering::Relaxed),
                cluster_id: identity.cluster_id.into(),
                membership: Some(self.engine.stored_membership()),
            })
        } else {
            Reply::NotLeader(self.leader_hint())
        };
        Ok(JoinReply { result: Some(result) })
    }

    /// Returns the leader that this node knows, with the address at which this node would call it.
    pub(crate) fn leader_hint(&self) -> NotLeader {
        let leader = self.engine.leader();
        let addresses = leader.map(|id| self.members.registry.addresses(id)).unwrap_or_default();
        NotLeader {
            leader_node_id: leader.unwrap_or_default(),
            leader_address: addresses.into_iter().next().unwrap_or_default(),
        }
    }

    /// Refuses a join call. A node that can never be a member receives the reason as a reply.
    fn refuse_join(
        &self,
        at: Remote,
        request: &JoinRequest,
        rejection: &CallerRejected,
    ) -> Result<JoinReply, Status> {
        let refusal = self.refuse(at, request.caller.as_ref(), rejection);
        let reason = match rejection {
            CallerRejected::Removed(_) => Reason::Removed,
            CallerRejected::Incarnation(_) => Reason::IdTaken,
            _ => return Err(refusal),
        };
        let detail = refusal.message().to_owned();
        let (registry, said) = (&self.members.registry, request.member.as_ref());
        let is_replaced = said.is_some_and(|it| registry.has_successor(it.node_id, &it.name));
        let refused = JoinRefused { reason: reason.into(), detail, is_replaced };
        Ok(JoinReply { result: Some(Reply::Refused(refused)) })
    }
}
