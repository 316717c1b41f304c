//! Switches the tables of an existing cluster to strict mode.

use std::time::Duration;

use raft_core_rpc::propose::{Propose as _, deadline};
use raft_core_types::position::Position;
use tokio::time::Instant;

use crate::error::StrictModeError;
use crate::node::Node;
use crate::node::leading::new_cluster::strict_mode_entry;

impl Node {
    /// Switches the tables of `raft-core-redb` to strict mode on all members, and returns the
    /// position from which it holds at the latest. Keys then sort by their `Ord`, and a command
    /// fails if a row would be read back as another value. New clusters begin in strict mode.
    ///
    /// Call it on any member. Every member must answer, learners included. Commands wait while the
    /// tables are sorted again. The call cannot be undone, and rules out a rollback: a release
    /// before 0.1.1 stops at this entry.
    pub async fn enable_strict_mode(&self, timeout: Duration) -> Result<Position, StrictModeError> {
        let (began, deadline) = (Instant::now(), deadline(timeout));
        if !self.running.forward.proposer.has_strict_mode() {
            return Err(StrictModeError::Outdated(self.running.config.node_id));
        }
        self.read_before_proposing(timeout).await?;
        let errors = [StrictModeError::Outdated, StrictModeError::Unreachable];
        self.check_all_support(|hello| hello.has_strict_mode, errors, deadline).await?;
        let applied = self.record(began, self.attempt(strict_mode_entry(), deadline).await)?;
        match &applied.reply[..] {
            [] => Ok(applied.position),
            why => Err(StrictModeError::Refused(String::from_utf8_lossy(why).into())),
        }
    }

    /// Returns whether this node, as the leader of a new cluster, still holds commands back.
    #[cfg(feature = "testing")]
    pub(crate) fn awaits_strict_mode(&self) -> bool {
        let awaits = &self.running.forward.proposer.awaits_strict_mode;
        awaits.load(std::sync::atomic::Ordering::Relaxed) && self.running.engine.has_no_history()
    }
}
