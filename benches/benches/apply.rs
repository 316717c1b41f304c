//! Speed of applying committed commands, with an in-memory map and with the account directory,
//! which verifies signatures and stores its state on disk.
//!
//! Neither has to make its state durable, because the log does that.

use std::collections::BTreeMap;
use std::error::Error;
use std::io::Read;
use std::path::Path;
use std::time::{Duration, Instant};

use bytes::Bytes;
use criterion::{Criterion, SamplingMode, Throughput};
use identity_store::{IdentityStore, Reply};
use raft_core::error::MachineError;
use raft_core::state_machine::{
    Declaration, Entry, OnDiskStateMachine, RecordChanges, Records, SnapshotWriter,
};
use telegraph_benches::{
    Bound, Population, SAMPLES, Samples, Summary, Timings, entries, is_measured,
};

/// Folder in the build directory. It is on a real disk, while the system's temporary folder may be
/// in memory.
const DIRECTORY: &str = env!("CARGO_TARGET_TMPDIR");
const CLUSTER: [u8; 16] = [7; 16];
/// Number of accounts that exist before the first login.
const PEOPLE: u64 = 20_000;
/// Batch sizes. Commands are applied in batches of all those committed in the meantime.
const BATCHES: [u64; 3] = [1, 64, 256];

fn main() -> Result<(), Box<dyn Error>> {
    let mut criterion = Criterion::default().configure_from_args();
    let mut summary = Summary::new("apply", Path::new(DIRECTORY));
    let mut bench = |name: &str, machine: &mut dyn OnDiskStateMachine, command: Command<'_>| {
        measure(&mut criterion, &mut summary, name, machine, command)
    };
    bench("256 B to a map in memory", &mut Map::default(), &|number| {
        let key = number.wrapping_mul(0x9e37_79b9_7f4a_7c15).to_be_bytes();
        [&key[..], &[7; 248]].concat().into()
    });
    let directory = tempfile::tempdir_in(DIRECTORY)?;
    let (mut store, reader) = IdentityStore::open(directory.path(), CLUSTER)?;
    let population = Population::of(CLUSTER);
    population.settle(&mut store, PEOPLE)?;
    let registered = bench("registrations to accounts on disk", &mut store, &|number| {
        population.register(PEOPLE + number)
    });
    let logins = bench("logins to accounts on disk", &mut store, &|number| {
        population.log_in(number.wrapping_mul(7919) % PEOPLE, number)
    });
    let counts = reader.counts()?;
    assert_eq!(counts.accounts, PEOPLE + registered, "nobody was refused");
    assert!(counts.sessions > 0 || logins == 0, "people were let in");
    drop(store);

    // A new store, so that its size does not depend on the speed of the benches above.
    let directory = tempfile::tempdir_in(DIRECTORY)?;
    let (mut store, _) = IdentityStore::open(directory.path(), CLUSTER)?;
    let people = if is_measured() { PEOPLE } else { 100 };
    population.settle(&mut store, people)?;
    apply(&mut store, &|person| population.log_in(person, person), &mut 0, 100, people / 100);
    bench("address changes to accounts on disk", &mut store, &|number| {
        population.change_address(number * 7919 % people, number / people)
    });
    drop(store);
    criterion.final_summary();
    logins_by_batch(&mut summary)?;
    Ok(summary.finish()?)
}

/// Compares batch sizes in turns, so that all find as many sessions. A member that falls behind
/// applies larger batches, which must not slow it further.
fn logins_by_batch(summary: &mut Summary) -> Result<(), Box<dyn Error>> {
    const LARGEST: u64 = 1024;
    let directory = tempfile::tempdir_in(DIRECTORY)?;
    let (mut store, reader) = IdentityStore::open(directory.path(), CLUSTER)?;
    let population = Population::of(CLUSTER);
    let people = if is_measured() { PEOPLE } else { LARGEST };
    population.settle(&mut store, people)?;
    let login = |number: u64| population.log_in(number * 7919 % people, number);
    let (mut next, mut cases) = (0, [1, 64, LARGEST].map(|batch| (batch, Timings::default())));
    while next < 2 * people {
        for (batch, all) in &mut cases {
            all.add(apply(&mut store, &login, &mut next, *batch, LARGEST / *batch));
        }
    }
    assert_eq!(reader.counts()?.sessions, next, "nobody was refused");
    for (batch, all) in &cases {
        summary.figure(&format!("logins in turns, batches of {batch}"), all, None);
    }
    let [_, small, large] = cases.map(|(_, all)| all.per_second());
    summary.target("logins, batches of 1,024 against 64", large / small, Bound::AtLeast(0.9));
    Ok(())
}

/// Creates the command with the given number. Each number is used once.
type Command<'a> = &'a dyn Fn(u64) -> Bytes;

/// Returns the number of applied commands.
fn measure(
    criterion: &mut Criterion,
    summary: &mut Summary,
    name: &str,
    machine: &mut dyn OnDiskStateMachine,
    command: Command<'_>,
) -> u64 {
    let mut group = criterion.benchmark_group(format!("applying {name}"));
    group.sampling_mode(SamplingMode::Flat).sample_size(SAMPLES);
    group.warm_up_time(Duration::from_millis(500)).measurement_time(Duration::from_secs(2));
    let mut next = 0;
    for batch in BATCHES {
        group.throughput(Throughput::Elements(batch));
        let mut all = Samples::default();
        group.bench_function(format!("{batch} at a time"), |bencher| {
            bencher.iter_custom(|rounds| {
                let timings = apply(machine, command, &mut next, batch, rounds);
                all.add(timings)
            });
        });
        summary.figure(&format!("{name}, batches of {batch}"), &all.all(), None);
    }
    group.finish();
    next
}

/// Applies `rounds` batches. The creation of their commands is not measured.
fn apply(
    machine: &mut dyn OnDiskStateMachine,
    command: Command<'_>,
    next: &mut u64,
    batch: u64,
    rounds: u64,
) -> Timings {
    let (mut elapsed, mut each) = (Duration::ZERO, Vec::new());
    for _ in 0..rounds {
        let first = *next;
        *next += batch;
        let batch = entries(first + 1, (first..*next).map(command));
        let began = Instant::now();
        let replies = machine.apply(&batch, &|_| Vec::new()).expect("nothing is refused or fails");
        let took = began.elapsed();
        assert_eq!(replies.len(), batch.len());
        for reply in replies.iter().map(|reply| Reply::decode(reply)) {
            assert!(!matches!(reply, Ok(Reply::Rejected(_))), "{reply:?}");
        }
        elapsed += took;
        // Duration per command of a batch.
        each.extend(batch.iter().map(|_| took));
    }
    Timings::new(elapsed, each)
}

/// The first eight bytes of a command are the key, the rest is the value.
#[derive(Default)]
struct Map {
    values: BTreeMap<[u8; 8], Bytes>,
}

impl OnDiskStateMachine for Map {
    fn records(&self) -> Result<Vec<(Vec<u8>, Vec<u8>)>, MachineError> {
        Ok(Vec::new())
    }

    fn apply(
        &mut self,
        entries: &[Entry],
        records: RecordChanges<'_>,
    ) -> Result<Vec<Bytes>, MachineError> {
        for entry in entries {
            let (key, _) = entry.payload.split_first_chunk().ok_or_else(too_short)?;
            self.values.insert(*key, entry.payload.slice(key.len()..));
        }
        let replies = vec![Bytes::new(); entries.len()];
        records(&replies);
        Ok(replies)
    }

    fn snapshot(&mut self) -> Result<SnapshotWriter, MachineError> {
        Err(MachineError::new("none is taken here"))
    }

    fn restore(&mut self, _: &mut dyn Read, _: &Records) -> Result<(), MachineError> {
        Err(MachineError::new("none is taken here"))
    }

    fn holds_data(&self) -> Result<bool, MachineError> {
        Ok(false)
    }

    fn declaration(&self) -> Option<Declaration> {
        None
    }

    fn reset(&mut self) -> Result<(), MachineError> {
        self.values.clear();
        Ok(())
    }
}

fn too_short() -> MachineError {
    MachineError::new("a command has a key")
}
