//! Waits for conditions of a cluster, each with a timeout.

use std::fmt::Debug;

use futures_util::FutureExt as _;
use raft_core_wire::member::NodeId;
use raft_core_wire::position::Position;
use tokio::time::{Duration, Instant, sleep, timeout};

use crate::testing::cluster::Cluster;
use crate::types::status::{Role, Status};

/// Interval between two checks: short compared with an election, long compared with a check.
const PAUSE: Duration = Duration::from_millis(5);

impl Cluster {
    /// Waits until a condition holds. Panics after the cluster's timeout.
    pub async fn wait(&self, what: &str, mut holds: impl FnMut() -> bool) {
        let deadline = Instant::now() + self.timeout();
        while !holds() {
            if Instant::now() >= deadline {
                self.give_up(what);
            }
            sleep(PAUSE).await;
        }
    }

    /// Forms the cluster. All members must be running.
    pub async fn form(&self) {
        let Some(first) = self.up().first().copied() else { panic!("no member is up") };
        match timeout(self.timeout(), self.node(first).bootstrap()).await {
            Ok(Ok(())) => {}
            Ok(Err(error)) => panic!("no cluster is formed: {error} (seed {})", self.seed()),
            Err(_) => self.give_up("the cluster to be formed"),
        }
    }

    /// Waits until one member leads and all running members follow it.
    pub async fn leader(&self) -> NodeId {
        self.leader_of(&self.up()).await
    }

    /// Waits until one of these members leads and the others follow it.
    pub async fn leader_of(&self, ids: &[NodeId]) -> NodeId {
        let mut leader = None;
        self.wait(&format!("a leader among {ids:?}"), || {
            // A node that finds its cluster itself has another id than the member.
            let views: Vec<(NodeId, Status)> =
                ids.iter().filter_map(|id| Some((*id, self.find(*id)?.status()))).collect();
            let mut leads = views.iter().filter(|(_, view)| view.role == Role::Leader);
            let Some((id, leads_as)) = leads.next().map(|(id, view)| (*id, view.node_id)) else {
                return false;
            };
            leader = Some(id);
            // A first leader may be heard before its entries arrive, and could not be replaced yet.
            let informed = views.iter().filter(|(_, view)| !view.voters.is_empty()).count();
            leads.next().is_none()
                && informed * 2 > views.len()
                && views.len() == ids.len()
                && views.iter().all(|(_, view)| view.leader == Some(leads_as))
        })
        .await;
        leader.unwrap_or_else(|| self.give_up("a leader"))
    }

    /// Waits until a member has applied the entry at `position`.
    pub async fn applied(&self, id: NodeId, position: Position) {
        self.wait(&format!("member {id} to apply {position}"), || {
            self.find(id).is_some_and(|node| node.applied().index >= position.index)
        })
        .await;
    }

    /// Waits until one member leads, all running members follow it, and all have applied its whole
    /// log. Returns the position of the last entry. Concurrent proposals prolong the wait.
    pub async fn agree(&self) -> Position {
        let mut agreed = None;
        self.wait("agreement", || {
            let views: Vec<Status> =
                self.up().into_iter().filter_map(|id| Some(self.find(id)?.status())).collect();
            let leader = views.iter().find(|view| view.role == Role::Leader);
            agreed = leader.map(|leader| leader.last_log);
            leader.is_some_and(|leader| {
                let follows = |view: &Status| view.leader == Some(leader.node_id);
                let through = |view: &Status| view.applied == leader.last_log;
                views.iter().all(|view| follows(view) && through(view))
            })
        })
        .await;
        agreed.unwrap_or_else(|| self.give_up("agreement"))
    }

    /// Waits for agreement, and asserts that all running members have the same state. Panics with
    /// the first two states that differ.
    pub async fn agree_on<T: PartialEq + Debug>(&self, state: impl Fn(NodeId) -> T) -> T {
        self.agree().await;
        let mut states = self.up().into_iter().map(|id| (id, state(id)));
        let Some((first, expected)) = states.next() else { panic!("no member is up") };
        for (id, found) in states {
            assert!(
                found == expected,
                "members {first} and {id} have applied the same entries and differ (seed {}):\n\
                 {expected:?}\n{found:?}",
                self.seed()
            );
        }
        expected
    }

    fn give_up(&self, what: &str) -> ! {
        let views: Vec<String> = self
            .up()
            .into_iter()
            .filter_map(|id| self.find(id))
            .map(|node| {
                let Status { node_id, role, term, leader, committed, applied, last_log, .. } =
                    node.status();
                let why = match node.stopped().now_or_never() {
                    Some(reason) => format!(", because {reason}"),
                    None => String::new(),
                };
                format!(
                    "  member {node_id}: {role:?} in term {term}, leader {leader:?}, log up to \
                     {last_log}, committed {committed}, applied {applied}{why}"
                )
            })
            .collect();
        let seed = self.seed();
        panic!("waited in vain for {what} (seed {seed}); up are:\n{}", views.join("\n"))
    }
}
