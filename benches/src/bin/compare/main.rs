//! Comparison of raft-core's kv_service with etcd: the same load on three processes of each, in
//! turn. `docs/contributing/benchmarks.md` explains the figures.
//!
//! # The life of a comparison
//!
//! 1. `options.rs` determines the extent of the measurements, `kv_service.rs` builds our side, and
//!    `etcd.rs` checks that the other side is installed.
//! 2. In each round (`round.rs`), the two systems run one after the other, each alone on the
//!    machine. A new cluster (`cluster.rs`) of three processes is started, filled, put under load
//!    (`load.rs`) and observed from outside (`disk.rs`, `trace.rs`).
//! 3. Then etcd alternates with members in this process (`embedded.rs`).
//! 4. Then leaders are killed and all members restarted, alternating between both systems
//!    (`torn.rs`, `probe.rs`).
//! 5. `figures.rs` compares the results round by round, and `report.rs` prints them.

mod client;
mod cluster;
#[path = "../../../../raft-core/examples/kv_service/command.rs"]
#[allow(dead_code, reason = "nothing is deleted here, and no change is read")]
mod command;
mod credentials;
mod disk;
mod embedded;
mod etcd;
mod figures;
mod keys;
mod kv_service;
mod load;
mod options;
mod probe;
mod report;
mod round;
mod system;
mod torn;
mod trace;
mod ways;

use std::io;
use std::time::Instant;

use clap::Parser as _;
use tokio::signal::unix::{SignalKind, signal};

use crate::cluster::Setup;
use crate::credentials::Credentials;
use crate::keys::Keys;
use crate::options::{Options, Part};
use crate::report::Report;
use crate::system::Program;

/// Number of threads of the load generator. It shares the machine with the members' processes, and
/// is the same for both sides.
const WORKERS: usize = 2;

fn main() -> anyhow::Result<()> {
    let options = Options::parse();
    let etcd = etcd::version(&options.etcd)?;
    let kv_service = options.kv_service.clone().map_or_else(kv_service::build, Ok)?;
    let data = telegraph_benches::data_folder(options.data.clone())?;
    let directory = tempfile::Builder::new().prefix("compare-").tempdir_in(data)?;
    let credentials = Credentials::make(directory.path())?;
    let plan = options.plan();
    let about = options.circumstances(etcd, &plan);
    let setup = Setup {
        etcd: options.etcd.clone(),
        kv_service,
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
            measured = measure(&setup, &mut report) => measured,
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
    let plain =
        [Part::Write, Part::Read, Part::Mixed, Part::Idle, Part::Query, Part::Packed, Part::Bulk];
    let plain = plain.into_iter().any(|part| plan.has(part));
    for round in (1..=plan.rounds).filter(|_| plain) {
        for program in Program::BOTH {
            round::plain(setup, program, round, report).await?;
        }
    }
    for round in (1..=plan.rounds).filter(|_| plan.has(Part::Tls)) {
        for program in Program::BOTH {
            round::over_tls(setup, program, round, report).await?;
        }
    }
    for round in (1..=plan.rounds).filter(|_| plan.has(Part::Embedded)) {
        round::beside_embedded(setup, round, report).await?;
        for durable in [true, false] {
            embedded::run(setup, durable, round, report).await?;
        }
    }
    for round in (1..=plan.rounds).filter(|_| plan.has(Part::Distance)) {
        round::apart(setup, round, report).await?;
    }
    for round in (1..=plan.steady_rounds).filter(|_| plan.has(Part::Steady)) {
        for program in Program::BOTH {
            round::steady(setup, program, round, report).await?;
        }
    }
    for part in [Part::Failover, Part::Freeze].into_iter().filter(|part| plan.has(*part)) {
        torn::kills(setup, part, report).await?;
    }
    if plan.has(Part::Restart) {
        torn::restarts(setup, report).await?;
    }
    Ok(())
}
