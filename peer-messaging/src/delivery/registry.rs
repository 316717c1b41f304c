//! Registry of the delivery tasks.

use std::collections::HashMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use tokio::sync::{Semaphore, SemaphorePermit};

use crate::context::MessengerContext;
use crate::delivery::wake::{WakeReason, WakeSignal};
use crate::store::error::StoreError;

/// Number of slots for known peers for each slot for strangers.
const KNOWN_SLOTS_PER_STRANGER_SLOT: usize = 4;

/// Delivery tasks of one messenger, and the slots that they share.
#[derive(Debug)]
pub(crate) struct WorkerRegistry {
    pub(crate) context: Arc<MessengerContext>,
    /// Slots for contacting known peers. Other tasks wait for a free one.
    slots: Semaphore,
    /// Separate slots for strangers, who can announce addresses where no peer answers.
    stranger_slots: Semaphore,
    /// Signals of each peer with a delivery task. A task is removed when it has nothing left to do.
    signals: Mutex<HashMap<u64, Arc<WakeSignal>>>,
}

impl WorkerRegistry {
    pub(crate) fn new(context: Arc<MessengerContext>) -> Self {
        let slots = context.config.concurrent_recipients;
        let stranger_slots = Semaphore::new(slots.div_ceil(KNOWN_SLOTS_PER_STRANGER_SLOT));
        Self { context, slots: Semaphore::new(slots), stranger_slots, signals: Mutex::default() }
    }

    /// Waits for a slot to contact `peer`, whose task is woken by `signal`. The slot is occupied
    /// as long as the permit lives.
    pub(crate) async fn acquire_slot(
        &self,
        peer: u64,
        signal: &WakeSignal,
    ) -> Result<Option<SemaphorePermit<'_>>, StoreError> {
        // Acquiring fails only if a semaphore is closed, which never happens.
        loop {
            if self.context.store.read_now(|view| view.peer(peer))?.is_known {
                return Ok(self.slots.acquire().await.ok());
            }
            tokio::select! {
                slot = self.stranger_slots.acquire() => return Ok(slot.ok()),
                // The peer may have been answered, and is then no longer a stranger.
                () = signal.wait() => {}
            }
        }
    }

    /// Wakes the delivery task of `peer`. If there is none, returns the signals for a new task,
    /// which the caller must start.
    pub(crate) fn wake(&self, peer: u64, reason: WakeReason) -> Option<Arc<WakeSignal>> {
        let mut signals = self.signals();
        if let Some(signal) = signals.get(&peer) {
            signal.send(reason);
            return None;
        }
        let signal = Arc::new(WakeSignal::default());
        signal.send(reason);
        signals.insert(peer, signal.clone());
        Some(signal)
    }

    /// Removes a delivery task, unless it was woken in the meantime. Returns whether it was
    /// removed.
    pub(crate) fn remove_if_idle(&self, peer: u64, signal: &WakeSignal) -> bool {
        let mut signals = self.signals();
        let is_idle = signal.is_clear();
        if is_idle {
            signals.remove(&peer);
        }
        is_idle
    }

    fn signals(&self) -> MutexGuard<'_, HashMap<u64, Arc<WakeSignal>>> {
        self.signals.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
