//! Lets a feature use new kinds of entries, once all members can apply them (`types/level.rs`).

use std::time::Duration;

use raft_core_wire::error::ProposeError;
use raft_core_wire::member::NodeId;
use raft_core_wire::rpc::propose::{Propose as _, deadline};

use crate::node::NodeInternals;
use crate::types::entry_kind::EngineEntry;
use crate::types::level::Level;

impl NodeInternals<'_> {
    /// Returns the members that keep entries of a level out of the log, as far as this node knows.
    /// If there are none, all members can apply such entries.
    #[must_use]
    pub fn unable_to_apply(self, level: Level) -> Vec<NodeId> {
        self.running.engine.unable_to_apply(level)
    }

    /// Lets a level begin, unless it has. Afterwards, this node may propose entries of that level,
    /// and no member can go back to a build that lacks it. The call can be repeated safely.
    ///
    /// # Errors
    /// [`ProposeError::VersionNotReadable`] names the members that are not known to have the level.
    pub async fn begin_level(self, level: Level, timeout: Duration) -> Result<(), ProposeError> {
        if self.running.engine.level_in_use() < level {
            self.0.attempt(EngineEntry::BeginLevel(level).command(), deadline(timeout)).await?;
        }
        Ok(())
    }
}
