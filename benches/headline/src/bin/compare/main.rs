//! Comparison of services on raft-core with etcd: the same load on three processes of each, in
//! turn. `docs/internals/benchmarks.md` explains the figures.
//!
//! # The life of a comparison
//!
//! 1. `options.rs` determines the extent of the measurements, and `etcd.rs` checks that the other
//!    side is installed.
//! 2. Each part (`parts.rs`) starts and fills a cluster (`cluster.rs`) of etcd, and one of a hosted
//!    service (`hosted.rs`).
//! 3. The two take turns (`pair.rs`) under each load (`load.rs`), and are observed from outside
//!    (`disk.rs`, `trace.rs`). Under a load of JSON, a bare server has a turn too (`bare.rs`).
//! 4. Then leaders are killed and all members restarted, alternating between both systems
//!    (`torn.rs`, `probe.rs`).
//! 5. `tables.rs` measures a large state on disk.
//! 6. `figures.rs` compares the results round by round, and `report.rs` prints them.

mod bare;
mod circumstances;
mod client;
mod cluster;
mod credentials;
mod disk;
mod etcd;
mod figures;
mod gateway;
mod host;
mod hosted;
mod keys;
mod load;
mod options;
mod pair;
mod parts;
mod probe;
mod report;
mod system;
mod tables;
mod torn;
mod trace;
mod ways;

use std::io;
use std::process::ExitCode;
use std::time::Instant;

use clap::Parser as _;
use tokio::signal::unix::{SignalKind, signal};

use crate::cluster::Setup;
use crate::credentials::Credentials;
use crate::keys::Keys;
use crate::options::{Options, Part};
use crate::report::Report;

/// Number of threads of the load generator. It shares the machine with the members' processes, and
/// is the same for both sides.
const WORKERS: usize = 2;

fn main() -> anyhow::Result<ExitCode> {
    if std::env::args_os().nth(1).is_some_and(|it| it == bare::BARE) {
        return bare::serve().map(|()| ExitCode::SUCCESS);
    }
    hosted::run_if_asked().map_or_else(|| compare().map(|()| ExitCode::SUCCESS), Ok)
}

fn compare() -> anyhow::Result<()> {
    let options = Options::parse();
    let etcd = etcd::version(&options.etcd)?;
    if !etcd::has_http_port(&options.etcd) {
        report::progress("this etcd is slow under TLS; get a newer one with benches/get-etcd.sh");
    }
    let plan = options.plan();
    let data = std::path::absolute(raft_core_benches::data_folder(options.data.clone())?)?;
    let directory = tempfile::Builder::new().prefix("compare-").tempdir_in(data)?;
    let credentials = Credentials::make(directory.path())?;
    let about = options.circumstances(etcd, &plan);
    let setup = Setup {
        etcd: options.etcd.clone(),
        directory: directory.path().to_owned(),
        credentials,
        connections: options.connections as usize,
        keys: Keys::new(plan.keys, plan.seed),
        plan,
    };
    let mut builder = tokio::runtime::Builder::new_multi_thread();
    let runtime = builder.worker_threads(WORKERS).enable_all().build()?;
    let mut report = Report::default();
    if let Some(path) = &options.json {
        // If the file cannot be written, the program fails before any measurement.
        report.write_json(&about, path)?;
    }
    let began = Instant::now();
    let measured = runtime.block_on(async {
        // An early end drops the current measurement and thereby kills its processes.
        let mut terminated = signal(SignalKind::terminate())?;
        tokio::select! {
            measured = Box::pin(measure(&setup, &mut report)) => measured,
            _ = tokio::signal::ctrl_c() => anyhow::bail!("interrupted"),
            _ = terminated.recv() => anyhow::bail!("terminated"),
        }
    });
    // Results are expensive to produce, so they are printed even after a failure.
    report.took = began.elapsed();
    report.print(&about, &mut io::stdout().lock())?;
    options.json.as_ref().map_or(Ok(()), |path| report.write_json(&about, path))?;
    measured
}

async fn measure(setup: &Setup, report: &mut Report) -> anyhow::Result<()> {
    let plan = &setup.plan;
    Box::pin(parts::measure(setup, report)).await?;
    for part in [Part::Failover, Part::Freeze].into_iter().filter(|part| plan.has(*part)) {
        Box::pin(torn::kills(setup, part, report)).await?;
    }
    if plan.has(Part::Pause) {
        Box::pin(torn::pauses(setup, report)).await?;
    }
    if plan.has(Part::Restart) {
        Box::pin(torn::restarts(setup, report)).await?;
    }
    if plan.has(Part::Tables) {
        Box::pin(tables::measure(setup, report)).await?;
    }
    Ok(())
}
