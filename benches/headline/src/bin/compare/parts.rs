//! The parts of the comparison that put both systems under load, with a small state.

use raft_core_benches::{ROUND_TRIPS, Usage};
use tokio::time::sleep;

use crate::client::{Interface, Mix};
use crate::cluster::Setup;
use crate::figures::Row;
use crate::load::Load;
use crate::options::Part;
use crate::pair::Pair;
use crate::report::Report;
use crate::system::Layout;

/// A part, with the calls that it makes and their name in the report.
type Workload = (Part, Interface, Mix, &'static str);

/// The workloads of callers that wait for each reply, grouped by the clusters on which they run.
const WORKLOADS: [(Layout, &[Workload]); 3] = [
    (
        // A compaction by the clock could fall into one of our turns.
        Layout { manual_compaction: true, ..Layout::USUAL },
        &[
            (Part::Write, Interface::Usual, Mix::Writes, "write"),
            (Part::Read, Interface::Usual, Mix::Reads, "read"),
            (Part::JsonWrite, Interface::Json, Mix::Writes, "json, write"),
            (Part::JsonRead, Interface::Json, Mix::Reads, "json, read"),
            (Part::Shared, Interface::Shared, Mix::Writes, "shared, write"),
            (Part::Shared, Interface::Shared, Mix::Reads, "shared, read"),
            (Part::Bulk, Interface::Shared, Mix::Bulk, "bulk"),
        ],
    ),
    (
        Layout { many_keys: true, ..Layout::USUAL },
        &[(Part::Keyed, Interface::Json, Mix::Keyed, "json, keyed")],
    ),
    (
        Layout { slow_syncs: true, ..Layout::USUAL },
        &[(Part::SlowSync, Interface::Usual, Mix::Writes, "slow sync")],
    ),
];

/// Measures all parts under load that the plan has.
pub(crate) async fn measure(setup: &Setup, report: &mut Report) -> anyhow::Result<()> {
    let plan = &setup.plan;
    for (layout, workloads) in WORKLOADS {
        let wanted = Vec::from_iter(workloads.iter().filter(|(part, ..)| plan.has(*part)));
        if wanted.is_empty() {
            continue;
        }
        let mut pair = Pair::filled(setup, layout).await?;
        // A process can have only one tracer.
        if !layout.slow_syncs {
            pair.trace(report).await?;
        }
        for &(part, interface, mix, name) in wanted {
            let snapshots = if part == Part::JsonWrite { plan.snapshots } else { 0 };
            for clients in plan.clients(part) {
                let load = Load { interface, snapshots, ..Load::new(plan, mix, clients) };
                pair.measure(name, load, plan.rounds, report).await?;
            }
        }
    }
    for part in &plan.parts {
        match part {
            Part::Idle => idle(setup, report).await?,
            Part::FixedRate => fixed_rate(setup, report).await?,
            Part::Distance => apart(setup, report).await?,
            Part::Steady => steady(setup, report).await?,
            _ => {}
        }
    }
    Ok(())
}

async fn idle(setup: &Setup, report: &mut Report) -> anyhow::Result<()> {
    let pair = Pair::empty(setup, Layout::USUAL).await?;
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
    let mut pair = Pair::filled(setup, Layout::USUAL).await?;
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
        let mut pair = Pair::empty(setup, Layout { round_trip, ..Layout::USUAL }).await?;
        for clients in plan.clients(Part::Distance) {
            let mut load = Load::new(plan, Mix::Writes, clients);
            // Replies come in waves, one for each round trip.
            load.window = load.window.max(round_trip * 50);
            pair.measure(name, load, plan.rounds, report).await?;
        }
    }
    Ok(())
}

async fn steady(setup: &Setup, report: &mut Report) -> anyhow::Result<()> {
    let plan = &setup.plan;
    let mut pair = Pair::filled(setup, Layout::USUAL).await?;
    for clients in plan.clients(Part::Steady) {
        let load = Load { window: plan.steady, ..Load::new(plan, Mix::Writes, clients) };
        pair.measure("steady", load, plan.steady_rounds, report).await?;
    }
    Ok(())
}
