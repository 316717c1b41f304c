//! Speed at which commands become durable on a quorum. One parameter is varied at a time; the
//! others are three members, 256 commands in progress, 256 bytes each, on disk, over TLS.
//!
//! The limit of the disk is measured in turn with each case. It is the maximum that group commit
//! can reach: as many bytes as are in progress, written and synced at once, in one file for each
//! member.
//!
//! With `KEYS_SECONDS=180`, only `propose_once` is measured, for that long and with a table of
//! 1,500,000 keys.

use std::error::Error;
use std::path::Path;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use bytes::Bytes;
use criterion::{Criterion, SamplingMode, Throughput};
use raft_core::{Node, NodeBuilder};
use raft_core_benches::{
    Bound, Cluster, Counter, Disk, Link, Plan, ROUND_TRIPS, SAMPLES, Samples, Summary, Timings,
    at_once, is_measured, median, propose, round_trips, start_counter_in_memory,
};
use tokio::runtime::Runtime;

/// Size of a command, that of a registration.
const COMMAND_BYTES: usize = 256;
/// Number of commands in progress, unless this number is varied.
const USERS: u64 = 256;
/// Folder in the build directory. It is on a real disk, while the system's temporary folder may be
/// in memory.
const DIRECTORY: &str = env!("CARGO_TARGET_TMPDIR");
/// Number of alternations between two measured methods, so that other load on the machine affects
/// both.
const TURNS: usize = 12;

/// Parameters of one case.
#[derive(Clone, Copy)]
struct Case {
    group: &'static str,
    name: &'static str,
    users: u64,
    bytes: usize,
    durable: bool,
}

const BASE: Case = Case {
    group: "commands on three members",
    name: "from each of 256 users at once",
    users: USERS,
    bytes: COMMAND_BYTES,
    durable: true,
};

struct Bench<'a> {
    criterion: &'a mut Criterion,
    summary: Summary,
    runtime: Runtime,
    disks: Vec<Disk>,
}

fn main() -> Result<(), Box<dyn Error>> {
    let mut criterion = Criterion::default().configure_from_args();
    let mut bench = Bench {
        criterion: &mut criterion,
        summary: Summary::new("replication", Path::new(DIRECTORY)),
        runtime: Runtime::new()?,
        disks: Disk::copies(Path::new(DIRECTORY), 5)?,
    };
    if let Ok(seconds) = std::env::var("KEYS_SECONDS") {
        keys(&mut bench, Duration::from_secs(seconds.parse()?))?;
        return Ok(bench.summary.finish()?);
    }
    disk_alone(&mut bench);
    let three = bench.runtime.block_on(durable(Plan::default()))?;
    users(&mut bench, &three);
    sizes(&mut bench, &three);
    memory(&mut bench)?;
    one_writer(&mut bench, &three, "1 user")?;
    bench.runtime.block_on(three.shutdown());
    inline(&mut bench)?;
    members(&mut bench)?;
    plaintext(&mut bench)?;
    ROUND_TRIPS.into_iter().try_for_each(|round_trip| apart(&mut bench, round_trip))?;
    keys(&mut bench, Duration::from_secs(if is_measured() { 10 } else { 0 }))?;
    let summary = bench.summary;
    criterion.final_summary();
    Ok(summary.finish()?)
}

async fn durable(plan: Plan) -> Result<Cluster, Box<dyn Error>> {
    Box::pin(Cluster::start(Path::new(DIRECTORY), plan)).await
}

/// Measures the physical limit: no durable system that waits for each command can be faster.
fn disk_alone(bench: &mut Bench<'_>) {
    let mut group = bench.criterion.benchmark_group("one disk");
    group.sampling_mode(SamplingMode::Flat).sample_size(SAMPLES);
    group.warm_up_time(Duration::from_millis(500)).measurement_time(Duration::from_secs(2));
    group.throughput(Throughput::Elements(1));
    let (disk, mut all) = (&mut bench.disks[0], Samples::default());
    group.bench_function("written and synced, without any of this", |bencher| {
        bencher.iter_custom(|rounds| {
            let timings = disk.append_each(&[7; COMMAND_BYTES], rounds);
            let timings = timings.expect("the disk has room");
            all.add(timings)
        });
    });
    group.finish();
    bench.summary.figure("256 B written and synced to one disk", &all.all(), None);
}

fn users(bench: &mut Bench<'_>, cluster: &Cluster) {
    let cases = [
        (1, "waited for, then the next"),
        (16, "from each of 16 users at once"),
        (64, "from each of 64 users at once"),
        (256, BASE.name),
        (1024, "from each of 1,024 users at once"),
    ];
    for (users, name) in cases {
        measure(bench, cluster.leader(), Case { users, name, ..BASE });
    }
}

fn sizes(bench: &mut Bench<'_>, cluster: &Cluster) {
    let group = "commands of another size, from 256 users";
    for (bytes, name) in [(64, "64 B"), (4 << 10, "4 KiB"), (64 << 10, "64 KiB")] {
        measure(bench, cluster.leader(), Case { group, name, bytes, ..BASE });
    }
}

/// Measures the cost of durability, by a comparison with logs that store nothing.
fn memory(bench: &mut Bench<'_>) -> Result<(), Box<dyn Error>> {
    const MANY: u64 = 1024;
    const ROUNDS: u64 = 8;
    let group = "commands that are nowhere durable";
    // Snapshots would be written to disk.
    let plan = Plan { snapshots: false, ..Plan::default() };
    let cluster = Cluster::start_with(Path::new(DIRECTORY), plan, start_counter_in_memory);
    let cluster = bench.runtime.block_on(Box::pin(cluster))?;
    measure(bench, cluster.leader(), Case { group, durable: false, ..BASE });
    let other = bench.runtime.block_on(durable(plan))?;
    let mut rates = [Vec::new(), Vec::new()];
    let mut all = [Timings::default(), Timings::default()];
    let (at_once, mut alone) = ([7; COMMAND_BYTES].repeat(MANY as usize), Timings::default());
    for _ in 0..TURNS {
        for (place, leader) in [other.leader(), cluster.leader()].into_iter().enumerate() {
            let proposing = propose(leader, MANY, ROUNDS, of(COMMAND_BYTES));
            let timings = bench.runtime.block_on(proposing);
            rates[place].push(timings.per_second());
            all[place].add(timings);
        }
        alone.add(Disk::append_copies(&mut bench.disks[..3], &at_once, ROUNDS)?);
    }
    let limits = [Some(alone.per_second() * MANY as f64), None];
    for ((what, all), limit) in ["durable", "nowhere durable"].iter().zip(&all).zip(limits) {
        bench.summary.figure(&format!("of 1,024 users, in turns: {what}"), all, limit);
    }
    let [durable, memory] = rates.map(|rates| median(&rates).unwrap_or_default());
    let what = "1,024 users, durable against memory log";
    bench.summary.target(what, durable / memory, Bound::AtLeast(0.8));
    bench.runtime.block_on(other.shutdown());
    bench.runtime.block_on(cluster.shutdown());
    Ok(())
}

/// Measures the cost of consensus for a user who waits for each command, compared with the
/// unavoidable sync and round trip.
fn one_writer(bench: &mut Bench<'_>, cluster: &Cluster, name: &str) -> Result<(), Box<dyn Error>> {
    const COMMANDS: u64 = 150;
    let channel = cluster.channel().ok_or("three members have followers")?;
    let (mut written, mut synced, mut called) = Default::default();
    let add = |all: &mut Timings, timings| all.add(timings);
    for _ in 0..TURNS {
        let runtime = &bench.runtime;
        let proposing = propose(cluster.leader(), 1, COMMANDS, of(COMMAND_BYTES));
        add(&mut written, runtime.block_on(proposing));
        add(&mut synced, bench.disks[0].append_each(&[7; COMMAND_BYTES], COMMANDS)?);
        let calling = round_trips(channel.clone(), COMMAND_BYTES, COMMANDS);
        add(&mut called, runtime.block_on(calling)?);
    }
    let least = synced.p50() + called.p50();
    let summary = &mut bench.summary;
    summary.figure(&format!("{name}: 256 B written and synced, in turns"), &synced, None);
    summary.figure(&format!("{name}: 256 B to a member and back, in turns"), &called, None);
    let limit = Some(least.as_secs_f64().recip());
    summary.figure(&format!("{name}: 256 B proposed and waited for"), &written, limit);
    let times = written.p50().as_secs_f64() / least.as_secs_f64();
    let what = format!("{name}, p50 against sync + round trip");
    bench.summary.target(&what, times, Bound::AtMost(1.4));
    Ok(())
}

/// Measures the gain of applying inline. It is small, so the turns are many and short.
fn inline(bench: &mut Bench<'_>) -> Result<(), Box<dyn Error>> {
    let start = async |config, services| {
        NodeBuilder::from(config).services(services).start_on_disk(Counter::inline()).await
    };
    let plan = Plan { snapshots: false, ..Plan::default() };
    let inline = Cluster::start_with(Path::new(DIRECTORY), plan, start);
    let inline = bench.runtime.block_on(Box::pin(inline))?;
    let threaded = bench.runtime.block_on(durable(plan))?;
    one_writer(bench, &inline, "1 user, applied inline")?;
    for (users, rounds) in [(1, 60), (64, 30), (256, 15), (1024, 6)] {
        let rate = |cluster: &Cluster| {
            let proposing = propose(cluster.leader(), users, rounds, of(COMMAND_BYTES));
            bench.runtime.block_on(proposing).per_second()
        };
        let turns = 0..if is_measured() { 3 * TURNS } else { 1 };
        let gains: Vec<f64> = turns.map(|_| rate(&inline) / rate(&threaded)).collect();
        let what = format!("{users} at once, applied inline against on a thread");
        bench.summary.target(&what, median(&gains).unwrap_or_default(), Bound::AtLeast(1.0));
    }
    bench.runtime.block_on(inline.shutdown());
    bench.runtime.block_on(threaded.shutdown());
    Ok(())
}

fn members(bench: &mut Bench<'_>) -> Result<(), Box<dyn Error>> {
    for (members, group) in [(1, "commands on one member"), (5, "commands on five members")] {
        let plan = Plan { members, ..Plan::default() };
        let cluster = bench.runtime.block_on(durable(plan))?;
        measure(bench, cluster.leader(), Case { group, ..BASE });
        bench.runtime.block_on(cluster.shutdown());
    }
    Ok(())
}

fn plaintext(bench: &mut Bench<'_>) -> Result<(), Box<dyn Error>> {
    let plan = Plan { encrypted: false, ..Plan::default() };
    let cluster = bench.runtime.block_on(durable(plan))?;
    measure(bench, cluster.leader(), Case { group: "commands without TLS", ..BASE });
    bench.runtime.block_on(cluster.shutdown());
    Ok(())
}

/// Measures distant members against a bare round trip over the same link, plus a sync.
fn apart(bench: &mut Bench<'_>, round_trip: Duration) -> Result<(), Box<dyn Error>> {
    /// Commands of each user in an iteration, so that users do not only start all at once.
    const ROUNDS: u64 = 3;
    let start = async |config, _| NodeBuilder::from(config).start_on_disk(Counter::default()).await;
    let cluster = Cluster::start_apart(Path::new(DIRECTORY), Plan::default(), round_trip, start);
    let cluster = bench.runtime.block_on(Box::pin(cluster))?;
    let mut bare = Vec::new();
    for _ in 0..TURNS {
        let there_and_back = Link::copy(round_trip, COMMAND_BYTES as u64)?;
        bare.push(there_and_back + bench.disks[0].append_each(&[7; COMMAND_BYTES], 1)?.elapsed());
    }
    let least = Timings::new(bare.iter().sum(), bare).p50();
    let mut group = bench.criterion.benchmark_group(format!("members {round_trip:?} apart"));
    group.sampling_mode(SamplingMode::Flat).sample_size(SAMPLES);
    group.warm_up_time(Duration::from_millis(500)).measurement_time(Duration::from_secs(3));
    for (users, name) in [(1, "1 user"), (1024, "1,024 users")] {
        let mut all = Samples::default();
        group.throughput(Throughput::Elements(users * ROUNDS)).bench_function(name, |bencher| {
            bencher.iter_custom(|times| {
                let proposing = propose(cluster.leader(), users, times * ROUNDS, of(COMMAND_BYTES));
                all.add(bench.runtime.block_on(proposing))
            });
        });
        let (all, limit) = (all.all(), users as f64 / least.as_secs_f64());
        let what = format!("{round_trip:?} apart, {name}");
        bench.summary.figure(&what, &all, Some(limit));
        let (against, seen, bound) = match users {
            _ if all.is_empty() => continue,
            1 => ("p50 against the limit", all.p50().div_duration_f64(least), Bound::AtMost(1.1)),
            _ => ("of it unless CPU-bound", all.per_second() / limit, Bound::AtLeast(0.8)),
        };
        bench.summary.target(&format!("{what}, {against}"), seen, bound);
    }
    group.finish();
    bench.runtime.block_on(cluster.shutdown());
    Ok(())
}

/// Measures new idempotency keys, with snapshots. They are kept for a third of the time, so the
/// table also turns over; a full one limits the rate to its size divided by that third.
fn keys(bench: &mut Bench<'_>, time: Duration) -> Result<(), Box<dyn Error>> {
    const KEYS: u32 = 1_500_000;
    static NEXT: AtomicU64 = AtomicU64::new(0);
    let cluster = bench.runtime.block_on(durable(Plan::default()))?;
    let keep_for = (time / 3).max(Duration::from_secs(1));
    let (leader, patience) = (cluster.leader().clone(), keep_for + Duration::from_secs(60));
    bench.runtime.block_on(leader.set_key_limits(KEYS, keep_for, patience))?;
    let (command, term) = (of(COMMAND_BYTES), leader.status().term);
    let act = move |_| {
        let (leader, command) = (leader.clone(), command());
        let key = NEXT.fetch_add(1, Ordering::Relaxed).to_string();
        async move {
            let outcome = leader.propose_once(&key, command, patience).await;
            outcome.expect("a healthy cluster takes every key");
        }
    };
    let mut all = Timings::default();
    while all.is_empty() || all.elapsed() < time {
        all.add(bench.runtime.block_on(at_once(USERS, 8, act.clone())));
    }
    bench.summary.figure("new idempotency keys from 256 users", &all, None);
    bench.summary.target("new keys a second", all.per_second(), Bound::AtLeast(5000.0));
    let elections = (cluster.leader().status().term - term) as f64;
    bench.summary.target("elections meanwhile", elections, Bound::AtMost(0.0));
    bench.runtime.block_on(cluster.shutdown());
    Ok(())
}

/// Measures one case, in turn with its limit.
fn measure(bench: &mut Bench<'_>, leader: &Node, case: Case) {
    let mut group = bench.criterion.benchmark_group(case.group);
    group.sampling_mode(SamplingMode::Flat).sample_size(SAMPLES);
    group.warm_up_time(Duration::from_millis(500)).measurement_time(Duration::from_secs(3));
    group.throughput(Throughput::Elements(case.users));
    let at_once = vec![7; case.bytes * case.users as usize];
    let (mut all, mut alone) = (Samples::default(), Samples::default());
    let (runtime, disks) = (&bench.runtime, &mut bench.disks[..leader.status().voters.len()]);
    group.bench_function(case.name, |bencher| {
        bencher.iter_custom(|rounds| {
            let timings = runtime.block_on(propose(leader, case.users, rounds, of(case.bytes)));
            if case.durable {
                alone.add(Disk::append_copies(disks, &at_once, rounds).expect("the disk has room"));
            }
            all.add(timings)
        });
    });
    group.finish();
    let limit = case.durable.then(|| alone.all().per_second() * case.users as f64);
    let all = all.all();
    bench.summary.figure(&format!("{}: {}", case.group, case.name), &all, limit);
    if let Some(limit) = limit.filter(|limit| case.bytes > COMMAND_BYTES && *limit > 0.0) {
        let (what, share) = (format!("{}, of the limit", case.name), all.per_second() / limit);
        bench.summary.target(&what, share, Bound::AtLeast(0.5));
        let megabytes = all.per_second() * case.bytes as f64 / 1e6;
        bench.summary.ratio(&format!("{}, MB/s of commands", case.name), megabytes);
    }
}

/// Returns a function that creates commands of the given size.
fn of(bytes: usize) -> impl Fn() -> Bytes + Clone + Send + 'static {
    let command = Bytes::from(vec![7; bytes]);
    move || command.clone()
}
