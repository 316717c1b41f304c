//! The load: callers that each wait for the reply to one write before the next.

use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::AtomicU32;
use std::sync::atomic::Ordering::Relaxed;
use std::time::{Duration, Instant, SystemTime};

use anyhow::{Context as _, ensure};
use rustix::time::{ClockId, clock_gettime};
use serde::{Deserialize, Serialize};
use tokio::task::JoinSet;
use tokio::time::sleep_until;

use crate::cluster::Cluster;

/// Number of distinct keys. It keeps the maps at one size, regardless of a system's speed.
const KEYS: u64 = 10_000;
/// Distance between the keys of consecutive writes. It has no factor in common with `KEYS`, so
/// all keys are visited, and it scatters the writes of a batch over the pages.
const STRIDE: u64 = 6_173;

/// Parameters of a measurement.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub(crate) struct Load {
    /// Number of writes under way.
    pub(crate) callers: u32,
    pub(crate) value_bytes: u16,
    pub(crate) warm_up: Duration,
    pub(crate) window: Duration,
}

/// Figures of the measured writes.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Measured {
    /// Number of writes; at least 1 per caller.
    pub(crate) writes: usize,
    pub(crate) writes_per_s: f64,
    pub(crate) min_ms: f64,
    pub(crate) p50_ms: f64,
    pub(crate) p99_ms: f64,
    /// Processor time of all members and callers, in user and kernel mode.
    pub(crate) processor_us_per_write: f64,
    /// Time from the start of the first write to the end of the last, on the system clock, which
    /// strace uses too.
    pub(crate) span: Range<SystemTime>,
}

/// State shared by the callers.
struct Shared<C> {
    cluster: C,
    load: Load,
    window: Range<Instant>,
    /// Number of callers that have not finished their measured writes.
    measuring: AtomicU32,
}

/// Consecutive writes of one caller, from its first reply after the warm-up to a reply after the
/// window. A count within fixed times would be too coarse for a system that acknowledges all
/// writes under way at once, a few times per second.
struct Series {
    span: Range<Instant>,
    latencies: Vec<Duration>,
}

/// Applies the load. Fails if a write fails, the leader has changed, or a last write cannot be
/// read back.
pub(crate) async fn run(cluster: impl Cluster, load: Load) -> anyhow::Result<Measured> {
    // The warm-up begins when the cluster accepts writes.
    write(&cluster, load, 0).await.context("the first write failed")?;
    let (origin, system_origin) = (Instant::now(), SystemTime::now());
    let window = origin + load.warm_up..origin + load.warm_up + load.window;
    let measuring = AtomicU32::new(load.callers);
    let shared = Arc::new(Shared { cluster, load, window, measuring });
    let mut callers = JoinSet::new();
    for caller in 0..load.callers {
        callers.spawn(call(Arc::clone(&shared), caller));
    }
    sleep_until(shared.window.start.into()).await;
    let (started, processor_before) = (Instant::now(), processor_time()?);
    let (mut latencies, mut writes_per_s) = (Vec::new(), 0.0);
    let (mut first, mut last) = (shared.window.end, shared.window.start);
    while let Some(ended) = callers.join_next().await {
        let Series { span, latencies: own } = ended?.context("a write failed")?;
        writes_per_s += own.len() as f64 / (span.end - span.start).as_secs_f64();
        (first, last) = (first.min(span.start), last.max(span.end));
        latencies.extend(own);
    }
    // The load lasts beyond the window, until the last caller has its reply.
    let busy_processors =
        (processor_time()? - processor_before).div_duration_f64(started.elapsed());
    verify(&shared.cluster, load).await?;

    latencies.sort_unstable();
    let writes = latencies.len();
    let percentile_ms = |percent: usize| latencies[writes * percent / 100].as_secs_f64() * 1e3;
    Ok(Measured {
        writes,
        writes_per_s,
        min_ms: percentile_ms(0),
        p50_ms: percentile_ms(50),
        p99_ms: percentile_ms(99),
        processor_us_per_write: busy_processors * 1e6 / writes_per_s,
        span: system_origin + (first - origin)..system_origin + (last - origin),
    })
}

async fn call(shared: Arc<Shared<impl Cluster>>, caller: u32) -> anyhow::Result<Series> {
    let mut number = u64::from(caller);
    let mut next = || {
        number += u64::from(shared.load.callers);
        write(&shared.cluster, shared.load, number)
    };
    let mut now = Instant::now();
    while now < shared.window.start {
        now = next().await?;
    }
    let mut series = Series { span: now..now, latencies: Vec::new() };
    while series.latencies.is_empty() || series.span.end < shared.window.end {
        let ended = next().await?;
        series.latencies.push(ended - series.span.end);
        series.span.end = ended;
    }
    // The last measured writes of the other callers must see the full load.
    shared.measuring.fetch_sub(1, Relaxed);
    while shared.measuring.load(Relaxed) > 0 {
        next().await?;
    }
    Ok(series)
}

/// Writes the key and value with this number, and returns the time of the reply.
async fn write(cluster: &impl Cluster, load: Load, number: u64) -> anyhow::Result<Instant> {
    cluster.write(key(number), value(load, number)).await?;
    Ok(Instant::now())
}

/// Checks that the writes went to the leader, and that a write reaches the map.
async fn verify(cluster: &impl Cluster, load: Load) -> anyhow::Result<()> {
    ensure!(cluster.is_leader_unchanged().await, "the leader has changed");
    write(cluster, load, u64::MAX).await?;
    let found = cluster.read(&key(u64::MAX)).await?;
    ensure!(found == Some(value(load, u64::MAX)), "an acknowledged write is not in the map");
    Ok(())
}

/// Returns a key of 8 bytes.
fn key(number: u64) -> String {
    format!("{:08}", number % KEYS * STRIDE % KEYS)
}

fn value(load: Load, number: u64) -> Vec<u8> {
    number.to_le_bytes().into_iter().cycle().take(load.value_bytes.into()).collect()
}

fn processor_time() -> anyhow::Result<Duration> {
    Ok(clock_gettime(ClockId::ProcessCPUTime).try_into()?)
}
