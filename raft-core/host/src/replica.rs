//! The running node, and how far its stop has come.

use std::sync::atomic::{AtomicBool, Ordering};

use raft_core::Node;
use raft_core_ops::admin::{observations, status};
use raft_core_ops::program::Program;
use telegraph_proto::admin::{Check, ManagerStatus};
use tokio_util::sync::CancellationToken;

pub(crate) struct Replica {
    pub(crate) node: Node,
    program: Program,
    /// Tells the others that this node stops as soon as they can do without it.
    pub(crate) stop_requested: AtomicBool,
    /// Cancelled once callers should use another node.
    pub(crate) stopping: CancellationToken,
}

impl Replica {
    pub(crate) fn new(node: Node, program: Program) -> Replica {
        Replica { node, program, stop_requested: false.into(), stopping: CancellationToken::new() }
    }

    pub(crate) fn describe(&self) -> ManagerStatus {
        let stop_requested = self.stop_requested.load(Ordering::Relaxed);
        ManagerStatus {
            observations: observations::of(&self.node, self.program),
            ..status::describe(&self.node, self.checks(), stop_requested)
        }
    }

    /// Fails with the reason while a restored cluster takes no writes.
    pub(crate) fn takes_writes(&self) -> Result<(), String> {
        observations::hold(&self.node, self.program).map_or(Ok(()), |hold| Err(hold.detail))
    }

    /// Fails with the reasons unless the node passes its checks.
    pub(crate) fn readiness(&self) -> Result<(), String> {
        readiness(&self.checks())
    }

    fn checks(&self) -> [Check; 4] {
        status::checks(&self.node, self.stopping.is_cancelled(), |_| None)
    }
}

/// Fails with the checks that are not met.
pub(crate) fn readiness(checks: &[Check]) -> Result<(), String> {
    let unmet = checks.iter().filter(|check| !check.is_met);
    let unmet = Vec::from_iter(unmet.map(|check| format!("{}: {}", check.name, check.detail)));
    if unmet.is_empty() {
        Ok(())
    } else {
        Err(format!("the node is not ready ({})", unmet.join("; ")))
    }
}
