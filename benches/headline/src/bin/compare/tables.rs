//! The part `tables`: a large state on disk. The clusters of both systems stay up, and take turns
//! at each step.

mod cycle;

use std::time::Duration;

use anyhow::{bail, ensure};
use raft_core_benches::{Usage, forget_peak};
use raft_core_headline::in_turn;
use tokio::time::Instant;

use crate::client::{Client, Mix};
use crate::cluster::{Cluster, Setup, settle};
use crate::figures::Row;
use crate::keys::{Keys, VALUE_BYTES, key};
use crate::load::{self, Load};
use crate::options::tables::Subject;
use crate::options::{Part, Plan};
use crate::report::{Report, progress};
use crate::system::{Layout, Program, System};

/// etcd must not compact while the bytes of another cluster are counted.
const LAYOUT: Layout = Layout { manual_compaction: true, ..Layout::USUAL };

/// Time for each key after which a member's recovery has failed.
const PATIENCE_US: u64 = 30;

#[derive(Clone, Copy, Debug)]
enum Step {
    Fill,
    Snapshot,
    Restart,
    /// A restart after a kill of all members.
    Kill,
    Writes {
        workload: &'static str,
        mix: Mix,
        callers: u32,
    },
    NewMember,
    /// Overwrites a share of the rows, so that the next step does not follow a snapshot.
    Overwrite {
        percent: u64,
    },
    Reads {
        callers: u32,
    },
    Scan,
    Queue {
        callers: u32,
    },
    SlowQuery,
}

/// Steps that belong to the same round.
struct Stage {
    round: u32,
    steps: Vec<Step>,
}

/// One cluster at one step.
struct Turn<'a> {
    setup: &'a Setup,
    keys: &'a Keys,
    cluster: &'a mut Cluster,
    round: u32,
}

/// Measures both systems. If one fails, the other finishes before the error is returned.
pub(crate) async fn measure(setup: &Setup, report: &mut Report) -> anyhow::Result<()> {
    let plan = &setup.plan;
    let keys = Keys::new(plan.tables.keys, plan.seed);
    let mut clusters = Vec::new();
    for &program in &plan.tables.programs {
        let mut cluster = Cluster::start(setup, program, LAYOUT).await?;
        cluster.patience = Duration::from_micros(PATIENCE_US * keys.count());
        clusters.push(cluster);
    }
    let mut outcome = Ok(());
    for Stage { round, steps } in stages(plan) {
        for step in steps {
            for mut cluster in std::mem::take(&mut clusters) {
                let what = format!("{:14} {step:?}", cluster.ways().program);
                let began = Instant::now();
                let turn = Turn { setup, keys: &keys, cluster: &mut cluster, round };
                match Box::pin(turn.take(step)).await {
                    Ok(rows) => {
                        if !rows.is_empty() {
                            progress(&format!("{what} took {:.1?}", began.elapsed()));
                        }
                        report.rows.extend(rows);
                        clusters.push(cluster);
                    }
                    Err(error) => {
                        progress(&format!("{what} FAILED: {error:#}"));
                        outcome = outcome.and(Err(error.context(what)));
                    }
                }
            }
        }
        clusters.reverse();
    }
    outcome
}

fn stages(plan: &Plan) -> Vec<Stage> {
    let rounds = |count: u32, steps: &[Step]| {
        Vec::from_iter((1..=count).map(|round| Stage { round, steps: steps.to_vec() }))
    };
    let all_callers = plan.clients(Part::Tables);
    let writes = |workload: &'static str, mix: Mix| {
        let steps = all_callers.iter().map(|&callers| Step::Writes { workload, mix, callers });
        rounds(plan.tables.rounds, &Vec::from_iter(steps))
    };

    let mut stages = rounds(1, &[Step::Fill, Step::Snapshot]);
    for subject in &plan.tables.subjects {
        stages.extend(match subject {
            Subject::Uniform => writes("tables, uniform", Mix::Writes),
            Subject::Zipfian => writes("tables, zipfian", Mix::Zipfian),
            // By the size of the log, this is halfway to our next snapshot.
            Subject::Kill => rounds(1, &[Step::Overwrite { percent: 25 }, Step::Kill]),
            Subject::Restart => rounds(1, &[Step::Restart]),
            Subject::NewMember => rounds(1, &[Step::NewMember]),
            Subject::Reads => {
                let mut steps = vec![Step::Scan, Step::SlowQuery];
                for &callers in &all_callers {
                    steps.extend([Step::Reads { callers }, Step::Queue { callers }]);
                }
                let mut all = rounds(1, &[Step::Overwrite { percent: 1 }]);
                all.extend(rounds(plan.rounds, &steps));
                all
            }
        });
    }
    stages
}

impl Turn<'_> {
    /// Takes a step if it applies to this cluster, and leaves the cluster quiet.
    async fn take(mut self, step: Step) -> anyhow::Result<Vec<Row>> {
        let plan = &self.setup.plan;
        let program = self.cluster.ways().program;
        let is_ours = program != Program::Etcd;
        let rows = match step {
            Step::Fill => vec![self.fill().await?],
            Step::Snapshot if is_ours => vec![self.snapshot().await?],
            Step::Restart => {
                self.cluster.stop_all().await?;
                vec![self.restart("tables, restart after a stop").await?]
            }
            Step::Kill => {
                // Otherwise one member might restart with less to do than the others.
                self.cluster.ready().await?;
                self.cluster.kill_all();
                vec![self.restart("tables, restart after a kill").await?]
            }
            Step::Writes { workload, mix, callers } => {
                let load = Load::new(plan, mix, callers);
                let row = self.row(workload, callers);
                vec![cycle::measure(self.cluster, self.keys, &load, plan.tables.writes, row).await?]
            }
            Step::NewMember => vec![self.new_member().await?],
            Step::Overwrite { percent } => {
                let calls = (self.keys.count() * percent).div_ceil(100 * Mix::Bulk.operations());
                let load = Load::new(plan, Mix::Bulk, 4);
                let client = self.cluster.client().await?;
                load::run_calls(&client, self.keys, &load, calls, Duration::MAX).await?;
                Vec::new()
            }
            Step::Reads { callers } => vec![self.load("tables, read", Mix::Reads, callers).await?],
            Step::Scan if is_ours => {
                let client = self.cluster.client().await?;
                let began = self.begin()?;
                scan(&client, self.keys).await?;
                vec![self.timed("tables, scan", began)?]
            }
            Step::Queue { callers } if is_ours => {
                vec![self.load("tables, queue", Mix::Queue, callers).await?]
            }
            Step::SlowQuery if program == Program::HostOnTables => self.slow_query().await?,
            _ => return Ok(Vec::new()),
        };
        settle(&self.cluster.processes()).await?;
        Ok(rows)
    }

    async fn fill(&mut self) -> anyhow::Result<Row> {
        let client = self.cluster.client().await?;
        let began = self.begin()?;
        load::fill(&client, self.keys, self.keys.count(), Mix::Bulk).await?;
        self.cluster.ready().await?;
        self.timed("tables, fill", began)
    }

    async fn snapshot(&mut self) -> anyhow::Result<Row> {
        // Without a new entry, an automatic snapshot might already have done the work.
        self.cluster.client().await?.put(0, key(0), self.keys.draw(0, 0).value()).await?;
        self.cluster.ready().await?;
        let began = self.begin()?;
        self.cluster.ways().snapshot().await?;
        self.timed("tables, snapshot", began)
    }

    /// Measures from the start of all members until all are ready and a read is answered.
    async fn restart(&mut self, workload: &'static str) -> anyhow::Result<Row> {
        let began = self.begin()?;
        self.cluster.start_all()?;
        self.cluster.client().await?.get(0, key(self.keys.count() - 1)).await?;
        self.timed(workload, began)
    }

    /// Measures from the start of an empty member until it has applied as much as the others.
    async fn new_member(&mut self) -> anyhow::Result<Row> {
        let index = self.cluster.discard_follower(self.setup).await?;
        let began = self.begin()?;
        self.cluster.start_member(index)?;
        self.cluster.ready().await?;
        self.timed("tables, new member", began)
    }

    /// Measures one writer with and without scans beside it.
    async fn slow_query(&mut self) -> anyhow::Result<Vec<Row>> {
        let reader = self.cluster.client().await?;
        let keys = self.keys;
        let mut rows = Vec::new();
        for system in in_turn([System::HostOnTables, System::BesideScan], self.round) {
            settle(&self.cluster.processes()).await?;
            let mut writing = Box::pin(self.load("slow query", Mix::Writes, 1));
            let row = loop {
                tokio::select! {
                    row = &mut writing => break row?,
                    scanned = scan(&reader, keys), if system == System::BesideScan => scanned?,
                }
            };
            rows.push(Row { system: system.name(), ..row });
        }
        Ok(rows)
    }

    async fn load(
        &mut self,
        workload: &'static str,
        mix: Mix,
        callers: u32,
    ) -> anyhow::Result<Row> {
        let load = Load::new(&self.setup.plan, mix, callers);
        self.cluster.turn(self.keys, workload, load, self.round).await
    }

    /// Prepares the measurement of a single event, and returns its start.
    fn begin(&self) -> anyhow::Result<Instant> {
        self.cluster.warm_page_cache()?;
        forget_peak(&self.cluster.processes())?;
        Ok(Instant::now())
    }

    fn timed(&self, workload: &'static str, began: Instant) -> anyhow::Result<Row> {
        let time_ms = Some(began.elapsed().as_secs_f64() * 1e3);
        let memory_bytes = Some(Usage::of(&self.cluster.processes())?.peak_bytes as f64);
        Ok(Row { time_ms, memory_bytes, ..self.row(workload, 0) })
    }

    fn row(&self, workload: &'static str, callers: u32) -> Row {
        Row::new(self.cluster.ways().program, workload, callers, self.round)
    }
}

async fn scan(client: &Client, keys: &Keys) -> anyhow::Result<()> {
    let Client::Host(reader) = client else { bail!("only a hosted service is scanned") };
    let bytes = reader.scan().await?;
    ensure!(bytes as u64 == keys.count() * VALUE_BYTES as u64, "a scan read {bytes} bytes");
    Ok(())
}
