//! Leadership transfer away from a leader that can call the other members but cannot be called.
//!
//! Heartbeats of such a leader arrive, so no follower starts an election, but commands that
//! followers forward do not. Only the followers can notice this. Each follower periodically sends a
//! hello to the leader. If that fails while the follower reaches a quorum without the leader, it
//! says so in its replies to appends. A leader that receives this from more than half of the other
//! voters transfers leadership to one of them.
//!
//! After a start, each node also sends a hello to all other members until they have seen this
//! start. A member that has not would accept an older copy of the data directory.

use std::sync::atomic::Ordering;
use std::time::Duration;

use futures_util::future::join_all;
use raft_core_wire::member::NodeId;
use tokio::sync::watch;
use tokio::time::{MissedTickBehavior, interval};

use crate::consensus::Engine;
use crate::membership::client::MemberClient;
use crate::telemetry::observer::Observer;
use crate::types::status::{Role, Status};

/// Interval between hello calls.
const INTERVAL: Duration = Duration::from_secs(1);

/// Timeout of a hello call at the default round trip, including a new connection.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(1);

/// Failed hello calls in a row after which the leader counts as unreachable. Together with their
/// timeouts, such a leader stays for at most seven seconds plus an election.
const MISSES: u32 = 3;

/// Tracks which members this node can call.
#[derive(Debug)]
pub(crate) struct Reachability {
    /// Consensus engine.
    pub(crate) engine: Engine,
    /// Client for calls to the other members.
    pub(crate) members: MemberClient,
    /// Leader and voters.
    pub(crate) status: watch::Receiver<Status>,
    /// Holds the result for the replies to appends, and the results of the other members.
    pub(crate) observer: Observer,
}

impl Reachability {
    /// Calls the leader, or evaluates the reports of the followers while this node leads, until the
    /// node stops.
    pub(crate) async fn run(self) {
        let mut looks = interval(INTERVAL);
        looks.set_missed_tick_behavior(MissedTickBehavior::Delay);
        let (mut misses, mut called) = (0_u32, None);
        let mut elected = self.engine.summary();
        loop {
            let election = async { elected.wait_for(|now| now.leader != called).await.map(drop) };
            tokio::select! {
                _ = looks.tick() => {}
                // A new leader is called at once, because clients wait for it.
                Ok(()) = election => {}
            }
            let status = self.status.borrow().clone();
            let leader = elected.borrow().leader;
            if leader != called {
                (misses, called) = (0, leader);
            }
            let strangers = match self.engine.is_fresh() {
                true => Vec::new(),
                false => self.members.registry.strangers_to_this_start(),
            };
            let hellos = join_all(strangers.into_iter().map(|id| self.reaches(id)));
            // A leader without a quorum still sends appends, but answers that it knows no leader.
            let serves = async {
                match status.leader {
                    Some(leader) if leader != status.node_id => {
                        let answer = self.members.hello(leader, self.timeout()).await;
                        answer.map(|answer| answer.leader_node_id == leader).ok()
                    }
                    _ => Some(true),
                }
            };
            let (_, serves) = tokio::join!(hellos, serves);
            misses = if serves.is_some() { 0 } else { misses.saturating_add(1) };
            if serves.is_some() || misses >= MISSES {
                let reached = status.leader.filter(|_| serves == Some(true)).unwrap_or(0);
                self.observer.reached_leader.store(reached, Ordering::Relaxed);
            }
            let out_of_reach =
                misses >= MISSES && self.reaches_quorum_without_leader(&status).await;
            self.observer.misses_leader.store(out_of_reach, Ordering::Relaxed);
            if status.role == Role::Leader
                && let Some(to) = self.successor(&status)
            {
                tracing::warn!(
                    to,
                    "other members cannot connect to this node: transferring leadership; check its \
                     address and firewall"
                );
                self.engine.transfer_leadership(to).await;
            }
        }
    }

    fn timeout(&self) -> Duration {
        self.members.channels.scaled(ANSWER_TIMEOUT)
    }

    async fn reaches(&self, id: NodeId) -> bool {
        self.members.hello(id, self.timeout()).await.is_ok()
    }

    async fn reaches_quorum_without_leader(&self, status: &Status) -> bool {
        let others = status.voters.iter().map(|voter| voter.id);
        let others = others.filter(|id| *id != status.node_id && Some(*id) != status.leader);
        let reached = join_all(others.map(|id| self.reaches(id))).await;
        let reached = reached.into_iter().filter(|reached| *reached).count();
        status.role == Role::Follower && reached + 1 > status.voters.len() / 2
    }

    /// Returns the successor of this leader if more than half of the other voters cannot call it.
    fn successor(&self, status: &Status) -> Option<NodeId> {
        let misses_us = |id: &NodeId| {
            let follower = self.engine.follower(*id);
            follower.contacts.is_connected() && follower.report().misses_us
        };
        let others: Vec<NodeId> =
            status.voters.iter().map(|voter| voter.id).filter(|id| *id != status.node_id).collect();
        let count = others.iter().filter(|id| misses_us(id)).count();
        if count * 2 <= others.len() {
            return None;
        }
        self.engine.successors().into_iter().find(misses_us)
    }
}
