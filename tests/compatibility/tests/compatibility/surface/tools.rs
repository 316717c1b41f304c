//! Output and exit codes of `raft-core`, the demo and the simulator.

use std::fs;
use std::path::Path;

use crate::surface::facts::Facts;
use crate::surface::scenario::Scenario;

/// Works on the directory of a stopped manager, whose backup has left a snapshot. The log that is
/// read is a restored one, whose kinds of records do not depend on elections.
pub(super) fn raft_core(scenario: &mut Scenario) {
    for command in [
        "identity m1",
        "snapshot dump m1",
        "snapshot verify m1",
        "backup m1 whole.backup --whole-log",
        "restore whole.backup --data-dir restored --node-id 1 --member 1=127.0.0.1:1",
        "log dump restored",
        "log verify restored",
        "identity missing",
        "nonsense",
    ] {
        scenario.attempt(&format!("raft-core --json {command}"));
    }
    let mut backup = fs::read(scenario.path("m1.backup")).unwrap();
    *backup.last_mut().unwrap() ^= 1;
    fs::write(scenario.path("damaged.backup"), backup).unwrap();
    scenario.attempt("raft-core --json snapshot verify damaged.backup");
}

pub(super) fn demo(programs: &Path) -> Facts {
    let mut scenario = Scenario::new(programs);
    scenario.step("telegraph-demo --json");
    scenario.attempt("telegraph-demo --managers 4");
    scenario.facts
}

pub(super) fn simulator(programs: &Path) -> Facts {
    let mut scenario = Scenario::new(programs);
    // A replay prints a line of `--json`. Its inner keys are the faults that the seed has chosen.
    scenario.note("raft-core-sim --replay", &scenario.run("raft-core-sim --replay 1"), 1);
    scenario.attempt("raft-core-sim --json missing/runs.json");
    scenario.attempt("raft-core-sim --nonsense");
    scenario.facts
}
