//! The parts of the comparison that put both systems under load.

use telegraph_benches::{ROUND_TRIPS, Usage};
use tokio::time::sleep;

use crate::client::Mix;
use crate::cluster::{Cluster, Setup};
use crate::embedded;
use crate::figures::Row;
use crate::load::{self, Load};
use crate::options::Part;
use crate::pair::Pair;
use crate::report::Report;
use crate::system::{Layout, Program, System, in_turn};

const TLS: Layout = Layout { tls: true, ..Layout::USUAL };

/// A part, with the calls that it makes and their name in the report.
type Workload = (Part, Mix, &'static str);

/// Workloads that need only short rounds, grouped by the clusters on which they run.
const SHORT: [(Program, Layout, &[Workload]); 4] = [
    (
        Program::KvService,
        Layout::USUAL,
        &[
            (Part::Read, Mix::Reads, "read"),
            (Part::Query, Mix::Queries, "query"),
            (Part::Separate, Mix::Separate, "separate"),
            (Part::Request, Mix::Requests, "request"),
            (Part::Write, Mix::Writes, "write"),
            (Part::Mixed, Mix::Mixed, "mixed"),
            (Part::Packed, Mix::Packed, "packed"),
            (Part::Bulk, Mix::Bulk, "bulk"),
            (Part::Bulk, Mix::Batch, "batch"),
        ],
    ),
    (Program::KvService, TLS, &[(Part::Tls, Mix::Writes, "write")]),
    (
        Program::KvService,
        Layout { slow_syncs: true, ..Layout::USUAL },
        &[(Part::SlowSync, Mix::Separate, "slow sync")],
    ),
    (
        Program::HostInMemory,
        TLS,
        &[
            (Part::Gateway, Mix::Json, "gateway"),
            (Part::Gateway, Mix::JsonOnce, "gateway, keys"),
            (Part::Gateway, Mix::JsonReads, "gateway, read"),
        ],
    ),
];

/// Measures all parts under load that the plan has.
pub(crate) async fn measure(setup: &Setup, report: &mut Report) -> anyhow::Result<()> {
    let plan = &setup.plan;
    for (program, layout, workloads) in SHORT {
        let wanted = Vec::from_iter(workloads.iter().filter(|(part, ..)| plan.has(*part)));
        if wanted.is_empty() {
            continue;
        }
        let mut pair = Pair::start(setup, program, layout).await?.filled().await?;
        // A process can have only one tracer.
        if !layout.slow_syncs {
            pair.trace(report).await?;
        }
        for &(part, mix, name) in wanted {
            for clients in plan.clients(part) {
                pair.measure(name, Load::new(plan, mix, clients), plan.rounds, report).await?;
            }
        }
    }
    for part in &plan.parts {
        match part {
            Part::Idle => idle(setup, report).await?,
            Part::FixedRate => fixed_rate(setup, report).await?,
            Part::Distance => apart(setup, report).await?,
            Part::Embedded => beside_embedded(setup, report).await?,
            Part::Steady => steady(setup, report).await?,
            _ => {}
        }
    }
    Ok(())
}

async fn idle(setup: &Setup, report: &mut Report) -> anyhow::Result<()> {
    let pair = Pair::start(setup, Program::KvService, Layout::USUAL).await?;
    sleep(setup.plan.idle).await;
    for cluster in &pair.clusters {
        let memory_bytes = Some(Usage::of(&cluster.processes())?.resident_bytes as f64);
        report.rows.push(Row { memory_bytes, ..Row::new(cluster.ways().program, "idle", 0, 1) });
    }
    Ok(())
}

/// Measures evenly spaced writes. The rows have the rate in place of the number of callers.
async fn fixed_rate(setup: &Setup, report: &mut Report) -> anyhow::Result<()> {
    let plan = &setup.plan;
    let mut pair = Pair::start(setup, Program::KvService, Layout::USUAL).await?.filled().await?;
    for &rate in &plan.rates {
        let usual = Load::new(plan, Mix::Writes, rate);
        let load = Load { rate: Some(rate.into()), window: plan.window * 2, ..usual };
        pair.measure("fixed rate", load, plan.rounds, report).await?;
    }
    Ok(())
}

/// Measures the writes of empty clusters whose members are far apart.
async fn apart(setup: &Setup, report: &mut Report) -> anyhow::Result<()> {
    let (plan, names) = (&setup.plan, ["2 ms apart", "20 ms apart", "100 ms apart"]);
    for (round_trip, name) in ROUND_TRIPS.into_iter().zip(names) {
        let layout = Layout { round_trip, ..Layout::USUAL };
        let mut pair = Pair::start(setup, Program::KvService, layout).await?;
        for clients in plan.clients(Part::Distance) {
            let mut load = Load::new(plan, Mix::Writes, clients);
            // Replies come in waves, one for each round trip.
            load.window = load.window.max(round_trip * 50);
            pair.measure(name, load, plan.rounds, report).await?;
        }
    }
    Ok(())
}

/// Alternates etcd with three members in this process.
async fn beside_embedded(setup: &Setup, report: &mut Report) -> anyhow::Result<()> {
    let Setup { plan, keys, .. } = setup;
    let mut etcd = Cluster::start(setup, Program::Etcd, Layout::USUAL).await?;
    load::fill(&etcd.client().await?, keys, keys.count(), Mix::Bulk).await?;
    for round in 1..=plan.rounds {
        for system in in_turn([System::Etcd, System::Embedded, System::EmbeddedMemory], round) {
            if system != System::Etcd {
                embedded::run(setup, system == System::Embedded, round, report).await?;
                continue;
            }
            for clients in plan.clients(Part::Embedded) {
                let (client, load) = (etcd.client().await?, Load::new(plan, Mix::Writes, clients));
                let measured = load::run(&[client], keys, &load, &etcd.processes()).await?;
                report.rows.push(Row::new(system, "embedded", clients, round).with(measured));
            }
        }
    }
    Ok(())
}

async fn steady(setup: &Setup, report: &mut Report) -> anyhow::Result<()> {
    let plan = &setup.plan;
    let mut pair = Pair::start(setup, Program::KvService, Layout::USUAL).await?.filled().await?;
    for clients in plan.clients(Part::Steady) {
        let load = Load { window: plan.steady, ..Load::new(plan, Mix::Writes, clients) };
        pair.measure("steady", load, plan.steady_rounds, report).await?;
    }
    Ok(())
}
