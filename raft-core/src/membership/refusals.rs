//! Refusals of this node by other members. They are reported to the operator, and they stop the
//! node if it runs from a copied data directory.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use prost::Message as _;
use raft_core_wire::member::NodeId;
use telegraph_proto::raft::Caller;
use tonic::Status;

use crate::error::CallerRejected;
use crate::membership::registry::MemberRegistry;
use crate::telemetry::event::Event;
use crate::telemetry::events::Events;

/// Last refusal of each member. Each is reported once, however often the call is repeated.
#[derive(Debug)]
pub(crate) struct Refusals {
    events: Events,
    registry: Arc<MemberRegistry>,
    last: Mutex<BTreeMap<NodeId, String>>,
}

impl Refusals {
    /// Creates an empty record that reports refusals to `events`.
    pub(crate) fn new(events: &Events, registry: &Arc<MemberRegistry>) -> Refusals {
        Refusals { events: events.clone(), registry: Arc::clone(registry), last: Mutex::default() }
    }

    /// Handles a refused call. The refusal may prove that this node runs from a copied data
    /// directory.
    pub(crate) fn refused(&self, by: NodeId, refusal: &Status) {
        // Members adopt a new cluster one after the other, so this is part of every formation.
        if refusal.message() == CallerRejected::Homeless.wire_text() {
            return self.clear(by);
        }
        self.record(by, refusal.message());
        if refusal.details().is_empty() {
            return;
        }
        let (registry, details) = (Arc::clone(&self.registry), refusal.details().to_vec());
        // This may have to record on disk that the node must never start again.
        self.registry.spawn_blocking(move || match Caller::decode(details.as_slice()) {
            Ok(caller) => registry.hear_refusal(&caller),
            Err(error) => tracing::debug!(
                %error,
                "ignoring a refusal with an invalid peer identity"
            ),
        });
    }

    /// Records that a member refuses this node, or that another node answers in its place.
    pub(crate) fn record(&self, by: NodeId, why: &str) {
        let mut last = self.last();
        if last.get(&by).map(String::as_str) != Some(why) {
            last.insert(by, why.to_owned());
            self.events.emit(Event::Refused { by, why: why.to_owned() });
        }
    }

    /// Records that a member no longer refuses this node.
    pub(crate) fn clear(&self, by: NodeId) {
        self.last().remove(&by);
    }

    /// Members that currently refuse this node, with their reasons. A former member can refuse
    /// nothing any more.
    pub(crate) fn all(&self) -> Vec<(NodeId, String)> {
        let mut last = self.last();
        last.retain(|by, _| self.registry.member(*by).is_some());
        last.iter().map(|(by, why)| (*by, why.clone())).collect()
    }

    fn last(&self) -> MutexGuard<'_, BTreeMap<NodeId, String>> {
        self.last.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::membership::registry::tests::registry;

    #[test]
    fn a_refusal_is_told_once_until_it_changes_or_ends() {
        let events = Events::new(Arc::default());
        let mut told = events.listen();
        let keep = tempfile::tempdir().unwrap();
        let refusals = Refusals::new(&events, &Arc::new(registry(keep.path(), 1)));
        refusals.record(2, "a");
        refusals.record(2, "a");
        refusals.record(3, "a");
        refusals.record(2, "b");
        refusals.clear(2);
        refusals.record(2, "b");
        let all: Vec<_> = std::iter::from_fn(|| told.try_recv().ok()).collect();
        let expected = [(2, "a"), (3, "a"), (2, "b"), (2, "b")];
        let expected = expected.map(|(by, why)| Event::Refused { by, why: why.into() });
        assert_eq!(all, expected);
        refusals.record(99, "a former member's");
        assert_eq!(refusals.all(), [(2, "b".to_owned())]);
    }
}
