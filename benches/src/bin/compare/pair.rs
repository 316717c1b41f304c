//! A cluster of etcd and one of ours. Both stay up, and take turns under each load.

use std::time::Duration;

use telegraph_benches::Usage;
use tokio::time::{Instant, sleep};

use crate::client::Mix;
use crate::cluster::{Cluster, Setup};
use crate::figures::Row;
use crate::keys::Keys;
use crate::load::{self, Load, Measured};
use crate::report::{Report, progress};
use crate::system::{Layout, Program, System, in_turn};
use crate::trace::{Trace, Tracer};

/// Number of callers while syncs are counted, so that group commit can take effect.
const TRACED_CLIENTS: u32 = 64;

/// The members count as quiet if together they use less than this share of a processor.
const QUIET_SHARE: f64 = 0.15;
const QUIET_FOR: Duration = Duration::from_millis(200);
const QUIET_TIMEOUT: Duration = Duration::from_secs(60);

pub(crate) struct Pair<'a> {
    setup: &'a Setup,
    /// etcd, and then ours.
    pub(crate) clusters: [Cluster; 2],
    pub(crate) keys: Keys,
}

impl<'a> Pair<'a> {
    /// Starts two empty clusters.
    pub(crate) async fn start(
        setup: &'a Setup,
        ours: Program,
        layout: Layout,
    ) -> anyhow::Result<Pair<'a>> {
        let etcd = Cluster::start(setup, Program::Etcd, layout).await?;
        let clusters = [etcd, Cluster::start(setup, ours, layout).await?];
        Ok(Pair { setup, clusters, keys: setup.keys.clone() })
    }

    /// Writes every key to both.
    pub(crate) async fn filled(mut self) -> anyhow::Result<Pair<'a>> {
        for cluster in &mut self.clusters {
            load::fill(&cluster.client().await?, &self.keys, self.keys.count(), Mix::Bulk).await?;
        }
        Ok(self)
    }

    /// Measures one load on both, for a number of rounds.
    pub(crate) async fn measure(
        &mut self,
        workload: &'static str,
        load: Load,
        rounds: u32,
        report: &mut Report,
    ) -> anyhow::Result<()> {
        for round in 1..=rounds {
            for side in in_turn([0, 1], round) {
                self.settle().await?;
                report.rows.push(self.turn(side, workload, load, round).await?);
            }
            if round == 1 {
                self.clusters[0].ways().compact().await?;
            }
        }
        Ok(())
    }

    /// Measures one turn of one side.
    pub(crate) async fn turn(
        &mut self,
        side: usize,
        workload: &'static str,
        load: Load,
        round: u32,
    ) -> anyhow::Result<Row> {
        let lead_before = Some(self.clusters[side].lead().await?);
        let measured = self.run(side, load).await?;
        let lead_after = Some(self.clusters[side].lead().await?);
        let (ways, clients) = (self.clusters[side].ways(), load.clients);
        progress(&format!(
            "round {round}, {:14} {workload} x {clients}: {:.0}/s, p99 {:.0} us",
            ways.program, measured.ops_per_s, measured.p99_us
        ));
        let row = Row::new(ways.program, workload, clients, round).with(measured);
        Ok(Row { tls: ways.layout.tls, lead_before, lead_after, ..row })
    }

    /// Waits until the snapshots and compactions of the last turn have ended, so that they do not
    /// slow down the other system.
    pub(crate) async fn settle(&self) -> anyhow::Result<()> {
        let all = Vec::from_iter(self.clusters.iter().flat_map(Cluster::processes));
        let deadline = Instant::now() + QUIET_TIMEOUT;
        loop {
            rustix::fs::sync();
            let before = Usage::of(&all)?.cpu_s;
            sleep(QUIET_FOR).await;
            if Usage::of(&all)?.cpu_s - before < QUIET_SHARE * QUIET_FOR.as_secs_f64() {
                return Ok(());
            }
            if Instant::now() > deadline {
                progress("the members are still busy after a minute without load; going on");
                return Ok(());
            }
        }
    }

    /// Counts the syncs of both in turns of their own, because tracing slows them down.
    pub(crate) async fn trace(&mut self, report: &mut Report) -> anyhow::Result<()> {
        let load = Load::new(&self.setup.plan, Mix::Writes, TRACED_CLIENTS);
        for side in [0, 1] {
            let tracer = Tracer::attach(&self.clusters[side].processes(), &self.setup.directory);
            let writes =
                self.run(side, Load { window: load.warming * 2, ..load }).await?.all_writes;
            let counted = async { tracer?.count().await }.await;
            let (syncs, why) = (counted.clone().ok(), counted.err());
            let ways = self.clusters[side].ways();
            let (system, tls) = (System::from(ways.program).name(), ways.layout.tls);
            report.traces.push(Trace { system, tls, round: 1, syncs, writes, why });
        }
        Ok(())
    }

    async fn run(&mut self, side: usize, load: Load) -> anyhow::Result<Measured> {
        let cluster = &mut self.clusters[side];
        cluster.warm_page_cache()?;
        let leader = cluster.ready().await?;
        let clients = cluster.ways().clients(leader, load.mix, load.clients).await?;
        load::run(&clients, &self.keys, &load, &cluster.processes()).await
    }
}
