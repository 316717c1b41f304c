//! Advice in the log of a running manager.

use std::convert::Infallible;

use raft_core::{Event, Node};
use tokio::sync::broadcast::error::RecvError;

use crate::config::program::advice_on_refusal;
use crate::log_target::LOG;
use crate::telemetry::troubleshooting;

/// Logs advice for events that need an operator, and calls `on_failure` when a failed node begins
/// to stop. `listed` are the managers of the configured list.
pub async fn watch_events(node: &Node, listed: &[u64], on_failure: fn()) -> Infallible {
    let mut events = node.events();
    let (mut was_refused, mut was_blocked) = (false, false);
    loop {
        match events.recv().await {
            // The refusals of the others have the same reason.
            Ok(Event::Refused { why, .. }) if !was_refused => {
                if let Some(advice) = advice_on_refusal(&why) {
                    tracing::error!(target: LOG, "{advice}");
                    was_refused = true;
                }
            }
            Ok(Event::ListDiffers { .. }) => {
                let in_force = node.status().voters.into_iter().map(|member| member.id);
                let advice =
                    troubleshooting::advice_on_member_list(listed.iter().copied(), in_force);
                tracing::warn!(target: LOG, "{advice}");
            }
            // Reported again and again while nothing changes.
            Ok(Event::Blocked { why }) if !was_blocked => {
                if let Some(advice) = troubleshooting::advice_on_block(&why) {
                    tracing::warn!(target: LOG, "{advice}");
                    was_blocked = true;
                }
            }
            Ok(Event::CertificateEnds { .. }) => {
                tracing::warn!(target: LOG, "{}", troubleshooting::advice_on_certificate())
            }
            Ok(Event::Stopping { failure: Some(_) }) => on_failure(),
            Err(RecvError::Closed) => std::future::pending().await,
            Ok(_) | Err(RecvError::Lagged(_)) => {}
        }
    }
}
