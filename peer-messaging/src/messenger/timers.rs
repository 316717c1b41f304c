//! Work that follows the wall clock: disappearing messages, retention, and catching up after a
//! sleep.
//!
//! The timers of the runtime stand still while the machine sleeps, so the clock is read each
//! second.

use std::sync::Arc;
use std::time::Duration;

use crate::context::MessengerContext;
use crate::delivery::Delivery;
use crate::model::message::DeliveryStage;
use crate::store::error::StoreError;

const LOG: &str = "peer_messaging::timers";

const TICK: Duration = Duration::from_secs(1);
/// Time between two ticks from which the machine counts as having slept, in milliseconds.
const SLEEP_MS: u64 = 15_000;
/// Interval at which the retention is applied, in milliseconds.
const RETENTION_INTERVAL_MS: u64 = 3_600_000;

/// Runs without end. `last` is the time at which the messenger started.
pub(crate) async fn run(context: Arc<MessengerContext>, delivery: Delivery, mut last: u64) {
    let mut advances = context.config.clock.advances();
    let mut retained = last;
    loop {
        let _ = tokio::time::timeout(TICK, advances.changed()).await;
        let now = context.unix_ms();
        if now.saturating_sub(std::mem::replace(&mut last, now)) > SLEEP_MS {
            delivery.catch_up().await;
        }
        let is_due = now.abs_diff(retained) >= RETENTION_INTERVAL_MS;
        if is_due {
            retained = now;
        }
        remove_old(&context, is_due).await;
    }
}

/// Removes expired messages and those of deleted conversations, and with `retains` also those
/// beyond the retention, if the store can.
pub(crate) async fn remove_old(context: &MessengerContext, retains: bool) {
    let mut outcome = remove_expired(context).await.and(finish_deletions(context).await);
    if retains {
        outcome = outcome.and(context.store.apply_retention(context.unix_ms()).await);
    }
    if let Err(error) = outcome {
        tracing::debug!(target: LOG, %error, "old messages are removed later");
    }
}

/// Removes the remaining messages of deleted conversations, and those that expire meanwhile.
pub(super) async fn finish_deletions(context: &MessengerContext) -> Result<(), StoreError> {
    while context.store.read_now(|view| view.next_deletion())?.is_some() {
        let origin = context.origin();
        for (peer, id) in context.store.write(move |view| view.continue_deletion(origin)).await? {
            context.report_stage(peer, id, DeliveryStage::Cancelled, false);
        }
        remove_expired(context).await?;
    }
    Ok(())
}

/// Removes all messages whose time is over.
async fn remove_expired(context: &MessengerContext) -> Result<(), StoreError> {
    loop {
        let rows = context.store.read_now(|view| view.expired(context.unix_ms()))?;
        if rows.is_empty() {
            return Ok(());
        }
        context
            .store
            .write(move |view| rows.iter().try_for_each(|row| view.remove_message(*row)))
            .await?;
    }
}
