//! A cluster of etcd and one of ours. Both stay up, and take turns under each load.

use std::time::Duration;

use raft_core_benches::Usage;
use raft_core_headline::in_turn;

use crate::bare::Bare;
use crate::client::{Interface, Mix};
use crate::cluster::{Cluster, Setup, settle};
use crate::figures::Row;
use crate::load::{self, Load};
use crate::report::Report;
use crate::system::{Layout, Program, System};
use crate::trace::{Trace, Tracer};

/// Number of callers while syncs are counted, so that group commit can take effect.
const TRACED_CLIENTS: u32 = 64;

const ETCD: usize = 0;
const OURS: usize = 1;

pub(crate) struct Pair<'a> {
    setup: &'a Setup,
    /// etcd, and then ours.
    pub(crate) clusters: [Cluster; 2],
}

impl<'a> Pair<'a> {
    /// Starts two empty clusters.
    pub(crate) async fn empty(setup: &'a Setup, layout: Layout) -> anyhow::Result<Pair<'a>> {
        let etcd = Box::pin(Cluster::start(setup, Program::Etcd, layout)).await?;
        let ours = Box::pin(Cluster::start(setup, Program::HostInMemory, layout)).await?;
        Ok(Pair { setup, clusters: [etcd, ours] })
    }

    /// Starts two clusters, and writes every key to both.
    pub(crate) async fn filled(setup: &'a Setup, layout: Layout) -> anyhow::Result<Pair<'a>> {
        let mut pair = Pair::empty(setup, layout).await?;
        let keys = &setup.keys;
        for cluster in &mut pair.clusters {
            load::fill(&cluster.client().await?, keys, keys.count(), Mix::Bulk).await?;
        }
        Ok(pair)
    }

    /// Measures one load on both, for a number of rounds. If our turn waits for snapshots, etcd's
    /// lasts as long as our last one.
    pub(crate) async fn measure(
        &mut self,
        workload: &'static str,
        load: Load,
        rounds: u32,
        report: &mut Report,
    ) -> anyhow::Result<()> {
        let is_long = load.snapshots > 0;
        let mut loads = [Load { snapshots: 0, ..load }, load];
        let bare = match load.interface {
            Interface::Json => Some(Bare::start(self.setup).await?),
            Interface::Usual | Interface::Shared => None,
        };

        for round in 1..=rounds {
            if let Some(bare) = &bare {
                self.settle().await?;
                let measured = Box::pin(bare.run(self.setup, load)).await?;
                let row = Row::new(System::Bare, workload, load.clients, round);
                report.rows.push(row.with(measured));
            }
            for side in in_turn([OURS, ETCD], round) {
                self.settle().await?;
                let turn = self.clusters[side].turn(&self.setup.keys, workload, loads[side], round);
                let mut row = Box::pin(turn).await?;
                if is_long {
                    self.settle().await?;
                    let usage = Usage::of(&self.clusters[side].processes())?;
                    row.settled_bytes = Some(usage.resident_bytes as f64);
                }
                if let Some(seconds) = row.seconds.filter(|_| is_long && side == OURS) {
                    loads[ETCD].window = Duration::from_secs_f64(seconds);
                }
                report.rows.push(row);
            }
            if round == 1 || is_long {
                self.clusters[ETCD].ways().compact().await?;
            }
        }
        Ok(())
    }

    async fn settle(&self) -> anyhow::Result<()> {
        settle(&Vec::from_iter(self.clusters.iter().flat_map(Cluster::processes))).await
    }

    /// Counts the syncs of both in turns of their own, because tracing slows them down.
    pub(crate) async fn trace(&mut self, report: &mut Report) -> anyhow::Result<()> {
        let load = Load::new(&self.setup.plan, Mix::Writes, TRACED_CLIENTS);
        let short = Load { window: load.warming * 2, ..load };
        for cluster in &mut self.clusters {
            let tracer = Tracer::attach(&cluster.processes(), &self.setup.directory);
            let writes = Box::pin(cluster.run(&self.setup.keys, short)).await?.all_writes;
            let counted = async { tracer?.count().await }.await;

            let (syncs, why) = (counted.clone().ok(), counted.err());
            let system = System::from(cluster.ways().program).name();
            report.traces.push(Trace { system, syncs, writes, why });
        }
        Ok(())
    }
}
