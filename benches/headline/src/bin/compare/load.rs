//! Load generator: callers that wait for each reply, or calls that begin at a fixed rate.

use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use anyhow::{Context as _, ensure};
use raft_core_benches::{Histogram, Usage, anonymous_bytes, forget_peak};
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, sleep_until};

use crate::circumstances::Machine;
use crate::client::{Client, Interface, Mix};
use crate::disk;
use crate::keys::{Draw, Keys, PAIR_BYTES, key};
use crate::options::Plan;

/// Number of callers that fill a cluster: enough for the full speed of both systems.
const FILLERS: u64 = 512;

/// Pause of a caller after a failure, in which a cluster can elect a leader.
const AFTER_FAILURE: Duration = Duration::from_secs(2);

/// Share of the machine above which calls at a fixed rate mostly wait for a processor.
const SATURATED_SHARE: f64 = 0.6;
/// Median latency that shows a backlog of such calls, for example behind a slow disk.
const BACKLOG_US: f64 = 100_000.0;

/// Number of measurements so far. Each draws other keys.
static MEASUREMENTS: AtomicU64 = AtomicU64::new(0);

/// Parameters of one measurement.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Load {
    pub(crate) interface: Interface,
    pub(crate) mix: Mix,
    pub(crate) clients: u32,
    /// Duration of the load before the measurement.
    pub(crate) warming: Duration,
    pub(crate) window: Duration,
    /// Number of snapshots of each of our members for which the load goes on after the window.
    pub(crate) snapshots: u32,
    /// Calls per second that begin whether or not earlier ones have ended. It replaces `clients`.
    pub(crate) rate: Option<f64>,
}

impl Load {
    /// Returns a load through one shared client.
    pub(crate) fn new(plan: &Plan, mix: Mix, clients: u32) -> Load {
        Load {
            interface: Interface::Shared,
            mix,
            clients,
            warming: plan.warming,
            window: plan.window,
            snapshots: 0,
            rate: None,
        }
    }
}

/// Results of a measurement.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct Measured {
    /// Duration of the measurement.
    pub(crate) seconds: f64,
    pub(crate) operations: u64,
    pub(crate) writes: u64,
    /// Number of writes, including those before and after the measurement.
    pub(crate) all_writes: u64,
    /// Number of failed operations within the measurement.
    pub(crate) failures: u64,
    pub(crate) first_failure: Option<String>,
    pub(crate) ops_per_s: f64,
    pub(crate) p50_us: f64,
    pub(crate) p99_us: f64,
    pub(crate) p999_us: f64,
    pub(crate) max_us: f64,
    /// Processor time of the members, in seconds.
    pub(crate) cpu_s: f64,
    /// Processor time of this process, in seconds.
    pub(crate) generator_cpu_s: f64,
    /// Average number of processors that the members and this process used at a fixed rate.
    pub(crate) busy_cores: Option<f64>,
    /// Whether those are too many for a comparison, or the calls have piled up.
    pub(crate) is_saturated: bool,
    /// Sum of the members' peak memory, in bytes.
    pub(crate) peak_bytes: u64,
    /// Sum of their memory without mapped files at the end, in bytes.
    pub(crate) anonymous_bytes: u64,
    /// Bytes written to the disks per byte of key and value, including the time before the
    /// measurement. `None` without writes.
    pub(crate) disk_bytes_per_user_byte: Option<f64>,
}

/// State shared by the callers of one measurement.
#[derive(Debug)]
struct LoadCounts {
    histogram: Histogram,
    writes: AtomicU64,
    /// Number of writes, within the measurement or not.
    all_writes: AtomicU64,
    failures: AtomicU64,
    first_failure: OnceLock<String>,
    from: Instant,
    /// It is set when the measurement ends.
    until: OnceLock<Instant>,
}

/// Applies a load to a cluster, and measures it for its window and then until `end` completes.
///
/// # Errors
///
/// If no operation succeeded, or the members' processes cannot be inspected.
pub(crate) async fn run(
    clients: &[Client],
    keys: &Keys,
    load: &Load,
    processes: &[u32],
    end: impl Future<Output = anyhow::Result<()>>,
) -> anyhow::Result<Measured> {
    let disk_before = disk::written_bytes()?;
    let from = Instant::now() + load.warming;
    let until = from + load.window;
    let counts = Arc::new(LoadCounts::new(from));
    let mut callers = JoinSet::new();
    let number = MEASUREMENTS.fetch_add(1, Relaxed);
    if let Some(rate) = load.rate {
        let (client, keys, counts) = (clients[0].clone(), keys.clone(), Arc::clone(&counts));
        let (mix, client) = (load.mix, Arc::new(client));
        callers.spawn(at_rate(rate, until, move |turn, due| {
            let (client, counts) = (Arc::clone(&client), Arc::clone(&counts));
            let mut draw = keys.draw(number, turn);
            async move {
                let outcome = client.call(mix, turn as usize, &mut draw).await;
                // A call that is still waiting at the end must count too.
                counts.note_at(due, due, matches!(outcome, Ok(true)), outcome.map(drop));
            }
        }));
    } else {
        for (caller, client) in (0..load.clients).zip(clients.iter().cloned().cycle()) {
            let draw = keys.draw(number, caller);
            callers.spawn(call(client, draw, load.mix, caller as usize, Arc::clone(&counts)));
        }
    }
    sleep_until(from).await;
    forget_peak(processes)?;
    let this = [std::process::id()];
    let (before, own_before) = (Usage::of(processes)?, Usage::of(&this)?);
    sleep_until(until).await;
    end.await?;
    counts.end();
    let (after, own_after) = (Usage::of(processes)?, Usage::of(&this)?);
    while let Some(ended) = callers.join_next().await {
        ended?;
    }
    let mut measured = counts.measured()?;
    measured.cpu_s = after.cpu_s - before.cpu_s;
    measured.generator_cpu_s = own_after.cpu_s - own_before.cpu_s;
    if load.rate.is_some() {
        let busy = (measured.cpu_s + measured.generator_cpu_s) / measured.seconds;
        measured.busy_cores = Some(busy);
        measured.is_saturated = busy > SATURATED_SHARE * Machine::here().processors as f64
            || measured.p50_us > BACKLOG_US;
    }
    measured.peak_bytes = after.peak_bytes;
    measured.anonymous_bytes = anonymous_bytes(processes)?;
    let in_a_call = load.mix.operations();
    measured.operations *= in_a_call;
    measured.writes *= in_a_call;
    measured.ops_per_s *= in_a_call as f64;
    measured.all_writes = counts.all_writes.load(Relaxed) * in_a_call;
    let user_bytes = measured.all_writes as f64 * PAIR_BYTES as f64;
    measured.disk_bytes_per_user_byte = disk_before
        .zip(disk::written_bytes()?)
        .filter(|_| user_bytes > 0.0)
        .map(|(before, after)| after.saturating_sub(before) as f64 / user_bytes);
    Ok(measured)
}

/// Makes a number of calls, or as many as begin within `limit`, and measures only their rate and
/// latency. A caller gives up after its third failure.
pub(crate) async fn run_calls(
    client: &Client,
    keys: &Keys,
    load: &Load,
    calls: u64,
    limit: Duration,
) -> anyhow::Result<Measured> {
    let from = Instant::now();
    let counts = Arc::new(LoadCounts::new(from));
    let begun = Arc::new(AtomicU64::new(0));
    let number = MEASUREMENTS.fetch_add(1, Relaxed);
    let mix = load.mix;
    let mut callers = JoinSet::new();
    for caller in 0..load.clients {
        let client = client.clone();
        let counts = Arc::clone(&counts);
        let begun = Arc::clone(&begun);
        let mut draw = keys.draw(number, caller);
        callers.spawn(async move {
            let mut failures = 0;
            while failures < 3 && from.elapsed() < limit && begun.fetch_add(1, Relaxed) < calls {
                let started = Instant::now();
                let outcome = client.call(mix, caller as usize, &mut draw).await;
                let has_failed = outcome.is_err();
                counts.note(started, matches!(outcome, Ok(true)), outcome.map(drop));
                if has_failed {
                    failures += 1;
                    sleep(AFTER_FAILURE).await;
                }
            }
        });
    }
    callers.join_all().await;
    let measured = counts.measured()?;
    let is_complete = begun.load(Relaxed) >= calls || from.elapsed() >= limit;
    ensure!(is_complete, "all callers gave up: {:?}", measured.first_failure);
    Ok(measured)
}

async fn call(client: Client, mut draw: Draw, mix: Mix, turn: usize, counts: Arc<LoadCounts>) {
    while counts.until.get().is_none() {
        let started = Instant::now();
        let outcome = client.call(mix, turn, &mut draw).await;
        counts.note(started, matches!(outcome, Ok(true)), outcome.map(drop));
    }
}

/// Begins calls on a schedule, and waits for them. Each learns its number and when it was due, so
/// that its latency includes any delay of the generator.
async fn at_rate<F: Future<Output = ()> + Send + 'static>(
    rate: f64,
    until: Instant,
    call: impl Fn(u32, Instant) -> F + Send + 'static,
) {
    let began = Instant::now();
    let schedule = (0..)
        .map(move |turn| (turn, began + Duration::from_secs(1).mul_f64(f64::from(turn) / rate)));
    // tokio's timers would add up to a millisecond to every call.
    let calling = tokio::task::spawn_blocking(move || {
        let mut calls = JoinSet::new();
        for (turn, due) in schedule.take_while(|(_, due)| *due < until) {
            std::thread::sleep(due.saturating_duration_since(Instant::now()));
            calls.spawn(call(turn, due));
            while calls.try_join_next().is_some() {}
        }
        calls
    });
    calling.await.expect("the schedule does not panic").join_all().await;
}

impl LoadCounts {
    fn new(from: Instant) -> LoadCounts {
        LoadCounts {
            histogram: Histogram::default(),
            writes: AtomicU64::new(0),
            all_writes: AtomicU64::new(0),
            failures: AtomicU64::new(0),
            first_failure: OnceLock::new(),
            from,
            until: OnceLock::new(),
        }
    }

    /// Ends the measurement unless it has ended, and returns its duration.
    fn end(&self) -> Duration {
        *self.until.get_or_init(Instant::now) - self.from
    }

    /// Counts an operation if it ended within the measurement. An operation that started earlier
    /// counts with its full duration.
    fn note(&self, started: Instant, writes: bool, outcome: anyhow::Result<()>) {
        self.note_at(Instant::now(), started, writes, outcome);
    }

    /// Counts an operation that ends now, if the time `at` is within the measurement.
    fn note_at(&self, at: Instant, started: Instant, writes: bool, outcome: anyhow::Result<()>) {
        if writes && outcome.is_ok() {
            self.all_writes.fetch_add(1, Relaxed);
        }
        if at < self.from || self.until.get().is_some_and(|until| at > *until) {
            return;
        }
        match outcome {
            Ok(()) => {
                self.histogram.record(started.elapsed());
                self.writes.fetch_add(u64::from(writes), Relaxed);
            }
            Err(error) => {
                self.failures.fetch_add(1, Relaxed);
                self.first_failure.get_or_init(|| format!("{error:#}"));
            }
        }
    }

    fn measured(&self) -> anyhow::Result<Measured> {
        let seconds = self.end().as_secs_f64();
        let operations = self.histogram.count();
        let us = |part| {
            let why = || self.first_failure.get().cloned().unwrap_or_default();
            let found = self.histogram.quantile(part);
            let found = found.with_context(|| format!("no reply came: {}", why()))?;
            anyhow::Ok(found.as_secs_f64() * 1e6)
        };
        Ok(Measured {
            seconds,
            operations,
            writes: self.writes.load(Relaxed),
            failures: self.failures.load(Relaxed),
            first_failure: self.first_failure.get().cloned(),
            ops_per_s: operations as f64 / seconds,
            p50_us: us(0.5)?,
            p99_us: us(0.99)?,
            p999_us: us(0.999)?,
            max_us: us(1.0)?,
            ..Measured::default()
        })
    }
}

/// Writes the first `count` keys, each once: singly, or with `Mix::Bulk` many in a call.
///
/// # Errors
///
/// If a write is not acknowledged.
pub(crate) async fn fill(client: &Client, keys: &Keys, count: u64, mix: Mix) -> anyhow::Result<()> {
    let (next, step) = (Arc::new(AtomicU64::new(0)), mix.operations());
    let mut callers = JoinSet::new();
    for caller in 0..(FILLERS / step).max(16) {
        let (client, next) = (client.clone(), Arc::clone(&next));
        let mut draw = keys.draw(u64::MAX, caller as u32);
        callers.spawn(async move {
            loop {
                let number = next.fetch_add(step, Relaxed);
                if number >= count {
                    return anyhow::Ok(());
                }
                if step == 1 {
                    client.put(caller as usize, key(number), draw.value()).await?;
                } else {
                    let pairs =
                        (number..count.min(number + step)).map(|it| (key(it), draw.value()));
                    let pairs = Vec::from_iter(pairs);
                    if client.put_all(caller as usize, pairs.clone()).await.is_err() {
                        sleep(AFTER_FAILURE).await;
                        client.put_all(caller as usize, pairs).await?;
                    }
                }
            }
        });
    }
    while let Some(ended) = callers.join_next().await {
        ended?.context("while the cluster was filled")?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn calls_at_a_fixed_rate_do_not_wait_for_each_other() {
        let (begun, until) =
            (tokio::sync::watch::Sender::new(0), Instant::now() + Duration::from_secs(2));
        let seen = begun.subscribe();
        at_rate(1000.0, until, move |_, due| {
            assert!(due <= Instant::now());
            begun.send_modify(|count| *count += 1);
            let mut seen = begun.subscribe();
            async move { drop(seen.wait_for(|count| *count >= 10).await) }
        })
        .await;
        assert!((10..=2000).contains(&*seen.borrow()));
    }

    #[tokio::test]
    async fn what_ends_outside_the_window_is_not_counted() {
        let from = Instant::now();
        let over = LoadCounts::new(from);
        over.until.set(from).unwrap();
        over.note(from, true, Ok(()));
        let error = over.measured().unwrap_err().to_string();
        assert!(error.contains("no reply"), "{error}");
        assert_eq!(over.all_writes.load(Relaxed), 1);

        let open = LoadCounts::new(from);
        open.note(from, true, Ok(()));
        open.note(from, false, Ok(()));
        open.note(from, true, Err(anyhow::anyhow!("refused")));
        open.note(from, true, Err(anyhow::anyhow!("refused again")));
        let measured = open.measured().unwrap();
        assert_eq!((measured.operations, measured.writes, measured.failures), (2, 1, 2));
        assert_eq!(measured.first_failure.as_deref(), Some("refused"));
        assert!(measured.p50_us <= measured.max_us);
    }
}
