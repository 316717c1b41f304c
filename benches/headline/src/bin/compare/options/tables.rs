//! Options of the part `tables`.

use clap::{Args, ValueEnum, value_parser};

use crate::system::Program;

#[derive(Clone, Debug, Args)]
#[command(next_help_heading = "The part `tables`")]
pub(crate) struct TableOptions {
    /// Measure only these, besides the fill and a snapshot [default: all].
    #[arg(long, value_enum, value_delimiter = ',', value_name = "STEPS")]
    table_steps: Vec<Subject>,
    /// Number of keys [default: 2,000,000, or 20,000 with --quick].
    #[arg(long, value_parser = value_parser!(u64).range(1000..=1_000_000_000))]
    table_keys: Option<u64>,
    /// Number of writes in a turn, which ends with a snapshot or a compaction. etcd's turn ends
    /// after five minutes at the latest [default: 90 % of the keys].
    #[arg(long, value_parser = value_parser!(u64).range(1..))]
    table_writes: Option<u64>,
    /// Number of such turns of each system.
    #[arg(long, default_value = "1", value_parser = value_parser!(u32).range(1..=100))]
    table_rounds: u32,
    /// Measure only our tables.
    #[arg(long)]
    without_etcd: bool,
}

/// What can be measured on a large state, in the order of a run.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum Subject {
    /// Writes to keys that are all equally likely.
    Uniform,
    /// Writes of which a few keys get most.
    Zipfian,
    /// A restart after all members were killed.
    Kill,
    /// A restart after a clean stop.
    Restart,
    /// An empty member in place of a follower.
    NewMember,
    /// Point reads, scans, a queue, and one writer beside a scan.
    Reads,
}

/// Extent of the part.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct TablePlan {
    pub(crate) subjects: Vec<Subject>,
    pub(crate) keys: u64,
    pub(crate) writes: u64,
    pub(crate) rounds: u32,
    pub(crate) programs: Vec<Program>,
}

impl TableOptions {
    pub(crate) fn plan(&self, quick: bool) -> TablePlan {
        let is_wanted = |it: &Subject| self.table_steps.is_empty() || self.table_steps.contains(it);
        let keys = self.table_keys.unwrap_or(if quick { 20_000 } else { 2_000_000 });
        let etcd = (!self.without_etcd).then_some(Program::Etcd);
        TablePlan {
            subjects: Subject::value_variants().iter().copied().filter(is_wanted).collect(),
            keys,
            // At about half of the keys, each member takes a snapshot under the load. The one at
            // the end of the turn comes just before the next would be due.
            writes: self.table_writes.unwrap_or(keys * 90 / 100),
            rounds: self.table_rounds,
            programs: etcd.into_iter().chain([Program::HostOnTables]).collect(),
        }
    }
}
