//! Signals that wake a delivery task.

use std::sync::atomic::{AtomicU8, Ordering};

use tokio::sync::Notify;

/// Reason for waking a delivery task.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum WakeReason {
    /// There is something new to deliver.
    NewWork,
    /// The peer is online at its known address: try now.
    PeerOnline,
    /// The directory reports that the peer is online: look it up, and try now.
    PeerMoved,
    /// Announce our address to the peer.
    Announce,
    /// Announce our address, but open no circuit for that.
    AnnounceDirectly,
    /// Look up the name of the peer.
    FindName,
    /// Report that our user is typing.
    Typing,
}

/// Reasons for waking a delivery task since it last checked.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct WakeReasons(u8);

/// Signals for one delivery task. None is lost, whenever it is sent.
#[derive(Debug, Default)]
pub(crate) struct WakeSignal {
    reasons: AtomicU8,
    notify: Notify,
}

impl WakeReason {
    fn bit(self) -> u8 {
        match self {
            Self::NewWork => 1,
            Self::PeerOnline => 2,
            Self::PeerMoved => 4,
            Self::Announce => 8,
            Self::FindName => 16,
            Self::Typing => 32,
            Self::AnnounceDirectly => 64,
        }
    }
}

impl WakeReasons {
    pub(crate) fn has(self, reason: WakeReason) -> bool {
        self.0 & reason.bit() != 0
    }

    /// Returns `true` if the next attempt is due now, regardless of earlier failures.
    pub(crate) fn are_urgent(self) -> bool {
        self.has(WakeReason::PeerOnline) || self.has(WakeReason::PeerMoved)
    }
}

impl WakeSignal {
    pub(crate) fn send(&self, reason: WakeReason) {
        self.reasons.fetch_or(reason.bit(), Ordering::AcqRel);
        self.notify.notify_one();
    }

    /// Returns the pending reasons, and clears them.
    pub(crate) fn take(&self) -> WakeReasons {
        WakeReasons(self.reasons.swap(0, Ordering::AcqRel))
    }

    /// Returns the pending reasons without clearing them.
    pub(crate) fn peek(&self) -> WakeReasons {
        WakeReasons(self.reasons.load(Ordering::Acquire))
    }

    pub(crate) fn is_clear(&self) -> bool {
        self.peek().0 == 0
    }

    /// Waits for a signal sent since the last wait. May return once without one.
    pub(crate) async fn wait(&self) {
        self.notify.notified().await;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_call_that_comes_before_anybody_listens_is_heard() {
        let signal = WakeSignal::default();
        signal.send(WakeReason::NewWork);
        signal.send(WakeReason::PeerMoved);
        signal.wait().await;
        let reasons = signal.take();
        assert!(
            reasons.has(WakeReason::NewWork)
                && reasons.are_urgent()
                && !reasons.has(WakeReason::FindName)
        );
        assert!(signal.is_clear());
    }
}
