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
basic quick
release long
release short
full rare
gate "$@"
"#;

struct Repository(TempDir);

impl Repository {
    fn new() -> Repository {
        let repository = Repository(tempfile::tempdir().unwrap());
        repository.write(".ci/run", RUN);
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
        shell.env("RUNNER", crate::root().join(".ci/runner.sh"));
        shell.args(["-c", &line.replace("gate", "bash .ci/run")]);
        let Output { status, stdout, stderr } = shell.output().unwrap();
        let output = String::from_utf8([stdout, stderr].concat()).unwrap();
        let trace = fs::read_to_string(self.0.path().join("trace")).unwrap().replace('\n', " ");
        assert_eq!((status.code(), trace.trim()), (Some(code), stages), "{output}");
        output
    }
}

#[test]
fn each_list_includes_the_one_before_whatever_has_passed() {
    let repository = Repository::new();
    repository.expect("gate --full", 0, "quick long short rare");
    repository.expect("gate --release", 0, "quick long short");
    repository.expect("gate", 0, "quick");
}

#[test]
fn stages_run_alone_or_from_one_on() {
    let repository = Repository::new();
    assert!(repository.expect("gate short", 0, "short").contains("passed in "));
    repository.expect("gate --release rare long", 0, "rare long");
    repository.expect("gate --full --from short", 0, "short rare");
    for wrong in ["gate quick shrot", "gate --full --from shrot", "gate --release --from rare"] {
        repository.expect(wrong, 2, "");
    }
}

#[test]
fn the_first_failed_command_ends_the_gate_which_says_how_to_resume() {
    let repository = Repository::new();
    let output = repository.expect("touch broken && gate --release", 1, "quick");
    assert!(output.contains(".ci/run --release --from long"), "{output}");
    assert!(output.ends_with("them: short\n"), "{output}");
    repository.expect("rm broken && gate --release --from long", 0, "long short");
}

#[test]
fn a_stage_whose_filter_matches_no_test_fails() {
    let repository = Repository::new();
    for (count, code) in [(0, 1), (10, 0)] {
        let stage = format!("echo 'test result: ok. {count} passed; 0 failed'; echo rare");
        repository.write(".ci/run", &RUN.replace("echo rare", &stage));
        repository.expect("gate rare", code, "rare");
    }
}

#[test]
fn a_stage_that_cannot_run_says_why_and_fails_only_in_ci() {
    let repository = Repository::new();
    let output = repository.expect("touch bare && gate --full", 0, "quick long rare");
    assert!(output.contains("CANNOT RUN: it needs a tool"), "{output}");
    assert!(output.ends_with("this machine cannot run them: short\n"), "{output}");
    repository.expect("CI=true gate --full", 1, "quick long");
}

#[test]
fn every_stage_is_in_one_list() {
    let read = |path| fs::read_to_string(crate::root().join(path)).unwrap();
    let lists = read(".ci/run");
    let rows = lists.lines().filter_map(|line| line.split_once(' '));
    let rows = rows.filter(|(list, _)| ["basic", "release", "full"].contains(list));
    let mut listed = Vec::from_iter(rows.map(|(_, name)| name.trim().replace('-', "_")));
    listed.sort();

    let stages = read(".ci/stages.sh");
    let names = stages.lines().filter_map(|it| it.strip_prefix("stage_")?.strip_suffix("() {"));
    let mut defined = Vec::from_iter(names);
    defined.sort_unstable();
    assert_eq!(listed, defined);
}
