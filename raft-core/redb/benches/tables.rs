//! One member's tables without consensus, with several sizes of the write buffer.
//!
//! Run it in a clone of the repository:
//!
//! ```text
//! cargo bench -p raft-core-redb --bench tables [-- ROWS [BUFFER_MIB/CACHE_MIB]...]
//! ```
//!
//! The time of each kind of write includes a clean stop, so deferred work counts. CPU time, written
//! bytes and memory are read from `/proc`, so it runs only on Linux.

#![allow(clippy::print_stdout, reason = "it reports its figures")]

use std::fs::{self, File};
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, ensure};
use raft_core::command::codec;
use raft_core::state_machine::{Entry, OnDiskStateMachine as _};
use raft_core::testing::Random;
use raft_core::{Context, Position};
use raft_core_redb::{MachineError, RedbMachine, Store, Table, Timers};
use serde::{Deserialize, Serialize};

const VALUE_BYTES: usize = 256;
const BATCH: u64 = 128;
/// Number of waiting jobs, and of timers.
const BACKLOG: u64 = 100_000;
const READS: u64 = 100_000;

#[derive(Serialize, Deserialize)]
struct State {
    pairs: Table<String, String>,
    queue: Table<u64, String>,
    timers: Timers<u64>,
}

#[derive(Serialize, Deserialize)]
enum Command {
    Put(u64),
    Enqueue(u64),
    Tick(u64),
}

fn key(number: u64) -> String {
    format!("{number:016}")
}

impl RedbMachine for State {
    type Command = Command;
    type Reply = ();

    fn apply(&mut self, command: Command, _: &Context) -> Result<(), MachineError> {
        let value = "x".repeat(VALUE_BYTES);
        match command {
            Command::Put(number) => self.pairs.insert(&key(number), &value).map(drop),
            Command::Enqueue(number) => {
                if let Some((first, _)) = self.queue.first()?.filter(|_| number >= BACKLOG) {
                    self.queue.remove(&first)?;
                }
                self.queue.insert(&number, &value).map(drop)
            }
            Command::Tick(now) => {
                while self.timers.pop_due(now)?.is_some() {}
                self.timers.set(now.wrapping_mul(0x9e37_79b9_7f4a_7c15), now + BACKLOG)
            }
        }
    }
}

fn main() -> Result<()> {
    let mut arguments = std::env::args().skip(1).filter(|it| it != "--bench");
    let rows = arguments.next().map_or(Ok(2_000_000), |it| it.parse()).context("ROWS")?;
    let mut sizes = Vec::from_iter(arguments);
    if sizes.is_empty() {
        sizes = ["0/64", "48/16", "256/16"].map(String::from).into();
    }
    for size in sizes {
        let (buffer, cache) = size.split_once('/').context("expected BUFFER_MIB/CACHE_MIB")?;
        println!("\nbuffer {buffer} MiB, cache {cache} MiB; for each operation or row:");
        println!("{:12}     µs  CPU µs   bytes  peak MiB  batch p99 and longest, ms", "");
        run(rows, buffer.parse::<usize>()? << 20, cache.parse::<usize>()? << 20)?;
    }
    Ok(())
}

fn run(rows: u64, buffer_bytes: usize, cache_bytes: usize) -> Result<()> {
    let directory = tempfile::tempdir_in(env!("CARGO_TARGET_TMPDIR"))?;
    let open = || {
        let store = Store::<State>::new().directory(directory.path()).cache_bytes(cache_bytes);
        let store = store.write_buffer_bytes(buffer_bytes);
        store.records().map(|_| store)
    };
    let writes = |name, count, command: &mut dyn FnMut(u64) -> Command| {
        let mut store = open()?;
        measure(name, count, move || write(&mut store, count, command))
    };
    let mut random = Random::new(1);
    writes("fill", rows, &mut Command::Put)?;
    writes("uniform", rows.min(1_000_000), &mut |_| Command::Put(random.below(rows)))?;
    writes("queue", 5 * BACKLOG, &mut Command::Enqueue)?;
    writes("timers", 3 * BACKLOG, &mut Command::Tick)?;
    measure("restart", rows, || Ok(open().map(|_| Vec::new())?))?;

    let mut store = open()?;
    // Reads have to pass a buffer that is in use.
    write(&mut store, 2 * BACKLOG, &mut |_| Command::Put(random.below(rows)))?;
    let reader = store.reader();
    for (name, length) in [("point read", 1), ("scan of 20", 20)] {
        measure(name, READS, || {
            for _ in 0..READS {
                let from = key(random.below(rows - length as u64));
                let found = reader.read(|it| match length {
                    1 => Ok(it.pairs.get(&from)?.iter().count()),
                    _ => Ok(it.pairs.range(from..).take(length).flatten().count()),
                });
                ensure!(found?.value == length, "rows are missing");
            }
            Ok(Vec::new())
        })?;
    }
    let image = directory.path().join("image");
    measure("snapshot", rows, || {
        Ok(store.snapshot()?(&mut File::create(&image)?).map(|()| Vec::new())?)
    })?;
    File::open(&image)?.sync_all()?;
    drop(store);
    fs::remove_file(directory.path().join("tables.redb"))?;
    measure("install", rows, || {
        Ok(open()?.restore(&mut File::open(&image)?, &[]).map(|()| Vec::new())?)
    })
}

/// Returns the time of each batch.
fn write(
    store: &mut Store<State>,
    count: u64,
    command: &mut dyn FnMut(u64) -> Command,
) -> Result<Vec<Duration>> {
    let mut times = Vec::new();
    for first in (0..count).step_by(BATCH as usize) {
        let mut entries = Vec::new();
        for index in first..count.min(first + BATCH) {
            let payload = codec::encode(&command(index))?.into();
            entries.push(Entry::new(Position { term: 1, index }, 0, 1, payload));
        }
        let began = Instant::now();
        store.apply(&entries, &|_| vec![(vec![0], Some(first.to_be_bytes().into()))])?;
        times.push(began.elapsed());
    }
    Ok(times)
}

fn measure(name: &str, count: u64, work: impl FnOnce() -> Result<Vec<Duration>>) -> Result<()> {
    // The kernel counts in hundredths of a second.
    let cpu_us = || anyhow::Ok((counter("stat", ")", 11)? + counter("stat", ")", 12)?) * 1e4);
    let written = || counter("io", "write_bytes:", 0);
    let cpu_before = cpu_us()?;
    let written_before = written()?;
    let began = Instant::now();
    let mut batches = work()?;
    let totals =
        [began.elapsed().as_secs_f64() * 1e6, cpu_us()? - cpu_before, written()? - written_before];
    let [time, cpu, bytes] = totals.map(|total| total / count as f64);
    print!(
        "{name:12}{time:7.2}{cpu:8.2}{bytes:8.0}{:10.0}",
        counter("status", "VmHWM:", 0)? / 1024.0
    );
    batches.sort();
    for batch in batches.get(batches.len() * 99 / 100).into_iter().chain(batches.last()) {
        print!("{:11.1}", batch.as_secs_f64() * 1e3);
    }
    println!();
    Ok(())
}

/// Returns the `nth` number after a label in one of the kernel's files about this process.
fn counter(file: &str, label: &str, nth: usize) -> Result<f64> {
    let text =
        fs::read_to_string(format!("/proc/self/{file}")).context("this bench needs Linux")?;
    let word = text.split_once(label).and_then(|(_, rest)| rest.split_whitespace().nth(nth));
    Ok(word.context("the kernel lacks a counter")?.parse()?)
}
