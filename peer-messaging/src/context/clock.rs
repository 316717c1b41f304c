//! Keeps a jump of the clock from deleting anything until the directory confirms it.

use std::sync::PoisonError;

use crate::context::MessengerContext;
use crate::model::time::Time;
use crate::store::error::StoreError;

/// Age at which the saved reading is replaced, in milliseconds.
const SAVING_INTERVAL_MS: u64 = 3_600_000;

impl MessengerContext {
    /// Reads the clock.
    pub(crate) fn time(&self) -> Time {
        self.change_time(|_| {})
    }

    /// Returns `true` if the clock is doubted, and that makes a difference to any message.
    pub(crate) fn awaits_clock(&self) -> bool {
        self.time().is_doubted()
            && self.store.read_now(|view| view.depends_on_clock()).unwrap_or(false)
    }

    /// Asks the directory about a doubted clock. Returns `true` if that has ended the doubt.
    pub(crate) async fn confirm_clock(&self) -> bool {
        let asked = self.time();
        asked.is_doubted()
            && self.directory.confirms_clock().await
            && !self.change_time(|time| time.confirm(asked.wall)).is_doubted()
    }

    /// Brings the store in line with the clock: hidden messages, timers, and the saved reading.
    pub(crate) async fn follow_clock(&self) -> Result<(), StoreError> {
        let mut time = self.time();
        self.store.hide_until(if time.is_doubted() { time.latest() } else { 0 }).await?;
        if time.was_ahead() {
            self.store.correct_timers(time.latest()).await?;
            time = self.change_time(|time| time.highest = time.latest());
        }
        let saved = self.store.read_now(|view| view.saved_time())?.unwrap_or_default();
        let age_ms = saved.wall.abs_diff(time.wall).max(saved.believed.abs_diff(time.believed));
        if age_ms >= SAVING_INTERVAL_MS {
            self.store.write(move |view| view.save_time(time)).await?;
        }
        Ok(())
    }

    fn change_time(&self, change: impl FnOnce(&mut Time)) -> Time {
        let mut time = self.time.lock().unwrap_or_else(PoisonError::into_inner);
        time.advance(self.config.clock.unix_ms());
        change(&mut time);
        *time
    }
}
