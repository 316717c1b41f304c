//! Writes a snapshot with pauses, so that commands are not delayed.
//!
//! Writing uses a processor and the disk, and competes with commands for locks and caches of the
//! state machine. A lower thread priority would help only with the processor. The writer therefore
//! works for a short time, and then pauses for a multiple of it.

use std::io::{self, Write};
use std::time::{Duration, Instant};

use raft_core_wire::position::Position;
use tokio::sync::watch;

/// Duration of work between two pauses. It is about as long as a command takes, so that a command
/// is delayed by at most one such period. It is also long compared with the cost of a sleep.
const WORK_SLICE: Duration = Duration::from_millis(2);

/// Maximum duration of a pause, which may delay the shutdown of a node. It is reached if the disk
/// made a period of work long.
const PAUSE_MAX: Duration = Duration::from_millis(100);

/// Writer that forwards data, with pauses.
///
/// - While entries are applied, it works for `share_percent` percent of the time. Otherwise it does
///   not pause, so that a snapshot is finished soon on a node that is idle or has no room for
///   commands.
pub(crate) struct ThrottledWriter<'a> {
    to: &'a mut dyn Write,
    share_percent: u8,
    applied: watch::Receiver<Option<Position>>,
    resumed: Instant,
}

impl<'a> ThrottledWriter<'a> {
    /// Creates a writer that forwards to `to`, and pauses while the position in `applied` changes.
    pub(crate) fn new(
        to: &'a mut dyn Write,
        share_percent: u8,
        applied: watch::Receiver<Option<Position>>,
    ) -> ThrottledWriter<'a> {
        ThrottledWriter { to, share_percent, applied, resumed: Instant::now() }
    }

    /// Returns the pause that is due after working for this time. It is zero if the work was too
    /// short, or if no entry was applied since the last pause.
    fn due(&mut self, worked: Duration) -> Duration {
        // An engine that has stopped applies no entries.
        if worked < WORK_SLICE || !self.applied.has_changed().unwrap_or(false) {
            return Duration::ZERO;
        }
        self.applied.mark_unchanged();
        let share = u32::from(self.share_percent.clamp(1, 100));
        (worked * (100 - share) / share).min(PAUSE_MAX)
    }
}

impl Write for ThrottledWriter<'_> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let pause = self.due(self.resumed.elapsed());
        if !pause.is_zero() {
            std::thread::sleep(pause);
            self.resumed = Instant::now();
        }
        self.to.write(bytes)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.to.flush()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(index: u64) -> Option<Position> {
        Some(Position { term: 1, index })
    }

    #[test]
    fn it_pauses_for_a_multiple_of_its_work_while_entries_are_applied() {
        let applied = watch::Sender::new(None);
        let mut to = Vec::new();
        let mut paced = ThrottledWriter::new(&mut to, 25, applied.subscribe());
        assert_eq!(paced.due(WORK_SLICE), Duration::ZERO, "nothing was applied");
        applied.send_replace(at(1));
        assert_eq!(paced.due(WORK_SLICE / 2), Duration::ZERO, "it has hardly begun");
        assert_eq!(paced.due(WORK_SLICE), WORK_SLICE * 3);
        assert_eq!(paced.due(WORK_SLICE), Duration::ZERO, "nothing was applied since");
        applied.send_replace(at(2));
        assert_eq!(paced.due(Duration::from_secs(9)), PAUSE_MAX);
        drop(applied);
        assert_eq!(paced.due(WORK_SLICE), Duration::ZERO, "the engine has ended");
    }

    #[test]
    fn at_full_share_it_never_pauses() {
        let applied = watch::Sender::new(None);
        let mut to = Vec::new();
        let mut paced = ThrottledWriter::new(&mut to, 100, applied.subscribe());
        applied.send_replace(at(1));
        assert_eq!(paced.due(Duration::from_secs(9)), Duration::ZERO);
    }

    #[test]
    fn what_is_written_arrives_later_but_whole() {
        let applied = watch::Sender::new(None);
        let mut to = Vec::new();
        let mut paced = ThrottledWriter::new(&mut to, 50, applied.subscribe());
        let (mut worked, began) = (Duration::ZERO, Instant::now());
        for index in 0..10_u8 {
            let resumed = Instant::now();
            while resumed.elapsed() < WORK_SLICE {}
            worked += WORK_SLICE;
            applied.send_replace(at(u64::from(index)));
            paced.write_all(&[index]).unwrap();
        }
        assert!(began.elapsed() >= worked * 2, "half of the time it pauses");
        assert_eq!(to, (0..10).collect::<Vec<u8>>());
    }
}
