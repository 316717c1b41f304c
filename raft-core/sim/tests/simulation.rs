//! Batches of the simulation. The gate runs all but that of a hundred seeds.
//!
//! ```text
//! cargo test --workspace --test simulation --config raft-core/sim/optimised.toml -- --ignored
//! ```

#![allow(clippy::unwrap_used, reason = "a test that cannot go on says so by panicking")]

#[allow(dead_code, reason = "the program uses the rest")]
#[path = "../src/model.rs"]
mod model;
#[path = "../src/quorum.rs"]
mod quorum;
#[allow(dead_code, reason = "the program uses the rest")]
#[path = "../src/record.rs"]
mod record;

use std::process::Command;

use bytes::Bytes;
use raft_core::Position;
use raft_core::testing::Random;

use crate::model::Specified;
use crate::record::{Record, Verdict};

const STEPS: i64 = 100_000;
const NOWHERE: Position = Position { term: 0, index: 0 };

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

#[test]
#[ignore = "needs an optimised build"]
fn porcupine_rejects_runs_with_stale_reads_or_doubled_writes() {
    for bug in ["local-reads", "careless-retries"] {
        let mut runs = (1..20).map(|seed| simulate(&format!("--replay {seed} --bug {bug}")));
        assert!(
            runs.any(|(passed, said)| !passed && said.contains("porcupine: Rejected")),
            "{bug}"
        );
    }
}

#[test]
fn half_of_the_voters_are_a_quorum_only_with_a_majority_of_a_later_membership() {
    let (four, five) = (vec![1, 2, 3, 4], vec![1, 2, 3, 4, 5]);
    let is_enough = |holders: &[u64], later: &[Vec<Vec<u64>>]| {
        quorum::is_on_quorum(&four, || later.to_vec(), |id| !holders.contains(&id))
    };
    assert!(is_enough(&[1, 2, 4], &[]));
    assert!(is_enough(&[2, 4, 5], &[vec![five.clone()]]));
    assert!(is_enough(&[2, 4], &[vec![vec![1, 2, 4]]]));
    assert!(!is_enough(&[2, 4, 5], &[]), "a learner counts");
    assert!(!is_enough(&[2, 4], &[vec![five.clone()]]));
    assert!(!is_enough(&[2, 4, 5], &[vec![four.clone(), five]]), "one set of two is enough");
    assert!(!is_enough(&[4, 5], &[vec![vec![4, 5]]]), "1, 2 and 3 could elect without it");
}

#[test]
fn porcupine_rejects_a_lost_write_and_a_stale_read_and_passes_nothing_undecided() {
    let (record, all) = (Record::default(), [Bytes::from("a")]);
    let concurrent = record.read("0".into());
    record.write("a".into()).done(NOWHERE, model::reply(1, false));
    concurrent.done(NOWHERE, model::answer(0, None));
    assert_eq!(record.judge(&all, STEPS), Verdict::Linearizable);
    assert_eq!(record.judge(&all, 2), Verdict::Undecided);
    assert_eq!(record.judge(&[], STEPS), Verdict::Rejected);
    record.read("0".into()).done(NOWHERE, model::answer(0, None));
    assert_eq!(record.judge(&all, STEPS), Verdict::Rejected);
}

#[test]
fn a_write_of_unknown_outcome_happens_late_or_never_and_a_refused_one_never() {
    let record = Record::default();
    drop(record.write("unknown".into()));
    record.write("refused".into()).refused();
    record.read("0".into()).done(NOWHERE, model::answer(0, None));
    assert_eq!(record.judge(&[], STEPS), Verdict::Linearizable);
    assert_eq!(record.judge(&["unknown".into()], STEPS), Verdict::Linearizable);
    assert_eq!(record.judge(&["refused".into()], STEPS), Verdict::Rejected);
}

#[test]
fn porcupine_and_our_own_search_agree_on_random_histories() {
    let accepted = (0..300).filter(|seed| {
        let (record, mut random) = (Record::default(), Random::new(*seed));
        let (mut commands, mut open) = (Vec::<Bytes>::new(), Vec::new());
        for step in 0..12 {
            open.push(if random.coin() {
                commands.push(step.to_string().into());
                (record.write(step.to_string().into()), model::reply(commands.len(), false))
            } else {
                let count = commands.len().saturating_sub((random.below(4) == 0).into());
                (record.read("0".into()), model::answer(count, None))
            });
            for (call, reply) in open.extract_if(.., |_| step == 11 || random.coin()) {
                call.done(NOWHERE, reply);
            }
        }
        let ours = record.history.search(usize::MAX, Specified::default()).is_ok();
        let expected = if ours { Verdict::Linearizable } else { Verdict::Rejected };
        assert_eq!(record.judge(&commands, STEPS), expected, "seed {seed}");
        ours
    });
    assert!((50..250).contains(&accepted.count()));
}
