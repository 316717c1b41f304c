//! Nodes without a cluster that were met recently.

use std::collections::BTreeMap;
use std::time::Duration;

use raft_core_wire::member::NodeId;
use tokio::time::Instant;

use crate::formation::peer::Peer;

/// Time after which a node that is not seen again is forgotten; a few rounds. Each hello renews it,
/// and the pause between rounds does not grow with the distance.
const REMEMBERED: Duration = Duration::from_secs(5);

/// Maximum number of nodes remembered: twice the size of the largest cluster, so more can only be a
/// flood.
const MET_MAX: usize = 64;

/// Nodes, each with the time it was last seen.
#[derive(Debug, Default)]
pub(crate) struct RecentPeers(BTreeMap<NodeId, (Peer, Instant)>);

impl RecentPeers {
    /// Records a node. Ignores a new node if the maximum is reached.
    pub(crate) fn record(&mut self, peer: Peer, now: Instant) {
        self.forget(now);
        if self.0.len() < MET_MAX || self.0.contains_key(&peer.member.id) {
            self.0.insert(peer.member.id, (peer, now));
        }
    }

    /// Returns all nodes seen recently.
    pub(crate) fn lately(&mut self, now: Instant) -> Vec<Peer> {
        self.forget(now);
        self.0.values().map(|(peer, _)| peer.clone()).collect()
    }

    fn forget(&mut self, now: Instant) {
        self.0.retain(|_, (_, at)| now.saturating_duration_since(*at) < REMEMBERED);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::formation::peer::tests;

    fn peer(id: NodeId) -> Peer {
        tests::peer(id, &format!("n{id}"))
    }

    #[test]
    fn who_is_not_heard_of_again_is_forgotten() {
        let (mut met, start) = (RecentPeers::default(), Instant::now());
        met.record(peer(1), start);
        met.record(peer(2), start + REMEMBERED / 2);
        assert_eq!(met.lately(start + REMEMBERED / 2), [peer(1), peer(2)]);
        assert_eq!(met.lately(start + REMEMBERED), [peer(2)]);
    }

    #[test]
    fn a_flood_displaces_nobody() {
        let (mut met, start) = (RecentPeers::default(), Instant::now());
        for id in 1..=1000 {
            met.record(peer(id), start);
        }
        let mut moved = peer(1);
        moved.member.address = "moved:1".into();
        met.record(moved, start);
        let lately = met.lately(start);
        assert_eq!(lately.len(), MET_MAX);
        assert_eq!(lately[0].member.address, "moved:1");
    }
}
