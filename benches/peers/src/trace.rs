//! Turns under strace: the number of syncs, and whether an acknowledgement waits for one.

use std::fs;
use std::process::Command;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use crate::child::Child;
use crate::load::Measured;
use crate::turn::Turn;

/// System calls that count as a sync.
pub(crate) const SYNC_CALLS: [&str; 4] = ["fsync", "fdatasync", "msync", "sync_file_range"];
/// Delay of every sync in the second turn: far above the latency of a write, and below all
/// election timeouts.
pub(crate) const SYNC_DELAY: Duration = Duration::from_millis(20);

/// Results of the two traced turns of a system.
#[derive(Debug)]
pub(crate) struct Traced {
    /// Number of measured writes in the first turn.
    pub(crate) writes: usize,
    /// Number of calls of each of `SYNC_CALLS` during those writes, by all members together.
    pub(crate) syncs: [usize; SYNC_CALLS.len()],
    /// Figures of the second turn.
    pub(crate) delayed: Measured,
}

/// Returns `true` if strace can be started.
pub(crate) fn is_available() -> bool {
    Command::new("strace").arg("-V").output().is_ok_and(|output| output.status.success())
}

/// Runs a turn twice: to count its syncs, and with every sync delayed. Fails if a turn fails or
/// the system does not permit tracing.
pub(crate) fn run(turn: Turn) -> anyhow::Result<Traced> {
    let (counted, trace) = run_traced(turn, &[])?;
    let calls = trace.lines().filter_map(parse_call);
    let calls = calls.filter(|(time, _)| counted.span.contains(time));
    let syncs = SYNC_CALLS.map(|sync| calls.clone().filter(|(_, name)| *name == sync).count());
    let delay = format!("--inject={}:delay_enter={}", SYNC_CALLS.join(","), SYNC_DELAY.as_micros());
    let (delayed, _) = run_traced(turn, &[delay])?;
    Ok(Traced { writes: counted.writes, syncs, delayed })
}

/// Returns the figures of a turn and its trace. The trace has the time of each call, because the
/// summary of `strace -c` would include the start and the warm-up.
fn run_traced(turn: Turn, arguments: &[String]) -> anyhow::Result<(Measured, String)> {
    let child = Child::prepare(turn)?;
    let file = child.directory().join("trace");
    let mut strace = Command::new("strace");
    strace.args(["-f", "--seccomp-bpf", "-qq", "-ttt", "-o"]).arg(&file);
    strace.arg(format!("--trace={}", SYNC_CALLS.join(","))).args(arguments);
    let measured = child.run_under(strace)?;
    Ok((measured, fs::read_to_string(file)?))
}

/// Returns the time and name of the call that begins in a line of the form `thread time name(`.
/// A line that resumes a call has another form, so each call counts once.
fn parse_call(line: &str) -> Option<(SystemTime, &str)> {
    let mut fields = line.split_whitespace().skip(1);
    let time = Duration::try_from_secs_f64(fields.next()?.parse().ok()?).ok()?;
    let (name, _) = fields.next()?.split_once('(')?;
    Some((UNIX_EPOCH + time, name))
}
