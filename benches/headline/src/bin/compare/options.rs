//! Command line of the program, and the plan of measurements derived from it.

pub(crate) mod tables;

use std::path::PathBuf;
use std::time::Duration;

use clap::{Parser, ValueEnum};

use crate::circumstances::{Circumstances, Machine};
use crate::keys::{KEY_BYTES, VALUE_BYTES};
use crate::options::tables::{TableOptions, TablePlan};

/// Compares three processes of etcd with three of a service on raft-core-host under the same load.
#[derive(Clone, Debug, Parser)]
pub(crate) struct Options {
    /// Finish within a few minutes, with fewer clients, rounds, kills and entries.
    #[arg(long)]
    pub(crate) quick: bool,
    /// Write all figures to this file, as JSON.
    #[arg(long, value_name = "FILE")]
    pub(crate) json: Option<PathBuf>,
    /// Measure only these parts [default: all except `steady`].
    #[arg(long, value_enum, value_delimiter = ',', value_name = "PARTS")]
    pub(crate) only: Vec<Part>,
    /// Number of turns of each system [default: 4; 1 with --quick and for `steady`].
    #[arg(long, value_parser = clap::value_parser!(u32).range(1..=100))]
    pub(crate) rounds: Option<u32>,
    /// Numbers of callers that each wait for a reply. There is one measurement for each number;
    /// `bulk` takes those up to 64, and `distance` the least and the greatest [default: depends
    /// on the part].
    #[arg(long, value_delimiter = ',', value_parser = clap::value_parser!(u32).range(1..=10_000))]
    pub(crate) clients: Vec<u32>,
    /// Duration of each measurement after its warm-up, in seconds [default: 5, or 0.5 with --quick;
    /// for `steady` 600, or 2 with --quick]. `fixed-rate` takes twice as long.
    #[arg(long, value_parser = seconds)]
    pub(crate) seconds: Option<Duration>,
    /// Writes per second in `fixed-rate`. There is one measurement for each number.
    #[arg(long, value_delimiter = ',', default_value = "250,500,1000,2000")]
    #[arg(value_parser = clap::value_parser!(u32).range(1..=100_000))]
    rates: Vec<u32>,
    /// Number of snapshots of each of our members for which `json-write` goes on after --seconds.
    /// etcd's turn then lasts as long as ours [default: 3, or 1 with --quick].
    #[arg(long, value_parser = clap::value_parser!(u32).range(..=100))]
    snapshots: Option<u32>,
    /// Number of connections to etcd's leader, where its callers share one client.
    #[arg(long, default_value = "4", value_parser = clap::value_parser!(u32).range(1..=1000))]
    pub(crate) connections: u32,
    /// Number of times that each system's leader is killed [default: 20, or 1 with --quick].
    #[arg(long)]
    pub(crate) kills: Option<u32>,
    /// Number of turns of each system in which leaders are killed. Each turn has a new cluster, and
    /// the kills are distributed evenly [default: 4, or 1 with --quick].
    #[arg(long, value_parser = clap::value_parser!(u32).range(1..=100))]
    pub(crate) kill_rounds: Option<u32>,
    /// Number of times that all members of each system are restarted, in turn [default: 3, or 1
    /// with --quick].
    #[arg(long, value_parser = clap::value_parser!(u32).range(1..=100))]
    pub(crate) restarts: Option<u32>,
    /// Number of entries written before the restarts [default: 1,000,000, or 20,000 with --quick].
    #[arg(long)]
    pub(crate) entries: Option<u64>,
    /// Program of etcd.
    #[arg(long, default_value = "etcd", value_name = "PROGRAM")]
    pub(crate) etcd: PathBuf,
    /// Directory for the members' data [default: in the target directory].
    #[arg(long, value_name = "DIRECTORY")]
    pub(crate) data: Option<PathBuf>,
    /// Seed of the random keys and values.
    #[arg(long, default_value = "1")]
    pub(crate) seed: u64,
    #[command(flatten)]
    tables: TableOptions,
}

/// Part of the measurements.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum Part {
    /// Single writes by callers with a connection each: gRPC to etcd, and JSON to the host.
    Write,
    /// Linearizable reads in the same way.
    Read,
    /// Single writes as JSON to both, for as long as our members take to write several snapshots.
    JsonWrite,
    /// Linearizable reads as JSON from both.
    JsonRead,
    /// Single writes as JSON to both, ours with idempotency keys.
    Keyed,
    /// Like `write`, while every sync takes 2 ms longer. It needs strace.
    SlowSync,
    /// Single writes and reads by the concurrent callers of one client.
    Shared,
    /// Calls with 128 writes through such a client: transactions against one command.
    Bulk,
    /// Latency and CPU time of evenly spaced writes through such a client.
    FixedRate,
    /// Single writes through such a client, at round trips of 2, 20 and 100 ms between the members.
    Distance,
    /// A large state in typed tables: writes, reads, a queue, restarts and a new member.
    Tables,
    /// Time from the kill of the leader to the next acknowledged write.
    Failover,
    /// Time from the suspension of the leader, which closes no connection, to the next read.
    Freeze,
    /// Elections after short suspensions of the leader.
    Pause,
    /// Time from the start of all members to the first reply.
    Restart,
    /// Memory of idle members.
    Idle,
    /// Single writes for a long time, and whether there was an election. Only measured on request.
    Steady,
}

/// Extent of all measurements.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Plan {
    pub(crate) parts: Vec<Part>,
    pub(crate) rounds: u32,
    pub(crate) quick: bool,
    /// Numbers of callers that were asked for.
    clients: Vec<u32>,
    /// Writes per second in `fixed-rate`.
    pub(crate) rates: Vec<u32>,
    /// Number of snapshots that a turn of `json-write` waits for.
    pub(crate) snapshots: u32,
    pub(crate) tables: TablePlan,
    /// Number of turns of each system under a long load.
    pub(crate) steady_rounds: u32,
    /// Duration of the long load.
    pub(crate) steady: Duration,
    /// Duration of the load before each measurement.
    pub(crate) warming: Duration,
    /// Duration of a measurement.
    pub(crate) window: Duration,
    /// Idle time of the members before their memory is measured.
    pub(crate) idle: Duration,
    /// Number of keys.
    pub(crate) keys: u64,
    pub(crate) kills: u32,
    /// Number of turns of each system over which the kills are distributed.
    pub(crate) kill_rounds: u32,
    pub(crate) entries: u64,
    pub(crate) restarts: u32,
    pub(crate) seed: u64,
}

impl Options {
    /// Returns the plan of measurements.
    pub(crate) fn plan(&self) -> Plan {
        let quick = self.quick;
        let parts = match self.only.is_empty() {
            true => Part::every_time().collect(),
            false => self.only.clone(),
        };
        let millis = |quick_ones, thorough| match quick {
            true => Duration::from_millis(quick_ones),
            false => Duration::from_millis(thorough),
        };
        Plan {
            parts,
            rounds: self.rounds.unwrap_or(if quick { 1 } else { 4 }),
            quick,
            clients: self.clients.clone(),
            rates: self.rates.clone(),
            snapshots: self.snapshots.unwrap_or(if quick { 1 } else { 3 }),
            tables: self.tables.plan(quick),
            steady_rounds: self.rounds.unwrap_or(1),
            steady: self.seconds.unwrap_or(millis(2000, 600_000)),
            warming: millis(150, 500),
            window: self.seconds.unwrap_or(millis(500, 5000)),
            idle: millis(300, 3000),
            keys: if quick { 10_000 } else { 100_000 },
            kills: self.kills.unwrap_or(if quick { 1 } else { 20 }),
            kill_rounds: self.kill_rounds.unwrap_or(if quick { 1 } else { 4 }),
            entries: self.entries.unwrap_or(if quick { 20_000 } else { 1_000_000 }),
            restarts: self.restarts.unwrap_or(if quick { 1 } else { 3 }),
            seed: self.seed,
        }
    }

    /// Returns the conditions of the measurements.
    pub(crate) fn circumstances(&self, etcd: String, plan: &Plan) -> Circumstances {
        Circumstances {
            etcd,
            machine: Machine::here().to_string(),
            quick: self.quick,
            key_bytes: KEY_BYTES,
            value_bytes: VALUE_BYTES,
            keys: plan.keys,
            entries: plan.entries,
            table_keys: plan.tables.keys,
            seed: plan.seed,
        }
    }
}

impl Part {
    /// Returns the default parts.
    fn every_time() -> impl Iterator<Item = Part> {
        Part::value_variants().iter().copied().filter(|part| *part != Part::Steady)
    }
}

impl Plan {
    pub(crate) fn has(&self, part: Part) -> bool {
        self.parts.contains(&part)
    }

    /// Returns the numbers of callers with which a part is measured.
    pub(crate) fn clients(&self, part: Part) -> Vec<u32> {
        let mut all = match part {
            _ if !self.clients.is_empty() => self.clients.clone(),
            Part::Write | Part::Read => vec![1, 64],
            Part::Shared | Part::Distance => vec![1, 64, 1024],
            Part::JsonWrite | Part::JsonRead | Part::Keyed | Part::Tables => vec![256],
            Part::Steady => vec![1024],
            _ => vec![64],
        };
        // More would exceed the commands that a leader admits.
        all.retain(|clients| part != Part::Bulk || *clients <= 64);
        if part == Part::Distance { ends(all) } else { all }
    }

    /// Returns the number of kills of a system in each round. Every round has at least one, and the
    /// numbers differ by at most one.
    pub(crate) fn kills_of_rounds(&self) -> impl Iterator<Item = u32> + use<> {
        let (kills, rounds) = (self.kills, self.kill_rounds.min(self.kills));
        (0..rounds).map(move |round| kills / rounds + u32::from(round < kills % rounds))
    }
}

/// Returns the least and the greatest of the numbers.
fn ends(all: Vec<u32>) -> Vec<u32> {
    let mut ends = Vec::from_iter(all.iter().min().into_iter().chain(all.iter().max()).copied());
    ends.dedup();
    ends
}

fn seconds(text: &str) -> Result<Duration, String> {
    let seconds: f64 = text.parse().map_err(|_| format!("{text:?} is no number"))?;
    match seconds > 0.0 && seconds <= 3600.0 {
        true => Ok(Duration::from_secs_f64(seconds)),
        false => Err("more than 0 and at most 3600".to_owned()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use clap::CommandFactory as _;

    fn plan(arguments: &[&str]) -> Plan {
        let all = ["compare"].iter().chain(arguments);
        Options::try_parse_from(all).unwrap().plan()
    }

    #[test]
    fn the_command_line_is_consistent() {
        Options::command().debug_assert();
    }

    #[test]
    fn all_is_measured_unless_something_is_named() {
        let thorough = plan(&[]);
        assert_eq!(thorough.parts.len(), Part::value_variants().len() - 1);
        assert!(!thorough.has(Part::Steady));
        assert_eq!((thorough.clients(Part::Write), thorough.snapshots), (vec![1, 64], 3));
        assert_eq!(thorough.clients(Part::Distance), [1, 1024]);
        assert!(thorough.kills >= 20 && thorough.entries == 1_000_000);
        let named = plan(&["--only", "write,failover", "--clients", "8", "--seconds", "0.5"]);
        assert!(named.has(Part::Failover) && !named.has(Part::Read));
        assert_eq!(
            (named.clients(Part::Write), named.window),
            (vec![8], Duration::from_millis(500))
        );
        assert_eq!(named.clients(Part::JsonWrite), [8]);
        assert!(plan(&["--quick"]).window < thorough.window);
    }

    #[test]
    fn what_takes_long_is_measured_when_it_is_named() {
        let steady = plan(&["--only", "steady", "--seconds", "60"]);
        assert!(steady.has(Part::Steady) && !steady.has(Part::Write));
        assert_eq!((steady.steady, steady.steady_rounds), (Duration::from_secs(60), 1));
        assert_eq!(plan(&["--only", "steady"]).steady, Duration::from_secs(600));
        assert_eq!(steady.clients(Part::Steady), [1024]);
    }

    #[test]
    fn kills_are_spread_over_the_rounds() {
        let spread = |arguments: &[&str]| plan(arguments).kills_of_rounds().collect::<Vec<u32>>();
        assert_eq!(spread(&[]), [5, 5, 5, 5]);
        assert_eq!(spread(&["--quick"]), [1]);
        assert_eq!(spread(&["--kills", "7", "--kill-rounds", "3"]), [3, 2, 2]);
        assert_eq!(spread(&["--kills", "2"]), [1, 1]);
        assert_eq!(spread(&["--kills", "0"]), [0; 0]);
    }

    #[test]
    fn what_cannot_be_measured_is_refused() {
        for wrong in [
            ["--kill-rounds", "0"],
            ["--restarts", "0"],
            ["--rounds", "0"],
            ["--clients", "0"],
            ["--seconds", "0"],
            ["--only", "x"],
            ["--rates", "0"],
            ["--table-keys", "0"],
            ["--table-steps", "x"],
        ] {
            assert!(
                Options::try_parse_from(["compare"].iter().chain(&wrong)).is_err(),
                "{wrong:?}"
            );
        }
    }
}
