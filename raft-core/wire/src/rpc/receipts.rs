//! Receipts, with which a server shows its caller that bytes are arriving.
//!
//! On a narrow link, one message may take minutes. Its sender cannot see the progress: buffers on
//! the way accept megabytes at once, and pings wait behind them. So a server that reads data writes
//! an empty HTTP/2 frame of a private type now and then. Callers that do not know the type ignore
//! it (RFC 9113 §5.5).

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use tokio::time::{Instant, timeout};

/// Header of a frame: length (3 bytes), type, flags and stream (4 bytes).
type Header = [u8; 9];

const RECEIPT: Header = [0, 0, 0, 0xf7, 0, 0, 0, 0, 0];

/// Minimum number of bytes that a receipt stands for, so that pings are no progress.
const RECEIPT_BYTES: usize = 4 << 10;

/// Minimum interval between two receipts: short compared with any timeout that they extend.
const RECEIPT_INTERVAL: Duration = Duration::from_millis(200);

/// Number of receipts that a caller has read; clones share it.
#[derive(Clone, Debug, Default)]
pub struct ReceiptCount(Arc<AtomicU64>);

impl ReceiptCount {
    /// Awaits `work`. Returns `None` after a period of `stall` in which no receipt has arrived.
    pub async fn unless_stalled<T>(
        &self,
        stall: Duration,
        mut work: impl Future<Output = T> + Unpin,
    ) -> Option<T> {
        loop {
            let before = self.0.load(Ordering::Relaxed);
            let done = timeout(stall, &mut work).await.ok();
            if done.is_some() || self.0.load(Ordering::Relaxed) == before {
                return done;
            }
        }
    }
}

/// Receipts at one end of a connection.
#[derive(Debug)]
pub struct Receipts {
    /// Frames from the server to the caller.
    frames: Frames,
    end: End,
}

#[derive(Debug)]
enum End {
    Caller(ReceiptCount),
    Server { unreported_bytes: usize, reported_at: Instant },
}

impl Receipts {
    /// Creates the caller's end, which counts receipts.
    #[must_use]
    pub fn of_caller(count: ReceiptCount) -> Receipts {
        Receipts { frames: Frames::default(), end: End::Caller(count) }
    }

    /// Creates the server's end, which gives them.
    #[must_use]
    pub fn of_server() -> Receipts {
        let end = End::Server { unreported_bytes: 0, reported_at: Instant::now() };
        Receipts { frames: Frames::default(), end }
    }

    /// Records bytes that were read from the connection.
    pub(crate) fn record_read(&mut self, bytes: &[u8]) {
        match &mut self.end {
            End::Caller(count) => _ = count.0.fetch_add(self.frames.pass(bytes), Ordering::Relaxed),
            End::Server { unreported_bytes, .. } => {
                *unreported_bytes = unreported_bytes.saturating_add(bytes.len());
            }
        }
    }

    /// Records bytes that HTTP/2 has written to the connection.
    pub(crate) fn record_written(&mut self, bytes: &[u8]) {
        if let End::Server { .. } = self.end {
            self.frames.pass(bytes);
        }
    }

    /// Returns the bytes to write next: a receipt if one is due and fits here, or else none.
    pub(crate) fn take_due(&mut self, last_read: Instant) -> &'static [u8] {
        let End::Server { unreported_bytes, reported_at } = &mut self.end else { return &[] };
        let is_due =
            *unreported_bytes >= RECEIPT_BYTES && last_read >= *reported_at + RECEIPT_INTERVAL;
        if !is_due || !self.frames.has_gap() {
            return &[];
        }
        (*unreported_bytes, *reported_at) = (0, last_read);
        &RECEIPT
    }
}

/// Position in a sequence of frames.
#[derive(Debug, Default)]
struct Frames {
    header: Header,
    header_bytes: usize,
    payload_left: usize,
    /// False before the first frame, which must be the settings, and within a block of headers.
    any_may_follow: bool,
}

impl Frames {
    /// Moves past these bytes, and returns the number of receipts that end in them.
    fn pass(&mut self, mut bytes: &[u8]) -> u64 {
        const HEADERS: u8 = 1;
        const CONTINUATION: u8 = 9;
        const END_HEADERS: u8 = 4;
        let mut receipts = 0;
        loop {
            let skipped = self.payload_left.min(bytes.len());
            self.payload_left -= skipped;
            let Some((byte, rest)) = bytes[skipped..].split_first() else { return receipts };
            (self.header[self.header_bytes], bytes) = (*byte, rest);
            self.header_bytes = (self.header_bytes + 1) % self.header.len();
            if self.header_bytes == 0 {
                let [high, middle, low, kind, flags, ..] = self.header;
                self.payload_left = u32::from_be_bytes([0, high, middle, low]) as usize;
                self.any_may_follow =
                    !matches!(kind, HEADERS | CONTINUATION) || flags & END_HEADERS != 0;
                receipts += u64::from(self.header == RECEIPT);
            }
        }
    }

    /// Returns whether a frame can be inserted here.
    fn has_gap(&self) -> bool {
        self.any_may_follow && self.header_bytes == 0 && self.payload_left == 0
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn receipts_fit_and_count_only_between_frames_however_the_bytes_are_split() {
        // Each payload looks like a receipt.
        let frame = |kind, flags| [[0, 0, 9, kind, flags, 0, 0, 0, 1], RECEIPT].concat();
        let all = [frame(4, 0), frame(1, 0), frame(9, 4), RECEIPT.into(), frame(0, 0)].concat();
        for cut in 0..=all.len() {
            let mut frames = Frames::default();
            let before = frames.pass(&all[..cut]);
            assert_eq!(frames.has_gap(), [18, 54, 63, 81].contains(&cut), "{cut}");
            assert_eq!(before + frames.pass(&all[cut..]), 1, "{cut}");
        }
    }
}
