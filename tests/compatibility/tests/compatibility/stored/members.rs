//! A cluster of one of raft-core's example programs.

use std::fs;
use std::io::Write as _;
use std::ops::RangeInclusive;
use std::path::{Path, PathBuf};

use serde_json::{Value, json};
use telegraph_service::testing::{
    BUSY_ROUND_TRIP, Process, eventually, free_address, is_election, retry_command, shown, text,
};

use crate::site::programs::{Programs, printed};
use crate::site::request;

/// A number of entries before a snapshot that no test reaches.
pub(crate) const NEVER: &str = "1000000";

#[derive(Clone, Copy, PartialEq)]
pub(crate) enum Kind {
    /// Three members of a typed machine, which holds a set of numbers.
    Typed,
    /// Three members of `kv_service`.
    Kv,
    /// One member of `kv_service` that has written enough to use a file of its log again.
    Recycled,
    /// One member of `kv_service` with packs and a table of idempotency keys.
    Packed,
    /// Three members of `job_queue`, which keeps typed tables in redb.
    Tables,
}

impl Kind {
    pub(super) fn name(self) -> &'static str {
        match self {
            Self::Typed => "typed",
            Self::Kv => "kv",
            Self::Recycled => "recycled",
            Self::Packed => "packed",
            Self::Tables => "tables",
        }
    }

    pub(super) fn ids(self) -> RangeInclusive<usize> {
        1..=if matches!(self, Self::Recycled | Self::Packed) { 1 } else { 3 }
    }
}

pub(crate) struct Members {
    pub(super) root: PathBuf,
    pub(crate) processes: Vec<Process>,
    kind: Kind,
    /// Programs of each member.
    pub(crate) programs: [Programs; 3],
    pub(crate) raft: Vec<String>,
    http: Vec<String>,
    /// Hours by which libfaketime sets the clocks ahead at the next start.
    pub(crate) hours_ahead: i32,
}

impl Members {
    pub(crate) fn prepare(root: &Path, kind: Kind, programs: Programs) -> Self {
        let free = || kind.ids().map(|_| free_address().to_string()).collect();
        Self {
            root: root.into(),
            processes: Vec::new(),
            kind,
            programs: [programs; 3],
            raft: free(),
            http: free(),
            hours_ahead: 0,
        }
    }

    /// Starts all members. Only `kv_service` takes snapshots by itself.
    pub(crate) fn start(&mut self, snapshot_after: &str) {
        self.processes.clear();
        for id in self.kind.ids() {
            self.processes.push(self.start_one(id, snapshot_after));
        }
    }

    pub(crate) fn start_one(&self, id: usize, snapshot_after: &str) -> Process {
        let (program, mut arguments) = if self.kind == Kind::Typed {
            let own = [id.to_string(), text(&self.data(id)).into()];
            ("examples/upgrade-build-1", [&own, &self.raft[..]].concat())
        } else if self.kind == Kind::Tables {
            let (all, data) = (self.raft.join(","), self.data(id));
            let words =
                ["--members", &all, "member", &id.to_string(), text(&data), &self.http[id - 1]];
            ("examples/job_queue", words.map(String::from).into())
        } else {
            let arguments = vec![
                format!("--id={id}"),
                format!("--data={}/{id}", text(&self.root)),
                format!("--http={}", self.http[id - 1]),
                format!("--members={}", self.list().join(",")),
                format!("--snapshot-after={snapshot_after}"),
                "--plaintext".into(),
            ];
            ("examples/kv_service", arguments)
        };
        // The typed machine has such timing built in.
        if self.kind != Kind::Typed {
            arguments.insert(0, format!("--max-round-trip={BUSY_ROUND_TRIP}"));
        }
        let log = self.root.join(format!("{id}.stderr"));
        let mut process = self.programs[id - 1].process(program, arguments, log, self.hours_ahead);
        process.screen = self.root.join(format!("{id}.stdout"));
        process.start();
        process
    }

    /// Stops a member of the queue in good order.
    pub(crate) fn interrupt(&mut self, id: usize) {
        let mut child = self.processes[id - 1].child.take().unwrap();
        child.signal("INT");
        assert!(child.wait_for_exit().success(), "member {id} stops cleanly");
    }

    /// Returns a metric of a member of the queue.
    pub(crate) fn metric(&self, id: usize, name: &str) -> u64 {
        eventually(name, || {
            let page = call(&self.http[id - 1], "GET /metrics")?;
            let mut lines = page[1].as_str()?.lines();
            lines.find_map(|it| it.strip_prefix(name)?.strip_prefix(' ')?.parse().ok())
        })
    }

    pub(super) fn data(&self, id: usize) -> PathBuf {
        self.root.join(format!("{id}/raft"))
    }

    /// Replaces the data of all members by that of the backup.
    pub(super) fn restore(&self) {
        for id in self.kind.ids() {
            fs::remove_dir_all(self.root.join(id.to_string())).unwrap();
        }
        self.restore_directories();
    }

    /// Creates the data directories from the backup, and leaves the stores beside them.
    pub(super) fn restore_directories(&self) {
        for id in self.kind.ids() {
            let mut arguments = vec![
                "--json".into(),
                "restore".into(),
                format!("{}/members.backup", text(&self.root)),
                format!("--data-dir={}", text(&self.data(id))),
                format!("--node-id={id}"),
            ];
            arguments.extend(self.list().iter().map(|member| format!("--member={member}")));
            printed(&self.programs[id - 1].run("raft-core", &arguments));
        }
    }

    pub(super) fn write(&mut self, number: u64) {
        match self.kind {
            Kind::Typed => self.ask(&format!("1 add {number}")),
            Kind::Tables => self.ask(&format!("1 submit {number}")),
            _ => self.ask(&format!("1 PUT /kv/{number} value ñ {number}")),
        };
    }

    pub(super) fn assert_all_have(&mut self, number: u64) {
        for id in self.kind.ids() {
            let (question, wanted) = match self.kind {
                Kind::Typed => (format!("{id} read"), number.to_string()),
                Kind::Tables => (format!("{id} show {number}"), "Job(Some(".into()),
                _ => (format!("{id} GET /kv/{number}"), number.to_string()),
            };
            let found = self.ask(&question);
            assert!(found.to_string().contains(&wanted), "member {id}: {found}");
        }
    }

    /// Answers `ID INSTRUCTION` of the typed machine or the queue, or `ID METHOD ROUTE [BODY]`.
    /// Repeats it while there is no leader.
    pub(crate) fn ask(&mut self, question: &str) -> Value {
        let (id, question) = question.split_once(' ').unwrap();
        let index = id.parse::<usize>().unwrap() - 1;
        eventually(question, || {
            self.processes.iter_mut().for_each(Process::assert_running);
            match self.kind {
                Kind::Typed => instruct(&mut self.processes[index], question),
                Kind::Tables => Some(ask_queue(self.programs[index], &self.raft[index], question)),
                _ => call(&self.http[index], question),
            }
        })
    }

    /// Returns the answer of the typed machine to an instruction, even if that is a failure.
    pub(crate) fn instruct_once(&mut self, id: usize, instruction: &str) -> String {
        answer_to(&mut self.processes[id - 1], instruction).unwrap()
    }

    fn list(&self) -> Vec<String> {
        self.kind.ids().zip(&self.raft).map(|(id, address)| format!("{id}={address}")).collect()
    }
}

fn answer_to(process: &mut Process, instruction: &str) -> Option<String> {
    let output_after = |process: &mut Process, before: &str| {
        eventually(instruction, || {
            process.assert_running();
            let output = fs::read_to_string(&process.screen).unwrap();
            let is_complete = output.ends_with('\n') && !output.ends_with("\"started\"\n");
            (is_complete && output != before).then_some(output)
        })
    };
    let before = output_after(process, "");
    writeln!(process.child.as_mut()?.stdin.as_mut()?, "{instruction}").unwrap();
    let output = output_after(process, &before);
    Some(output[before.len()..].trim_end().to_owned())
}

fn instruct(process: &mut Process, instruction: &str) -> Option<Value> {
    let answer = answer_to(process, instruction)?;
    let is_held = answer.starts_with("held");
    let has_failed =
        is_held || ["unread", "unsure", "refused"].iter().any(|it| answer.starts_with(it));
    assert!(!has_failed || is_held || is_election(&answer), "{instruction}: {answer}");
    (!has_failed).then(|| json!(answer))
}

fn ask_queue(programs: Programs, address: &str, command: &str) -> Value {
    let words = Vec::from_iter(["--members", address].into_iter().chain(command.split(' ')));
    let starting = ["no member could be reached", "no member answered"];
    let output = retry_command(&starting, || programs.run("examples/job_queue", &words));
    assert!(output.status.success(), "{command}: {}", shown(&output));
    json!(String::from_utf8_lossy(&output.stdout).trim())
}

/// Sends a request. A change that was made before gets its first reply, from the stored session.
fn call(address: &str, question: &str) -> Option<Value> {
    let mut words = question.splitn(3, ' ');
    let method = words.next().unwrap().parse().unwrap();
    let url = format!("http://{address}{}", words.next().unwrap());
    let body = words.next().unwrap_or_default().to_owned();
    let reply = request::send(None, |client| {
        client.request(method, url).header("idempotency-key", "once").body(body)
    });
    reply.map(|reply| json!(reply))
}
