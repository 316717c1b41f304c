//! Work that follows the wall clock: disappearing messages, and catching up after a sleep.
//!
//! The timers of the runtime stand still while the machine sleeps, so the clock is read each
//! second.

use std::sync::Arc;
use std::time::Duration;

use crate::context::MessengerContext;
use crate::delivery::Delivery;
use crate::store::error::StoreError;

const TICK: Duration = Duration::from_secs(1);
/// Time between two ticks from which the machine counts as having slept, in milliseconds.
const SLEEP_MS: u64 = 15_000;

/// Runs without end. `last` is the time at which the messenger started.
pub(crate) async fn run(context: Arc<MessengerContext>, delivery: Delivery, mut last: u64) {
    let mut advances = context.config.clock.advances();
    loop {
        let _ = tokio::time::timeout(TICK, advances.changed()).await;
        let now = context.unix_ms();
        if now.saturating_sub(std::mem::replace(&mut last, now)) > SLEEP_MS {
            delivery.catch_up().await;
        }
        if let Err(error) = remove_expired(&context).await {
            tracing::debug!(%error, "expired messages are removed later");
        }
    }
}

/// Removes all messages whose time is over.
pub(crate) async fn remove_expired(context: &MessengerContext) -> Result<(), StoreError> {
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
