//! Size of the calls that carry messages. A sender cannot see how much of a call has arrived, so a
//! call carries only what the line has shown that it takes in time.

use std::time::Duration;

use crate::store::delivery::outbox::Queued;

/// Size of the first call: 4 s at 32 kbit/s.
const FIRST_BYTES: usize = 16 << 10;
/// Maximum growth from one call to the next. A line may pass a short burst faster than a long one.
const MAX_GROWTH: f64 = 8.0;
/// Longest planned time of a call. A ping waits behind the call, and has ten seconds.
const MAX_TIME: Duration = Duration::from_secs(5);

/// Number of bytes that the next call may carry.
pub(super) struct Pace {
    bytes: usize,
    planned: Duration,
}

impl Pace {
    pub(super) fn new(call_timeout: Duration) -> Self {
        Self { bytes: FIRST_BYTES, planned: MAX_TIME.min(call_timeout / 3) }
    }

    /// Shortens a batch, but not below one envelope. Returns its size.
    pub(super) fn fit(&self, batch: &mut Vec<Queued>) -> usize {
        let (mut count, mut bytes) = (0, 0);
        for length in batch.iter().map(|queued| queued.entry.envelope.len()) {
            if count > 0 && bytes + length > self.bytes {
                break;
            }
            (count, bytes) = (count + 1, bytes + length);
        }
        batch.truncate(count);
        bytes
    }

    /// Records that a call with `bytes` took `time`.
    pub(super) fn record(&mut self, bytes: usize, time: Duration) {
        let growth = self.planned.div_duration_f64(time).min(MAX_GROWTH);
        self.bytes = FIRST_BYTES.max((bytes as f64 * growth) as usize);
    }
}
