//! How fast the cluster has recently worked, and how long it would therefore take for a load.

use std::time::Duration;

/// Working time that a pace remembers. It is short, so that a pause is soon forgotten, and a store
/// that has become slow is soon noticed.
const MEMORY_SECONDS: f64 = 0.25;

/// Weight that earlier batches keep at a new one. About 32 are remembered, which evens out a store
/// that flushes only now and then.
const KEPT: f64 = 31.0 / 32.0;

/// Number of commands, and their size.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Load {
    pub(crate) commands: usize,
    pub(crate) bytes: usize,
}

/// Work that was done, and the time that it took. The default expects no time for any load.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Pace {
    seconds: f64,
    commands: f64,
    bytes: f64,
}

impl Pace {
    pub(crate) fn of(load: Load, time: Duration) -> Pace {
        Pace {
            seconds: time.as_secs_f64(),
            commands: load.commands.max(1) as f64,
            bytes: load.bytes.max(1) as f64,
        }
    }

    /// Adds the newest batch, and forgets a part of the earlier ones.
    pub(crate) fn add(&mut self, newest: Pace) {
        let room = (MEMORY_SECONDS - newest.seconds).max(0.0);
        let kept = if self.seconds * KEPT > room { room / self.seconds } else { KEPT };
        self.seconds = self.seconds * kept + newest.seconds;
        self.commands = self.commands * kept + newest.commands;
        self.bytes = self.bytes * kept + newest.bytes;
    }

    /// Returns whether a load would be done within `time`. It must be so by number and by size,
    /// because one command can be a pack of hundreds.
    pub(crate) fn manages(&self, load: Load, time: Duration) -> bool {
        let time = time.as_secs_f64();
        self.seconds * load.commands as f64 <= time * self.commands
            && self.seconds * load.bytes as f64 <= time * self.bytes
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SECOND: Duration = Duration::from_secs(1);

    fn commands(commands: usize) -> Load {
        Load { commands, bytes: commands * 10 }
    }

    fn batch(size: usize, millis: u64) -> Pace {
        Pace::of(commands(size), Duration::from_millis(millis))
    }

    #[test]
    fn a_store_that_flushes_now_and_then_is_judged_by_its_average() {
        let mut pace = Pace::default();
        assert!(pace.manages(commands(1 << 30), Duration::ZERO));
        for number in 1..200 {
            pace.add(batch(1, if number % 10 == 0 { 20 } else { 0 }));
            if number > 100 {
                assert!(pace.manages(commands(400), SECOND), "{pace:?}");
                assert!(!pace.manages(commands(600), SECOND), "{pace:?}");
            }
        }
    }

    #[test]
    fn a_pause_is_forgotten_within_a_few_batches() {
        let mut pace = batch(1, 60_000);
        for size in [1, 4, 20, 100] {
            pace.add(batch(size, 1));
        }
        assert!(pace.manages(commands(500), SECOND), "{pace:?}");
    }

    #[test]
    fn a_store_that_becomes_slow_is_noticed_at_its_first_long_batch() {
        let mut pace = batch(50_000, 200);
        pace.add(batch(250, 500));
        assert!(pace.manages(commands(500), SECOND));
        assert!(!pace.manages(commands(501), SECOND));
    }

    #[test]
    fn larger_commands_are_expected_to_take_longer() {
        let pace = batch(100, 1000);
        assert!(pace.manages(Load { commands: 10, bytes: 1000 }, SECOND));
        assert!(!pace.manages(Load { commands: 10, bytes: 1001 }, SECOND));
    }
}
