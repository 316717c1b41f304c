//! The gate's choice of stages, tried on a small repository with stages that only leave a trace.

use std::fs;
use std::process::{Command, Output};

use tempfile::TempDir;

const RUN: &str = r#"
set -euo pipefail
source "$RUNNER"
stage_quick() { echo quick >>trace; }
stage_long() { [[ ! -e broken ]]; echo long >>trace; }
stage_short() { [[ ! -e bare ]] || missing "a tool"; echo short >>trace; }
stage_rare() { echo rare >>trace; }
always quick
changed long 100000 deploy/a
changed short 1 b
full rare
gate "$@"
"#;

struct Repository(TempDir);

impl Repository {
    fn new() -> Repository {
        let repository = Repository(tempfile::tempdir().unwrap());
        let created = repository.command("git").arg("init").output().expect("this test needs git");
        assert!(created.status.success(), "{created:?}");
        for (path, text) in [(".ci/run", RUN), ("deploy/a/code", "1"), ("b/code", "1")] {
            repository.write(path, text);
        }
        repository
    }

    fn write(&self, path: &str, text: &str) {
        let path = self.0.path().join(path);
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(path, text).unwrap();
    }

    fn command(&self, program: &str) -> Command {
        let mut command = Command::new(program);
        command.current_dir(&self.0).env_clear().env("PATH", std::env::var_os("PATH").unwrap());
        command
    }

    /// Checks the exit code of a command line and the stages that it ran. Returns its output.
    #[track_caller]
    fn expect(&self, line: &str, code: i32, stages: &str) -> String {
        self.write("trace", "");
        let mut shell = self.command("sh");
        shell.env("RUNNER", crate::root().join(".ci/runner.sh")).env("GATE_BUDGET", "200000");
        shell.args(["-c", &line.replace("gate", "bash .ci/run")]);
        let Output { status, stdout, stderr } = shell.output().unwrap();
        let output = String::from_utf8([stdout, stderr].concat()).unwrap();
        let trace = fs::read_to_string(self.0.path().join("trace")).unwrap().replace('\n', " ");
        assert_eq!((status.code(), trace.trim()), (Some(code), stages), "{output}");
        output
    }
}

#[test]
#[ignore = "needs git: .ci/run tool-tests"]
fn a_slow_stage_runs_when_its_files_or_its_commands_have_changed() {
    let repository = Repository::new();
    assert!(repository.expect("gate", 0, "quick long short").contains("left out: only with"));
    repository.write("deploy/a/README.md", "text");
    assert!(repository.expect("git add . && gate", 0, "quick").contains("left out: unchanged"));
    repository.write("deploy/a/code", "2");
    repository.expect("gate", 0, "quick long");
    repository.expect("mv b/code 'b/other name' && gate", 0, "quick short");
    repository.write(".ci/run", &RUN.replace("echo long", "echo longer"));
    repository.expect("gate", 0, "quick longer");
}

#[test]
#[ignore = "needs git: .ci/run tool-tests"]
fn a_stage_beyond_the_budget_is_named_and_stays_due() {
    let repository = Repository::new();
    let output = repository.expect("GATE_BUDGET=50000 gate", 0, "quick short");
    assert!(output.contains("beyond the time budget; run .ci/run long"), "{output}");
    repository.expect("GATE_BUDGET=0 gate", 0, "quick");
    repository.expect("gate", 0, "quick long");
}

#[test]
#[ignore = "needs git: .ci/run tool-tests"]
fn a_vital_stage_ignores_the_budget_and_the_last_lines_name_the_others() {
    let repository = Repository::new();
    repository.write(".ci/run", &RUN.replace("changed long 100000", "vital long"));
    repository.expect("touch broken && GATE_BUDGET=0 CI=true gate", 1, "quick");
    let output = repository.expect("rm broken .ci/passed; GATE_BUDGET=0 gate", 0, "quick long");
    assert!(output.ends_with("NOT CHECKED, although due: short; run .ci/run --due\n"), "{output}");
    let output = repository.expect("GATE_BUDGET=0 gate --due", 0, "quick short");
    assert!(!output.contains("NOT CHECKED"), "{output}");
}

#[test]
fn the_simulation_is_vital_and_the_workflow_has_no_budget() {
    let read = |path| fs::read_to_string(crate::root().join(path)).unwrap();
    assert!(read(".ci/run").contains("\nvital   simulation "));
    assert!(read(".github/workflows/ci.yml").contains("'--full' || '--due'"));
}

#[test]
#[ignore = "needs git: .ci/run tool-tests"]
fn stages_run_alone_all_together_or_from_one_on() {
    let repository = Repository::new();
    assert!(repository.expect("gate short", 0, "short").contains("passed in "));
    repository.expect("GATE_BUDGET=0 gate --full", 0, "quick long short rare");
    repository.expect("gate --full --from short", 0, "short rare");
    for wrong in ["gate quick shrot", "gate --full --from shrot", "GATE_BUDGET=5m gate"] {
        repository.expect(wrong, 2, "");
    }
}

#[test]
#[ignore = "needs git: .ci/run tool-tests"]
fn the_first_failed_command_ends_the_gate_and_makes_its_stage_due() {
    let repository = Repository::new();
    repository.expect("gate", 0, "quick long short");
    let output = repository.expect("touch broken && gate --full", 1, "quick");
    assert!(output.contains("--from long") && output.ends_with("them: short rare\n"), "{output}");
    repository.expect("rm broken && GATE_BUDGET=0 gate", 0, "quick long");
}

#[test]
#[ignore = "needs git: .ci/run tool-tests"]
fn a_stage_whose_filter_matches_no_test_fails() {
    let repository = Repository::new();
    for (count, code) in [(0, 1), (10, 0)] {
        let stage = format!("echo 'test result: ok. {count} passed; 0 failed'; echo rare");
        repository.write(".ci/run", &RUN.replace("echo rare", &stage));
        repository.expect("gate rare", code, "rare");
    }
}

#[test]
#[ignore = "needs git: .ci/run tool-tests"]
fn a_stage_that_cannot_run_says_why_and_fails_only_in_ci() {
    let repository = Repository::new();
    let output = repository.expect("touch bare && gate --full", 0, "quick long rare");
    assert!(output.contains("CANNOT RUN: it needs a tool"), "{output}");
    assert!(output.ends_with("this machine cannot run them: short\n"), "{output}");
    repository.expect("CI=true gate", 1, "quick");
}

#[test]
fn every_crate_is_the_subject_of_a_slow_stage_and_every_subject_exists() {
    // Only tests, or outside of the workspace.
    const WITHOUT: [&str; 3] = ["bins/input", "bins/web", "tests"];
    let root = crate::root();
    let list = fs::read_to_string(root.join(".ci/run")).unwrap();
    let list = list.replace(r#"gate "$@""#, r#"echo "${subjects[@]}""#);
    let list = list.replace("source .ci/stages.sh", "");
    let output = Command::new("bash").args(["-c", &list]).arg(root.join(".ci/run")).output();
    let output = String::from_utf8(output.unwrap().stdout).unwrap();
    let subjects: Vec<&str> = output.split_whitespace().chain(WITHOUT).collect();
    for subject in &subjects {
        assert!(root.join(subject).exists(), "{subject} is not there");
    }
    for source in crate::maintained().iter().filter(|it| it.path.ends_with("/Cargo.toml")) {
        let is_covered = subjects.iter().any(|it| source.path.starts_with(&format!("{it}/")));
        assert!(is_covered, "no stage of .ci/run follows {}", source.path);
    }
}
