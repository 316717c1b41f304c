//! One member's tables without consensus, with several sizes of the write buffer.
//!
//! Run it in a clone of the repository:
//!
//! ```text
//! cargo bench -p raft-core-redb --bench tables [-- ROWS [BUFFER_MIB/CACHE_MIB]...]
//! ```
//!
//! The time of each kind of write includes a clean stop, so deferred work counts. CPU time, written
//! bytes and memory are read from `/proc`, so it runs only on Linux. With 304/16, the sizes are the
//! default ones of a machine with 5 GiB or more.

#![allow(clippy::print_stdout, reason = "it reports its figures")]

use std::fs::{self, File};
use std::io::{self, Read as _, Write as _};
use std::ops::Range;
use std::path::Path;
use std::process::Stdio;
use std::time::{Duration, Instant};
use std::{env, process, thread};

use anyhow::{Context as _, Result, ensure};
use raft_core::command::codec;
use raft_core::state_machine::{Entry, OnDiskStateMachine as _};
use raft_core::testing::Random;
use raft_core::{Context, Position};
use raft_core_redb::internal::inspection::buffer;
use raft_core_redb::{MachineError, RedbMachine, Store, Table, Timers};
use serde::{Deserialize, Serialize};

const VALUE_BYTES: usize = 256;
const BATCH: u64 = 128;
/// Number of waiting jobs, and of timers.
const BACKLOG: u64 = 100_000;
const READS: u64 = 100_000;
/// Largest number of uniform writes in one step.
const WRITES: u64 = 1_000_000;
/// Pause between two writes during a snapshot.
const PAUSE: Duration = Duration::from_millis(10);

/// Tells a child process the directory in which it is to write until it is killed.
const DOOMED: &str = "TABLES_BENCH_DOOMED";
/// Index of that process's first command, which is above those of all earlier steps.
const DOOMED_FROM: u64 = 1 << 40;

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
    let mut arguments = env::args().skip(1).filter(|it| it != "--bench");
    let rows = arguments.next().map_or(Ok(2_000_000), |it| it.parse()).context("ROWS")?;
    let mut sizes = Vec::from_iter(arguments);
    if sizes.is_empty() {
        sizes = ["0/64", "48/16", "304/16"].map(String::from).into();
    }
    if let Some(directory) = env::var_os(DOOMED) {
        return write_until_killed(open(Path::new(&directory), &sizes[0])?, rows);
    }
    for size in sizes {
        println!("\nbuffer/cache of {size} MiB; for each operation or row:");
        println!("{:12}     µs  CPU µs   bytes  peak MiB  batch p99 and longest, ms", "");
        run(rows, &size)?;
    }
    Ok(())
}

fn open(directory: &Path, size: &str) -> Result<Store<State>> {
    let (buffer_mib, cache_mib) = size.split_once('/').context("expected BUFFER_MIB/CACHE_MIB")?;
    let store = Store::<State>::new()
        .directory(directory)
        .cache_bytes(cache_mib.parse::<usize>()? << 20)
        .write_buffer_bytes(buffer_mib.parse::<usize>()? << 20);
    store.records()?;
    Ok(store)
}

fn run(rows: u64, size: &str) -> Result<()> {
    let directory = tempfile::tempdir_in(env!("CARGO_TARGET_TMPDIR"))?;
    let open = || open(directory.path(), size);
    let writes = |name, count, command: &mut dyn FnMut(u64) -> Command| {
        let mut store = open()?;
        measure(name, count, move || write(&mut store, 0..count, command))
    };
    let mut random = Random::new(1);
    writes("fill", rows, &mut Command::Put)?;
    writes("uniform", rows.min(WRITES), &mut |_| Command::Put(random.below(rows)))?;
    writes("queue", 5 * BACKLOG, &mut Command::Enqueue)?;
    writes("timers", 3 * BACKLOG, &mut Command::Tick)?;
    measure("restart", rows, || open().map(|_| Vec::new()))?;
    restart_after_kill(directory.path(), size, rows)?;

    let mut store = open()?;
    // Reads have to pass a buffer that is in use.
    write(&mut store, 0..2 * BACKLOG, &mut |_| Command::Put(random.below(rows)))?;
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
    write_during_snapshot(&mut store, directory.path(), rows)?;
    drop(store);
    fs::remove_file(directory.path().join("tables.redb"))?;
    measure("install", rows, || {
        Ok(open()?.restore(&mut File::open(&image)?, &[]).map(|()| Vec::new())?)
    })
}

/// Returns a write that depends only on its index, so that it can be replayed.
fn scattered(index: u64, rows: u64) -> Command {
    Command::Put(Random::new(index).below(rows))
}

/// Reports the opening of the file of a killed process, and the replay of what its buffer held.
fn restart_after_kill(directory: &Path, size: &str, rows: u64) -> Result<()> {
    let mut command = process::Command::new(env::current_exe()?);
    command.arg(rows.to_string()).arg(size).env(DOOMED, directory);
    let mut child = command.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn()?;
    let has_written = child.stdout.take().context("no output")?.read_exact(&mut [0]);
    child.kill()?;
    child.wait()?;
    has_written.context("the child has failed")?;

    let began = Instant::now();
    let mut store = open(directory, size)?;
    let opening = began.elapsed();

    let (_, record) = store.records()?.pop().context("the file has lost its record")?;
    let durable = u64::from_be_bytes(record.as_slice().try_into()?);
    let lost = durable.max(DOOMED_FROM)..DOOMED_FROM + rows.min(WRITES);
    let count = lost.end - lost.start;
    let replay: Duration =
        write(&mut store, lost, &mut |index| scattered(index, rows))?.iter().sum();
    println!("after a kill: {opening:.1?} to open, and {replay:.1?} to replay {count} commands");
    Ok(())
}

fn write_until_killed(mut store: Store<State>, rows: u64) -> Result<()> {
    let indexes = DOOMED_FROM..DOOMED_FROM + rows.min(WRITES);
    write(&mut store, indexes, &mut |index| scattered(index, rows))?;
    println!("written");
    io::copy(&mut io::stdin(), &mut io::sink())?;
    Ok(())
}

/// Reports single writes while a snapshot flushes a buffer that is half full, and reads all rows.
/// Each syncs a file first, as the log of a node would.
fn write_during_snapshot(store: &mut Store<State>, directory: &Path, rows: u64) -> Result<()> {
    let mut next = 0;
    let mut write_next = |store: &mut Store<State>, count: u64| {
        next += count;
        write(store, next - count..next, &mut |index| scattered(index, rows))
    };
    // Few rows never fill a large buffer.
    for _ in 0..rows.min(WRITES) / BATCH {
        if buffer(&store.reader()).is_ok_and(|it| it.used_bytes < it.size_bytes / 2) {
            write_next(store, BATCH)?;
        }
    }

    let mut log = File::create(directory.join("log"))?;
    let write_image = store.snapshot()?;
    let snapshot = thread::spawn(move || write_image(&mut io::sink()));
    let began = Instant::now();
    let mut times = Vec::new();
    while times.is_empty() || !snapshot.is_finished() {
        let began = Instant::now();
        log.write_all(&[1; VALUE_BYTES])?;
        log.sync_data()?;
        write_next(store, 1)?;
        times.push(began.elapsed());
        thread::sleep(PAUSE);
    }
    snapshot.join().ok().context("the snapshot has panicked")??;

    times.sort();
    let [median, longest] = [times[times.len() / 2], times[times.len() - 1]];
    println!(
        "synced writes during a snapshot of {:.1?}: median {median:.1?}, longest {longest:.1?}",
        began.elapsed()
    );
    Ok(())
}

/// Returns the time of each batch. The store's record is the index after the last command.
fn write(
    store: &mut Store<State>,
    indexes: Range<u64>,
    command: &mut dyn FnMut(u64) -> Command,
) -> Result<Vec<Duration>> {
    let mut times = Vec::new();
    for first in indexes.clone().step_by(BATCH as usize) {
        let end = indexes.end.min(first + BATCH);
        let mut entries = Vec::new();
        for index in first..end {
            let payload = codec::encode(&command(index))?.into();
            entries.push(Entry::new(Position { term: 1, index }, 0, 1, payload));
        }
        let began = Instant::now();
        store.apply(&entries, &|_| vec![(vec![0], Some(end.to_be_bytes().into()))])?;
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
