//! Decides when a write buffer is flushed, and whether commands or the flush have to give way.
//!
//! A buffer takes memory, lengthens the replay after a kill, and needs disk space for its flush.
//! Each has a mark at which a flush is due, and a reserve above it for the time of that flush.

use std::time::Duration;

/// Size of the commands and changes after which a flush is due, in sizes of the buffer. It bounds
/// the replay after a kill, also where the same rows change again and again.
const REPLAY_FACTOR: usize = 2;

/// Time in which commands may use up a reserve, at the pace that they have halfway.
const RESERVE_TIME: Duration = Duration::from_secs(2);

/// What a buffer holds at one moment.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Usage {
    /// Size of the buffer.
    pub(crate) limit_bytes: usize,
    /// Memory of all layers.
    pub(crate) bytes: usize,
    /// Size of the commands and changes above the layer that is being flushed.
    pub(crate) replay_bytes: usize,
    /// Disk space that the flush of the top layer can take, as a share of its mark.
    pub(crate) disk: f64,
    /// Share of the layer that the present flush has moved; 0 without a flush.
    pub(crate) progress: f64,
}

impl Usage {
    /// Returns how much is used of the scarcest reserve. Above 0 a flush is due, and from 1 on no
    /// batch may be added during a flush.
    pub(crate) fn pressure(self) -> f64 {
        let reserve = self.limit_bytes / 4;
        let memory = share(self.bytes.saturating_sub(self.limit_bytes - reserve), reserve);

        // The other two reserves are half of their mark. Each step of a flush frees memory, but
        // none of those. So their second half opens step by step, or else a batch would wait for
        // the rest of the flush, which takes the longer the larger the buffer is.
        let others = 4.0 * (self.next_flush() - 1.0) - self.progress;
        memory.max(others)
    }

    /// Returns whether the present flush will end before the next is due, if both keep their pace.
    pub(crate) fn is_flush_ahead(self) -> bool {
        self.pressure() <= 0.0 && self.next_flush() <= self.progress
    }

    /// Returns the next limit of a buffer that is to have this size. A limit falls only until the
    /// content is at its marks, because batches would otherwise wait for most of a flush.
    pub(crate) fn limit_towards(self, size_bytes: usize) -> usize {
        let at_marks = (self.bytes + self.bytes / 3).max(self.replay_bytes / REPLAY_FACTOR);
        at_marks.min(self.limit_bytes).max(size_bytes)
    }

    /// Returns the share of its mark that the replay or the disk space has, whichever is higher.
    fn next_flush(self) -> f64 {
        share(self.replay_bytes, self.limit_bytes.saturating_mul(REPLAY_FACTOR)).max(self.disk)
    }
}

pub(crate) fn share(part: usize, whole: usize) -> f64 {
    part as f64 / whole.max(1) as f64
}

/// Returns the pause after a batch that has changed the pressure from `before` to `after`.
pub(crate) fn delay_for(before: f64, after: f64) -> Duration {
    let added = (after - before).max(0.0);
    let full = after.min(0.99);
    RESERVE_TIME.mul_f64((added * full / (1.0 - full)).min(1.0))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn empty() -> Usage {
        Usage { limit_bytes: 1200, ..Usage::default() }
    }

    #[test]
    fn a_flush_is_due_above_each_mark() {
        let at_marks = Usage { bytes: 900, replay_bytes: 2400, disk: 1.0, ..empty() };
        assert!(at_marks.pressure() <= 0.0);
        assert!(Usage { bytes: 901, ..at_marks }.pressure() > 0.0);
        assert!(Usage { replay_bytes: 2401, ..at_marks }.pressure() > 0.0);
        assert!(Usage { disk: 1.01, ..at_marks }.pressure() > 0.0);
    }

    #[test]
    fn a_batch_that_has_used_up_a_reserve_waits_for_one_step_and_not_for_the_whole_flush() {
        for stopped in [Usage { replay_bytes: 3000, ..empty() }, Usage { disk: 1.25, ..empty() }] {
            assert!(stopped.pressure() >= 1.0);
            assert!(Usage { progress: 0.001, ..stopped }.pressure() < 1.0);
        }
    }

    #[test]
    fn no_progress_of_a_flush_lifts_a_bound() {
        let moved = Usage { progress: 1.0, ..empty() };
        assert!(Usage { bytes: 1200, ..moved }.pressure() >= 1.0);
        assert!(Usage { replay_bytes: 3600, ..moved }.pressure() >= 1.0);
        assert!(Usage { disk: 1.5, ..moved }.pressure() >= 1.0);
    }

    #[test]
    fn a_limit_rises_at_once_and_falls_without_adding_pressure() {
        assert_eq!(empty().limit_towards(5000), 5000);
        for (bytes, replay_bytes, limit_bytes) in
            [(0, 0, 100), (600, 0, 800), (60, 1000, 500), (1100, 0, 1200)]
        {
            let usage = Usage { bytes, replay_bytes, ..empty() };
            assert_eq!(usage.limit_towards(100), limit_bytes);
            assert!(Usage { limit_bytes, ..usage }.pressure() <= usage.pressure());
        }
    }

    #[test]
    fn a_flush_is_ahead_only_while_it_is_further_than_the_next_one() {
        let halfway = Usage { bytes: 900, replay_bytes: 1200, disk: 0.5, progress: 0.5, ..empty() };
        assert!(halfway.is_flush_ahead());
        assert!(!Usage { bytes: 901, ..halfway }.is_flush_ahead());
        assert!(!Usage { replay_bytes: 1201, ..halfway }.is_flush_ahead());
        assert!(!Usage { disk: 0.51, ..halfway }.is_flush_ahead());
    }
}
