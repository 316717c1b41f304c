//! One turn of one system, with and without load.

use telegraph_benches::{ROUND_TRIPS, Usage};
use tokio::time::sleep;

use crate::client::{Client, Mix};
use crate::cluster::{Cluster, Setup};
use crate::figures::Row;
use crate::load::{self, Load};
use crate::options::Part;
use crate::report::{Report, progress};
use crate::system::{Program, System};
use crate::trace::{Trace, Tracer};

/// Number of callers while syncs are counted. There are several, so that group commit can take
/// effect.
const TRACED_CLIENTS: u32 = 64;

/// Measures a new cluster without TLS.
pub(crate) async fn plain(
    setup: &Setup,
    program: Program,
    round: u32,
    report: &mut Report,
) -> anyhow::Result<()> {
    let mut cluster = Cluster::start(setup, program, false).await?;
    let plan = &setup.plan;
    if plan.has(Part::Idle) {
        sleep(plan.idle).await;
        let usage = Usage::of(&cluster.processes())?;
        let memory_bytes = Some(usage.resident_bytes as f64);
        report.rows.push(Row { memory_bytes, ..Row::new(program, "idle", 0, round) });
    }
    let workloads = [
        (Part::Read, Mix::Reads, "read", &plan.read_clients),
        (Part::Query, Mix::Queries, "query", &plan.read_clients),
        (Part::Write, Mix::Writes, "write", &plan.write_clients),
        (Part::Mixed, Mix::Mixed, "mixed", &plan.mixed_clients),
        (Part::Packed, Mix::Packed, "packed", &plan.write_clients),
        (Part::Bulk, Mix::Batch, "batch", &plan.bulk_clients),
        (Part::Bulk, Mix::Bulk, "bulk", &plan.bulk_clients),
    ];
    if !workloads.iter().any(|(part, ..)| plan.has(*part)) {
        return Ok(());
    }
    let mut turn = Turn::begin(&mut cluster, setup, program, false, round).await?;
    turn.trace(report).await?;
    for (_, mix, name, clients) in workloads.into_iter().filter(|(part, ..)| plan.has(*part)) {
        for clients in clients {
            turn.measure(mix, name, *clients, report).await?;
        }
        // Followers may still be applying.
        cluster.ready().await?;
    }
    Ok(())
}

/// Measures the writes of a new cluster with TLS.
pub(crate) async fn over_tls(
    setup: &Setup,
    program: Program,
    round: u32,
    report: &mut Report,
) -> anyhow::Result<()> {
    let mut cluster = Cluster::start(setup, program, true).await?;
    let mut turn = Turn::begin(&mut cluster, setup, program, true, round).await?;
    for clients in &setup.plan.tls_clients {
        turn.measure(Mix::Writes, "write", *clients, report).await?;
    }
    turn.trace(report).await
}

/// Measures the writes of new, empty clusters whose members are far apart.
pub(crate) async fn apart(setup: &Setup, round: u32, report: &mut Report) -> anyhow::Result<()> {
    let names = ["2 ms apart", "20 ms apart", "100 ms apart"];
    for (round_trip, name) in ROUND_TRIPS.into_iter().zip(names) {
        for program in Program::BOTH {
            let mut cluster = Cluster::start_apart(setup, program, false, round_trip).await?;
            let (client, processes) = (cluster.client().await?, cluster.processes());
            let number = u64::from(round) << 16;
            let mut turn = Turn { client, processes, setup, program, tls: false, round, number };
            let lead = cluster.lead().await?;
            for clients in &setup.plan.distant_clients {
                let mut load = turn.load(Mix::Writes, *clients);
                // Replies come in waves, one for each round trip.
                load.window = load.window.max(round_trip * 50);
                report.rows.push(turn.run(name, &load).await?);
            }
            anyhow::ensure!(
                cluster.lead().await? == lead,
                "{program}, {name}: there was an election"
            );
        }
    }
    Ok(())
}

/// Measures the reference for three members in one process: the writes of a new cluster without
/// TLS.
pub(crate) async fn beside_embedded(
    setup: &Setup,
    round: u32,
    report: &mut Report,
) -> anyhow::Result<()> {
    let program = Program::Etcd;
    let mut cluster = Cluster::start(setup, program, false).await?;
    let mut turn = Turn::begin(&mut cluster, setup, program, false, round).await?;
    for clients in &setup.plan.embedded_clients {
        turn.measure(Mix::Writes, "embedded", *clients, report).await?;
    }
    Ok(())
}

/// Measures the writes of a new cluster without TLS for a long time, and checks whether the leader
/// changes.
pub(crate) async fn steady(
    setup: &Setup,
    program: Program,
    round: u32,
    report: &mut Report,
) -> anyhow::Result<()> {
    let mut cluster = Cluster::start(setup, program, false).await?;
    let mut turn = Turn::begin(&mut cluster, setup, program, false, round).await?;
    for clients in &setup.plan.steady_clients {
        let lead_before = Some(cluster.lead().await?);
        let load = Load { window: setup.plan.steady, ..turn.load(Mix::Writes, *clients) };
        let row = turn.run("steady", &load).await?;
        let lead_after = Some(cluster.lead().await?);
        report.rows.push(Row { lead_before, lead_after, ..row });
    }
    Ok(())
}

/// A cluster, and a client of it.
struct Turn<'a> {
    client: Client,
    processes: Vec<u32>,
    setup: &'a Setup,
    program: Program,
    tls: bool,
    round: u32,
    /// Number of measurements so far. Each uses different keys.
    number: u64,
}

impl<'a> Turn<'a> {
    async fn begin(
        cluster: &mut Cluster,
        setup: &'a Setup,
        program: Program,
        tls: bool,
        round: u32,
    ) -> anyhow::Result<Turn<'a>> {
        let client = cluster.client().await?;
        load::fill(&client, &setup.keys, setup.keys.count()).await?;
        // The leader may have changed while the cluster was filled.
        let client = cluster.client().await?;
        let processes = cluster.processes();
        let number = u64::from(round) << 16;
        Ok(Turn { client, processes, setup, program, tls, round, number })
    }

    fn load(&mut self, mix: Mix, clients: u32) -> Load {
        self.number += 1;
        let (warming, window) = (self.setup.plan.warming, self.setup.plan.window);
        Load { mix, clients, warming, window, number: self.number }
    }

    async fn measure(
        &mut self,
        mix: Mix,
        workload: &'static str,
        clients: u32,
        report: &mut Report,
    ) -> anyhow::Result<()> {
        let load = self.load(mix, clients);
        let row = self.run(workload, &load).await?;
        report.rows.push(row);
        Ok(())
    }

    async fn run(&self, workload: &'static str, load: &Load) -> anyhow::Result<Row> {
        let clients = load.clients;
        let measured = load::run(&self.client, &self.setup.keys, load, &self.processes).await?;
        progress(&format!(
            "round {}, {:10} {workload:6} x {clients:<4} {:>9.0}/s{}",
            self.round,
            self.program,
            measured.ops_per_s,
            if self.tls { " over TLS" } else { "" },
        ));
        let row = Row::new(self.program, workload, clients, self.round).with(measured);
        Ok(Row { tls: self.tls, ..row })
    }

    /// Counts syncs in a separate measurement. Tracing slows it down, so its other results are not
    /// reported.
    async fn trace(&mut self, report: &mut Report) -> anyhow::Result<()> {
        let load = self.load(Mix::Writes, TRACED_CLIENTS);
        let tracer = Tracer::attach(&self.processes, &self.setup.directory);
        let measured = load::run(&self.client, &self.setup.keys, &load, &self.processes).await?;
        let counted = match tracer {
            Ok(tracer) => tracer.count().await,
            Err(why) => Err(why),
        };
        let (syncs, why) = match counted {
            Ok(syncs) => (Some(syncs), None),
            Err(why) => (None, Some(why)),
        };
        let system = System::from(self.program).name();
        let (tls, round, writes) = (self.tls, self.round, measured.all_writes);
        report.traces.push(Trace { system, tls, round, syncs, writes, why });
        Ok(())
    }
}
