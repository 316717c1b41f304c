//! One libFuzzer program for all targets; `fuzz.sh` builds and runs it. See
//! `docs/internals/fuzzing.md`.
//!
//! | variable | meaning |
//! |---|---|
//! | `FUZZ_TARGET` | the target; without it, the program lists targets and their shares |
//! | `FUZZ_SEEDS` | a directory into which the target's seeds are written first |
//! | `FUZZ_INPUTS` | the number of inputs after which the accepted ones are reported |

#![no_main]

mod input;
mod mutator;
mod people;
mod targets;

use std::path::Path;
use std::sync::LazyLock;
use std::sync::atomic::{AtomicU64, Ordering};
use std::{env, fs, process};

use crate::input::IS_SEED;
use crate::targets::{TARGETS, Target};

static TARGET: LazyLock<&Target> = LazyLock::new(|| {
    let Ok(name) = env::var("FUZZ_TARGET") else {
        TARGETS.iter().for_each(|target| println!("{} {}", target.name, target.share));
        process::exit(0);
    };
    TARGETS.iter().find(|target| target.name == name).expect("FUZZ_TARGET names a target")
});
static PLANNED: LazyLock<Option<u64>> =
    LazyLock::new(|| env::var("FUZZ_INPUTS").ok()?.parse().ok());
static RUN: AtomicU64 = AtomicU64::new(0);
static ACCEPTED: AtomicU64 = AtomicU64::new(0);

libfuzzer_sys::fuzz_target!(init: write_seeds(), |bytes: &[u8]| run(bytes));

libfuzzer_sys::fuzz_mutator!(|data: &mut [u8], size: usize, max_size: usize, seed: u32| {
    let mutated = mutator::mutate(&data[..size], seed);
    let size = mutated.len().min(max_size);
    data[..size].copy_from_slice(&mutated[..size]);
    size
});

/// Writes the seeds. Each must be accepted: a target whose checksums or signatures no longer fit
/// the format would test nothing, and never fail.
fn write_seeds() {
    let (target, Ok(directory)) = (*TARGET, env::var("FUZZ_SEEDS")) else { return };
    for (number, seed) in (target.seeds)().iter().enumerate() {
        let path = Path::new(&directory).join(format!("seed-{number}"));
        fs::write(path, seed).expect("the directory for seeds exists");
        assert!((target.run)(seed), "seed {number} of {} is refused", target.name);
    }
}

fn run(bytes: &[u8]) {
    IS_SEED.store(false, Ordering::Relaxed);
    ACCEPTED.fetch_add((TARGET.run)(bytes).into(), Ordering::Relaxed);
    if Some(RUN.fetch_add(1, Ordering::Relaxed) + 1) == *PLANNED {
        eprintln!("stat::accepted: {}", ACCEPTED.load(Ordering::Relaxed));
    }
}
