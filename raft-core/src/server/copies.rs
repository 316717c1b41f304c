//! Distinguishes a restarted member from a copy of its data directory that was started in parallel.
//!
//! The copy knows every start of the original, so its own data cannot expose it. But no two
//! processes share a data directory: if the last known start of the member still answers at the
//! member's address, the caller runs from another directory.

use std::time::Duration;

use telegraph_proto::raft::{Caller, HelloRequest};

use crate::error::CallerRejected;
use crate::identity::starts::Start;
use crate::membership::registry::PROTOCOL_VERSION;
use crate::membership::registry::starts::stated_identity;
use crate::runtime::planted::PlantedBug;
use crate::server::Service;
use crate::telemetry::metrics::Rpc;

/// Timeout for the answer of a near original. If a member's host died with its connections open,
/// the member's first call after each start is delayed by this time.
const ANSWER_TIMEOUT: Duration = Duration::from_millis(300);

/// Round trips that the answer may take: for TCP, TLS and the call, and one to spare.
const ROUND_TRIPS: u32 = 4;

impl Service {
    /// Fails if the caller's original is still running. If no start of the member is known yet, the
    /// node that answers at the member's address with the same incarnation counts as the original.
    pub(crate) async fn check_original(&self, caller: &Caller) -> Result<(), CallerRejected> {
        let id = caller.from_node_id;
        let Some(said) = stated_identity(caller) else { return Ok(()) };
        // Calls as a client without an id, so that the other side does not run the same check in
        // turn.
        let client = Caller { protocol_version: PROTOCOL_VERSION, ..Caller::default() };
        let request = HelloRequest { caller: Some(client), ..HelloRequest::default() };
        // The caller's own timeout must not pass meanwhile.
        let longest = self.members.channels.scaled(ANSWER_TIMEOUT * 2);
        let measured = self.members.round_trips.borrow().get(&id).copied();
        let timeout =
            measured.map_or(longest, |it| (it * ROUND_TRIPS).clamp(ANSWER_TIMEOUT, longest));
        let answer = self.members.call(id, Rpc::Hello, timeout, |mut service, _| async move {
            service.hello(request).await
        });
        let Ok(reply) = answer.await else { return Ok(()) };
        let there = reply.caller.unwrap_or_default();
        let Some(found) = stated_identity(&there).filter(|_| there.from_node_id == id) else {
            return Ok(());
        };
        let original = match self.members.registry.identity_of(id).and_then(|known| known.start) {
            Some(start) => found.start == Some(start),
            None => found.incarnation == said.incarnation,
        };
        match found.start {
            _ if PlantedBug::UnnoticedTwin.is_planted() => Ok(()),
            Some(Start { number, nonce }) if original && found != said => {
                Err(CallerRejected::Beside { id, number, nonce })
            }
            _ => Ok(()),
        }
    }
}
