//! Users who run the program.

use std::io::{BufRead, BufReader, Write};
use std::path::PathBuf;
use std::process::{Command, Output, Stdio};
use std::sync::mpsc::{Receiver, channel};
use std::time::Instant;

use serde_json::Value;
use telegraph_service::testing::{Child, clean_command};

use crate::harness::{PASSWORD, Site, TIMEOUT};

/// User who runs commands with a profile.
pub(crate) struct Person {
    pub(crate) profile: PathBuf,
    pub(crate) ca: PathBuf,
    pub(crate) manager: String,
    pub(crate) password: PathBuf,
}

pub(crate) fn person(site: &Site, name: &str) -> Person {
    Person {
        profile: site.profile(name),
        ca: site.ca_file(),
        manager: site.rest_address().to_owned(),
        password: site.file("password", PASSWORD.as_bytes()),
    }
}

pub(crate) fn registered(site: &Site, name: &str) -> Person {
    let person = person(site, name);
    person.register(name);
    person
}

pub(crate) fn contacts(site: &Site) -> [Person; 2] {
    let people = ["alice", "bob"].map(|name| {
        let person = person(site, name);
        site.file(
            &format!("{name}.code"),
            person.register(name)["recovery_code"].as_str().unwrap().as_bytes(),
        );
        person
    });
    people[0].ok("accept bob");
    people[1].ok("accept alice");
    people
}

impl Person {
    pub(crate) fn command(&self, arguments: &[&str]) -> Command {
        let mut command = clean_command(env!("CARGO_BIN_EXE_telegraph"));
        command.args(arguments).arg("--profile").arg(&self.profile);
        command.arg("--password-file").arg(&self.password);
        if !arguments.contains(&"--timeout") {
            command.args(["--timeout", "300"]);
        }
        command.stdin(Stdio::null());
        command
    }

    pub(crate) fn does(&self, arguments: &[&str]) -> Output {
        self.command(arguments).output().unwrap()
    }

    /// Returns a command that runs in the site's folder. `line` is split at spaces.
    pub(crate) fn line(&self, line: &str) -> Command {
        let mut command = self.command(
            &line.split(' ').chain(["--json", "--manager", &self.manager]).collect::<Vec<_>>(),
        );
        command.arg("--ca").arg(&self.ca).current_dir(self.ca.parent().unwrap());
        command
    }

    #[track_caller]
    pub(crate) fn ok(&self, line: &str) -> Value {
        let output = self.line(line).output().unwrap();
        assert_eq!(code(&output), 0, "{line}: {output:?}");
        json(&output)
    }

    pub(crate) fn error(&self, line: &str) -> Value {
        json(&self.line(line).output().unwrap())["code"].take()
    }

    pub(crate) fn history(&self) -> Vec<Value> {
        self.ok("read --peek --limit 1000")["messages"].as_array().unwrap().clone()
    }

    /// Registers an account. Later commands find the manager through the profile.
    pub(crate) fn register(&self, name: &str) -> Value {
        let mut command = self.command(&["register", name, "--json", "--manager", &self.manager]);
        let output = command.arg("--ca").arg(&self.ca).output().unwrap();
        assert_eq!(output.status.code(), Some(0), "{output:?}");
        json(&output)
    }

    /// Starts `telegraph run`, which accepts all, and waits until it is online.
    pub(crate) fn run(&self) -> Running {
        self.run_with(&["--accept-all"])
    }

    pub(crate) fn run_with(&self, flags: &[&str]) -> Running {
        let mut command = self.command(&["run", "--json", "--listen", "127.0.0.1:0"]);
        command.args(flags);
        Self::start(command)
    }

    /// Starts a `telegraph run --json`, and waits until it is online.
    pub(crate) fn start(command: Command) -> Running {
        let running = Self::spawn(command);
        running.until("online");
        running
    }

    /// Starts a command that prints events as JSON.
    pub(crate) fn spawn(mut command: Command) -> Running {
        command.stdin(Stdio::piped()).stdout(Stdio::piped());
        let mut child = Child(command.spawn().unwrap());
        let (said, lines) = channel();
        let out = BufReader::new(child.stdout.take().unwrap());
        std::thread::spawn(move || {
            for line in out.lines().map_while(Result::ok) {
                if said.send(serde_json::from_str(&line).unwrap()).is_err() {
                    return;
                }
            }
        });
        Running { child, lines }
    }
}

/// Running `telegraph run`. It is killed when this value is dropped, unless it was stopped.
pub(crate) struct Running {
    pub(crate) child: Child,
    pub(crate) lines: Receiver<Value>,
}

impl Running {
    /// Waits for the next event with this name, and returns it.
    pub(crate) fn until(&self, event: &str) -> Value {
        let end = Instant::now() + TIMEOUT;
        loop {
            let left = end.saturating_duration_since(Instant::now());
            let line = self.lines.recv_timeout(left).unwrap_or_else(|_| panic!("no {event}"));
            if line["event"] == event {
                return line;
            }
        }
    }

    /// Sends SIGKILL, and returns the events that were not taken yet.
    pub(crate) fn kill(&mut self) -> Vec<Value> {
        assert_eq!(self.child.try_wait().unwrap(), None, "it has ended by itself");
        self.child.kill().and_then(|()| self.child.wait()).unwrap();
        self.lines.iter().collect()
    }

    /// Lets the program allocate only this many further bytes.
    #[cfg(target_os = "linux")]
    pub(crate) fn limit_growth(&self, bytes: u64) {
        use rustix::process::{Pid, Resource, Rlimit, prlimit};
        let status = std::fs::read_to_string(format!("/proc/{}/status", self.child.id())).unwrap();
        let kib = status.split_whitespace().skip_while(|it| *it != "VmData:").nth(1).unwrap();
        let limit = Some(kib.parse::<u64>().unwrap() * 1024 + bytes);
        let limit = Rlimit { current: limit, maximum: limit };
        prlimit(Some(Pid::from_child(&self.child)), Resource::Data, limit).unwrap();
    }

    pub(crate) fn signal(&self, name: &str) {
        self.child.signal(name);
    }

    pub(crate) fn types(&mut self, line: &str) {
        writeln!(self.child.stdin.as_mut().unwrap(), "{line}").unwrap();
    }

    pub(crate) fn ends(&mut self) -> Option<i32> {
        self.child.wait_for_exit().code()
    }
}

pub(crate) fn json(output: &Output) -> Value {
    serde_json::from_slice(&output.stdout).unwrap_or_else(|error| panic!("{error}: {output:?}"))
}

pub(crate) fn code(output: &Output) -> i32 {
    output.status.code().unwrap()
}
