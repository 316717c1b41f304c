//! Timers that cannot fire, and the reason.

use std::sync::{Mutex, PoisonError};

use raft_core_wire::member::NodeId;

/// A wake-up that has no effect, as [`Node::blocked_timers`](crate::Node::blocked_timers) returns
/// it. All later timers wait behind it.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct BlockedTimers {
    /// Log time at which the first timer is due, in milliseconds since 1970.
    pub due_unix_ms: u64,
    /// The reason, for people.
    pub why: String,
    /// The members that cannot read the wake-up's command, if that is the reason.
    pub outdated: Vec<NodeId>,
}

impl BlockedTimers {
    pub(crate) fn new(due_unix_ms: u64, why: String) -> BlockedTimers {
        BlockedTimers { due_unix_ms, why, outdated: Vec::new() }
    }
}

/// Holds the report of one part of a node.
#[derive(Debug, Default)]
pub(crate) struct Blockage(Mutex<Option<BlockedTimers>>);

impl Blockage {
    pub(crate) fn set(&self, blocked: Option<BlockedTimers>) {
        *self.0.lock().unwrap_or_else(PoisonError::into_inner) = blocked;
    }

    pub(crate) fn get(&self) -> Option<BlockedTimers> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }
}
