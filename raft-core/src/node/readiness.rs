//! Decides whether a node should get callers.

use crate::consensus::peers::catch_up::Standing;
use crate::error::ReadError;
use crate::node::Node;
use crate::types::readiness::{Condition, Readiness};
use crate::types::status::{Role, Status};

impl Node {
    /// Returns whether callers should use this node, with the reasons if not. It asks no other
    /// member, so a probe may call it often.
    ///
    /// A node has caught up once it has applied what the leader had committed and applied at most
    /// three seconds ago. It has fallen behind when that was more than six seconds ago. Both times
    /// grow by [`max_round_trip`](crate::Config::max_round_trip) and the interval of heartbeats.
    /// Never restart a node for being unready, because catching up takes as long as the state and
    /// the network demand.
    ///
    /// A successful read is no substitute: a node with a new disk answers reads before it has the
    /// vote of the member that it replaces, and stopping another then loses the quorum.
    #[doc(alias("readyz", "health"))]
    #[must_use]
    pub fn readiness(&self) -> Readiness {
        let status = self.status();
        let running = Condition {
            name: "running",
            is_met: status.role != Role::Stopped,
            detail: format!("node {}", status.node_id),
        };
        let leader = leader(self, &status);
        let standing = self.running.engine.standing();
        let applied = applied(self, &status, standing, leader.is_met);
        Readiness {
            conditions: [running, member(self, &status), leader, applied],
            has_caught_up: standing.has_caught_up,
            awaited_voters: self.awaited_voters(),
            awaits_vote: awaits_vote(self, &status),
        }
    }
}

fn awaits_vote(node: &Node, status: &Status) -> bool {
    let expected = node.running.config.assembly.as_ref().map_or(0, |it| it.bootstrap_expect);
    let is_voter = status.voters.iter().any(|it| it.id == status.node_id);
    status.voters.len() == 2 && expected > 2 && !is_voter && node.internal().accepts_vote()
}

fn member(node: &Node, status: &Status) -> Condition {
    // A new node replays older memberships before the one that lists it.
    let is_listed = node.members().get(status.node_id).is_some();
    let predecessor = node.predecessor();

    let detail = match node.internal().refusals().into_iter().next() {
        Some((by, why)) => format!("refused by node {by}: {why}"),
        None if let Some(waiting) = node.waiting_for() => waiting,
        None if let Some(old) = predecessor => {
            format!("this node replaces node {old}, which has its name and still has the vote")
        }
        None if !is_listed => "the membership that this node knows does not list it".into(),
        None => format!("of {} voters", status.voters.len()),
    };
    Condition { name: "member", is_met: is_listed && predecessor.is_none(), detail }
}

fn leader(node: &Node, status: &Status) -> Condition {
    let is_met = node.internal().reaches_leader();
    let detail = match status.leader {
        Some(leader) if is_met => format!("node {leader} in term {}", status.term),
        Some(leader) => format!("node {leader} in term {} does not serve", status.term),
        None => "none known".into(),
    };
    Condition { name: "leader", is_met, detail }
}

fn applied(node: &Node, status: &Status, standing: Standing, has_leader: bool) -> Condition {
    // A node's own commit index never passes the end of its log, however much that lacks.
    let committed = standing.committed.max(status.committed.index);
    let behind = committed.saturating_sub(status.applied.index);
    // If only the leader is missing, its condition says so.
    let lags = !standing.has_caught_up && (has_leader || behind > 0);
    let is_fenced = node.internal().is_fenced();

    let mut detail = match status.applied.index {
        _ if is_fenced => ReadError::Fenced.to_string(),
        0 => "nothing yet".into(),
        _ => format!("up to {}, {behind} behind", status.applied),
    };
    if lags && !is_fenced && status.leader.is_some() {
        detail += ", catching up";
    } else if standing.hangs {
        detail += ", and the state machine hangs";
        if let Some(commands) = node.running.observer.running_commands.get() {
            detail += &format!(" on {commands}");
        }
        detail += " (see \"The state machine hangs\" in the runbook)";
    }

    let is_met = status.applied.index > 0 && !lags && !standing.hangs && !is_fenced;
    Condition { name: "applied", is_met, detail }
}
