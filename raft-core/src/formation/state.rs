//! State of a node that finds its cluster by itself, shared by the task that calls other nodes and
//! the service that answers them.

use std::sync::{Arc, Mutex, PoisonError};

use telegraph_proto::raft as proto;
use tokio::time::Instant;

use crate::config::MEMBERS_MAX;
use crate::formation::cluster_plan::InitialMembers;
use crate::formation::peer::Peer;
use crate::formation::promise::{PromiseRefused, Promises};
use crate::formation::recent_peers::RecentPeers;
use crate::runtime::random::RandomSource;
use crate::types::assembly::Assembly;
use crate::types::name::InvalidPeer;

/// State of a node while it looks for its cluster, and afterwards.
#[derive(Debug)]
pub(crate) struct FormationState {
    /// Settings for finding the cluster.
    pub(crate) settings: Assembly,
    /// Description of this node for the member list.
    pub(crate) own: Peer,
    /// Promise of this node, and the clusters it has seen.
    pub(crate) promises: Promises,
    /// Random source for the length of pauses.
    pub(crate) random: Arc<dyn RandomSource>,
    recent_peers: Mutex<RecentPeers>,
}

impl FormationState {
    /// Creates the state, without any known nodes.
    pub(crate) fn new(
        settings: Assembly,
        own: Peer,
        promises: Promises,
        random: Arc<dyn RandomSource>,
    ) -> FormationState {
        FormationState { settings, own, promises, random, recent_peers: Mutex::default() }
    }

    /// Records a node without a cluster.
    pub(crate) fn record(&self, peer: Peer) {
        if peer.member.id != self.own.member.id {
            self.recent_peers
                .lock()
                .unwrap_or_else(PoisonError::into_inner)
                .record(peer, Instant::now());
        }
    }

    /// Returns the nodes without a cluster that were met recently, except this one.
    pub(crate) fn recent_peers(&self) -> Vec<Peer> {
        self.recent_peers.lock().unwrap_or_else(PoisonError::into_inner).lately(Instant::now())
    }

    /// Adds to a hello reply: the nodes met recently, the promised cluster, and the cluster seen.
    pub(crate) fn answer(&self, reply: &mut proto::HelloReply) {
        let recent_peers = self.recent_peers().into_iter().chain([self.own.clone()]);
        reply.met = recent_peers.map(|peer| peer.wire()).collect();
        let promised = self.promises.given().map(|given| given.cluster_id().into());
        reply.promised_cluster_id = promised.unwrap_or_default();
        let seen = self.promises.seen().pop_first().map(Into::into);
        reply.seen_cluster_id = seen.unwrap_or_default();
    }

    /// Gives the promise that `from` asks for, or returns the reason for refusing it. The flag is
    /// `true` if the promise is new. Blocks.
    pub(crate) fn promise(
        &self,
        from: &Peer,
        request: proto::PromiseRequest,
    ) -> Result<(InitialMembers, bool), String> {
        let formation = read_formation(&request).map_err(|why| why.to_string())?;
        if !formation.has(from) {
            return Err("the caller is not in the member list that it proposes".into());
        }
        self.give(formation)
    }

    /// Promises a formation that includes this node and has the expected size. Blocks.
    pub(crate) fn give(&self, formation: InitialMembers) -> Result<(InitialMembers, bool), String> {
        if !formation.has(&self.own) {
            return Err("the peer is not in the proposed member list".into());
        }
        let size = formation.members().len();
        let expect = self.settings.bootstrap_expect;
        if u32::try_from(size) != Ok(expect) {
            return Err(format!(
                "the peer expects {expect} nodes, but the proposed member list has {size}"
            ));
        }
        match self.promises.give(&formation) {
            Ok(new) => Ok((formation, new)),
            Err(why) => {
                if let PromiseRefused::Io(error) = &why {
                    tracing::error!(
                        %error,
                        "failed to persist the promise to form a cluster; check the disk"
                    );
                }
                Err(why.to_string())
            }
        }
    }
}

/// Parses the list to promise. The cluster id must match its hash.
fn read_formation(request: &proto::PromiseRequest) -> Result<InitialMembers, InvalidPeer> {
    if request.members.len() > MEMBERS_MAX {
        return Err(InvalidPeer("a new cluster must have 1 to 31 nodes"));
    }
    let members: Result<Vec<Peer>, InvalidPeer> =
        request.members.iter().cloned().map(Peer::read).collect();
    let formation = InitialMembers::new(members?)?;
    match *request.cluster_id == formation.cluster_id() {
        true => Ok(formation),
        false => Err(InvalidPeer("the cluster id does not match the member list")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::formation::peer::tests;
    use crate::identity::text_file::DataFiles;
    use crate::runtime::random::SystemRandom;
    use raft_core_wire::member::NodeId;

    fn peer(id: NodeId) -> Peer {
        tests::peer(id, &format!("n{id}"))
    }

    fn request(ids: &[NodeId]) -> proto::PromiseRequest {
        let formation = InitialMembers::new(ids.iter().map(|id| peer(*id)).collect()).unwrap();
        proto::PromiseRequest {
            caller: None,
            cluster_id: formation.cluster_id().into(),
            members: formation.members().iter().map(Peer::wire).collect(),
        }
    }

    fn formation_state(keep: &tempfile::TempDir) -> FormationState {
        let settings = Assembly { bootstrap_expect: 3, ..Assembly::default() };
        let promises = Promises::open(&DataFiles::real(keep.path()), false).unwrap();
        FormationState::new(settings, peer(1), promises, Arc::new(SystemRandom))
    }

    #[test]
    fn a_sound_list_of_the_expected_size_is_promised_once_and_no_other() {
        let keep = tempfile::tempdir().unwrap();
        let formation_state = formation_state(&keep);
        let (_, new) = formation_state.promise(&peer(2), request(&[1, 2, 3])).unwrap();
        assert!(new);
        let (_, new) = formation_state.promise(&peer(3), request(&[1, 2, 3])).unwrap();
        assert!(!new);
        formation_state.promise(&peer(2), request(&[1, 2, 4])).unwrap_err();
        let mut reply = proto::HelloReply::default();
        formation_state.answer(&mut reply);
        assert_eq!(reply.promised_cluster_id, request(&[1, 2, 3]).cluster_id);
        assert_eq!(reply.met, [peer(1).wire()]);
    }

    #[test]
    fn lists_that_are_not_ours_to_promise_are_refused() {
        let keep = tempfile::tempdir().unwrap();
        let formation_state = formation_state(&keep);
        let mut foreign_id = request(&[1, 2, 3]);
        foreign_id.cluster_id = vec![9; 16].into();
        let mut twice = request(&[1, 2, 3]);
        twice.members[2] = twice.members[1].clone();
        let mut moved = request(&[1, 2, 3]);
        moved.members[2].address = "elsewhere:1".into();
        let mut wiped = request(&[1, 2, 3]);
        wiped.members[0].incarnation = vec![9; 16].into();
        let mut flood = request(&[1, 2, 3]);
        flood.members = vec![peer(2).wire(); 100_000];
        let wrong = [
            proto::PromiseRequest::default(),
            request(&[1, 2]),
            request(&[1, 2, 3, 4]),
            request(&[2, 3, 4]),
            request(&[1, 3, 4]),
            foreign_id,
            twice,
            moved,
            wiped,
            flood,
        ];
        for (number, request) in wrong.into_iter().enumerate() {
            assert!(formation_state.promise(&peer(2), request).is_err(), "{number}");
        }
        assert_eq!(formation_state.promises.given(), None);
    }
}
