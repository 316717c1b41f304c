//! Keeps the entries and snapshots of another history from a store that has lost its directory.

use futures_util::StreamExt as _;
use futures_util::stream::FuturesUnordered;
use telegraph_proto::raft::Vote;
use tonic::Status;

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
        let term = vote.unwrap_or_default().term;
        let mut restore_point = None;
        while let Some(refusal) = store.refusal(registry, term, restore_point) {
            let Some(greeting) = greetings.next().await else {
                let why = format!("the state machine's store is kept, because {refusal}");
                let blocked = Event::Blocked { why: BlockReason::Vetoed(why.clone()) };
                self.engine.observer().events.emit_lasting(blocked);
                return Err(Status::unavailable(why));
            };
            let told = greeting.ok().and_then(|reply| reply.restore_point);
            restore_point = restore_point.or(told.map(Into::into));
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
