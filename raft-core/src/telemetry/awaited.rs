//! Latest reason why a node belongs to no cluster, for an operator who asks.

use std::sync::{Mutex, PoisonError};

use crate::telemetry::event::Event;
use crate::types::waiting::WaitReason;

/// Result of the last round of a formation.
#[derive(Debug, Default)]
pub(crate) struct Awaited {
    reason: Mutex<Option<String>>,
    silent: Mutex<Vec<String>>,
}

impl Awaited {
    /// Keeps the reason of an event, if it has one.
    pub(crate) fn record(&self, event: &Event) {
        let reason = match event {
            Event::Waiting { why: why @ WaitReason::More { seen, expect } } => {
                let missing = u64::from(*expect).saturating_sub(seen.len() as u64);
                format!("waiting for {missing} more ({why})")
            }
            Event::Waiting { why } => format!("waiting: {why}"),
            Event::Blocked { why } => format!("blocked: {why}"),
            Event::Joined { .. } | Event::Formed { .. } => "waiting for the leader's log".into(),
            _ => return,
        };
        *self.reason.lock().unwrap_or_else(PoisonError::into_inner) = Some(reason);
    }

    /// Forgets a reason that no longer holds.
    pub(crate) fn forget_reason(&self) {
        *self.reason.lock().unwrap_or_else(PoisonError::into_inner) = None;
    }

    /// Keeps the addresses that did not answer.
    pub(crate) fn set_silent(&self, addresses: Vec<String>) {
        *self.silent.lock().unwrap_or_else(PoisonError::into_inner) = addresses;
    }

    /// Returns the addresses that did not answer.
    pub(crate) fn silent(&self) -> Vec<String> {
        self.silent.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    /// Returns the reason and the silent addresses as one sentence.
    pub(crate) fn describe(&self) -> String {
        let reason = self.reason.lock().unwrap_or_else(PoisonError::into_inner).clone();
        let reason = reason.unwrap_or_else(|| "waiting for the others".into());
        match self.silent().as_slice() {
            [] => reason,
            silent => format!("{reason}, no answer from {}", silent.join(", ")),
        }
    }
}
