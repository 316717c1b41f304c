//! Calls that a node makes to others before it belongs to a cluster: hello, requests for a promise,
//! and requests to join.
//!
//! TLS only proves that the other node holds a certificate of the cluster. The node's identity is
//! what it claims.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use bytes::Bytes;
use futures_util::stream::{self, StreamExt as _};
use raft_core_wire::member::{ClusterId, NodeId};
use telegraph_proto::raft as proto;
use tonic::transport::Channel;

use crate::formation::cluster_plan::InitialMembers;
use crate::formation::decision::{HelloResult, PeerState};
use crate::formation::peer::Peer;
use crate::formation::state::FormationState;
use crate::formation::veto;
use crate::membership::client::{MemberClient, RaftClient, raft_client};
use crate::membership::registry::PROTOCOL_VERSION;
use crate::telemetry::metrics::Rpc;
use crate::types::membership::MemberRecord;

/// Maximum number of concurrent hellos; enough for a whole cluster.
const HELLOS_AT_ONCE: usize = 32;

/// Timeout for joining, which includes a membership change on the leader.
const JOIN_TIMEOUT: Duration = Duration::from_secs(6);

/// Maximum number of met nodes read from one answer.
const MET_READ_MAX: usize = 64;

/// Answer to a hello.
#[derive(Debug)]
pub(crate) struct HelloAnswer {
    /// Parsed answer.
    pub(crate) heard: HelloResult,
    /// Original message.
    pub(crate) reply: proto::HelloReply,
}

impl HelloAnswer {
    /// Returns the node's veto against a new cluster.
    pub(crate) fn veto(&self) -> Option<String> {
        veto::in_reply(self.heard.peer.member.id, &self.reply)
    }
}

/// Client for calls to nodes that may not be members; cheap to clone. Unlike [`MemberClient`], it
/// knows them by their addresses only, and records no refusals: the reason is part of the answer.
#[derive(Clone, Debug)]
pub(crate) struct HelloClient {
    formation_state: Arc<FormationState>,
    members: MemberClient,
    /// Timeout for an answer.
    timeout: Duration,
    /// Connections kept between rounds, by address.
    kept: Arc<Mutex<BTreeMap<String, Channel>>>,
    /// Reasons why addresses did not answer, which are logged when they change.
    unanswered: Arc<Mutex<BTreeMap<String, String>>>,
}

impl HelloClient {
    /// Creates a client that uses the same kind of connection as calls to members.
    pub(crate) fn new(
        formation_state: Arc<FormationState>,
        members: MemberClient,
        timeout: Duration,
    ) -> HelloClient {
        HelloClient {
            formation_state,
            members,
            timeout,
            kept: Arc::default(),
            unanswered: Arc::default(),
        }
    }

    /// Sends a hello to all these addresses at once. Omits addresses that do not answer in time,
    /// answer with an invalid message or belong to this node. A node that answers at two addresses
    /// is returned once.
    pub(crate) async fn send_hellos(&self, addresses: Vec<String>) -> Vec<HelloAnswer> {
        self.keep_only(&addresses);
        self.send_hellos_to(addresses).await
    }

    /// Sends a hello to more addresses in the same round.
    pub(crate) async fn send_hellos_to(&self, addresses: Vec<String>) -> Vec<HelloAnswer> {
        let hellos = addresses.into_iter().map(|address| self.send_hello(address));
        let answers = stream::iter(hellos).buffer_unordered(HELLOS_AT_ONCE);
        let answers: Vec<HelloAnswer> =
            answers.filter_map(|answer| async { answer }).collect().await;
        let mut once = BTreeMap::new();
        for answer in answers {
            let peer = &answer.heard.peer;
            once.entry((peer.member.id, peer.incarnation)).or_insert(answer);
        }
        once.into_values().collect()
    }

    /// Asks a node to promise a formation. Returns the reason if it does not.
    pub(crate) async fn ask_promise(
        &self,
        formation: &InitialMembers,
        peer: &Peer,
        at: &str,
    ) -> Result<(), String> {
        let request = proto::PromiseRequest {
            caller: Some(self.caller(peer.member.id)),
            cluster_id: formation.cluster_id().into(),
            members: formation.members().iter().map(Peer::wire).collect(),
        };
        let mut client = self.client(at);
        let answer = self.members.within(Rpc::Promise, self.timeout, client.promise(request)).await;
        match answer {
            Ok(reply) if reply.promised => Ok(()),
            Ok(reply) => Err(reply.detail),
            Err(refusal) => Err(refusal.message().to_owned()),
        }
    }

    /// Asks a member to admit this node to its cluster. If this node already belongs to the
    /// cluster, the call reports its current address instead. Returns the reason if there is no
    /// answer.
    pub(crate) async fn ask_join(&self, id: NodeId, at: &str) -> Result<proto::JoinReply, String> {
        let caller = Some(match self.members.registry.belongs() {
            true => self.members.registry.caller_to(id),
            false => self.caller(id),
        });
        let level = self.members.registry.own().level.0;
        let member = Some(proto::Member { level, ..self.formation_state.own.wire() });
        let request = proto::JoinRequest { caller, member };
        let mut client = self.client(at);
        let timeout = self.members.channels.scaled(JOIN_TIMEOUT);
        let answer = self.members.within(Rpc::Join, timeout, client.join(request)).await;
        answer.map_err(|refusal| format!("{at}: {}", refusal.message()))
    }

    /// Sends a hello to one address.
    pub(crate) async fn send_hello(&self, at: String) -> Option<HelloAnswer> {
        let own = self.formation_state.own.wire();
        // A member calls as a guest, because it does not know yet which node it has reached. So
        // does a node that never votes, which others must not count for a new cluster.
        let is_guest = self.members.registry.belongs() || self.members.never_votes;
        let caller = match is_guest {
            true => proto::Caller { protocol_version: PROTOCOL_VERSION, ..Default::default() },
            false => self.caller(0),
        };
        let request = proto::HelloRequest {
            caller: Some(caller),
            member: (!is_guest).then_some(own),
            ..proto::HelloRequest::default()
        };
        let mut client = self.client(&at);
        let answer = self.members.within(Rpc::Hello, self.timeout, client.hello(request)).await;
        let reply = match answer {
            Ok(reply) => reply,
            Err(refusal) => {
                let lookup = raft_core_net::lookup_problem(&at);
                self.report(&at, lookup.as_deref().unwrap_or(refusal.message()));
                return None;
            }
        };
        self.lock_unanswered().remove(&at);
        let mut heard = read(&reply, at)?;
        if heard.peer.is(&self.formation_state.own) {
            let start = |caller: &proto::Caller| caller.start_nonce.clone();
            heard.is_copy = reply.caller.as_ref().map(start) != Some(start(&self.caller(0)));
            // Otherwise this node has reached itself.
            return heard.is_copy.then_some(HelloAnswer { heard, reply });
        }
        Some(HelloAnswer { heard, reply })
    }

    fn caller(&self, to: NodeId) -> proto::Caller {
        proto::Caller {
            cluster_id: Bytes::new(),
            to_incarnation: Bytes::new(),
            ..self.members.registry.caller_to(to)
        }
    }

    fn client(&self, at: &str) -> RaftClient {
        let mut kept = self.kept.lock().unwrap_or_else(PoisonError::into_inner);
        let channel = kept.entry(at.to_owned()).or_insert_with(|| self.members.channels.dial(at));
        raft_client(channel.clone())
    }

    /// Logs why an address does not answer, unless that was the reason last time.
    fn report(&self, at: &str, why: &str) {
        let before = self.lock_unanswered().insert(at.to_owned(), why.to_owned());
        if before.as_deref() != Some(why) {
            tracing::info!(
                at,
                why,
                "no answer from a discovered address; if a node should run there, check it and \
                 the network"
            );
        }
    }

    /// Returns the addresses that did not answer their last hello.
    pub(crate) fn silent(&self) -> Vec<String> {
        self.lock_unanswered().keys().cloned().collect()
    }

    fn lock_unanswered(&self) -> MutexGuard<'_, BTreeMap<String, String>> {
        self.unanswered.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn keep_only(&self, addresses: &[String]) {
        self.lock_unanswered().retain(|address, _| addresses.contains(address));
        let mut kept = self.kept.lock().unwrap_or_else(PoisonError::into_inner);
        kept.retain(|address, _| addresses.contains(address));
    }
}

/// Returns the addresses of the nodes that the answering one has met.
pub(crate) fn peers_of(answer: &HelloAnswer) -> Vec<String> {
    match &answer.heard.state {
        PeerState::Fresh { recent_peers, .. } => {
            recent_peers.iter().map(|peer| peer.member.address.clone()).collect()
        }
        PeerState::Member { .. } => Vec::new(),
    }
}

/// Parses an answer; returns `None` if it is invalid.
pub(crate) fn read(reply: &proto::HelloReply, at: String) -> Option<HelloResult> {
    let caller = reply.caller.as_ref()?;
    let said = reply.member.clone().unwrap_or_default();
    let who = proto::Member {
        node_id: caller.from_node_id,
        incarnation: caller.from_incarnation.clone(),
        ..said
    };
    let expect = reply.bootstrap_expect;
    if caller.cluster_id.is_empty() {
        let peer = Peer::read(who).ok()?;
        let cluster = |id: &Bytes| match id.len() {
            0 => Some(None),
            _ => id.as_ref().try_into().ok().map(Some),
        };
        let promised = cluster(&reply.promised_cluster_id)?;
        let seen = cluster(&reply.seen_cluster_id)?;
        let recent_peers =
            reply.met.iter().take(MET_READ_MAX).filter_map(|met| Peer::read(met.clone()).ok());
        let state = PeerState::Fresh { promised, seen, recent_peers: recent_peers.collect() };
        return Some(HelloResult { peer, at, is_copy: false, expect, state });
    }
    let cluster: ClusterId = caller.cluster_id.as_ref().try_into().ok()?;
    let state = PeerState::Member { cluster, led: reply.leader_node_id != 0 };
    // A member of a static list has no name and does not need one.
    let MemberRecord { member, incarnation, readable_version, .. } = who.into();
    let peer = Peer { member, incarnation: incarnation?, readable_version };
    Some(HelloResult { peer, at, is_copy: false, expect, state })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn reply() -> proto::HelloReply {
        let member = proto::Member {
            name: "a".into(),
            address: "a:1".into(),
            node_id: 77,
            ..proto::Member::default()
        };
        let caller = proto::Caller {
            from_node_id: 1,
            from_incarnation: vec![1; 16].into(),
            ..proto::Caller::default()
        };
        proto::HelloReply {
            caller: Some(caller),
            member: Some(member),
            bootstrap_expect: 3,
            ..proto::HelloReply::default()
        }
    }

    #[test]
    fn an_answer_without_a_cluster_comes_from_a_fresh_node() {
        let heard = read(&reply(), "a:1".into()).unwrap();
        assert_eq!((heard.peer.member.id, heard.expect), (1, 3));
        assert_eq!(
            heard.state,
            PeerState::Fresh { promised: None, seen: None, recent_peers: Vec::new() }
        );
        let mut promised = reply();
        promised.promised_cluster_id = vec![5; 16].into();
        let state = read(&promised, "a:1".into()).unwrap().state;
        let recent_peers = Vec::new();
        assert_eq!(
            state,
            PeerState::Fresh { promised: Some([5; 16].into()), seen: None, recent_peers }
        );
        let mut waiting = reply();
        waiting.seen_cluster_id = vec![6; 16].into();
        let state = read(&waiting, "a:1".into()).unwrap().state;
        let recent_peers = Vec::new();
        assert_eq!(
            state,
            PeerState::Fresh { promised: None, seen: Some([6; 16].into()), recent_peers }
        );
    }

    #[test]
    fn an_answer_with_a_cluster_comes_from_a_member() {
        let mut member = reply();
        member.caller.as_mut().unwrap().cluster_id = vec![5; 16].into();
        member.leader_node_id = 3;
        member.member = None;
        let state = read(&member, "a:1".into()).unwrap().state;
        assert_eq!(state, PeerState::Member { cluster: [5; 16].into(), led: true });
    }

    #[test]
    fn unsound_answers_are_no_answers() {
        let spoils: [fn(&mut proto::HelloReply); 7] = [
            |r| r.caller = None,
            |r| r.member = None,
            |r| r.promised_cluster_id = vec![5; 15].into(),
            |r| r.seen_cluster_id = vec![5; 17].into(),
            |r| r.caller.as_mut().unwrap().cluster_id = vec![5; 15].into(),
            |r| r.caller.as_mut().unwrap().from_node_id = 0,
            |r| r.caller.as_mut().unwrap().from_incarnation = Bytes::new(),
        ];
        for (number, spoil) in spoils.into_iter().enumerate() {
            let mut reply = reply();
            spoil(&mut reply);
            assert!(read(&reply, "a:1".into()).is_none(), "{number}");
        }
    }
}
