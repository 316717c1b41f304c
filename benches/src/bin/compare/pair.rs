//! A cluster of etcd and one of ours. Both stay up, and take turns under each load.

use crate::client::Mix;
use crate::cluster::{Cluster, Setup, settle};
use crate::load::{self, Load};
use crate::report::Report;
use crate::system::{Layout, Program, System, in_turn};
use crate::trace::{Trace, Tracer};

/// Number of callers while syncs are counted, so that group commit can take effect.
const TRACED_CLIENTS: u32 = 64;

pub(crate) struct Pair<'a> {
    setup: &'a Setup,
    /// etcd, and then ours.
    pub(crate) clusters: [Cluster; 2],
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
        Ok(Pair { setup, clusters })
    }

    /// Writes every key to both.
    pub(crate) async fn filled(mut self) -> anyhow::Result<Pair<'a>> {
        let keys = &self.setup.keys;
        for cluster in &mut self.clusters {
            load::fill(&cluster.client().await?, keys, keys.count(), Mix::Bulk).await?;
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
                settle(&Vec::from_iter(self.clusters.iter().flat_map(Cluster::processes))).await?;
                let turn = self.clusters[side].turn(&self.setup.keys, workload, load, round);
                report.rows.push(turn.await?);
            }
            if round == 1 {
                self.clusters[0].ways().compact().await?;
            }
        }
        Ok(())
    }

    /// Counts the syncs of both in turns of their own, because tracing slows them down.
    pub(crate) async fn trace(&mut self, report: &mut Report) -> anyhow::Result<()> {
        let load = Load::new(&self.setup.plan, Mix::Writes, TRACED_CLIENTS);
        for side in [0, 1] {
            let tracer = Tracer::attach(&self.clusters[side].processes(), &self.setup.directory);
            let short = Load { window: load.warming * 2, ..load };
            let writes = self.clusters[side].run(&self.setup.keys, short).await?.all_writes;
            let counted = async { tracer?.count().await }.await;
            let (syncs, why) = (counted.clone().ok(), counted.err());
            let ways = self.clusters[side].ways();
            let (system, tls) = (System::from(ways.program).name(), ways.layout.tls);
            report.traces.push(Trace { system, tls, round: 1, syncs, writes, why });
        }
        Ok(())
    }
}
