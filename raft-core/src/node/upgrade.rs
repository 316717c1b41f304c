//! Switches an existing cluster to the rules of 0.1.2.

use std::time::Duration;

use raft_core_wire::rpc::propose::{Propose as _, deadline};
use tokio::time::Instant;

use crate::node::{Node, NodeInternals};
use crate::proposals::founding::rules_entry;
use crate::types::upgrade::UpgradeError;

impl Node {
    /// Switches all members to the [rules of 0.1.2](crate::guide::guarantees#idempotency-keys) for
    /// idempotency keys, unless they have them. A leader of this release does that by itself, so
    /// the call is needed only to wait for it, or while an older member leads.
    pub async fn finish_upgrade(&self, timeout: Duration) -> Result<(), UpgradeError> {
        let began = Instant::now();
        let deadline = deadline(timeout);
        self.read_before_proposing(timeout).await?;
        if self.internal().is_upgrade_finished() {
            return Ok(());
        }
        self.record(began, self.attempt(rules_entry(), deadline).await)?;
        Ok(())
    }
}

impl NodeInternals<'_> {
    /// Returns whether this member has applied the switch of [`Node::finish_upgrade`].
    #[must_use]
    pub fn is_upgrade_finished(self) -> bool {
        self.running.engine.has_new_rules()
    }
}
