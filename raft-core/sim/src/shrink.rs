//! Search for the faults without which a run does not fail.

use std::collections::BTreeSet;
use std::process::ExitCode;

use crate::process::{COMMAND, Run};

/// Leaves out as many faults of a failing run as possible, in ever smaller groups (Zeller and
/// Hildebrandt, "Simplifying and isolating failure-inducing input", 2002). Prints the command that
/// repeats what is left.
#[allow(clippy::print_stdout, reason = "this is its output")]
pub(crate) fn shrink(mut run: Run) -> ExitCode {
    let Err(mut said) = run.apart() else {
        println!("seed {} does not fail", run.seed);
        return ExitCode::FAILURE;
    };
    let mut size = numbers(&said).len().div_ceil(2);
    while size > 0 {
        let left: Vec<u64> = numbers(&said).into_iter().collect();
        for group in left.chunks(size) {
            let mut smaller = run.clone();
            smaller.without.extend(group);
            if let Err(shorter) = smaller.apart()
                && failed_check(&shorter) == failed_check(&said)
                && numbers(&shorter).len() < numbers(&said).len()
            {
                (run, said) = (smaller, shorter);
            }
        }
        // Each fault that is left out moves the later ones, so that others may no longer matter.
        if numbers(&said).len() == left.len() {
            size /= 2;
        }
    }
    println!("{said}\nto repeat it: {COMMAND} {}", run.arguments().join(" "));
    ExitCode::SUCCESS
}

/// Returns the numbers of the faults in the output of a run.
fn numbers(said: &str) -> BTreeSet<u64> {
    let words = said.split_whitespace().filter_map(|word| word.strip_prefix('#'));
    words.filter_map(|number| number.parse().ok()).collect()
}

/// Returns the place in the code of the check that a run has failed.
fn failed_check(said: &str) -> Option<&str> {
    said.split_once("panicked at")?.1.lines().next()
}
