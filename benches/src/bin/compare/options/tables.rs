//! Options of the part `tables`.

use std::path::PathBuf;

use anyhow::ensure;
use clap::{Args, ValueEnum, value_parser};

use crate::system::Program;

#[derive(Clone, Debug, Args)]
#[command(next_help_heading = "The part `tables`")]
pub(crate) struct TableOptions {
    /// Number of keys [default: 2,000,000, or 20,000 with --quick].
    #[arg(long, value_parser = value_parser!(u64).range(1000..=1_000_000_000))]
    table_keys: Option<u64>,
    /// Number of writes in a turn, which ends with a snapshot or a compaction. With 0, only
    /// snapshot, restart and new member are measured [default: 90 % of the keys].
    #[arg(long)]
    table_writes: Option<u64>,
    /// Number of such turns of each variant, with uniform and again with zipfian keys.
    #[arg(long, default_value = "1", value_parser = value_parser!(u32).range(1..=100))]
    table_rounds: u32,
    /// Clusters that take part.
    #[arg(long, value_enum, value_delimiter = ',', default_value = "etcd,default,tuned")]
    variants: Vec<Variant>,
    /// Another build of this program, whose members also take part, with their default settings.
    #[arg(long, value_name = "PROGRAM")]
    baseline: Option<PathBuf>,
}

#[derive(Clone, Copy, Debug, ValueEnum)]
enum Variant {
    Etcd,
    /// Our tables with the default settings.
    Default,
    /// Our tables with a write buffer of 256 MiB.
    Tuned,
}

/// Extent of the part.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct TablePlan {
    pub(crate) keys: u64,
    pub(crate) writes: u64,
    pub(crate) rounds: u32,
    pub(crate) programs: Vec<Program>,
    pub(crate) baseline: Option<PathBuf>,
}

impl TableOptions {
    pub(crate) fn plan(&self, quick: bool) -> TablePlan {
        let keys = self.table_keys.unwrap_or(if quick { 20_000 } else { 2_000_000 });
        let named = self.variants.iter().map(|variant| match variant {
            Variant::Etcd => Program::Etcd,
            Variant::Default => Program::HostOnTables,
            Variant::Tuned => Program::HostTuned,
        });
        TablePlan {
            keys,
            // At about half of the keys, each member takes a snapshot under the load. The one at
            // the end of the turn comes just before the next would be due.
            writes: self.table_writes.unwrap_or(keys * 90 / 100),
            rounds: self.table_rounds,
            programs: named.chain(self.baseline.as_ref().map(|_| Program::Baseline)).collect(),
            baseline: self.baseline.clone(),
        }
    }
}

impl TablePlan {
    /// Finds a wrong path before the other parts have taken their time.
    pub(crate) fn check(&self) -> anyhow::Result<()> {
        let Some(path) = &self.baseline else { return Ok(()) };
        ensure!(path.is_file(), "--baseline {} is no file", path.display());
        Ok(())
    }
}
