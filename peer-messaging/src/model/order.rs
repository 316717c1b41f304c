//! Order of the history. Messages are numbered as they arrive, but imported ones stand where they
//! happened.

use std::ops::Range;

/// Order of all [`crate::Message::number`]s at one moment. Each has a *place*, which equals it
/// until an import puts older messages before it. Places are for comparing: keep numbers instead.
///
/// The default is the order of the numbers themselves.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct HistoryOrder {
    /// Runs of numbers in their order. Together they are all numbers below some limit; higher ones
    /// are their own places.
    pub(crate) runs: Vec<Range<u64>>,
}

impl HistoryOrder {
    /// Returns the order in a form that another process can be given.
    pub fn runs(&self) -> &[Range<u64>] {
        &self.runs
    }

    /// Reverses [`HistoryOrder::runs`].
    pub fn from_runs(runs: Vec<Range<u64>>) -> Self {
        Self { runs }
    }

    /// Returns the place of a number, even if no message has it. Later messages have higher places.
    pub fn place(&self, number: u64) -> u64 {
        let found = self.placed().find(|(_, run)| run.contains(&number));
        found.map_or(number, |(place, run)| place + (number - run.start))
    }

    /// Returns the runs of numbers that have these places, in order.
    pub(crate) fn numbers(&self, places: Range<u64>) -> Vec<Range<u64>> {
        let part = |(place, run): (u64, Range<u64>)| {
            let at = |bound: u64| run.start + bound.saturating_sub(place).min(run.end - run.start);
            at(places.start)..at(places.end)
        };
        self.placed().map(part).filter(|it| !it.is_empty()).collect()
    }

    /// Moves numbers forward to `place`. They have to be higher than all that were moved before.
    pub(crate) fn insert(&mut self, numbers: Range<u64>, place: u64) {
        if place >= numbers.start {
            return;
        }
        let (before, after) = (self.numbers(0..place), self.numbers(place..numbers.start));
        self.runs.clear();
        for run in before.into_iter().chain([numbers]).chain(after) {
            match self.runs.last_mut() {
                Some(last) if last.end == run.start => last.end = run.end,
                _ => self.runs.push(run),
            }
        }
    }

    /// Returns the runs of all numbers, each with its first place.
    fn placed(&self) -> impl Iterator<Item = (u64, Range<u64>)> {
        let rest = self.runs.iter().map(|it| it.end).max().unwrap_or(0)..u64::MAX;
        self.runs.iter().cloned().chain([rest]).scan(0_u64, |place, run| {
            Some((std::mem::replace(place, place.saturating_add(run.end - run.start)), run))
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::tests::harness::{draw, seed};

    #[test]
    fn places_are_those_of_a_list_with_the_same_insertions() {
        let (mut seed, mut order, mut list) = (seed(), HistoryOrder::default(), vec![0]);
        for number in 1..100 {
            let place = number.min(1 + draw(&mut seed, 2 * number));
            order.insert(number..number + 1, place);
            list.insert(place as usize, number);
            assert!(list.iter().map(|it| order.place(*it)).eq(0..=number));
            let rest = order.numbers(place..number + 1).into_iter().flatten();
            assert_eq!(rest.collect::<Vec<_>>(), list[place as usize..]);
        }
        assert_eq!(order.place(u64::MAX), u64::MAX);
    }
}
