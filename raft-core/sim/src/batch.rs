//! Many runs on all processors.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, File, OpenOptions};
use std::io::{IsTerminal as _, Write as _, stderr};
use std::path::Path;
use std::process::ExitCode;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::mpsc;
use std::thread;
use std::time::Instant;

use anyhow::{Context as _, anyhow};
use clap::ValueEnum as _;

use crate::bugs::Bug;
use crate::plan::Plan;
use crate::process::{COMMAND, Outcome, Run, violation};

/// Number of runs in which every kind of fault and event below must have occurred.
const ENOUGH: u64 = 60;

/// Faults and events that a large batch must contain. Without one of them, it would prove less than
/// it seems to.
const EXPECTED: &[&str] = &[
    "Admitted",
    "Formed",
    "LeaderElected",
    "LogTailCut",
    "LowDiskEntered",
    "MachineRebuilt",
    "Replaced",
    "SnapshotInstalled",
    "addition",
    "bad links",
    "blackout",
    "crash",
    "disk error",
    "end",
    "full disk",
    "hanging disk",
    "healing",
    "idle period",
    "outage",
    "rolling restart",
    "start with another date",
    "step of all clocks",
    "step of one clock",
    "interrupted vote",
    "lone leader",
    "lost directory",
    "one way",
    "partition",
    "power loss",
    "probed cut",
    "probed bad links",
    "promotion",
    "removal",
    "replacement",
    "replayed",
    "reset",
    "reset connection",
    "restored directory",
    "retired",
    "shutdown",
    "slow disk",
    "slow machine",
    "snapshot",
    "start",
    "transfer",
    "wrong clock",
    "TermChanged",
    "MembersChanged",
    "BitRot",
    "RolledBackMajority",
    "Twin",
    "WipedMajority",
    "account command",
    "changing members",
    "joint change",
    "duplicates",
    "interrupted start",
    "interrupted write",
    "reboot",
    "truncation",
    "far members",
    "narrow links",
    "task write",
    "fenced write",
    "fired timer",
    "preferred leader",
    "linearizable query",
    "stale query",
    "positioned query",
    "lost quorum",
    "paused cluster",
    "restarted service",
    "restored service",
    "new installation",
    "repeated request",
];

/// Seeds of runs that have failed once, each with the reason. Every batch begins with them.
const REGRESSIONS: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/regressions.txt");

/// Number of runs of which one must show a planted bug.
const RUNS_PER_BUG: usize = 300;

/// Simulates `seeds` runs from `start` on. Prints each violation with the command that repeats it,
/// and fails if there is one.
#[allow(clippy::print_stdout, reason = "this is its output")]
pub(crate) fn run(
    start: u64,
    seeds: u64,
    twice: bool,
    json: Option<&Path>,
) -> anyhow::Result<ExitCode> {
    let mut file: Option<File> = json
        .map(|path| OpenOptions::new().create(true).append(true).open(path).context("--json"))
        .transpose()?;
    let began = Instant::now();
    let (mut runs, mut violations, mut happened) = (0_u64, 0_u64, BTreeMap::<String, u64>::new());
    let regressions = fs::read_to_string(REGRESSIONS).context(REGRESSIONS)?;
    let numbers = regressions.lines().filter_map(|line| line.split(' ').next()?.parse().ok());
    let failed_once: Vec<u64> = numbers.collect();
    let mut before = failed_once.clone();
    before.retain(|seed| seed.wrapping_sub(start) >= seeds);
    let all = seeds + before.len() as u64;
    let simulate = |number: u64| {
        let seed = match before.get(number as usize) {
            Some(seed) => *seed,
            None => start.wrapping_add(number - before.len() as u64),
        };
        (seed, outcome(&Run { seed, ..Run::default() }, twice))
    };
    on_all_processors(all, simulate, |(seed, outcome)| {
        runs += 1;
        match outcome {
            Ok(report) => {
                for (kind, count) in &report.happened {
                    *happened.entry(kind.clone()).or_default() += count;
                }
                if let Some(file) = &mut file {
                    writeln!(file, "{}", serde_json::to_string(&report)?)?;
                }
            }
            Err(said) => {
                violations += 1;
                println!("seed {seed} fails:\n{said}\nto repeat it: {COMMAND} --replay {seed}");
                println!("to find out what matters: {COMMAND} --shrink {seed}\n");
                let why = violation(&said).unwrap_or_else(|| "it did not end, or not alike".into());
                if let Some(file) = &mut file {
                    writeln!(file, "{}", serde_json::json!({ "seed": seed, "violation": why }))?;
                }
                if !failed_once.contains(&seed) {
                    println!("if this is a bug, add to regressions.txt: {seed} {why}\n");
                }
            }
        }
        show_progress(runs, all, violations, began);
        Ok(())
    })?;
    let seconds = began.elapsed().as_secs_f64();
    println!("{happened:?}\n{runs} runs in {seconds:.0} s, {violations} fail");
    let missing: Vec<_> = EXPECTED.iter().filter(|kind| !happened.contains_key(**kind)).collect();
    if seeds >= ENOUGH && !missing.is_empty() {
        println!("the runs prove too little, because this never occurred: {missing:?}");
        return Ok(ExitCode::FAILURE);
    }
    Ok(if violations == 0 { ExitCode::SUCCESS } else { ExitCode::FAILURE })
}

/// Plants each known bug, and simulates runs until one fails. Prints a table, and fails if a bug
/// was not found.
#[allow(clippy::print_stdout, reason = "this is its output")]
pub(crate) fn find_bugs() -> anyhow::Result<ExitCode> {
    let bugs = Bug::value_variants();
    let search = |number: u64| {
        let bug = bugs[number as usize];
        let seeds = (1..).filter(|seed| bug.can_show_in(Plan::of(*seed)));
        let found = (1..=RUNS_PER_BUG).zip(seeds).find_map(|(runs, seed)| {
            let why = violation(&Run { seed, bug: Some(bug), ..Run::default() }.apart().err()?)?;
            why.contains(bug.symptom()).then(|| (seed, format!("{runs} | {seed} | {why}")))
        });
        (bug, found)
    };
    let (mut missed, mut finders) = (0, BTreeSet::new());
    println!("| bug | runs | seed | found as |\n|---|---|---|---|");
    on_all_processors(bugs.len() as u64, search, |(bug, found)| {
        let value = bug.to_possible_value().context("a bug has a name")?;
        let what = value.get_help().map(ToString::to_string).unwrap_or_default();
        missed += u64::from(found.is_none());
        let (seed, found) = found.unzip();
        finders.extend(seed);
        let found = found.unwrap_or_else(|| format!("{RUNS_PER_BUG} | | NOT FOUND"));
        println!("| `{}`: {what} | {found} |", value.get_name());
        Ok(())
    })?;
    let finders = Vec::from_iter(finders);
    let control = |number| Run { seed: finders[number as usize], ..Run::default() }.apart();
    on_all_processors(finders.len() as u64, control, |outcome| {
        outcome.map(drop).map_err(|said| anyhow!("a seed fails without a planted bug:\n{said}"))
    })?;
    Ok(if missed == 0 { ExitCode::SUCCESS } else { ExitCode::FAILURE })
}

/// Keeps one line up to date on a terminal, and elsewhere prints one for each hundred runs.
#[allow(clippy::print_stderr, reason = "this is its output")]
fn show_progress(runs: u64, all: u64, violations: u64, began: Instant) {
    let rate = runs as f64 / began.elapsed().as_secs_f64();
    let (hourly, left) = (rate * 3600.0, (all - runs) as f64 / rate);
    let line =
        format!("{runs} of {all} runs, {violations} fail, {hourly:.0} an hour, {left:.0} s left");
    if stderr().is_terminal() && runs < all {
        eprint!("{line}  \r");
    } else if runs.is_multiple_of(100) || runs == all {
        eprintln!("{line}  ");
    }
}

/// Simulates a run once or twice. Both times must have the same result.
fn outcome(run: &Run, twice: bool) -> Outcome {
    let first = run.apart()?;
    if twice && run.apart()? != first {
        return Err("it is another run at the second time: something is not simulated".into());
    }
    Ok(first)
}

/// Calls `work` with the numbers below `count` on all processors, and `done` with each result.
fn on_all_processors<T: Send>(
    count: u64,
    work: impl Fn(u64) -> T + Sync,
    mut done: impl FnMut(T) -> anyhow::Result<()>,
) -> anyhow::Result<()> {
    let (next, work) = (AtomicU64::new(0), &work);
    let (results, finished) = mpsc::channel();
    thread::scope(|scope| {
        let mut workers = Vec::new();
        for _ in 0..thread::available_parallelism().map_or(1, usize::from) {
            let (results, next) = (results.clone(), &next);
            workers.push(scope.spawn(move || {
                let numbers = std::iter::repeat_with(|| next.fetch_add(1, Ordering::Relaxed));
                for number in numbers.take_while(|number| *number < count) {
                    if results.send(work(number)).is_err() {
                        return;
                    }
                }
            }));
        }
        drop(results);
        let outcome = finished.into_iter().try_for_each(&mut done);
        // The scope would detach them, and glibc can crash at a thread that is just ending.
        for worker in workers {
            worker.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic));
        }
        outcome
    })
}
