//! Invariants of consensus, checked throughout a run (Raft dissertation, figure 3.2).

use std::collections::BTreeMap;
use std::time::Duration;

use raft_core::membership::{ClusterId, NodeId, Role};
use raft_core::{Node, Position, Status};
use tokio::time::sleep;

use crate::quorum::is_on_quorum;
use crate::world::World;

/// Interval between two checks.
const INTERVAL: Duration = Duration::from_millis(20);

/// Reports of the nodes so far.
pub(crate) struct Observer {
    world: World,
    leaders: BTreeMap<(ClusterId, u64), NodeId>,
    /// Terms of the committed entries, by index.
    committed: BTreeMap<u64, u64>,
    /// Last entry that members in each term knew to be committed.
    known: BTreeMap<u64, Position>,
    /// Last status of each member, and the number of the start that it belongs to.
    last: BTreeMap<NodeId, (u64, Status)>,
}

impl Observer {
    pub(crate) fn new(world: World) -> Observer {
        let (leaders, committed, known, last) = Default::default();
        Observer { world, leaders, committed, known, last }
    }

    /// Checks all nodes again and again. Panics when an invariant is violated.
    pub(crate) async fn watch(mut self) {
        loop {
            for (id, life) in self.world.on_duty() {
                if let Some(node) = self.world.cluster.find(id) {
                    self.check(id, life.starts, node.status());
                    self.check_holders(&node);
                }
            }
            sleep(self.world.plan.stretch(INTERVAL)).await;
        }
    }

    fn check(&mut self, id: NodeId, start: u64, now: Status) {
        self.world.journal.trace((id, now.term, now.committed.index, now.last_log.index));
        if now.role == Role::Leader {
            let leader = *self.leaders.entry((now.cluster_id, now.term)).or_insert(now.node_id);
            assert_eq!(leader, now.node_id, "term {} has two leaders", now.term);
            let needed = self.known.range(..now.term).map(|(_, at)| *at).max();
            assert!(needed <= Some(now.last_log), "a leader lacks {needed:?}: {now:?}");
        }
        let known = self.known.entry(now.term).or_default();
        *known = now.committed.max(*known);
        let order = [now.snapshot.unwrap_or_default(), now.applied, now.committed, now.last_log];
        assert!(order.is_sorted(), "the positions of {id} are out of order: {now:?}");
        if now.committed.index > 0 {
            let term = *self.committed.entry(now.committed.index).or_insert(now.committed.term);
            assert_eq!(term, now.committed.term, "{} was committed otherwise", now.committed);
        }
        if let Some((_, before)) = self.last.get(&id).filter(|(known, _)| *known == start) {
            assert!(before.term <= now.term, "the term of {id} falls: {before:?}, {now:?}");
            assert!(before.committed <= now.committed, "{id} retracts: {before:?}, {now:?}");
            assert!(before.applied <= now.applied, "{id} goes back: {before:?}, {now:?}");
        }
        self.last.insert(id, (start, now));
    }

    /// Panics unless a quorum of the voters has the last committed entry on disk, or had it
    /// before the loss of that disk.
    fn check_holders(&self, node: &Node) {
        let (members, committed) = (node.members(), node.status().committed);
        self.world.journal.add("changing members", members.changing.into());
        let unnamed = members.voters.iter().find(|voter| voter.incarnation.is_none());
        assert!(unnamed.is_none(), "a wiped node could take the place of a voter: {unnamed:?}");
        if members.changing || committed.index <= members.position.index {
            return;
        }
        let lives = self.world.on_duty();
        let holders = self.world.witness.holders(committed);
        let lacks = |id: NodeId| match lives.iter().find(|(_, life)| life.node_id == Some(id)) {
            Some((host, _)) => !holders.contains(host),
            // A member that was removed is a voter only in the view of one that lags behind.
            None => self.world.lost(id).is_some_and(|last| last < committed.index),
        };
        let voters: Vec<NodeId> = members.voters.iter().map(|voter| voter.member.id).collect();
        assert!(
            is_on_quorum(&voters, || self.world.witness.memberships_after(committed), lacks),
            "{committed} is committed, and only {holders:?} hold it, of {voters:?} in {lives:?}"
        );
    }
}
