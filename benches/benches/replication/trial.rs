//! The measurements of one case, and its lines of the summary.

use std::error::Error;
use std::path::Path;
use std::time::Duration;

use raft_core_benches::{Disk, Link, SAMPLES, Samples, Timings, median};
use rustix::time::{ClockId, clock_gettime};
use tokio::runtime::Runtime;

use crate::case::{Case, DIRECTORY, Kind};
use crate::members::Members;

/// Width of the first column.
const NAME_WIDTH: usize = 68;

/// A cell that does not apply to its case.
const NONE: &str = "-";

pub(crate) struct Trial<'c> {
    case: &'c Case,
    members: Members,
    /// A usual cluster that takes turns with it, if the case is about their difference.
    usual: Option<Members>,
    /// One for each member that has a log on disk.
    disks: Vec<Disk>,
    first_term: u64,
    commands: Samples,
    disk_alone: Samples,
    turns: Vec<Turn>,
}

/// What one sample has cost.
struct Turn {
    commands: u64,
    cpu: Duration,
    syncs: u64,
    usual_rate: Option<f64>,
    against_usual: Option<f64>,
}

impl<'c> Trial<'c> {
    pub(crate) fn start(runtime: &Runtime, case: &'c Case) -> Result<Trial<'c>, Box<dyn Error>> {
        let logs = if case.kind == Kind::LogInMemory { 0 } else { case.plan.members as usize };
        let disks = Disk::copies(Path::new(DIRECTORY), logs)?;

        let members = runtime.block_on(Members::start(case.clone()))?;
        let mut usual = None;
        if matches!(case.kind, Kind::Inline | Kind::LogInMemory) {
            let other = Case { kind: Kind::Usual, ..case.clone() };
            usual = Some(runtime.block_on(Members::start(other))?);
        }

        // A cluster's first commands are slow, and criterion would plan its samples by them.
        for cluster in usual.iter().chain([&members]) {
            runtime.block_on(cluster.load(1));
        }
        Ok(Trial {
            case,
            first_term: members.term(),
            members,
            usual,
            disks,
            commands: Samples::default(),
            disk_alone: Samples::default(),
            turns: Vec::new(),
        })
    }

    /// Takes a sample, and returns its duration.
    pub(crate) fn take_turn(&mut self, runtime: &Runtime, rounds: u64) -> Duration {
        let syncs_before = self.members.syncs();
        let cpu_before = cpu_time();
        let timings = runtime.block_on(self.members.load(rounds));
        let cpu = cpu_time().saturating_sub(cpu_before);
        let syncs = self.members.syncs() - syncs_before;

        // The comparisons follow at once, so that other load on the machine affects them alike.
        let usual = self.usual.as_ref().map(|usual| runtime.block_on(usual.load(rounds)));
        let usual_rate = usual.map(|usual| usual.per_second());
        let against_usual = usual_rate.map(|usual_rate| timings.per_second() / usual_rate);
        let at_once = vec![7; self.case.bytes * self.case.users as usize];
        let alone = Disk::append_copies(&mut self.disks, &at_once, rounds);
        self.disk_alone.add(alone.expect("the disk has room"));

        let commands = self.case.users * rounds;
        self.turns.push(Turn { commands, cpu, syncs, usual_rate, against_usual });
        self.commands.add(timings)
    }

    /// Stops the members, and returns the lines of the case.
    pub(crate) fn finish(self, runtime: &Runtime) -> Vec<String> {
        let case = self.case;
        let elections = self.members.term() - self.first_term;
        for members in self.usual.into_iter().chain([self.members]) {
            runtime.block_on(members.cluster.shutdown());
        }

        // The earlier turns were criterion's warm-up.
        let turns = &self.turns[self.turns.len().saturating_sub(SAMPLES)..];
        let commands = turns.iter().map(|turn| turn.commands).sum::<u64>() as f64;
        let syncs = turns.iter().map(|turn| turn.syncs).sum::<u64>() as f64;
        let cpu: Duration = turns.iter().map(|turn| turn.cpu).sum();
        let timings = self.commands.all();

        let mut cells = vec![
            format!("{:.1}", cpu.as_secs_f64() * 1e6 / commands),
            format!("{:.2}", cpu.div_duration_f64(timings.elapsed())),
        ];
        if self.disks.is_empty() {
            cells.extend([NONE, NONE].map(String::from));
        } else {
            cells.push(format!("{:.1}", commands / syncs));
            cells.push(format!("{:.0}", self.disk_alone.all().per_second() * case.users as f64));
        }
        let name = format!("{}: {}", case.group, case.label());
        let mut lines = vec![speed(&name, &timings) + &columns(&cells)];

        let ratios = Vec::from_iter(turns.iter().filter_map(|turn| turn.against_usual));
        let usual_rates = Vec::from_iter(turns.iter().filter_map(|turn| turn.usual_rate));
        if let Some((ratio, usual)) = median(&ratios).zip(median(&usual_rates)) {
            lines.push(format!(
                "  That is {ratio:.2} times the rate of a usual cluster, which had {usual:.0} in \
                 turns with it."
            ));
        }
        if case.kind == Kind::Keyed {
            lines.push("  That needs raised key limits.".into());
        }
        if !case.round_trip.is_zero() {
            let copy = |_| Link::copy(case.round_trip, case.bytes as u64).expect("loopback works");
            let bare = Timings::new(Duration::ZERO, (0..SAMPLES).map(copy)).p50();
            lines.push(format!("  A bare round trip over such a link takes {bare:.1?}."));
        }
        if elections > 0 {
            lines.push(format!("  Elections during \"{name}\": {elections}."));
        }
        lines
    }
}

pub(crate) fn heading() -> String {
    let upper = ["commands", "p50", "p99", "CPU for", "busy", "commands", "disk"];
    let lower = ["a second", "ms", "ms", "each, µs", "cores", "per sync", "alone"];
    [upper, lower].map(|cells| " ".repeat(NAME_WIDTH) + &columns(&cells)).join("\n")
}

/// Returns the first columns of a line.
pub(crate) fn speed(name: &str, timings: &Timings) -> String {
    let millis = |time: Duration| format!("{:.3}", time.as_secs_f64() * 1e3);
    let rate = format!("{:.0}", timings.per_second());
    let cells = columns(&[rate, millis(timings.p50()), millis(timings.p99())]);
    format!("{name:NAME_WIDTH$}{cells}")
}

fn columns(cells: &[impl AsRef<str>]) -> String {
    Vec::from_iter(cells.iter().map(|cell| format!("  {:>8}", cell.as_ref()))).concat()
}

/// Returns the processor time of this process, which has all members and users.
fn cpu_time() -> Duration {
    clock_gettime(ClockId::ProcessCPUTime).try_into().unwrap_or_default()
}
