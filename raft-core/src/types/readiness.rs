//! Whether a node should get callers.

use std::fmt;

/// The result of [`Node::readiness`](crate::Node::readiness). Its text is `ready`, or the reasons
/// against that.
#[derive(Clone, Debug)]
pub struct Readiness {
    pub(crate) conditions: [Condition; 4],
    pub(crate) has_caught_up: bool,
    pub(crate) awaited_voters: Option<usize>,
    /// Whether it is about to become the third voter, without which none can be spared.
    pub(crate) awaits_vote: bool,
}

#[derive(Clone, Debug)]
pub(crate) struct Condition {
    /// Members of different releases compare these names.
    pub(crate) name: &'static str,
    pub(crate) is_met: bool,
    pub(crate) detail: String,
}

impl Readiness {
    /// Returns whether callers should use this node, and a rollout may stop the next one. It runs,
    /// has taken its place among the members, reaches a leader, has caught up, is not fenced, and
    /// its cluster is not held after a restore. Answer `/readyz` by this.
    #[must_use]
    pub fn is_ready(&self) -> bool {
        self.has_started() && self.awaited_voters.is_none() && !self.awaits_vote
    }

    /// Works like [`is_ready`](Readiness::is_ready), but ignores the
    /// [hold](crate::Node::awaited_voters) after a restore, which ends only when further nodes are
    /// started, and the third node's wait for its vote. Tell a supervisor such as systemd by this
    /// that the start is complete.
    #[must_use]
    pub fn has_started(&self) -> bool {
        self.conditions.iter().all(|it| it.is_met)
    }

    /// Returns whether the node is known to keep up with its cluster, so that it can confirm writes
    /// when another voter stops. That may also hold for a node that is not ready, such as a fenced
    /// one.
    #[must_use]
    pub fn has_caught_up(&self) -> bool {
        self.has_caught_up
    }

    /// Returns the reasons why the node is not ready, for people to read.
    #[must_use]
    pub fn reasons(&self) -> Vec<String> {
        let unmet = self.conditions.iter().filter(|it| !it.is_met);
        let mut reasons = Vec::from_iter(unmet.map(|it| format!("{}: {}", it.name, it.detail)));
        if let Some(needed) = self.awaited_voters {
            reasons.push(format!("restore: the cluster takes no writes until {needed} nodes vote"));
        }
        if self.awaits_vote {
            reasons.push("vote: neither of the two voters may stop until this node votes".into());
        }
        reasons
    }

    /// Converts the name, result and detail of each condition of `has_started`.
    #[doc(hidden)]
    pub fn map_conditions<T>(self, convert: impl Fn(&str, bool, String) -> T) -> [T; 4] {
        self.conditions.map(|it| convert(it.name, it.is_met, it.detail))
    }
}

impl fmt::Display for Readiness {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.is_ready() {
            return f.write_str("ready");
        }
        write!(f, "not ready ({})", self.reasons().join("; "))
    }
}
