//! Decides how many entries share a transaction, by what the recent ones have cost.
//!
//! A member that keeps up applies a few entries at a time. One that is behind could take thousands,
//! but a store holds their changes in memory until the commit, and may have to repeat all of them
//! after a rollback. So a batch has a budget of time. The budget grows for a store whose commits
//! are slow, which shows in the time of a *lone* entry: one that has a transaction to itself.

use std::time::Duration;

use crate::consensus::admission::pace::{Load, Pace};

/// Maximum number of entries in a batch. It is large enough to spread the cost of a transaction,
/// and small enough that the first caller does not wait long for the last one.
pub(crate) const BATCH_ENTRIES: usize = 1024;

/// Budget of a batch on a store with quick commits.
const BUDGET: Duration = Duration::from_millis(20);

/// Number of lone entries whose time a batch may always take. No commit takes longer than a lone
/// entry, so commits are a small part of the work.
const LONE_ENTRIES: u32 = 8;

/// Number of long, full batches after which a lone entry is measured again.
const PROBE_INTERVAL: u32 = 32;

/// The limit of the next batch. It begins at one entry, and at most doubles with each batch.
#[derive(Debug)]
pub(super) struct BatchSize {
    limit: usize,
    pace: Pace,
    /// Times of the last two lone entries. The shorter counts, because one may have met a pause.
    lone: [Duration; 2],
    /// At 0, the next batch is a probe: a lone entry, whatever the limit is.
    until_probe: u32,
}

impl BatchSize {
    pub(super) fn new() -> BatchSize {
        BatchSize {
            limit: 1,
            pace: Pace::default(),
            lone: [Duration::ZERO; 2],
            until_probe: PROBE_INTERVAL,
        }
    }

    /// Returns the number of entries at which the next batch is cut.
    pub(super) fn entries(&self) -> usize {
        if self.until_probe == 0 { 1 } else { self.limit }
    }

    /// Records the time that the state machine has worked on a batch.
    pub(super) fn record(&mut self, entries: usize, took: Duration) {
        let was_probe = self.until_probe == 0;
        if entries == 1 {
            self.lone = [took, self.lone[0]];
            self.until_probe = PROBE_INTERVAL;
        }
        if was_probe {
            return;
        }

        let load = |commands| Load { commands, bytes: 0 };
        self.pace.add(Pace::of(load(entries), took));
        let budget = BUDGET.max(self.lone[0].min(self.lone[1]) * LONE_ENTRIES);

        if took > budget {
            self.limit = (entries / 2).max(1);
            // It may be the commits that have become slow, and then small batches would only harm.
            self.until_probe = 0;
        } else if entries >= self.limit {
            if took <= budget / 2 {
                self.limit = (self.limit * 2).min(BATCH_ENTRIES);
            }
            self.until_probe -= u32::from(took > BUDGET);
        } else if entries <= self.limit / 2 && !self.pace.manages(load(self.limit), budget) {
            // The limit stems from cheaper commands, and must not meet a backlog of these.
            self.limit /= 2;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Applies so many batches of a backlog, and returns their sizes. `micros` is their cost.
    fn catch_up(size: &mut BatchSize, batches: usize, micros: impl Fn(u64) -> u64) -> Vec<usize> {
        let apply = |_| {
            let entries = size.entries();
            size.record(entries, Duration::from_micros(micros(entries as u64)));
            entries
        };
        (0..batches).map(apply).collect()
    }

    fn cheap(entries: u64) -> u64 {
        50 + entries
    }

    fn after_cheap_commands() -> BatchSize {
        let mut size = BatchSize::new();
        catch_up(&mut size, 20, cheap);
        size
    }

    fn mean(sizes: &[usize]) -> usize {
        sizes.iter().sum::<usize>() / sizes.len()
    }

    #[test]
    fn cheap_commands_soon_get_the_largest_batches_and_keep_them() {
        let mut size = BatchSize::new();
        assert_eq!(catch_up(&mut size, 10, cheap), [1, 2, 4, 8, 16, 32, 64, 128, 256, 512]);
        assert_eq!(catch_up(&mut size, 100, cheap), [BATCH_ENTRIES; 100]);
    }

    #[test]
    fn a_pause_costs_two_small_batches() {
        let mut size = after_cheap_commands();
        catch_up(&mut size, 1, |_| 12_000_000);
        assert_eq!(catch_up(&mut size, 3, cheap), [1, 512, BATCH_ENTRIES]);
    }

    #[test]
    fn costly_commands_are_applied_a_few_at_a_time() {
        for micros in [3000, 15_000, 2_000_000] {
            let sizes = catch_up(&mut BatchSize::new(), 200, |entries| entries * micros);
            assert!(sizes.iter().all(|size| *size <= 8), "{sizes:?}");
        }
    }

    #[test]
    fn batches_stay_small_if_each_fifth_command_repeats_those_before_it() {
        let repeating = |entries| 300 * (entries + entries * entries / 10);
        let sizes = catch_up(&mut BatchSize::new(), 200, repeating);
        assert!(sizes.iter().all(|size| *size <= 32), "{sizes:?}");
    }

    #[test]
    fn slow_commits_get_large_batches_also_if_they_were_quick_before() {
        for mut size in [BatchSize::new(), after_cheap_commands()] {
            let sizes = catch_up(&mut size, 200, |entries| 100_000 + entries);
            assert!(mean(&sizes) > 900, "{sizes:?}");
        }
    }

    #[test]
    fn a_budget_from_slow_commits_ends_with_them() {
        let mut size = BatchSize::new();
        catch_up(&mut size, 20, |_| 100_000);
        let sizes = catch_up(&mut size, 100, |entries| entries * 500);
        assert!(sizes[60..].iter().all(|size| *size <= 40), "{sizes:?}");
    }

    #[test]
    fn a_member_that_keeps_up_with_costly_commands_is_prepared_for_a_backlog_of_them() {
        let mut size = after_cheap_commands();
        for _ in 0..300 {
            size.record(1, Duration::from_millis(5));
        }
        assert!(size.entries() <= 16, "{size:?}");
    }
}
