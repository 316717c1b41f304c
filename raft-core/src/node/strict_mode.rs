//! Switches the tables of an existing cluster to strict mode.

use std::time::Duration;

use futures_util::future::try_join_all;
use raft_core_wire::position::Position;
use raft_core_wire::rpc::propose::{Propose as _, RETRY_PAUSE, deadline};
use tokio::time::{Instant, sleep};

use crate::error::StrictModeError;
use crate::node::Node;
use crate::types::entry_kind::EngineEntry;

impl Node {
    /// Switches the tables of `raft-core-redb` to strict mode on all members, and returns the
    /// position from which it holds at the latest. Keys then sort by their `Ord`, and a command
    /// fails if a row would be read back as another value. New clusters begin in strict mode.
    ///
    /// In an older cluster, the leader makes one attempt for each build by itself. Call this to try
    /// again after a refusal, or if the members run different builds.
    ///
    /// Call it on any member. Every member must answer, learners included. Commands wait while the
    /// tables are sorted again. The call cannot be undone.
    pub async fn enable_strict_mode(&self, timeout: Duration) -> Result<Position, StrictModeError> {
        let (began, deadline) = (Instant::now(), deadline(timeout));
        if !self.running.forward.proposer.has_strict_mode() {
            return Err(StrictModeError::NoTables(self.running.config.node_id));
        }
        self.read_before_proposing(timeout).await?;
        self.check_all_have_tables(deadline).await?;
        let entry = EngineEntry::StrictMode.command();
        let applied = self.record(began, self.attempt(entry, deadline).await)?;
        match &applied.reply[..] {
            [] => Ok(applied.position),
            why => Err(StrictModeError::Refused(String::from_utf8_lossy(why).into())),
        }
    }

    /// Fails unless every other member, learners included, says that it keeps tables.
    async fn check_all_have_tables(&self, deadline: Instant) -> Result<(), StrictModeError> {
        let check = async |id| {
            while Instant::now() < deadline {
                match self.running.members.hello(id, deadline - Instant::now()).await {
                    Ok(reply) if reply.has_strict_mode => return Ok(()),
                    Ok(_) => return Err(StrictModeError::NoTables(id)),
                    Err(_) => sleep(RETRY_PAUSE).await,
                }
            }
            Err(StrictModeError::Unreachable(id))
        };
        try_join_all(self.running.engine.other_members().into_iter().map(check)).await.map(drop)
    }

    /// Returns whether this node, as the leader of a new cluster, still holds commands back.
    #[cfg(feature = "testing")]
    pub(crate) fn awaits_strict_mode(&self) -> bool {
        let awaits = &self.running.forward.proposer.awaits_strict_mode;
        awaits.load(std::sync::atomic::Ordering::Relaxed) && self.running.engine.has_no_history()
    }
}
