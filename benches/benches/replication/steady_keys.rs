//! New idempotency keys at a steady rate, for a cluster with the default limits.

use std::error::Error;
use std::num::NonZeroU32;
use std::path::Path;
use std::time::Duration;

use bytes::Bytes;
use raft_core_benches::{Cluster, Plan, Timings};
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep_until};

use crate::case::{COMMAND_BYTES, DIRECTORY};

const TIMEOUT: Duration = Duration::from_secs(10);

/// Sends each key once, without waiting for earlier ones. Returns the lines of the result.
pub(crate) async fn offer(rate: NonZeroU32, seconds: u64) -> Result<[String; 2], Box<dyn Error>> {
    let cluster = Cluster::start(Path::new(DIRECTORY), Plan::default()).await?;
    let command = Bytes::from(vec![7; COMMAND_BYTES]);
    let offered = u32::try_from(u64::from(rate.get()) * seconds)?;
    let node = cluster.leader().clone();

    let began = Instant::now();
    let mut calls = JoinSet::new();
    let mut latencies = Vec::<Duration>::new();
    for number in 0..offered {
        let due = began + Duration::from_secs(number.into()) / rate.get();
        sleep_until(due).await;
        let node = node.clone();
        let command = command.clone();
        calls.spawn(async move {
            let key = number.to_string();
            let outcome = node.try_propose_once(&key, command, TIMEOUT).await;
            outcome.ok().map(|_| due.elapsed())
        });
        while let Some(ended) = calls.try_join_next() {
            latencies.extend(ended?);
        }
    }
    latencies.extend(calls.join_all().await.into_iter().flatten());

    let failed = offered as usize - latencies.len();
    let longest = latencies.iter().max().copied().unwrap_or_default();
    let timings = Timings::new(began.elapsed(), latencies);
    let page = node.metrics();
    let table = Vec::from_iter(page.lines().filter(|it| it.starts_with("raft_idempotency_keys")));
    cluster.shutdown().await;

    let result = format!(
        "{:.0} new keys a second; {failed} of {offered} failed; p50 {:.1?}, p99 {:.1?}, longest \
         {longest:.1?}",
        timings.per_second(),
        timings.p50(),
        timings.p99()
    );
    Ok([result, table.join(", ")])
}
