//! Batches of the simulation. The gate runs all but that of a hundred seeds.
//!
//! ```text
//! cargo test --workspace --test simulation --config raft-core/sim/optimised.toml -- --ignored
//! ```

use std::process::Command;

/// Returns whether the program succeeds, and all that it prints.
fn simulate(arguments: &str) -> (bool, String) {
    let mut program = Command::new(env!("CARGO_BIN_EXE_raft-core-sim"));
    let output = program.args(arguments.split_whitespace()).output().expect("the program runs");
    (
        output.status.success(),
        String::from_utf8_lossy(&[output.stderr, output.stdout].concat()).into(),
    )
}

#[test]
#[ignore = "needs an optimised build"]
fn sixty_seeds_break_no_promise_and_repeat_exactly() {
    let (passed, said) = simulate("--seeds 60 --twice");
    assert!(passed, "{said}");
}

#[test]
#[ignore = "needs an optimised build"]
fn a_hundred_further_seeds_have_the_same_trace_twice() {
    let (passed, said) = simulate("--start 61 --seeds 100 --twice");
    assert!(passed, "{said}");
}

#[test]
#[ignore = "needs an optimised build"]
fn every_planted_bug_is_found() {
    let (passed, said) = simulate("--find-bugs");
    assert!(passed, "{said}");
}

#[test]
#[ignore = "needs an optimised build"]
fn a_failure_is_shrunk_to_a_command_with_fewer_faults_that_fails_too() {
    let (passed, whole) = simulate("--replay 1 --bug lost-command");
    assert!(!passed, "{whole}");
    let (_, said) = simulate("--shrink 1 --bug lost-command");
    let (passed, rest) = simulate(said.rsplit_once(" -- ").expect("a command is printed").1);
    assert!(!passed && rest.contains("panicked"), "{rest}");
    assert!(rest.matches('#').count() * 2 < whole.matches('#').count(), "{rest}");
}
