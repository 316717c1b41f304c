//! Durable record of the cluster that a node has promised to form, and of any cluster it has seen
//! before it belongs to one. Both are stored in the data directory.
//!
//! ```text
//! DATA/promise    cluster id, and each member: id, incarnation, version, name, addresses
//! DATA/seen       one line for each cluster seen; more than one only after a mistake
//! ```
//!
//! Both are text files like those of `identity.rs`.
//!
//! # Why a second cluster cannot form
//!
//! - A node gives at most one promise, which never expires, and gives none once it has seen a
//!   cluster. It also remembers the seen cluster durably and reports it in its
//!   answer to every hello. Two clusters would need two lists that have no node in common.
//! - A list contains exactly the expected number of nodes, all of them without a cluster. Members
//!   that lost their disks are too few as long as one member remembers the cluster. Together with
//!   spare nodes they may be enough.
//! - Evidence of a cluster always takes precedence. A node that finds a cluster without a leader,
//!   or learns of one from another node without a cluster, waits for it, even if no member of that
//!   cluster answers any more.
//!
//! One case remains: the expected number of nodes have no data, none of them has seen the cluster
//! or met a node that has, and no member that remembers it answers. These nodes cannot know of the
//! cluster and form another one. After a loss of disks, when there are spare nodes, start a node
//! that remembers the cluster first.

use std::collections::BTreeSet;
use std::io;
use std::sync::{Mutex, MutexGuard, PoisonError};

use raft_core_wire::member::{ClusterId, Member};
use thiserror::Error;

use crate::error::StartError;
use crate::formation::cluster_plan::InitialMembers;
use crate::formation::peer::Peer;
use crate::identity::cluster_line::{NO_CLUSTER, cluster_line, read_cluster};
use crate::identity::text_file::{DataFiles, TextFile};

/// Reason for not giving a promise.
#[derive(Debug, Error)]
pub(crate) enum PromiseRefused {
    /// The node has already promised another formation.
    #[error(
        "this node has promised to form cluster {0}, so it refuses to form another; if no cluster \
         forms, check that all initial members are running"
    )]
    Other(String),
    /// The node belongs to a cluster, or has seen one that it joins or waits for.
    #[error(
        "this node belongs to a cluster, or has seen one, so it refuses to form a new one; make \
         that cluster's members reachable, so that the caller can join it"
    )]
    Bound,
    /// The promise could not be stored durably.
    #[error(
        "failed to persist the promise to form a cluster: {0}; check the disk of the refusing node"
    )]
    Io(#[from] io::Error),
}

/// Promise of a node, and the clusters it has seen.
///
/// - A node gives at most one promise. It gives none if it is a member or has seen a cluster.
/// - Both records are durable before the node acts on them or reports them. Neither expires: only
///   an operator can release them.
#[derive(Debug)]
pub(crate) struct Promises {
    promise_file: TextFile,
    seen_file: TextFile,
    state: Mutex<State>,
}

#[derive(Debug)]
struct State {
    given: Option<InitialMembers>,
    seen: BTreeSet<ClusterId>,
    is_member: bool,
}

impl Promises {
    /// Reads the stored records. Fails if a file cannot be read or is damaged.
    pub(crate) fn open(files: &DataFiles, is_member: bool) -> Result<Promises, StartError> {
        let promise_file = files.file("promise");
        let given = match promise_file.read()? {
            Some(lines) => Some(parse(&lines).ok_or_else(|| promise_file.garbled())?),
            None => None,
        };
        let seen_file = files.file("seen");
        let seen = match seen_file.read()? {
            Some(lines) => parse_seen(&lines).ok_or_else(|| seen_file.garbled())?,
            None => BTreeSet::new(),
        };
        let state = Mutex::new(State { given, seen, is_member });
        Ok(Promises { promise_file, seen_file, state })
    }

    /// Returns the promised formation.
    pub(crate) fn given(&self) -> Option<InitialMembers> {
        self.state().given.clone()
    }

    /// Returns the clusters that were seen, other than the promised one.
    pub(crate) fn seen(&self) -> BTreeSet<ClusterId> {
        self.state().seen.clone()
    }

    /// Gives a promise and stores it durably. Returns `false` if the same promise was given before.
    /// Blocks.
    pub(crate) fn give(&self, formation: &InitialMembers) -> Result<bool, PromiseRefused> {
        let mut state = self.state();
        match &state.given {
            Some(given) if given == formation => return Ok(false),
            Some(given) => return Err(PromiseRefused::Other(given.cluster_id().to_string())),
            None if state.is_member || !state.seen.is_empty() => return Err(PromiseRefused::Bound),
            None => {}
        }
        self.promise_file.write(&lines(formation))?;
        state.given = Some(formation.clone());
        Ok(true)
    }

    /// Durably records that these clusters answer, unless one was recorded before. The promised
    /// cluster does not count. Once a cluster is recorded, no promise is given. Blocks.
    pub(crate) fn see(&self, mut clusters: BTreeSet<ClusterId>) -> io::Result<()> {
        let mut state = self.state();
        if let Some(given) = &state.given {
            clusters.remove(&given.cluster_id());
        }
        if clusters.is_empty() || !state.seen.is_empty() {
            return Ok(());
        }
        let lines: Vec<String> = clusters.iter().map(|cluster| cluster_line(*cluster)).collect();
        self.seen_file.write(&lines)?;
        state.seen = clusters;
        Ok(())
    }

    /// Fulfils the promise by calling `adopt`. If that succeeds, the promise can no longer be
    /// released. Returns `None` if this formation is not promised. Blocks.
    pub(crate) fn redeem(
        &self,
        formation: &InitialMembers,
        adopt: impl FnOnce() -> io::Result<()>,
    ) -> Option<io::Result<()>> {
        let mut state = self.state();
        if state.given.as_ref() != Some(formation) {
            return None;
        }
        let adopted = adopt();
        state.is_member |= adopted.is_ok();
        Some(adopted)
    }

    /// Durably deletes the promise and the clusters seen. Returns `false` if there is nothing to
    /// delete or the node is a member. Blocks.
    pub(crate) fn release(&self) -> io::Result<bool> {
        let mut state = self.state();
        if state.is_member || (state.given.is_none() && state.seen.is_empty()) {
            return Ok(false);
        }
        if state.given.is_some() {
            self.promise_file.remove()?;
            state.given = None;
        }
        if !state.seen.is_empty() {
            self.seen_file.remove()?;
            state.seen.clear();
        }
        Ok(true)
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

fn parse_seen(lines: &[String]) -> Option<BTreeSet<ClusterId>> {
    let cluster = |line: &String| read_cluster(line.strip_prefix("cluster ")?);
    let seen: Option<BTreeSet<ClusterId>> = lines.iter().map(cluster).collect();
    seen.filter(|seen| !seen.is_empty() && !seen.contains(&NO_CLUSTER))
}

fn lines(formation: &InitialMembers) -> Vec<String> {
    let mut lines = vec![format!("cluster {}", formation.cluster_id())];
    lines.extend(formation.members().iter().map(|peer| {
        format!(
            "member {} {} {} {} {} {}",
            peer.member.id,
            hex::encode(peer.incarnation),
            peer.readable_version,
            peer.member.name,
            peer.member.address,
            peer.member.service_address
        )
    }));
    lines
}

fn parse(lines: &[String]) -> Option<InitialMembers> {
    let (cluster, members) = lines.split_first()?;
    let members: Option<Vec<Peer>> = members.iter().map(|line| parse_member(line)).collect();
    let formation = InitialMembers::new(members?).ok()?;
    let cluster = hex::decode(cluster.strip_prefix("cluster ")?).ok()?;
    (*cluster == formation.cluster_id()).then_some(formation)
}

fn parse_member(line: &str) -> Option<Peer> {
    let fields: Vec<&str> = line.split(' ').collect();
    let ["member", id, incarnation, version, name, address, service] = fields[..] else {
        return None;
    };
    Some(Peer {
        member: Member {
            id: id.parse().ok()?,
            address: address.to_owned(),
            service_address: service.to_owned(),
            name: name.to_owned(),
        },
        incarnation: hex::decode(incarnation).ok()?.try_into().ok()?,
        readable_version: version.parse().ok()?,
    })
}

#[cfg(test)]
mod tests {
    use std::fs;
    use std::path::Path;
    use std::sync::Arc;

    use raft_core_base::disk::sim::{Crash, SimDisk};

    use super::*;
    use crate::formation::peer::tests;
    use raft_core_wire::member::NodeId;

    fn peer(id: NodeId, name: &str) -> Peer {
        let mut peer = tests::peer(id, name);
        if id == 1 {
            peer.member.service_address = "https://a:2".into();
        }
        peer
    }

    fn formation(ids: [NodeId; 2]) -> InitialMembers {
        InitialMembers::new(ids.map(|id| peer(id, &format!("n{id}"))).to_vec()).unwrap()
    }

    fn open(data_dir: &Path) -> Result<Promises, StartError> {
        Promises::open(&DataFiles::real(data_dir), false)
    }

    #[test]
    fn a_promise_outlives_the_process_and_excludes_every_other() {
        let keep = tempfile::tempdir().unwrap();
        let promises = open(keep.path()).unwrap();
        assert_eq!(promises.given(), None);
        assert!(promises.give(&formation([1, 2])).unwrap());
        assert!(!promises.give(&formation([1, 2])).unwrap());
        for promises in [promises, open(keep.path()).unwrap()] {
            assert_eq!(promises.given(), Some(formation([1, 2])));
            let refused = promises.give(&formation([1, 3]));
            assert!(matches!(refused, Err(PromiseRefused::Other(_))), "{refused:?}");
        }
    }

    #[test]
    fn who_has_seen_a_cluster_promises_nothing_also_after_a_restart_until_it_is_released() {
        let keep = tempfile::tempdir().unwrap();
        let promises = open(keep.path()).unwrap();
        promises.see(BTreeSet::new()).unwrap();
        promises.see(BTreeSet::from([[7; 16].into()])).unwrap();
        promises.see(BTreeSet::from([[8; 16].into()])).unwrap();
        for promises in [promises, open(keep.path()).unwrap()] {
            assert_eq!(promises.seen(), BTreeSet::from([[7; 16].into()]), "the one seen first");
            assert!(matches!(promises.give(&formation([1, 2])), Err(PromiseRefused::Bound)));
        }
        assert!(open(keep.path()).unwrap().release().unwrap());
        let promises = open(keep.path()).unwrap();
        assert!(promises.seen().is_empty());
        promises.give(&formation([1, 2])).unwrap();
        // The promised cluster does not count as seen.
        promises.see(BTreeSet::from([formation([1, 2]).cluster_id()])).unwrap();
        assert!(promises.seen().is_empty());
        let promises = Promises::open(&DataFiles::real(&keep.path().join("other")), true).unwrap();
        assert!(matches!(promises.give(&formation([1, 2])), Err(PromiseRefused::Bound)));
    }

    #[test]
    fn a_promise_is_released_for_good_but_not_once_it_came_true() {
        let keep = tempfile::tempdir().unwrap();
        let promises = open(keep.path()).unwrap();
        assert!(!promises.release().unwrap());
        promises.give(&formation([1, 2])).unwrap();
        assert!(promises.release().unwrap());
        let promises = open(keep.path()).unwrap();
        assert_eq!(promises.given(), None);
        assert!(promises.redeem(&formation([1, 3]), || Ok(())).is_none());
        promises.give(&formation([1, 3])).unwrap();
        let failed = promises.redeem(&formation([1, 3]), || Err(io::Error::other("disk")));
        assert!(failed.unwrap().is_err());
        promises.redeem(&formation([1, 3]), || Ok(())).unwrap().unwrap();
        assert!(!promises.release().unwrap());
        assert_eq!(promises.given(), Some(formation([1, 3])));
    }

    /// File of a node that promised to form a cluster with one other node.
    const PROMISE: &str = "cluster 7aea83ec713f9a624d8459c461f2bf2d\n\
        member 1 01010101010101010101010101010101 1 n1 n1:1 https://a:2\n\
        member 2 02020202020202020202020202020202 1 n2 n2:1 \n\
        crc32c ac19b486\n";

    #[test]
    fn a_change_of_the_file_breaks_every_promise_given_so_far() {
        let keep = tempfile::tempdir().unwrap();
        open(keep.path()).unwrap().give(&formation([1, 2])).unwrap();
        let path = keep.path().join("promise");
        assert_eq!(fs::read_to_string(&path).unwrap(), PROMISE);
        fs::write(&path, PROMISE).unwrap();
        let promises = open(keep.path()).unwrap();
        assert_eq!(promises.given(), Some(formation([1, 2])));
    }

    /// File of a node that saw one cluster.
    const SEEN: &str = "cluster 07070707070707070707070707070707\ncrc32c 5634c941\n";

    #[test]
    fn a_change_of_the_file_makes_nodes_forget_the_clusters_seen_so_far() {
        let keep = tempfile::tempdir().unwrap();
        let see = open(keep.path()).unwrap().see(BTreeSet::from([[7; 16].into()]));
        see.unwrap();
        let path = keep.path().join("seen");
        assert_eq!(fs::read_to_string(&path).unwrap(), SEEN);
        fs::write(&path, SEEN).unwrap();
        let promises = open(keep.path()).unwrap();
        assert_eq!(promises.seen(), BTreeSet::from([[7; 16].into()]));
    }

    #[test]
    fn damaged_files_are_refused_whatever_byte_differs() {
        let keep = tempfile::tempdir().unwrap();
        let promises = open(keep.path()).unwrap();
        promises.give(&formation([1, 2])).unwrap();
        promises.see(BTreeSet::from([[7; 16].into()])).unwrap();
        for name in ["promise", "seen"] {
            let path = keep.path().join(name);
            let whole = fs::read(&path).unwrap();
            for at in 0..whole.len() - 1 {
                let mut flipped = whole.clone();
                flipped[at] ^= 0x81;
                fs::write(&path, flipped).unwrap();
                let opened = open(keep.path());
                assert!(matches!(opened, Err(StartError::Damaged(_))), "{name}, byte {at}");
            }
            fs::write(&path, whole).unwrap();
        }
    }

    #[test]
    fn no_power_loss_takes_back_a_promise_or_a_cluster_that_was_seen() {
        let disk = SimDisk::new(1);
        let files = DataFiles::new(Arc::new(disk.clone()), Path::new("node"));
        let promises = Promises::open(&files, false).unwrap();
        promises.give(&formation([1, 2])).unwrap();
        promises.see(BTreeSet::from([[7; 16].into()])).unwrap();
        disk.crash(Crash::PowerNothing);
        let promises = Promises::open(&files, false).unwrap();
        assert_eq!(promises.given(), Some(formation([1, 2])));
        assert_eq!(promises.seen(), BTreeSet::from([[7; 16].into()]));
        assert!(promises.release().unwrap());
        disk.crash(Crash::PowerNothing);
        let promises = Promises::open(&files, false).unwrap();
        assert!(promises.given().is_none() && promises.seen().is_empty());
    }
}
