//! Reports of one transfer to the program.

use std::sync::Arc;
use std::time::Duration;

use tokio::time::Instant;

use crate::context::MessengerContext;
use crate::model::event::Event;
use crate::model::file::TransferState;
use crate::store::delivery::file::Offer;

const INTERVAL: Duration = Duration::from_millis(500);

/// Task that transfers a file. Messages show its state until it is dropped.
pub(super) struct Reporter {
    pub(super) context: Arc<MessengerContext>,
    pub(super) offer: Offer,
    /// Number of other transfers with the same peer when this one began.
    pub(super) others: usize,
    task: (u64, u64),
    last: (TransferState, Instant),
}

impl Reporter {
    pub(super) fn new(context: Arc<MessengerContext>, offer: Offer) -> Self {
        let (task, others) = context.progress.begin_transfer(offer.peer.number, offer.row);
        Self { context, offer, others, task, last: (TransferState::Waiting, Instant::now()) }
    }

    /// Reports a new state at once, and progress at intervals.
    pub(super) async fn report(&mut self, state: TransferState, done_bytes: u64) {
        let has_moved = done_bytes != self.offer.file.done_bytes;
        let is_due = has_moved
            && (state != TransferState::Transferring || self.last.1.elapsed() >= INTERVAL);
        if state == self.last.0 && !is_due {
            return;
        }
        (self.last, self.offer.file.done_bytes) = ((state, Instant::now()), done_bytes);
        let (row, key) = (self.offer.row, self.offer.file.key.clone());
        // A transfer does not depend on its display.
        let _ = self
            .context
            .store
            .write_deferred(move |view| view.record_progress(row, &key, done_bytes))
            .await;
        self.context.progress.set_transfer(self.task, Some((row, state)));
        self.context.events.send(&Event::Transfer(row));
    }
}

impl Drop for Reporter {
    fn drop(&mut self) {
        self.context.progress.set_transfer(self.task, None);
    }
}
