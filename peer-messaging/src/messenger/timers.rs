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

const TICK: Duration = Duration::from_secs(1);
/// Time between two ticks from which the machine counts as having slept, in milliseconds.
const SLEEP_MS: u64 = 15_000;
/// Interval at which the retention is applied, in milliseconds.
const RETENTION_INTERVAL_MS: u64 = 3_600_000;

/// Pause before the directory is asked again about a doubted clock.
const CONFIRMATION_PAUSE: Duration = Duration::from_secs(30);

/// Removes or hides what has become too old since the messenger last ran.
pub(crate) async fn start(context: &MessengerContext) {
    if context.awaits_clock() {
        context.confirm_clock().await;
    }
    remove_old(context, true).await;
}

/// Runs without end. `last` is the time at which the messenger started.
pub(crate) async fn run(context: Arc<MessengerContext>, delivery: Delivery, last: u64) {
    tokio::join!(tick(&context, delivery, last), confirm_jumps(&context));
}

/// Runs beside the ticks, which must not wait for a directory that is away.
async fn confirm_jumps(context: &MessengerContext) {
    loop {
        let is_refused = context.time().is_doubted() && !context.confirm_clock().await;
        tokio::time::sleep(if is_refused { CONFIRMATION_PAUSE } else { TICK }).await;
    }
}

async fn tick(context: &MessengerContext, delivery: Delivery, mut last: u64) {
    let mut advances = context.config.clock.advances();
    let mut retained = last;
    loop {
        let _ = tokio::time::timeout(TICK, advances.changed()).await;
        let now = context.unix_ms();
        if now.saturating_sub(std::mem::replace(&mut last, now)) > SLEEP_MS {
            delivery.catch_up().await;
        }
        let now = context.time().earliest();
        let is_due = now.abs_diff(retained) >= RETENTION_INTERVAL_MS;
        if is_due {
            retained = now;
        }
        remove_old(context, is_due).await;
    }
}

/// Removes expired messages and those of deleted conversations, and with `retains` also those
/// beyond the retention, if the store can.
async fn remove_old(context: &MessengerContext, retains: bool) {
    // Hidden messages are removed before a clock that was confirmed ends their hiding.
    let mut outcome = remove_expired(context).await.and(context.follow_clock().await);
    outcome = outcome.and(finish_deletions(context).await);
    if retains {
        outcome = outcome.and(context.store.apply_retention(context.time().earliest()).await);
    }
    if let Err(error) = outcome {
        tracing::debug!(%error, "failed to remove old messages; will retry");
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
        // A write that is done before it is polled does not let other work of this thread run.
        tokio::task::yield_now().await;
    }
    Ok(())
}

/// Removes all messages whose time is over.
async fn remove_expired(context: &MessengerContext) -> Result<(), StoreError> {
    loop {
        let rows = context.store.read_now(|view| view.expired(context.time().earliest()))?;
        if rows.is_empty() {
            return Ok(());
        }
        context
            .store
            .write(move |view| rows.iter().try_for_each(|row| view.remove_message(*row)))
            .await?;
    }
}
