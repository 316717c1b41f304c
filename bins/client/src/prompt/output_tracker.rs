//! Messages that were written to stdout, and that the reader may not have taken yet.

use std::collections::VecDeque;
use std::io;
use std::time::Duration;

use telegraph_interface::output::stdout;
use tokio::time::Instant;

/// First and maximum interval between two checks whether the reader has taken them.
const MIN_CHECK_INTERVAL: Duration = Duration::from_millis(1);
const MAX_CHECK_INTERVAL: Duration = Duration::from_millis(100);

/// Messages written to stdout that the reader has not taken yet, in order.
#[derive(Debug, Default)]
pub(crate) struct OutputTracker {
    /// End of each message, in bytes written so far, and its number in the history.
    messages: VecDeque<(u64, u64)>,
    /// Time of the next check, and the interval before it.
    next: Option<(Instant, Duration)>,
}

impl OutputTracker {
    /// Records that the message with this number was written just now.
    pub(crate) fn written(&mut self, number: u64) {
        self.messages.push_back((stdout::written(), number));
    }

    /// Returns the numbers of the messages that the reader has taken since the last call. Also
    /// returns an error if others still wait for a reader that is gone.
    pub(crate) fn take_consumed(&mut self) -> (Vec<u64>, io::Result<()>) {
        if self.messages.is_empty() {
            return (Vec::new(), Ok(()));
        }
        let (bytes, outcome) = stdout::consumed();
        let count = self.messages.partition_point(|(end, _)| *end <= bytes);
        let consumed: Vec<u64> = self.messages.drain(..count).map(|(_, number)| number).collect();
        let waited = self.next.map(|(_, waited)| waited).filter(|_| consumed.is_empty());
        let pause =
            waited.map_or(MIN_CHECK_INTERVAL, |waited| (waited * 2).min(MAX_CHECK_INTERVAL));
        self.next = (!self.messages.is_empty()).then(|| (Instant::now() + pause, pause));
        (consumed, outcome)
    }

    /// Returns the time of the next check, or `None` if no message waits for the reader.
    pub(crate) fn due(&self) -> Option<Instant> {
        self.next.map(|(at, _)| at)
    }
}
