//! Random schemas, migrations and commands give the replies and rows of plain SQLite, however a
//! member came by them. Each fourth seed also draws clocks and random values, and is compared with
//! a member that takes one step at a time. `database.rs` sends such statements to a cluster.
//!
//! | variable | meaning |
//! |---|---|
//! | `RAFT_TEST_SEED` | the first seed |
//! | `RAFT_TEST_SEEDS` | the number of seeds |
//! | `RAFT_TEST_OLD_MIGRATIONS` | if set, all migrations are of the kind of 0.1.4 |

mod author;
mod database;

use std::panic::catch_unwind;
use std::path::Path;
use std::time::{Instant, UNIX_EPOCH};
use std::{env, thread};

use raft_core::testing::{MachineSuite, Random};
use raft_core_sqlite::{Rejected, Store};
use rusqlite::ffi;

use crate::images::{assert_same_schema, open};
use crate::oracle::{Oracle, rows};
use crate::property::author::Author;
use crate::script::{LOCKED_VTAB, Member, Outcome, Script, Step, query, reopen};

const STEPS: usize = 48;
const BATCH_STEPS_MAX: u64 = 16;

/// Steps, and what a member must make of them.
struct History {
    steps: Vec<Step>,
    outcomes: Vec<Outcome>,
    rows: Vec<String>,
    /// Plain SQLite has none.
    image: Option<Vec<u8>>,
}

impl History {
    fn of(seed: u64) -> History {
        let is_plain = seed % 4 != 3;
        let is_old = seed % 7 == 6 || env::var_os("RAFT_TEST_OLD_MIGRATIONS").is_some();
        let author = Author { random: Random::new(seed), migrations: 0, is_plain, is_old };
        if is_plain {
            let mut oracle = Oracle::new();
            let (steps, outcomes) = draw(author, |step| oracle.step(step));
            return History { steps, outcomes, rows: oracle.rows(), image: None };
        }

        let mut member = Member::new();
        let (steps, outcomes) =
            draw(author, |step| apply(&mut member, std::slice::from_ref(step)).remove(0));
        History { steps, outcomes, rows: rows(&member.outside()), image: Some(member.image()) }
    }

    #[track_caller]
    fn check_outcome(&self, nth: usize, outcome: &Outcome) {
        let step = &self.steps[nth];
        let expected = &self.outcomes[nth];
        let what = || format!("step {nth} gives {outcome:?}, not {expected:?}: {step:?}");

        // Plain SQLite checks foreign keys earlier, so a script may fail there for another reason.
        if self.image.is_none() && is_migration(step) {
            let migrated = Err(Rejected::Migrated);
            assert!((*outcome == migrated) == (*expected == migrated), "{}", what());
        } else {
            assert!(outcome == expected, "{}", what());
        }
    }
}

fn is_migration(step: &Step) -> bool {
    matches!(step, Step::Migration { .. } | Step::Script { .. })
}

fn draw(mut author: Author, mut take: impl FnMut(&Step) -> Outcome) -> (Vec<Step>, Vec<Outcome>) {
    let mut steps = Vec::new();
    let mut outcomes = Vec::new();
    for _ in 0..STEPS {
        let step = author.step();
        let outcome = take(&step);
        author.migrations += u32::from(outcome == Err(Rejected::Migrated));
        assert!(author.migrations > 0, "the schema gives {outcome:?}: {step:?}");
        steps.push(step);
        outcomes.push(outcome);
    }
    (steps, outcomes)
}

fn apply(member: &mut Member, steps: &[Step]) -> Vec<Outcome> {
    member.try_batch(steps).unwrap_or_else(|why| panic!("a node has stopped: {why}: {steps:#?}"))
}

/// Returns the outcomes of the history.
fn check(seed: u64) -> Vec<Outcome> {
    let history = History::of(seed);
    let mut random = Random::new(!seed);
    let mut member = Member::new();
    let mut spare = None;
    let mut has_vacuumed = false;

    let mut done = 0;
    while done < STEPS {
        let end = STEPS.min(done + 1 + random.below(BATCH_STEPS_MAX) as usize);
        for (nth, outcome) in (done..).zip(apply(&mut member, &history.steps[done..end])) {
            history.check_outcome(nth, &outcome);
        }
        done = end;

        match random.below(8) {
            0 => member = member.restart(),
            // The spare is empty or has an earlier state, which the image must replace.
            1 => {
                let spare = spare.get_or_insert_with(Member::new);
                spare.follow(&mut member);
                assert_same_schema(&member.path, &spare.path);
                std::mem::swap(&mut member, spare);
            }
            2 => maintain(&member, "ANALYZE"),
            3 => {
                maintain(&member, "VACUUM");
                has_vacuumed = true;
            }
            _ => {}
        }
    }

    let outside = member.outside();
    assert_eq!(rows(&outside), history.rows, "after {:#?}", history.steps);
    assert_eq!(query(&outside, "PRAGMA integrity_check").unwrap(), "ok");
    // A `VACUUM` renumbers the rows of `sqlite_sequence`, whose rowids are in an image.
    if let Some(image) = history.image.filter(|_| !has_vacuumed) {
        assert!(member.image() == image, "batches, restarts and restores give another image");
    }
    check_copies(&mut member, &history.rows);
    history.outcomes
}

/// Loads the member's image into a new member, and exports its database.
fn check_copies(member: &mut Member, expected_rows: &[String]) {
    let mut restored = Member::new();
    restored.follow(member);
    let exported = member.beside("exported.db");
    Store::<Script>::export(&member.path, &exported).unwrap();

    for copy in [&restored.path, &exported] {
        assert_same_schema(&member.path, copy);
        assert_eq!(rows(&open(copy)), expected_rows);
    }
}

fn maintain(member: &Member, sql: &str) {
    member.outside().execute_batch(&format!("PRAGMA synchronous = OFF; {sql}")).unwrap();
}

pub(crate) fn setting(name: &str) -> Option<u64> {
    env::var(name).ok().map(|it| it.parse().unwrap())
}

/// Returns `RAFT_TEST_SEED`, or else a new seed.
pub(crate) fn first_seed() -> u64 {
    setting("RAFT_TEST_SEED").unwrap_or_else(|| UNIX_EPOCH.elapsed().unwrap().as_nanos() as u64)
}

/// Checks all seeds on two threads, also after a failure. Returns the outcomes of all histories.
fn check_seeds(usual_count: u64, check: fn(u64) -> Vec<Outcome>) -> Vec<Outcome> {
    let first = first_seed();
    let count = setting("RAFT_TEST_SEEDS").unwrap_or(usual_count);
    let began = Instant::now();
    let attempt = |seed: u64| {
        catch_unwind(|| check(seed)).map_err(|_| {
            println!("to repeat that failure: RAFT_TEST_SEED={seed} RAFT_TEST_SEEDS=1");
            seed
        })
    };
    let part = |seeds: std::ops::Range<u64>| Vec::from_iter(seeds.map(attempt));
    let middle = first + count / 2;
    let results = thread::scope(|scope| {
        let later = scope.spawn(|| part(middle..first + count));
        [part(first..middle), later.join().unwrap()].concat()
    });

    let failed = Vec::from_iter(results.iter().filter_map(|it| it.as_ref().err()));
    assert!(failed.is_empty(), "{} of {count} seeds have failed: {failed:?}", failed.len());
    let all = Vec::from_iter(results.into_iter().flatten().flatten());
    let applied = all.iter().filter(|it| it.is_ok()).count();
    println!(
        "{count} seeds from {first} took {:?}; {applied} of {} steps were applied commands",
        began.elapsed(),
        all.len()
    );
    assert!(applied > all.len() / 5);
    all
}

#[test]
fn members_equal_plain_sqlite_across_batches_restarts_restores_and_maintenance() {
    check_seeds(8, check);
}

#[test]
#[ignore = "takes minutes: .ci/run sqlite"]
fn members_equal_plain_sqlite_for_many_seeds() {
    let all = check_seeds(300, check);
    let codes = [LOCKED_VTAB, ffi::SQLITE_BUSY, ffi::SQLITE_CONSTRAINT_FOREIGNKEY];
    for reason in codes.map(Rejected::Sqlite).into_iter().chain([Rejected::RolledBack]) {
        assert!(all.contains(&Err(reason)), "no step has given {reason:?}");
    }
}

#[test]
fn the_members_of_a_database_equal_plain_sqlite_across_absences_and_a_rollout() {
    check_seeds(2, database::check);
}

#[test]
#[ignore = "takes minutes: .ci/run sqlite"]
fn the_members_of_a_database_equal_plain_sqlite_for_many_seeds() {
    check_seeds(60, database::check);
}

#[test]
fn the_store_obeys_the_laws_of_the_engine() {
    // Such a seed draws clocks and random values too.
    let seed = first_seed() | 3;
    let mut steps = History::of(seed).steps.into_iter().cycle();
    let open = |directory: &Path| reopen::<Script>(&directory.join("node.db"));
    let suite = MachineSuite::new(open, move |_: &mut Random| steps.next().unwrap().encode());
    suite.seed(seed).commands(40).check().unwrap();
}
