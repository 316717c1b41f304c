//! Delivery task for one peer.

use std::sync::Arc;
use std::time::Duration;

use tokio::time::{Instant, sleep_until};
use tokio_util::sync::CancellationToken;

use crate::delivery::backoff::Backoff;
use crate::delivery::error::{AttemptOutcome, DeliveryError};
use crate::delivery::registry::WorkerRegistry;
use crate::delivery::session::DeliverySession;
use crate::delivery::wake::{WakeReason, WakeReasons, WakeSignal};
use crate::store::error::StoreError;

/// Minimum interval between attempts that signals trigger. Frequent signals must not cause frequent
/// connections.
const MIN_ATTEMPT_INTERVAL: Duration = Duration::from_millis(20);

/// Task that delivers everything pending for one peer. It starts an attempt when woken, and retries
/// by a timer after a failure.
pub(crate) struct DeliveryWorker {
    registry: Arc<WorkerRegistry>,
    signal: Arc<WakeSignal>,
    session: DeliverySession,
    backoff: Backoff,
}

impl DeliveryWorker {
    pub(crate) fn new(registry: Arc<WorkerRegistry>, peer: u64, signal: Arc<WakeSignal>) -> Self {
        let config = &registry.context.config;
        let backoff = Backoff::new(config.first_retry, config.max_retry);
        Self { registry, signal, session: DeliverySession::new(peer), backoff }
    }

    /// Runs until there was nothing to do for a while, or until `stop`.
    pub(crate) async fn run(mut self, stop: CancellationToken) {
        tokio::select! {
            () = stop.cancelled() => {}
            () = self.work() => {}
        }
    }

    async fn work(&mut self) {
        loop {
            let reasons = self.signal.take();
            self.session.needs_lookup |= reasons.has(WakeReason::PeerMoved);
            self.session.needs_announcement |=
                reasons.has(WakeReason::Announce) || reasons.has(WakeReason::AnnounceDirectly);
            if reasons.are_urgent() {
                self.backoff.reset();
            }
            let began = Instant::now();
            match Box::pin(self.attempt(reasons)).await {
                Ok(outcome) => {
                    self.backoff.reset();
                    self.session.needs_lookup = false;
                    if !self.idle(&outcome).await {
                        return;
                    }
                }
                Err(error) => {
                    if let DeliveryError::Lookup(_) = &error
                        && self.session.is_nameless
                    {
                        self.signal.send(WakeReason::FindName);
                    }
                    let peer = self.session.peer;
                    match &error {
                        // A retry does not help, and the error is reported only here.
                        DeliveryError::Store(error @ StoreError::Damaged(_)) => {
                            tracing::error!(
                                peer, %error,
                                "failed to read pending messages, so they stay unsent. After a \
                                 restore, send them again, and keep this profile: a backup lacks \
                                 newer messages"
                            );
                        }
                        _ => tracing::debug!(peer, %error, "delivery failed; will retry"),
                    }
                    if !matches!(error, DeliveryError::Busy | DeliveryError::Store(_)) {
                        // The peer is no longer at any address that was tried.
                        self.session.connection = None;
                        self.session.needs_lookup = true;
                    }
                    if std::mem::take(&mut self.session.is_only_announcement) {
                        self.session.needs_announcement = false;
                        if !self.idle(&AttemptOutcome::Held).await {
                            return;
                        }
                    } else {
                        self.pause(began).await;
                    }
                }
            }
        }
    }

    /// Keeps the connection open for a while. Returns false if this task was removed and must end.
    async fn idle(&mut self, outcome: &AttemptOutcome) -> bool {
        let keep = self.registry.context.config.keep_connection;
        let until = Instant::now() + keep;
        while self.signal.is_clear() {
            if Instant::now() >= until
                && Box::pin(self.session.has_moved(&self.registry.context, &self.signal)).await
            {
                self.signal.send(WakeReason::Announce);
                break;
            }
            if self.session.connection.is_none()
                || *outcome == AttemptOutcome::Held
                || Instant::now() >= until
            {
                if self.registry.remove_if_idle(self.session.peer, &self.signal) {
                    return false;
                }
                continue;
            }
            tokio::select! {
                () = self.signal.wait() => {}
                () = sleep_until(until) => {}
            }
        }
        true
    }

    /// Waits for the timer, or for a reason to try earlier. New messages alone do not cause an
    /// attempt before `first_retry` has passed.
    async fn pause(&mut self, began: Instant) {
        let now = Instant::now();
        let mut until = now + self.backoff.pause();
        let (context, peer) = (&self.registry.context, self.session.peer);
        let failed = context.unix_ms();
        // A store that cannot count the attempt has reported that itself.
        let count = context.store.write_deferred(move |view| view.record_failure(peer, failed));
        let account = count.await.ok();
        let plan = |next| account.map(|account| context.progress.set_next_attempt(account, next));
        let first = now + self.registry.context.config.first_retry;
        loop {
            let reasons = self.signal.peek();
            if reasons.are_urgent() {
                until = until.min(began + MIN_ATTEMPT_INTERVAL);
            } else if reasons.has(WakeReason::NewWork) {
                until = until.min(first);
            }
            if Instant::now() >= until {
                break;
            }
            plan(Some(failed + (until - now).as_millis() as u64));
            tokio::select! {
                () = self.signal.wait() => {}
                () = sleep_until(until) => break,
            }
        }
        plan(None);
    }

    async fn attempt(&mut self, reasons: WakeReasons) -> Result<AttemptOutcome, DeliveryError> {
        let _slot = self.registry.acquire_slot(self.session.peer, &self.signal).await?;
        self.session.attempt(&self.registry.context, reasons).await
    }
}
