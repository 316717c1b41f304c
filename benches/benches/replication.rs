//! Speed at which commands become durable on a quorum. One parameter is varied at a time; the
//! others are three members, 256 commands in progress, 256 bytes each, on disk, over TLS.
//!
//! Each case starts its own cluster when criterion first runs it. `docs/internals/benchmarks.md`
//! explains the columns of the summary.
//!
//! With `KEYS_SECONDS=180`, only `propose_once` is measured, for about that long and with a table
//! of 1,500,000 keys. With `KEYS_PER_SECOND=3000` as well, the cluster has its default limits and
//! gets new keys at that rate, and refusals are counted.

#[path = "replication/case.rs"]
mod case;
#[path = "replication/members.rs"]
mod members;
#[path = "replication/steady_keys.rs"]
mod steady_keys;
#[path = "replication/trial.rs"]
mod trial;

use std::error::Error;
use std::path::Path;
use std::time::Duration;

use criterion::measurement::WallTime;
use criterion::{BenchmarkGroup, Criterion, SamplingMode, Throughput};
use raft_core_benches::{Disk, SAMPLES, Samples, Summary};
use tokio::runtime::Runtime;

use crate::case::{COMMAND_BYTES, Case, DIRECTORY};
use crate::trial::Trial;

fn main() -> Result<(), Box<dyn Error>> {
    let mut criterion = Criterion::default().configure_from_args();
    let mut summary = Summary::new("replication", Path::new(DIRECTORY)).headed(trial::heading());
    let runtime = Runtime::new()?;

    let cases = if let Ok(seconds) = std::env::var("KEYS_SECONDS") {
        let seconds = seconds.parse::<u64>()?.max(1);
        if let Ok(rate) = std::env::var("KEYS_PER_SECOND") {
            let offering = Box::pin(steady_keys::offer(rate.parse()?, seconds));
            runtime.block_on(offering)?.iter().for_each(|line| summary.line(line));
            return Ok(());
        }
        vec![case::keys(Duration::from_secs(seconds))]
    } else {
        disk_alone(&mut criterion, &mut summary);
        case::all()
    };

    for case in &cases {
        if let Some(trial) = measure(&mut criterion, &runtime, case) {
            trial.finish(&runtime).iter().for_each(|line| summary.line(line));
        }
    }
    criterion.final_summary();
    Ok(summary.finish()?)
}

fn group<'c>(
    criterion: &'c mut Criterion,
    name: &str,
    time: Duration,
    commands: u64,
) -> BenchmarkGroup<'c, WallTime> {
    let mut group = criterion.benchmark_group(name);
    group.sampling_mode(SamplingMode::Flat).sample_size(SAMPLES);
    group.warm_up_time(Duration::from_millis(500)).measurement_time(time);
    group.throughput(Throughput::Elements(commands));
    group
}

/// Measures one sync: no durable system that waits for each command can be faster.
fn disk_alone(criterion: &mut Criterion, summary: &mut Summary) {
    let mut disk = None;
    let mut samples = Samples::default();
    let new_disk = || Disk::new(Path::new(DIRECTORY)).expect("the disk has room");

    let mut group = group(criterion, "one disk", Duration::from_secs(2), 1);
    group.bench_function("written and synced, without any of this", |bencher| {
        let disk = disk.get_or_insert_with(new_disk);
        bencher.iter_custom(|rounds| {
            samples.add(disk.append_each(&[7; COMMAND_BYTES], rounds).expect("the disk has room"))
        });
    });
    group.finish();

    if disk.is_some() {
        summary.line(&trial::speed("256 B written and synced to one disk", &samples.all()));
    }
}

/// Runs a case. Returns `None` if criterion only lists it, or a filter leaves it out.
fn measure<'c>(criterion: &mut Criterion, runtime: &Runtime, case: &'c Case) -> Option<Trial<'c>> {
    let mut trial = None;
    let start = || Trial::start(runtime, case).expect("the members start");

    let mut group = group(criterion, &case.group, case.time, case.users * case.rounds);
    group.bench_function(case.name, |bencher| {
        let trial = trial.get_or_insert_with(start);
        bencher.iter_custom(|iterations| trial.take_turn(runtime, iterations * case.rounds));
    });
    group.finish();
    trial
}
