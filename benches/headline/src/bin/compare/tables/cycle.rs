//! A turn of writes together with all the work that they cause, however long it is deferred.

use std::cell::Cell;
use std::time::Duration;

use raft_core_benches::{Usage, anonymous_bytes, forget_peak};
use tokio::time::{Instant, sleep};

use crate::client::Client;
use crate::cluster::{Cluster, settle};
use crate::disk;
use crate::figures::Row;
use crate::keys::{Keys, PAIR_BYTES};
use crate::load::{self, Load};
use crate::system::Program;

/// Pause between two looks at the memory, and between two writes that look for a stall.
const PAUSE: Duration = Duration::from_millis(200);

/// Longest load on etcd: the time between two of its compactions in production.
const COMPACTION_PERIOD: Duration = Duration::from_secs(300);

/// Makes `writes` writes, has the members finish what they deferred, and adds the figures of all
/// that to `row`.
pub(super) async fn measure(
    cluster: &mut Cluster,
    keys: &Keys,
    load: &Load,
    writes: u64,
    row: Row,
) -> anyhow::Result<Row> {
    let members = cluster.processes();
    let mut memory = Vec::new();
    let mut cycle = Box::pin(run(cluster, keys, load, writes, row));
    let row = loop {
        // The kernel's own peak includes mapped files, and thus etcd's database.
        memory.push(anonymous_bytes(&members)?);
        tokio::select! {
            row = &mut cycle => break row?,
            () = sleep(PAUSE) => {}
        }
    };
    // At first, etcd still holds the log of the step before.
    let peak = memory[memory.len() / 2..].iter().max();
    Ok(Row { anonymous_bytes: peak.map(|bytes| *bytes as f64), ..row })
}

async fn run(
    cluster: &mut Cluster,
    keys: &Keys,
    load: &Load,
    writes: u64,
    row: Row,
) -> anyhow::Result<Row> {
    cluster.warm_page_cache()?;
    let client = cluster.client().await?;
    let lead_before = Some(cluster.lead().await?);
    let members = cluster.processes();
    let generator = [std::process::id()];
    forget_peak(&members)?;
    let disk_before = disk::written_bytes()?;
    let before = Usage::of(&members)?;
    let generator_before = Usage::of(&generator)?;

    let is_etcd = cluster.ways().program == Program::Etcd;
    let limit = if is_etcd { COMPACTION_PERIOD } else { Duration::MAX };
    let mut measured = load::run_calls(&client, keys, load, writes, limit).await?;
    let loaded = Usage::of(&members)?;
    measured.generator_cpu_s = Usage::of(&generator)?.cpu_s - generator_before.cpu_s;

    cluster.ready().await?;
    let stall = finish(cluster, &client, keys).await?;
    let lead_after = Some(cluster.lead().await?);
    settle(&members).await?;
    let after = Usage::of(&members)?;
    let written = disk_before.zip(disk::written_bytes()?).map(|(from, to)| to.saturating_sub(from));

    let user_bytes = measured.writes as f64 * PAIR_BYTES as f64;
    measured.disk_bytes_per_user_byte = written.map(|bytes| bytes as f64 / user_bytes);
    measured.cpu_s = after.cpu_s - before.cpu_s;
    measured.peak_bytes = after.peak_bytes;
    let seen_ops_per_s = Some(measured.ops_per_s);
    // Deferred work counts by its CPU time, because its duration is mostly deliberate pauses.
    let under_load = loaded.cpu_s - before.cpu_s + measured.generator_cpu_s;
    measured.ops_per_s *= under_load / (measured.cpu_s + measured.generator_cpu_s);
    measured.max_us = measured.max_us.max(stall.as_secs_f64() * 1e6);
    let stall_ms = Some(stall.as_secs_f64() * 1e3);
    Ok(Row { seen_ops_per_s, stall_ms, lead_before, lead_after, ..row.with(measured) })
}

/// Compacts etcd, or has our members write a snapshot. Returns the longest write meanwhile.
async fn finish(cluster: &Cluster, client: &Client, keys: &Keys) -> anyhow::Result<Duration> {
    let is_done = Cell::new(false);
    let work = async {
        match cluster.ways().program {
            Program::Etcd => cluster.ways().compact().await?,
            _ => cluster.ways().snapshot().await?,
        }
        is_done.set(true);
        anyhow::Ok(())
    };
    let probe = async {
        let mut draw = keys.draw(0, 0);
        let mut longest = Duration::ZERO;
        while !is_done.get() {
            let began = Instant::now();
            // A stall may outlast the timeout of one call.
            if client.put(0, draw.key(), draw.value()).await.is_err() {
                client.put(0, draw.key(), draw.value()).await?;
            }
            longest = longest.max(began.elapsed());
            sleep(PAUSE).await;
        }
        Ok(longest)
    };
    tokio::try_join!(work, probe).map(|((), longest)| longest)
}
