//! Programs at work in a temporary directory, with their exit codes and JSON as facts.
//!
//! A command line is the subject of its facts. So a scenario can gain steps, but a step that a
//! release has recorded keeps its words.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Command, Output};
use std::time::Duration;

use serde_json::Value;
use telegraph_service::testing::{
    Process, assert_no_crash, built, eventually, retry_command, shown, text,
};
use tempfile::TempDir;

use crate::surface::facts::{Facts, assert_edits};

/// Maximum time for one step, even on a busy machine.
pub(super) const PATIENCE: Duration = Duration::from_secs(180);

/// Exit code of all programs for wrong usage, which no further attempt changes.
const USAGE: i32 = 2;

/// The exit codes for a manager that is not ready or does not answer, and the refusals of a leader
/// that has not heard from the others yet.
const NOT_READY: [&str; 4] =
    ["exit status: 3\n", "exit status: 69\n", "would have no quorum", "has answered recently"];

pub(super) struct Scenario {
    pub(super) facts: Facts,
    pub(super) programs: PathBuf,
    root: TempDir,
}

impl Scenario {
    pub(super) fn new(programs: &Path) -> Self {
        Self { facts: Facts::default(), programs: programs.into(), root: TempDir::new().unwrap() }
    }

    pub(super) fn path(&self, name: &str) -> PathBuf {
        self.root.path().join(name)
    }

    pub(super) fn read(&self, name: &str) -> String {
        String::from_utf8_lossy(&fs::read(self.path(name)).unwrap()).into_owned()
    }

    pub(super) fn write(&self, name: &str, content: &str) {
        fs::create_dir_all(self.path(name).parent().unwrap()).unwrap();
        fs::write(self.path(name), self.expand(content)).unwrap();
    }

    /// Runs a command line to its end, and notes nothing.
    pub(super) fn run(&self, line: &str) -> Output {
        let (program, arguments) = self.split(line);
        let output =
            Command::new(program).args(arguments).env_clear().current_dir(&self.root).output();
        output.inspect(assert_no_crash).unwrap_or_else(|error| panic!("{line}: {error}"))
    }

    /// Starts a command line, with its output in the files `NAME.out` and `NAME.log`.
    pub(super) fn start(&self, name: &str, line: &str) -> Process {
        let (program, arguments) = self.split(line);
        let mut process =
            Process::new(text(&program), arguments, self.path(&format!("{name}.log")));
        process.screen = self.path(&format!("{name}.out"));
        process.start();
        process
    }

    /// Waits until `process` has written a whole line with `part` to a file, and returns that line.
    pub(super) fn await_line(&self, process: &mut Process, file: &str, part: &str) -> String {
        eventually(&format!("{file} has {part}"), || {
            process.assert_running();
            let is_it = |line: &&str| line.contains(part) && line.ends_with('\n');
            self.read(file).split_inclusive('\n').find(is_it).map(|it| it.trim().to_owned())
        })
    }

    /// Runs a command line that must succeed, once the managers are ready. Wrong usage is left to
    /// the comparison of facts.
    pub(super) fn insist(&self, line: &str) -> Output {
        let output = retry_command(&NOT_READY, || self.run(line));
        assert!(matches!(output.status.code(), Some(0 | USAGE)), "{line}: {}", shown(&output));
        output
    }

    /// Notes a step that is meant to succeed.
    pub(super) fn step(&mut self, line: &str) {
        self.note(line, &self.insist(line), usize::MAX);
    }

    /// Notes a single attempt, whichever way it ends.
    pub(super) fn attempt(&mut self, line: &str) {
        self.note(line, &self.run(line), usize::MAX);
    }

    /// Notes an exit code, and `depth` levels of the keys that were printed.
    pub(super) fn note(&mut self, subject: &str, output: &Output, depth: usize) {
        self.facts.add(&format!("exit {subject}"), output.status.code());
        self.note_lines(subject, &String::from_utf8_lossy(&output.stdout), depth);
    }

    pub(super) fn note_lines(&mut self, subject: &str, lines: &str, depth: usize) {
        for value in lines.lines().filter_map(|line| serde_json::from_str::<Value>(line).ok()) {
            self.facts.add_json(&format!("{subject} $"), &value, depth);
            // Without a `kind`, a `code` is that of an invitation.
            if value["kind"].is_string() {
                let settings = value["settings"].as_array().into_iter().flatten();
                self.facts.add(
                    &format!("setting {subject}"),
                    settings.filter_map(|it| it["name"].as_str()),
                );
                self.facts.add(&format!("code {subject}"), value["code"].as_str());
            }
        }
    }

    fn split(&self, line: &str) -> (PathBuf, Vec<String>) {
        let mut words = line.split_whitespace();
        (self.programs.join(words.next().unwrap()), words.map(|it| self.expand(it)).collect())
    }

    /// Replaces `~` with the directory of the scenario.
    fn expand(&self, words: &str) -> String {
        words.replace('~', text(self.root.path()))
    }
}

#[test]
fn another_exit_code_or_error_code_fails() {
    let extract = |line: &str| {
        let mut scenario = Scenario::new(&built(""));
        scenario.note("it", &scenario.run(line), 1);
        scenario.facts
    };
    assert_edits(
        "telegraph --json contacts",
        extract,
        &[
            ["contacts", "requests", ""],
            ["contacts", "nonsense", "lost exit it: 4"],
            ["contacts", "nonsense", "lost code it: error-no-account"],
        ],
    );
}

#[test]
fn a_lost_setting_or_key_of_the_output_fails() {
    let output = Scenario::new(&built("")).run("telegraph --json config print");
    let extract = |lines: &str| {
        let mut scenario = Scenario::new(&built(""));
        scenario.note_lines("it", lines, 2);
        scenario.facts
    };
    assert_edits(
        &String::from_utf8(output.stdout).unwrap(),
        extract,
        &[
            ["{", r#"{"new":1,"#, ""],
            ["receipts", "marks", "lost setting it: receipts"],
            ["source", "origin", "lost key it $[config].settings[]: source"],
            [r#""default""#, "0", "lost type it $[config].settings[]: source:string"],
        ],
    );
}
