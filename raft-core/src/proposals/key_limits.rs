//! Submits limits of idempotency keys, so that the leader's own never replace an operator's.
//!
//! The leader chooses a size by what it has applied, and an operator's entry may be on its way by
//! then. The entry itself has no condition on the limits before it.

use telegraph_proto::raft as proto;
use tokio::sync::Mutex;

use crate::consensus::Engine;
use crate::consensus::admission::in_flight::Permit;
use crate::consensus::admission::refusal::NotLeading;
use crate::consensus::propose::Submitted;
use crate::consensus::sessions::keys::growth::is_automatic;

#[derive(Debug, Default)]
pub(crate) struct LimitsGate {
    /// Term of the last limits that this node has submitted if they are fixed, and otherwise 0.
    /// Those of earlier terms are applied before a leader's tasks begin.
    fixed_in: Mutex<u64>,
}

impl LimitsGate {
    /// Submits a command that sets `limits`. Only the leader's own comes with a term.
    pub(crate) async fn submit(
        &self,
        engine: &Engine,
        (command, limits): (&proto::Command, proto::KeyLimits),
        term: Option<u64>,
        permit: Permit,
    ) -> Result<Submitted, NotLeading> {
        let mut fixed_in = self.fixed_in.lock().await;
        if term.is_some_and(|term| term <= *fixed_in) {
            return Err(NotLeading::NotNow);
        }

        let term = term.unwrap_or_else(|| engine.term());
        let submitted = engine.submit(command, Some(term), permit).await?;
        *fixed_in = if is_automatic(limits) { 0 } else { term };
        Ok(submitted)
    }
}
