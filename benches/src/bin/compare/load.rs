//! Load generator: callers that wait for each reply before the next call.

use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use anyhow::Context as _;
use telegraph_benches::{Histogram, Usage, forget_peak};
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep_until};

use crate::client::{Client, Mix};
use crate::disk;
use crate::keys::{Draw, Keys, key};

/// Number of callers that fill a cluster: enough for the full speed of both systems.
const FILLERS: u64 = 512;

/// Parameters of one measurement.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Load {
    pub(crate) mix: Mix,
    pub(crate) clients: u32,
    /// Duration of the load before the measurement.
    pub(crate) warming: Duration,
    pub(crate) window: Duration,
    /// Number of the measurement. It determines the keys of the callers.
    pub(crate) number: u64,
}

/// Results of a measurement.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct Measured {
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
    /// Sum of the members' peak memory, in bytes.
    pub(crate) peak_bytes: u64,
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
    until: Instant,
}

/// Applies a load to a cluster and measures it.
///
/// # Errors
///
/// If no operation succeeded, or the members' processes cannot be inspected.
pub(crate) async fn run(
    client: &Client,
    keys: &Keys,
    load: &Load,
    processes: &[u32],
) -> anyhow::Result<Measured> {
    let disk_before = disk::written_bytes()?;
    let from = Instant::now() + load.warming;
    let until = from + load.window;
    let counts = Arc::new(LoadCounts::new(from, until));
    let mut callers = JoinSet::new();
    for caller in 0..load.clients {
        let draw = keys.draw(load.number, caller);
        let (client, counts) = (client.clone(), Arc::clone(&counts));
        callers.spawn(call(client, draw, load.mix, caller as usize, counts));
    }
    sleep_until(from).await;
    forget_peak(processes)?;
    let this = [std::process::id()];
    let (before, own_before) = (Usage::of(processes)?, Usage::of(&this)?);
    sleep_until(until).await;
    let (after, own_after) = (Usage::of(processes)?, Usage::of(&this)?);
    while let Some(ended) = callers.join_next().await {
        ended?;
    }
    let mut measured = counts.measured()?;
    measured.cpu_s = after.cpu_s - before.cpu_s;
    measured.generator_cpu_s = own_after.cpu_s - own_before.cpu_s;
    measured.peak_bytes = after.peak_bytes;
    let in_a_call = load.mix.operations();
    measured.operations *= in_a_call;
    measured.writes *= in_a_call;
    measured.ops_per_s *= in_a_call as f64;
    measured.all_writes = counts.all_writes.load(Relaxed) * in_a_call;
    let user_bytes = measured.all_writes as f64 * client.bytes_a_write() as f64;
    measured.disk_bytes_per_user_byte = disk_before
        .zip(disk::written_bytes()?)
        .filter(|_| user_bytes > 0.0)
        .map(|(before, after)| after.saturating_sub(before) as f64 / user_bytes);
    Ok(measured)
}

async fn call(client: Client, mut draw: Draw, mix: Mix, turn: usize, counts: Arc<LoadCounts>) {
    loop {
        let started = Instant::now();
        if started >= counts.until {
            return;
        }
        let outcome = client.call(mix, turn, &mut draw).await;
        counts.note(started, matches!(outcome, Ok(true)), outcome.map(drop));
    }
}

impl LoadCounts {
    fn new(from: Instant, until: Instant) -> LoadCounts {
        LoadCounts {
            histogram: Histogram::default(),
            writes: AtomicU64::new(0),
            all_writes: AtomicU64::new(0),
            failures: AtomicU64::new(0),
            first_failure: OnceLock::new(),
            from,
            until,
        }
    }

    /// Counts an operation if it ended within the measurement. An operation that started earlier
    /// counts with its full duration.
    fn note(&self, started: Instant, writes: bool, outcome: anyhow::Result<()>) {
        let now = Instant::now();
        if writes && outcome.is_ok() {
            self.all_writes.fetch_add(1, Relaxed);
        }
        if now < self.from || now > self.until {
            return;
        }
        match outcome {
            Ok(()) => {
                self.histogram.record(now - started);
                self.writes.fetch_add(u64::from(writes), Relaxed);
            }
            Err(error) => {
                self.failures.fetch_add(1, Relaxed);
                self.first_failure.get_or_init(|| format!("{error:#}"));
            }
        }
    }

    fn measured(&self) -> anyhow::Result<Measured> {
        let operations = self.histogram.count();
        let us = |part| {
            let why = || self.first_failure.get().cloned().unwrap_or_default();
            let found = self.histogram.quantile(part);
            let found = found.with_context(|| format!("no reply came: {}", why()))?;
            anyhow::Ok(found.as_secs_f64() * 1e6)
        };
        Ok(Measured {
            operations,
            writes: self.writes.load(Relaxed),
            failures: self.failures.load(Relaxed),
            first_failure: self.first_failure.get().cloned(),
            ops_per_s: operations as f64 / (self.until - self.from).as_secs_f64(),
            p50_us: us(0.5)?,
            p99_us: us(0.99)?,
            p999_us: us(0.999)?,
            max_us: us(1.0)?,
            ..Measured::default()
        })
    }
}

/// Writes the first `count` keys, each once.
///
/// # Errors
///
/// If a write is not acknowledged.
pub(crate) async fn fill(client: &Client, keys: &Keys, count: u64) -> anyhow::Result<()> {
    let next = Arc::new(AtomicU64::new(0));
    let mut callers = JoinSet::new();
    for caller in 0..FILLERS.min(count) {
        let (client, next) = (client.clone(), Arc::clone(&next));
        let mut draw = keys.draw(u64::MAX, caller as u32);
        callers.spawn(async move {
            loop {
                let number = next.fetch_add(1, Relaxed);
                if number >= count {
                    return anyhow::Ok(());
                }
                client.put(caller as usize, key(number), draw.value()).await?;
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
    async fn what_ends_outside_the_window_is_not_counted() {
        let from = Instant::now();
        let over = LoadCounts::new(from, from);
        over.note(from, true, Ok(()));
        let error = over.measured().unwrap_err().to_string();
        assert!(error.contains("no reply"), "{error}");
        assert_eq!(over.all_writes.load(Relaxed), 1);

        let open = LoadCounts::new(from, from + Duration::from_secs(3600));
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
