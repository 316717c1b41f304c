//! Keeps the entries and snapshots of another history from a store that has lost its directory.

use futures_util::StreamExt as _;
use futures_util::stream::FuturesUnordered;
use telegraph_proto::raft::Vote;
use tonic::Status;

use crate::consensus::start::kept_store::UNRELATED;
use crate::server::{DEFAULT_DEADLINE, Service};
use crate::telemetry::event::Event;
use crate::types::waiting::BlockReason;

impl Service {
    /// Refuses a leader unless its cluster can rebuild the store. The directory then stays empty,
    /// so that the next start guards the store again.
    pub(super) async fn guard_kept_store(&self, vote: Option<Vote>) -> Result<(), Status> {
        let Some(store) = self.engine.kept_store() else { return Ok(()) };
        let registry = &self.members.registry;

        // The leader may have joined after the store was last written, so the others are asked too.
        let greet = |id| self.members.hello(id, DEFAULT_DEADLINE);
        let mut greetings = FuturesUnordered::from_iter(registry.others().into_iter().map(greet));
        while !store.may_yield_to(registry, vote.unwrap_or_default().term) {
            if greetings.next().await.is_none() {
                let why = format!("the state machine's store is kept, because {UNRELATED}");
                let blocked = Event::Blocked { why: BlockReason::Vetoed(why.clone()) };
                self.engine.observer().events.emit_lasting(blocked);
                return Err(Status::unavailable(why));
            }
        }

        if self.engine.yield_kept_store() {
            tracing::warn!(
                "the state machine's store has lost its data directory, and is rebuilt from the \
                 leader. This is expected after a replacement, a restore or a recovery"
            );
        }
        Ok(())
    }
}
