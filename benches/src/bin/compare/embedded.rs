//! Three members of raft-core in this process, as in a program that embeds it. This measures the
//! cost of consensus and the log without client connections and with a state machine that does no
//! work.

use std::path::Path;

use anyhow::{Context as _, anyhow};
use telegraph_benches::{Cluster, Plan as Shape, start_counter_in_memory};
use tokio::runtime::Runtime;

use crate::client::{Client, Mix};
use crate::cluster::Setup;
use crate::figures::Row;
use crate::load::{self, Load};
use crate::options::Part;
use crate::report::{Report, progress};
use crate::system::System;

/// Measures the writes of a new cluster, on disk or with a log that stores nothing.
pub(crate) async fn run(
    setup: &Setup,
    durable: bool,
    round: u32,
    report: &mut Report,
) -> anyhow::Result<()> {
    let Setup { plan, keys, .. } = setup;
    let system = if durable { System::Embedded } else { System::EmbeddedMemory };
    // Writes of earlier members must not slow down the new ones.
    rustix::fs::sync();
    let threads = Threads::new()?;
    let directory = setup.directory.clone();
    let cluster = threads.run(async move { start(&directory, durable).await }).await?;
    for clients in plan.clients(Part::Embedded) {
        let load = Load::new(plan, Mix::Writes, clients);
        let (client, keys) = (Client::Embedded(cluster.leader().clone()), keys.clone());
        let this = [std::process::id()];
        let running = async move { load::run(&[client], &keys, &load, &this).await };
        let measured = threads.run(running).await?;
        progress(&format!("round {round}, {system} x {clients} {:.0}/s", measured.ops_per_s));
        let row = Row::new(system, "embedded", clients, round).with(measured);
        // The memory includes that of the callers, and without a log, disk writes come from other
        // programs. These figures are therefore omitted.
        let disk_bytes_per_user_byte = row.disk_bytes_per_user_byte.filter(|_| durable);
        let row = Row { generator_cpu_s_per_1000_ops: None, memory_bytes: None, ..row };
        report.rows.push(Row { anonymous_bytes: None, disk_bytes_per_user_byte, ..row });
    }
    let stopping = async move {
        cluster.shutdown().await;
        anyhow::Ok(())
    };
    threads.run(stopping).await
}

async fn start(parent: &Path, durable: bool) -> anyhow::Result<Cluster> {
    // The same conditions as for the processes in this comparison: no TLS, and no snapshot during
    // the measurement.
    let shape = Shape { encrypted: false, snapshots: false, ..Shape::default() };
    let started = match durable {
        true => Box::pin(Cluster::start(parent, shape)).await,
        false => Box::pin(Cluster::start_with(parent, shape, start_counter_in_memory)).await,
    };
    started.map_err(|error| anyhow!("{error}")).context("three members in this process")
}

/// Threads for the members and their callers, one per processor, as an embedding program would
/// have.
#[derive(Debug)]
struct Threads(Option<Runtime>);

impl Threads {
    fn new() -> anyhow::Result<Threads> {
        Ok(Threads(Some(Runtime::new()?)))
    }

    async fn run<T: Send + 'static>(
        &self,
        work: impl Future<Output = anyhow::Result<T>> + Send + 'static,
    ) -> anyhow::Result<T> {
        let runtime = self.0.as_ref().context("they are there until they are dropped")?;
        runtime.spawn(work).await?
    }
}

impl Drop for Threads {
    fn drop(&mut self) {
        // A thread that runs async tasks, like this one, must not block on their shutdown.
        if let Some(runtime) = self.0.take() {
            runtime.shutdown_background();
        }
    }
}
