//! Transfers leadership, and retries with another successor if the transfer fails.
//!
//! If the successor does not take over, openraft holds an election, which the former leader may
//! win. It had a reason to hand over, so it then asks each other voter once.

use std::sync::atomic::Ordering;
use std::time::Duration;

use raft_core_wire::member::NodeId;
use tokio::time::Instant;

use crate::consensus::Engine;
use crate::consensus::adapter::types::position;

/// Number of timeouts in which a further successor must be found: for an election, and its answer.
const CHECKS: u32 = 3;

/// Time for which priorities do not undo a transfer: enough to begin the maintenance that an
/// operator has prepared by it.
const HOLD: Duration = Duration::from_secs(10 * 60);

impl Engine {
    /// Returns the voters that could take over: first the one with the fewest entries to receive
    /// and to apply. Left out are those that have not answered recently, are fenced, or have fallen
    /// behind. Empty unless this node leads. Every transfer chooses among these.
    pub(crate) fn successors(&self) -> Vec<NodeId> {
        let us = self.view.us();
        let voters = self.view.seen().voters();
        let is_fit = |id: NodeId| {
            let report = self.follower(id).report();
            !report.is_fenced && !report.has_fallen_behind
        };

        let mut replicated = self.view.replicated();
        // openraft lists the leader among its replication targets.
        replicated.retain(|(id, _)| {
            let votes = voters.iter().any(|voter| voter.id == *id);
            *id != us && votes && self.view.lag(*id).is_some() && is_fit(*id)
        });
        // The keys are cached, because replies change them meanwhile.
        replicated.sort_by_cached_key(|(id, last)| {
            let received = last.map_or(0, |last| last.index);
            let applied = self.follower(*id).report().applied;
            std::cmp::Reverse((received.saturating_add(applied), received))
        });
        replicated.into_iter().map(|(id, _)| id).collect()
    }

    /// Returns the best successor whose log is durable beyond `durable`.
    pub(crate) fn successor_beyond(&self, durable: Option<u64>) -> Option<NodeId> {
        let replicated = self.view.replicated();
        let is_beyond = |id: &NodeId| {
            replicated.iter().any(|(of, last)| of == id && last.map(|last| last.index) > durable)
        };
        self.successors().into_iter().find(is_beyond)
    }

    /// Requests a leadership transfer. Returns false if consensus has stopped.
    pub(crate) async fn transfer_leadership(&self, to: NodeId) -> bool {
        self.last_transfer.send_replace(Some((self.term(), to)));
        self.observer.handed_over_until.send_replace(Some(Instant::now() + HOLD));
        self.ask_successor(to).await
    }

    /// Requests a transfer for which no other successor would do, and which priorities may undo.
    pub(crate) async fn offer_leadership(&self, to: NodeId) {
        // Fails only if consensus has stopped.
        self.ask_successor(to).await;
    }

    async fn ask_successor(&self, to: NodeId) -> bool {
        self.inbound.heard.record_transfer(to, self.term());
        self.raft.trigger().transfer_leader(to).await.is_ok()
    }

    /// Returns the last leader from which this node has had a message.
    pub(crate) fn last_followed(&self) -> Option<NodeId> {
        self.inbound.heard.subscribe().borrow().map(|last| last.leader)
    }

    /// Returns whether this node was elected with a backlog, and may yet hand over for that reason.
    /// It then takes no command, whose caller would have to wait for that backlog all the same.
    pub(crate) fn may_hand_over_backlog(&self) -> bool {
        let term = self.term();
        if self.kept_term.load(Ordering::Relaxed) == term {
            return false;
        }
        let Some(committed) = self.view.seen().committed.map(position) else { return false };
        let applied = self.progress.applied.borrow().unwrap_or_default();

        // The entry with which a leader begins its term is no backlog.
        let inherited = committed.index.saturating_sub(u64::from(committed.term == term));
        applied.term < term && applied.index < inherited
    }

    /// Records that no other voter would serve sooner than this new leader of `term`.
    pub(crate) fn keep_leadership(&self, term: u64) {
        self.kept_term.store(term, Ordering::Relaxed);
    }

    /// Returns whether a change of the members is under way.
    pub(crate) fn is_changing_members(&self) -> bool {
        let seen = self.view.seen();
        seen.membership.membership().get_joint_config().len() > 1
            || seen.membership.log_id() != seen.committed_membership.log_id()
    }

    /// Transfers leadership to another successor whenever one has not taken over within `timeout`.
    /// Runs until consensus has stopped.
    pub(crate) async fn retry_transfer(&self, timeout: Duration) {
        let mut last_transfer = self.last_transfer.subscribe();
        while last_transfer.changed().await.is_ok() {
            let Some((mut term, first)) = *last_transfer.borrow_and_update() else { continue };
            let (mut tried, mut checks) = (vec![first], 0);
            while checks < CHECKS {
                tokio::time::sleep(timeout).await;
                let now = self.term();
                if now > term + 1 || last_transfer.has_changed().unwrap_or(true) {
                    break;
                }
                let Some(to) = self.successors().into_iter().find(|id| !tried.contains(id)) else {
                    checks += 1;
                    continue;
                };
                tracing::warn!(
                    ?tried,
                    to,
                    "leadership transfer timed out; trying another voter, so no action is needed"
                );
                if !self.ask_successor(to).await {
                    return;
                }
                tried.push(to);
                (term, checks) = (now, 0);
            }
        }
    }
}
