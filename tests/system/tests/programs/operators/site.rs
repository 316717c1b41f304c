//! Runs each program with the same command lines.

use std::fs;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::process::{Command, Output};

use serde_json::Value;
use telegraph_service::testing::{BUSY_ROUND_TRIP, assert_no_crash};
use telegraph_test_support::{
    PATIENCE, Process, built, clean_command, comes_true, free_port, shown,
};
use tempfile::TempDir;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Kind {
    Manager,
    Host,
    Embedder,
}

/// A working directory with certificates, for the nodes `n0` to `n2`.
pub(super) struct Site {
    pub(super) kind: Kind,
    directory: TempDir,
    pub(super) raft: [String; 3],
    pub(super) rest: [String; 3],
    /// The address for the `--operations-listen` of a manager `n0`.
    pub(super) operations: String,
    /// The S3 store of all commands.
    pub(super) store: Option<SocketAddr>,
}

/// Runs a test with manager and host at once.
pub(super) fn with_both(test: fn(&Site)) {
    with_each(&[Kind::Manager, Kind::Host], test);
}

/// Works like [`with_both`], and adds an embedder, which has no HTTP port.
pub(super) fn with_all(test: fn(&Site)) {
    with_each(&[Kind::Manager, Kind::Host, Kind::Embedder], test);
}

fn with_each(kinds: &[Kind], test: fn(&Site)) {
    std::thread::scope(|scope| {
        for &kind in kinds {
            scope.spawn(move || test(&Site::new(kind)));
        }
    });
}

pub(super) fn use_store(command: &mut Command, store: SocketAddr) {
    command.env("AWS_ENDPOINT_URL_S3", format!("http://{store}"));
    command.envs([("AWS_ACCESS_KEY_ID", "id"), ("AWS_SECRET_ACCESS_KEY", "key")]);
}

impl Site {
    pub(super) fn new(kind: Kind) -> Site {
        let addresses = || [(); 3].map(|()| format!("127.0.0.1:{}", free_port()));
        let site = Site {
            kind,
            directory: TempDir::new().unwrap(),
            raft: addresses(),
            rest: addresses(),
            operations: format!("127.0.0.1:{}", free_port()),
            store: None,
        };
        site.ends("certs init --dir certs", 0, "ca.key");
        site
    }

    pub(super) fn either<T>(&self, manager: T, host: T) -> T {
        if self.kind == Kind::Manager { manager } else { host }
    }

    pub(super) fn path(&self, name: &str) -> PathBuf {
        self.directory.path().join(name)
    }

    pub(super) fn variable(&self, name: &str) -> String {
        match self.kind {
            Kind::Manager => format!("TELEGRAPH_{name}"),
            Kind::Host => format!("SEATS_{name}"),
            Kind::Embedder => format!("TALLY_{name}"),
        }
    }

    /// Prepares a command, which goes to `n0` unless it names another data directory.
    pub(super) fn command(&self, line: &str) -> Command {
        let program = built(match self.kind {
            Kind::Manager => "telegraph-manager",
            Kind::Host => "examples/seats",
            Kind::Embedder => "examples/own_main",
        });
        assert!(program.exists(), "run `cargo build --bins --examples` first");
        let mut command = clean_command(program);
        if self.kind == Kind::Embedder && !line.starts_with("serve") {
            command.arg("cluster");
        }
        command.args(line.split_whitespace()).current_dir(&self.directory);
        command.env(self.variable("DATA_DIR"), "n0").env(self.variable("STOP_WAIT"), "0s");
        command.env(self.variable("MAX_ROUND_TRIP"), BUSY_ROUND_TRIP);
        command.env("SEATS_NO_AUTH", "true").envs([
            ("TELEGRAPH_CA", "certs/ca.pem"),
            ("TELEGRAPH_CERT", "certs/manager.pem"),
            ("TELEGRAPH_KEY", "certs/manager.key"),
            ("TELEGRAPH_DISCOVERY_LISTEN", "off"),
            ("TELEGRAPH_BCRYPT_COST", "10"),
            ("TELEGRAPH_REGISTRATION", "open"),
        ]);
        self.store.iter().for_each(|store| use_store(&mut command, *store));
        command
    }

    /// Returns the settings of a node, without a way to find the others.
    pub(super) fn alone(&self, nth: usize, voters: usize) -> String {
        let mut flags = format!(
            "--name n{nth} --data-dir n{nth} --advertise 127.0.0.1 --raft-listen {} \
             --bootstrap-expect {voters}",
            self.raft[nth]
        );
        if self.kind != Kind::Embedder {
            flags += &format!(" --rest-listen {}", self.rest[nth]);
        }
        flags
    }

    pub(super) fn flags(&self, nth: usize, voters: usize) -> String {
        format!("{} --discovery-host {}", self.alone(nth, voters), self.raft.join(","))
    }

    pub(super) fn serve(&self, nth: usize, flags: &str) -> Process {
        self.start(nth, self.command(&format!("serve {flags}")))
    }

    /// Starts `n0` with a clock that is wrong by an offset, such as `+2h`. Needs faketime.
    pub(super) fn serve_with_clock(&self, offset: &str, flags: &str) -> Process {
        let mut systems = fs::read_dir("/usr/lib").unwrap().map(|it| it.unwrap().path());
        let library = "faketime/libfaketimeMT.so.1";
        let library = systems.find(|it| it.join(library).exists()).expect(library).join(library);
        let mut command = self.command(&format!("serve {flags}"));
        command.env("LD_PRELOAD", library).env("FAKETIME", offset);
        command.env("FAKETIME_DONT_FAKE_MONOTONIC", "1");
        self.start(0, command)
    }

    pub(super) fn start(&self, nth: usize, command: Command) -> Process {
        let mut process = Process::of(command, self.path(&format!("n{nth}.log")));
        process.start();
        process
    }

    /// Kills a node, and deletes its data.
    pub(super) fn lose(&self, nth: usize, node: Process) {
        drop(node);
        fs::remove_dir_all(self.path(&format!("n{nth}"))).unwrap();
    }

    fn attempt(&self, line: &str, code: i32, words: &str) -> Result<String, String> {
        let output = self.command(line).output().unwrap();
        assert_no_crash(&output);
        let said = String::from_utf8([output.stderr, output.stdout].concat()).unwrap();
        match output.status.code() == Some(code) && said.contains(words) {
            true => Ok(said),
            false => Err(format!("{:?}: `{line}`: {}: {said}", self.kind, output.status)),
        }
    }

    /// Runs a command without a terminal, checks its exit code and output, and returns the output.
    #[track_caller]
    pub(super) fn ends(&self, line: &str, code: i32, words: &str) -> String {
        self.attempt(line, code, words).expect(words)
    }

    /// Repeats a command until it [ends](Site::ends) like this.
    #[track_caller]
    pub(super) fn comes_to(&self, line: &str, code: i32, words: &str) {
        if !comes_true(|| self.attempt(line, code, words).is_ok()) {
            self.ends(line, code, words);
        }
    }

    /// Returns the objects that a command prints with `--json`.
    pub(super) fn objects(&self, line: &str) -> Vec<Value> {
        let said = self.ends(&format!("{line} --json"), 0, "");
        said.lines().map(|it| serde_json::from_str(it).unwrap()).collect()
    }

    /// Registers a person at `n0`, or sells them a seat.
    pub(super) fn write(&self, scheme: &str, name: &str) {
        self.comes_to("health", 0, "");
        let address = &self.rest[0];
        if self.kind == Kind::Manager {
            let output = self.register(name, &[]);
            return assert!(output.status.success(), "{}", shown(&output));
        }
        let request = self.client().post(format!("{scheme}://{address}/v1/commands"));
        let request = request.header("content-type", "application/json").timeout(PATIENCE);
        let request = request.body(format!(r#"{{"Buy": {{"name": "{name}"}}}}"#));
        let sent = tokio::runtime::Runtime::new().unwrap().block_on(async { request.send().await });
        assert_eq!(sent.unwrap().status(), 200);
    }

    /// Tries to register a person at the manager `n0`, with further flags.
    pub(super) fn register(&self, name: &str, flags: &[&str]) -> Output {
        fs::write(self.path("password"), "a password for this test").unwrap();
        let mut client = clean_command(built("telegraph"));
        client.args(["--profile", name, "--password-file", "password", "--manager", &self.rest[0]]);
        client.arg(format!("--timeout={}", PATIENCE.as_secs()));
        client.args(["--ca", "certs/ca.pem", "register", name]).current_dir(&self.directory);
        client.args(flags).output().unwrap()
    }

    /// Returns the metrics of `n0`.
    pub(super) fn metrics(&self) -> String {
        self.metrics_at(self.either(self.operations.as_str(), self.rest[0].as_str()))
    }

    pub(super) fn metrics_at(&self, address: &str) -> String {
        let url = format!("https://{address}/metrics");
        let fetching =
            async { self.client().get(url).timeout(PATIENCE).send().await?.text().await };
        tokio::runtime::Runtime::new().unwrap().block_on(fetching).unwrap()
    }

    fn client(&self) -> reqwest::Client {
        let ca = fs::read(self.path("certs/ca.pem")).unwrap();
        let tls = raft_core_ops::internal::certs::tls::client_config(&ca).unwrap();
        reqwest::Client::builder().tls_backend_preconfigured(tls).no_proxy().build().unwrap()
    }
}
