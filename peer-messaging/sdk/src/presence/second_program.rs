//! Reaction to another program that runs, or ran, with a copy of this profile.
//!
//! It is noticed when the managers have an address on record that is not ours, as only this
//! profile's key can sign one.

use std::time::Duration;

use tokio::time::Instant;

/// Minimum time between two replacements of an address at which no program has ever answered. Two
/// programs that cannot reach each other would otherwise replace each other's address forever.
const REPLACEMENT_INTERVAL: Duration = Duration::from_secs(300);

/// Number of successive unanswered calls after which the other program is considered gone. A busy
/// machine may be late more than once.
const MAX_UNANSWERED: u32 = 5;

/// State of the other program, as far as it is known.
#[derive(Debug, Default)]
pub(super) struct SecondProgram {
    /// Sequence number of its address statement.
    number: u64,
    /// Whether the user was notified of it.
    is_reported: bool,
    /// Whether it has answered at its address.
    has_answered: bool,
    /// Number of successive unanswered calls.
    unanswered: u32,
    /// Time at which its address was last replaced by ours.
    last_replaced: Option<Instant>,
}

/// Reaction to the other program.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum SecondProgramAction {
    /// Notify the user: the other program started later, and keeps the address.
    Report,
    /// Do nothing: the user knows the state, or it is not certain yet.
    Ignore,
    /// Put our address on record again: the other program is gone.
    Replace,
}

impl SecondProgram {
    /// Decides how to react to the statement with this sequence number. `answers` says whether a
    /// program with our key answers at its address.
    pub(super) fn next_action(
        &mut self,
        number: u64,
        answers: bool,
        now: Instant,
    ) -> SecondProgramAction {
        if number != self.number {
            *self = Self { number, last_replaced: self.last_replaced, ..Self::default() };
        }
        if answers {
            (self.has_answered, self.unanswered) = (true, 0);
            return self.report_once();
        }
        self.unanswered = self.unanswered.saturating_add(1);
        if self.unanswered < MAX_UNANSWERED {
            return SecondProgramAction::Ignore;
        }
        let is_recent = |at: Instant| now.saturating_duration_since(at) < REPLACEMENT_INTERVAL;
        if !self.has_answered && self.last_replaced.is_some_and(is_recent) {
            return self.report_once();
        }
        self.last_replaced = Some(now);
        SecondProgramAction::Replace
    }

    fn report_once(&mut self) -> SecondProgramAction {
        match std::mem::replace(&mut self.is_reported, true) {
            true => SecondProgramAction::Ignore,
            false => SecondProgramAction::Report,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_later_one_keeps_the_address_as_long_as_it_answers() {
        let (mut program, now) = (SecondProgram::default(), Instant::now());
        assert_eq!(program.next_action(7, true, now), SecondProgramAction::Report);
        assert_eq!(program.next_action(7, false, now), SecondProgramAction::Ignore, "late once");
        assert_eq!(program.next_action(7, true, now), SecondProgramAction::Ignore);
        assert_eq!(silence(&mut program, 7, now), SecondProgramAction::Replace);
        // The other program restarts at once, is met, and is gone again.
        assert_eq!(program.next_action(9, true, now), SecondProgramAction::Report);
        assert_eq!(silence(&mut program, 9, now), SecondProgramAction::Replace);
    }

    /// Returns the reaction to the last of [`MAX_UNANSWERED`] unanswered calls.
    fn silence(program: &mut SecondProgram, number: u64, now: Instant) -> SecondProgramAction {
        for _ in 1..MAX_UNANSWERED {
            assert_eq!(program.next_action(number, false, now), SecondProgramAction::Ignore);
        }
        program.next_action(number, false, now)
    }

    #[test]
    fn two_that_cannot_reach_each_other_do_not_take_the_address_from_each_other_for_ever() {
        let (mut one, mut other, begun) =
            (SecondProgram::default(), SecondProgram::default(), Instant::now());
        let (mut number, mut replaced) = (10, 0);
        for beat in 0..1200 {
            let now = begun + Duration::from_secs(5) * beat;
            // The program whose address is not on record decides.
            let judging = if number % 2 == 0 { &mut one } else { &mut other };
            if judging.next_action(number, false, now) == SecondProgramAction::Replace {
                number += 1;
                replaced += 1;
            }
        }
        assert!(replaced <= 42, "{replaced} times in 100 minutes");
    }
}
