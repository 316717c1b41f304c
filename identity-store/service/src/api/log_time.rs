//! Updates of log time by one manager, before it is used to check or create sessions.
//!
//! Only commands advance log time, each by at most an hour. After a period without commands, log
//! time is behind by the length of that period. Sessions that have expired since would still be
//! valid, and a new session would end as soon as log time had caught up.

use std::sync::atomic::Ordering;

use identity_store::Command;
use tokio::task::JoinSet;

use crate::api::Api;
use crate::api::error::ApiError;
use crate::clock;

/// Maximum lag of log time when a session is created or extended, in milliseconds. The session ends
/// too early by the same amount.
const LAG_MAX_MS: u64 = 5 * 60 * 1000;

/// Minimum step of log time, in milliseconds. If commands advance it by less, it has caught up with
/// the clocks of a majority.
const STEP_MIN_MS: u64 = 60 * 1000;

/// Maximum number of commands proposed at once. Catching up with a month takes fewer than 20
/// rounds.
const TICKS_MAX: usize = 64;

impl Api {
    /// Returns log time as it would be if it were up to date, as far as this manager knows.
    pub(super) fn current_log_time_unix_ms(&self) -> u64 {
        self.log_time.now_unix_ms(clock::unix_ms(), self.reader.log_time_unix_ms())
    }

    /// Updates log time if it is more than five minutes behind. Fails if consensus fails.
    pub(super) async fn refresh_log_time(&self) -> Result<(), ApiError> {
        let lag_ms =
            || self.current_log_time_unix_ms().saturating_sub(self.reader.log_time_unix_ms());
        self.advance_log_time(|| lag_ms() > LAG_MAX_MS).await
    }

    /// Advances log time while `is_behind` returns true, or until it has caught up with the clocks
    /// of a majority.
    pub(super) async fn advance_log_time(
        &self,
        is_behind: impl Fn() -> bool,
    ) -> Result<(), ApiError> {
        // 0 before the first command, which sets log time to the current time.
        if self.reader.log_time_unix_ms() == 0 || !is_behind() {
            return Ok(());
        }
        let _lock = self.log_time.update_lock.lock().await;
        let (mut ticks, mut was_stalled) = (1, false);
        while is_behind() {
            let before = self.reader.log_time_unix_ms();
            self.tick(ticks).await?;
            let after = self.reader.log_time_unix_ms();
            // Must happen twice, because a new leader may not know the other managers' clocks at
            // first.
            let is_stalled = after.saturating_sub(before) < STEP_MIN_MS;
            if std::mem::replace(&mut was_stalled, is_stalled) && is_stalled {
                let ahead = clock::unix_ms().saturating_sub(after);
                self.log_time.ahead_ms.store(ahead, Ordering::Relaxed);
                return Ok(());
            }
            ticks = TICKS_MAX.min(ticks * 2);
        }
        Ok(())
    }

    /// Applies `count` commands that advance log time and have no other effect.
    async fn tick(&self, count: usize) -> Result<(), ApiError> {
        // Always rejected, because no leader has term 0.
        let tick = Command::ChangePresence { term: 0, transitions: Vec::new() }.encode();
        let mut ticks = JoinSet::new();
        for _ in 0..count {
            let (node, tick, deadline) = (self.node.clone(), tick.clone(), self.deadline);
            ticks.spawn(async move { node.propose(tick, deadline).await });
        }
        while let Some(applied) = ticks.join_next().await {
            applied.map_err(ApiError::internal)?.map_err(|error| match error.into() {
                // Nothing depends on the outcome.
                ApiError::OutcomeUnknown => ApiError::NoLeader,
                error => error,
            })?;
        }
        self.barrier().await
    }
}
