//! Repeats a step after named, transient errors. Any other failure is the step's result.

use std::fmt::Display;
use std::process::Output;
use std::time::{Duration, Instant};

use crate::child::{assert_no_crash, shown};
use crate::waiting::PATIENCE;

/// Parts of the errors that an election causes. On a busy machine, one can happen at any time.
const ELECTION: [&str; 8] = [
    "the leader does not answer",
    "no leader",
    "not the leader",
    "outcome is unknown",
    "outcome of the change is unknown",
    "may still take effect",
    "not confirmed in time",
    "leadership transfer in progress",
];

/// Parts of the errors of a transfer or a change of members, while the leader is busy with another
/// one or has not heard from a member.
pub const UNSETTLED: [&str; 6] = [
    "is under way",
    "has answered recently",
    "would lose the quorum",
    "would have no quorum",
    "to become a voter",
    "may still complete",
];

/// With the longest pause, these attempts fill [`PATIENCE`].
const MAX_ATTEMPTS: u32 = 600;
const MAX_PAUSE: Duration = Duration::from_millis(500);

struct Retries<'a> {
    transient: &'a [&'a str],
    attempts: u32,
    deadline: Instant,
}

impl<'a> Retries<'a> {
    fn new(transient: &'a [&'a str]) -> Self {
        Self { transient, attempts: 0, deadline: Instant::now() + PATIENCE }
    }

    /// Returns the pause before the next attempt, or `None` if this error is final.
    fn after(&mut self, error: &str) -> Option<Duration> {
        self.attempts += 1;
        let is_named = is_election(error) || self.transient.iter().any(|part| error.contains(part));
        if !is_named || self.attempts == MAX_ATTEMPTS || Instant::now() > self.deadline {
            return None;
        }
        Some(MAX_PAUSE.min(Duration::from_millis(10) * self.attempts))
    }
}

/// Returns whether an election explains an error.
pub fn is_election(error: &str) -> bool {
    ELECTION.iter().any(|part| error.contains(part))
}

/// Runs a command again while it fails because of an election, or with one of the texts in
/// `transient`. Returns the last output, which may be a failure.
pub fn retry_command(transient: &[&str], mut command: impl FnMut() -> Output) -> Output {
    let mut retries = Retries::new(transient);
    loop {
        let output = command();
        assert_no_crash(&output);
        if output.status.success() {
            return output;
        }
        match retries.after(&shown(&output)) {
            Some(pause) => std::thread::sleep(pause),
            None => return output,
        }
    }
}

/// Works like [`retry_command`] for a call.
pub async fn retry<T, E: Display, F: Future<Output = Result<T, E>>>(
    transient: &[&str],
    mut call: impl FnMut() -> F,
) -> Result<T, E> {
    let mut retries = Retries::new(transient);
    loop {
        let error = match Box::pin(call()).await {
            Ok(value) => return Ok(value),
            Err(error) => error,
        };
        match retries.after(&format!("{error:#}")) {
            Some(pause) => tokio::time::sleep(pause).await,
            None => return Err(error),
        }
    }
}

#[cfg(test)]
mod tests {
    use std::process::Command;

    use super::*;

    /// Runs one script for each attempt, and returns the last exit code.
    fn attempt_in_turn(scripts: &[&str]) -> Option<i32> {
        let mut scripts = scripts.iter();
        let next = || Command::new("sh").args(["-c", scripts.next().unwrap()]).output().unwrap();
        retry_command(&["busy"], next).status.code()
    }

    #[test]
    fn only_named_errors_are_repeated() {
        assert_eq!(attempt_in_turn(&["echo busy; exit 1", "echo no leader; exit 1", ":"]), Some(0));
        assert_eq!(attempt_in_turn(&["echo damaged; exit 1", ":"]), Some(1));
    }

    #[test]
    #[should_panic = "crashed"]
    fn a_panic_is_not_repeated_whatever_it_prints() {
        attempt_in_turn(&["echo busy; exit 101", ":"]);
    }

    #[test]
    fn the_attempts_are_bounded() {
        let mut retries = Retries::new(&["busy"]);
        assert_eq!((1..1000).find(|_| retries.after("busy").is_none()), Some(MAX_ATTEMPTS));
    }
}
