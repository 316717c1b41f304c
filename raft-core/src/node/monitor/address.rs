//! Announces this node to other members when the leader does not hear it or the membership lists it
//! wrongly: after a restart at another address, when it reads newer command versions, or when it
//! hears no leader and may have been removed.

use std::time::Duration;

use futures_util::future::join_all;
use raft_core_wire::member::NodeId;
use telegraph_proto::raft as proto;
use telegraph_proto::raft::join_refused::Reason;
use telegraph_proto::raft::join_reply::Result as Reply;
use tokio::sync::mpsc;
use tokio::time::sleep;

use crate::consensus::Engine;
use crate::membership::client::MemberClient;
use crate::node::shutdown::StopRequest;
use crate::telemetry::event::Event;
use crate::telemetry::events::Events;
use crate::telemetry::metrics::Rpc;

/// Pause before an announcement, and interval at which it is repeated: about the length of an
/// election.
const ANNOUNCE_INTERVAL: Duration = Duration::from_millis(500);

/// Sends the announcements of one node.
pub(crate) struct AddressAnnouncer {
    /// Consensus engine.
    pub(crate) engine: Engine,
    /// Client for calls to the other members.
    pub(crate) members: MemberClient,
    /// Receives the event when this node was removed.
    pub(crate) events: Events,
    /// Timeout of each call.
    pub(crate) timeout: Duration,
    /// Stops this node once it is known to be removed. Weak, because the node halts when all other
    /// senders are dropped.
    pub(crate) stop_requests: mpsc::WeakSender<StopRequest>,
}

impl AddressAnnouncer {
    /// Announces this node whenever it is necessary, until the node stops.
    pub(crate) async fn run(self) {
        let us = self.members.registry.identity().node_id;
        let (mut summary, mut registry) = (self.engine.summary(), self.members.registry.changed());
        loop {
            registry.mark_unchanged();
            if self.members.registry.is_removed(us) {
                return self.leave().await;
            }
            let leader = summary.borrow_and_update().leader;
            let audience = self.audience(us, leader);
            let outcomes = join_all(audience.iter().map(|id| self.say(*id))).await;
            if outcomes.contains(&AnnounceOutcome::WeAreRemoved) {
                return self.leave().await;
            }
            let changed = async {
                tokio::select! {
                    _ = registry.changed() => {}
                    _ = summary.wait_for(|summary| summary.leader != leader) => {}
                }
            };
            if audience.is_empty() {
                changed.await;
            }
            // A leader that is merely late is not bothered.
            sleep(ANNOUNCE_INTERVAL).await;
        }
    }

    /// Returns the members that must hear from this node: all while there is no leader, and the
    /// leader while the membership lists this node wrongly.
    fn audience(&self, us: NodeId, leader: Option<NodeId>) -> Vec<NodeId> {
        let registry = &self.members.registry;
        // A node without a cluster has nothing to announce.
        if self.engine.is_fresh() && registry.listed(us).is_none() {
            return Vec::new();
        }

        let has_news =
            |leader| registry.is_listed_wrongly(us) || registry.awaits_level_from(leader);
        match leader {
            None => registry.others(),
            Some(leader) if leader != us && has_news(leader) => vec![leader],
            Some(_) => Vec::new(),
        }
    }

    async fn say(&self, to: NodeId) -> AnnounceOutcome {
        let MemberClient { registry, channels, refusals, .. } = &self.members;
        let call = self.members.call(to, Rpc::Join, self.timeout, |mut service, caller| {
            let (caller, member) = (Some(caller), Some(registry.own().into()));
            async move { service.join(proto::JoinRequest { caller, member }).await }
        });
        match call.await.map(|reply| reply.result) {
            Ok(Some(Reply::Refused(refused))) => {
                refusals.record(to, &refused.detail);
                registry.hear_of_removal(&refused);
                if refused.reason() == Reason::Removed {
                    return AnnounceOutcome::WeAreRemoved;
                }
            }
            Ok(Some(Reply::NotLeader(elsewhere))) => {
                refusals.clear(to);
                registry.add_hint(elsewhere.leader_node_id, &elsewhere.leader_address);
            }
            Ok(_) => refusals.clear(to),
            // No answer, or one from something else: the member may have moved.
            Err(_) => channels.try_next_address(to),
        }
        AnnounceOutcome::Whatever
    }

    /// Stops the node, because the other members will refuse it from now on.
    async fn leave(&self) {
        self.events.emit(Event::Removed);
        if let Some(stop_requests) = self.stop_requests.upgrade() {
            let _ = stop_requests.send(StopRequest::Leave).await;
        }
    }
}

/// Outcome of an announcement.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum AnnounceOutcome {
    /// The member answered that this node was removed.
    WeAreRemoved,
    /// Any other outcome. The announcement is repeated as long as it is needed.
    Whatever,
}
