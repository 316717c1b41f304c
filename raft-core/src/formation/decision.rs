//! Decides the next step of a node without a cluster, from the answers of one round.
//!
//! The decision is pure, without clock or network. Safety depends on the order of the checks: a
//! promise first, then any cluster that is or was seen, and only then one that could be formed.

#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};

use raft_core_wire::member::ClusterId;

use crate::formation::cluster_plan::InitialMembers;
use crate::formation::peer::Peer;
use crate::types::waiting::{BlockReason, WaitReason};

/// State of this node.
#[derive(Clone, Debug)]
pub(crate) struct LocalNode {
    /// Description of this node for the member list.
    pub(crate) peer: Peer,
    /// Number of nodes it expects.
    pub(crate) expect: u32,
    /// Formation that it has promised.
    pub(crate) promise: Option<InitialMembers>,
    /// Other clusters that it has seen, now or earlier.
    pub(crate) seen: BTreeSet<ClusterId>,
}

/// Answer of another node to a hello in this round.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct HelloResult {
    /// Identity of the node.
    pub(crate) peer: Peer,
    /// Address at which it answered.
    pub(crate) at: String,
    /// Whether it runs from a copy of this node's data directory.
    pub(crate) is_copy: bool,
    /// Number of nodes it expects.
    pub(crate) expect: u32,
    /// Relation of the node to a cluster.
    pub(crate) state: PeerState,
}

/// Relation of a node to a cluster.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum PeerState {
    /// The node does not belong to a cluster.
    Fresh {
        /// Cluster that it has promised to form.
        promised: Option<ClusterId>,
        /// Cluster that it has seen and is waiting for.
        seen: Option<ClusterId>,
        /// Nodes that it has met recently, including itself.
        recent_peers: Vec<Peer>,
    },
    /// The node belongs to a cluster.
    Member {
        /// Id of the cluster.
        cluster: ClusterId,
        /// Whether it knows a leader.
        led: bool,
    },
}

/// Next step of a node without a cluster.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Decision {
    /// Wait, and look again in the next round.
    Wait(WaitReason),
    /// Wait until an operator has resolved a problem, and look again in the next round.
    Refuse(BlockReason),
    /// Promise this formation, then ask some of its members to promise it as well.
    Ask {
        /// Formation to promise.
        formation: InitialMembers,
        /// Members to ask, with the address at which each answered.
        whom: Vec<(Peer, String)>,
    },
    /// Form the cluster: all members have promised.
    Form(InitialMembers),
    /// Ask to join this cluster at any of these addresses.
    Join {
        /// Id of the cluster.
        cluster: ClusterId,
        /// Addresses at which its members answered.
        at: Vec<String>,
    },
}

/// Decides the next step from the state of this node and the answers of one round.
pub(crate) fn decide(own: &LocalNode, heard: &[HelloResult]) -> Decision {
    let is_clone = |h: &HelloResult| {
        h.is_copy || h.peer.member.id == own.peer.member.id && !h.peer.is(&own.peer)
    };
    if let Some(clone) = heard.iter().find(|h| is_clone(h)) {
        return Decision::Refuse(BlockReason::Clone(clone.peer.member.clone()));
    }
    let clusters = clusters_of(heard);
    match &own.promise {
        Some(promise) => keep(own, promise, &clusters, heard),
        None if clusters.len() > 1 => {
            Decision::Refuse(BlockReason::TwoClusters(clusters.into_iter().collect()))
        }
        None => match (clusters.first(), own.seen.first()) {
            (Some(cluster), Some(seen)) if !own.seen.contains(cluster) => {
                Decision::Refuse(BlockReason::Other { cluster: *cluster, seen: *seen })
            }
            (Some(cluster), _) => join(*cluster, heard),
            (None, Some(seen)) => Decision::Wait(WaitReason::Return(*seen)),
            (None, None) => gather(own, heard),
        },
    }
}

/// Returns the clusters whose members have answered.
pub(crate) fn clusters_of(heard: &[HelloResult]) -> BTreeSet<ClusterId> {
    heard.iter().filter_map(cluster_of).collect()
}

/// Returns the formation of the first `expect` nodes by name, or `None` if there are fewer.
pub(crate) fn formation_of(mut peers: Vec<Peer>, expect: u32) -> Option<InitialMembers> {
    let expect = usize::try_from(expect).ok()?;
    sort_by_name(&mut peers);
    if peers.len() < expect {
        return None;
    }
    peers.truncate(expect);
    InitialMembers::new(peers).ok()
}

/// Sorts nodes by name, and removes duplicates.
fn sort_by_name(peers: &mut Vec<Peer>) {
    peers.sort_by(|one, other| {
        let key = |peer: &Peer| (peer.member.id, peer.incarnation);
        one.member.name.cmp(&other.member.name).then_with(|| key(one).cmp(&key(other)))
    });
    peers.dedup_by_key(|peer| peer.member.id);
}

fn cluster_of(heard: &HelloResult) -> Option<ClusterId> {
    match heard.state {
        PeerState::Member { cluster, .. } => Some(cluster),
        PeerState::Fresh { .. } => None,
    }
}

fn join(cluster: ClusterId, heard: &[HelloResult]) -> Decision {
    let led = |h: &HelloResult| matches!(h.state, PeerState::Member { led: true, .. });
    if !heard.iter().any(led) {
        return Decision::Wait(WaitReason::Leader(cluster));
    }
    let members = heard.iter().filter(|h| cluster_of(h).is_some());
    Decision::Join { cluster, at: members.map(|h| h.at.clone()).collect() }
}

/// Decides the next step of a node that has given a promise.
fn keep(
    own: &LocalNode,
    promise: &InitialMembers,
    clusters: &BTreeSet<ClusterId>,
    heard: &[HelloResult],
) -> Decision {
    let promised = promise.cluster_id();
    if clusters.contains(&promised) {
        // Another member formed it, so all members have promised, and the first entry is the same.
        return Decision::Form(promise.clone());
    }
    // A member of the formation that has seen another cluster will never promise.
    let sighted = sightings(heard.iter().filter(|h| promise.has(&h.peer)));
    let others = clusters.iter().chain(&own.seen).chain(sighted.keys());
    if let Some(cluster) = others.copied().find(|cluster| *cluster != promised) {
        return Decision::Refuse(BlockReason::Foreign { cluster, promised });
    }
    let initiator = promise.initiator();
    let (mut whom, mut away, mut lost) = (Vec::new(), Vec::new(), Vec::new());
    for peer in promise.members() {
        if peer.is(&own.peer) {
            continue;
        }
        let answer = heard.iter().find(|h| h.peer.is(peer));
        match answer.map(|h| (&h.state, &h.at)) {
            Some((PeerState::Fresh { promised: Some(theirs), .. }, _)) if *theirs == promised => {}
            // The initiator promised before it asked any other node, so before this node promised.
            None if peer.is(initiator) => {}
            Some((PeerState::Fresh { promised: None, .. }, at)) => {
                whom.push((peer.clone(), at.clone()));
            }
            Some(_) => lost.push(peer.member.name.clone()),
            None if heard.iter().any(|h| h.peer.member.name == peer.member.name) => {
                lost.push(peer.member.name.clone());
            }
            None => away.push(peer.member.name.clone()),
        }
    }
    if !lost.is_empty() {
        return Decision::Refuse(BlockReason::Lost(lost));
    }
    if !whom.is_empty() {
        return Decision::Ask { formation: promise.clone(), whom };
    }
    match away.is_empty() {
        true => Decision::Form(promise.clone()),
        false => Decision::Wait(WaitReason::Promises(away)),
    }
}

/// Decides the next step if only nodes without a cluster answer.
fn gather(own: &LocalNode, heard: &[HelloResult]) -> Decision {
    let mut peers: Vec<Peer> = heard.iter().map(|h| h.peer.clone()).collect();
    peers.push(own.peer.clone());
    sort_by_name(&mut peers);
    if let Some((cluster, by)) = sightings(heard).pop_first() {
        return Decision::Wait(WaitReason::Sighted { cluster, by });
    }
    let namesakes = peers.windows(2).find(|pair| pair[0].member.name == pair[1].member.name);
    if let Some([first, _]) = namesakes {
        return Decision::Refuse(BlockReason::Namesakes(first.member.name.clone()));
    }
    if let Some(other) = heard.iter().find(|h| h.expect != own.expect) {
        let (who, theirs, ours) = (other.peer.member.name.clone(), other.expect, own.expect);
        return Decision::Refuse(BlockReason::Expect { who, theirs, ours });
    }
    let has_promised =
        |h: &&HelloResult| matches!(h.state, PeerState::Fresh { promised: Some(_), .. });
    let promised: Vec<String> =
        heard.iter().filter(has_promised).map(|h| h.peer.member.name.clone()).collect();
    if !promised.is_empty() {
        // If this node is in their list, one of them will ask it.
        return Decision::Wait(WaitReason::Others(promised));
    }
    let seen = peers.iter().map(|peer| peer.member.name.clone()).collect();
    let Some(formation) = formation_of(peers, own.expect) else {
        return Decision::Wait(WaitReason::More { seen, expect: own.expect });
    };
    if !formation.has(&own.peer) {
        return Decision::Wait(WaitReason::Others(formation.names()));
    }
    let members: Vec<&HelloResult> = heard.iter().filter(|h| formation.has(&h.peer)).collect();
    let disagree = members.iter().filter(|h| !finds(h, &formation));
    let disagree: Vec<String> = disagree.map(|h| h.peer.member.name.clone()).collect();
    if !disagree.is_empty() {
        return Decision::Wait(WaitReason::Agreement(disagree));
    }
    let initiator = formation.initiator();
    if !initiator.is(&own.peer) {
        return Decision::Wait(WaitReason::Initiator(initiator.member.name.clone()));
    }
    let whom = members.iter().map(|h| (h.peer.clone(), h.at.clone())).collect();
    Decision::Ask { formation, whom }
}

/// Returns the clusters that nodes without a cluster have seen, each with the names of those nodes.
fn sightings<'a>(
    heard: impl IntoIterator<Item = &'a HelloResult>,
) -> BTreeMap<ClusterId, Vec<String>> {
    let mut sightings: BTreeMap<ClusterId, Vec<String>> = BTreeMap::new();
    for h in heard {
        if let PeerState::Fresh { seen: Some(seen), .. } = h.state {
            sightings.entry(seen).or_default().push(h.peer.member.name.clone());
        }
    }
    sightings
}

/// Returns whether another node would form the same cluster from the nodes it has met.
fn finds(heard: &HelloResult, formation: &InitialMembers) -> bool {
    let PeerState::Fresh { recent_peers, .. } = &heard.state else { return false };
    let theirs = formation_of(recent_peers.clone(), heard.expect);
    theirs.is_some_and(|theirs| theirs.ids() == formation.ids())
}
