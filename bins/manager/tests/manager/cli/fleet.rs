//! Managers as real processes on loopback addresses. They differ in their names and addresses
//! alone.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::net::Ipv4Addr;
use std::path::PathBuf;
use std::process::{Child, Command};
use std::time::Instant;

use serde_json::Value;
use tempfile::TempDir;

use super::{STEP_TIMEOUT, output, program, text};

/// Ports of all managers. The system never chooses them by itself for another program.
pub(crate) const RAFT_PORT: u16 = 17_000;
pub(crate) const REST_PORT: u16 = 18_000;

/// Managers of one test, each at a loopback address of its own.
pub(crate) struct Fleet {
    directory: TempDir,
    /// Directory of the certificates for managers that are started next.
    pub(crate) certificates: &'static str,
    running: BTreeMap<u8, Child>,
}

impl Fleet {
    pub(crate) fn new() -> Self {
        let (directory, running) = (tempfile::tempdir().unwrap(), BTreeMap::new());
        let fleet = Self { directory, certificates: "certs", running };
        assert!(output(&["certs", "init", "--dir", &fleet.path("certs")]).status.success());
        fleet
    }

    pub(crate) fn path(&self, name: &str) -> String {
        self.directory.path().join(name).to_str().unwrap().to_owned()
    }

    /// Starts the manager `name`, which finds the others by itself: those in the same ten
    /// addresses.
    pub(crate) fn start(&mut self, name: &str, host: u8) {
        let (first, last) = (address(host / 10 * 10 + 1), address(host / 10 * 10 + 9));
        let (own, range) = (address(host), format!("{first}-{last}"));
        let search = ["--bootstrap-expect", "3", "--advertise", &own, "--discovery-scan", &range];
        self.serve(name, host, &[&["--name", name], search.as_slice()].concat());
    }

    /// Starts the manager `name` with these settings, its address and its files.
    pub(crate) fn serve(&mut self, name: &str, host: u8, settings: &[&str]) {
        let log = File::options().create(true).append(true).open(self.log(name)).unwrap();
        let mut command = program(&["serve", "--discovery-listen", "off"]);
        command.args(settings).args(self.files_of(name, host)).stderr(log);
        self.running.insert(host, command.spawn().unwrap());
    }

    /// Returns the settings of a manager that name its address and its files.
    pub(crate) fn files_of(&self, name: &str, host: u8) -> Vec<String> {
        let address = address(host);
        let mut settings = vec![
            format!("--raft-listen={address}:{RAFT_PORT}"),
            format!("--rest-listen={address}:{REST_PORT}"),
            format!("--data-dir={}", self.path(name)),
        ];
        for (flag, file) in [("ca", "ca.pem"), ("cert", "manager.pem"), ("key", "manager.key")] {
            let file = format!("{}/{file}", self.certificates);
            settings.push(format!("--{flag}={}", self.path(&file)));
        }
        settings
    }

    /// Starts a manager that knows the addresses of three. Its settings are in `NAME.toml`.
    pub(crate) fn start_from_file(&mut self, host: u8, known: [u8; 3]) {
        let (name, known) = (name(host), known.map(address));
        let mut text = format!("name = {name:?}\nadvertise = {:?}\n", address(host));
        text += &format!("bootstrap-expect = 3\ndiscovery-hosts = {known:?}\n");
        for flag in self.files_of(&name, host) {
            let (key, value) = flag[2..].split_once('=').unwrap();
            text += &format!("{key} = {value:?}\n");
        }
        let file = self.path(&format!("{name}.toml"));
        fs::write(&file, text).unwrap();
        self.serve(&name, host, &["--config", &file]);
    }

    /// Repeats a command with that file until it prints `words`. Returns its exit code and output.
    pub(crate) fn says(&self, host: u8, command: &str, words: &str) -> (Option<i32>, String) {
        let file = self.path(&format!("{}.toml", name(host)));
        let arguments: Vec<&str> = command.split(' ').chain(["--config", &file]).collect();
        let mut said = (None, String::new());
        wait_until(words, || {
            let ended = output(&arguments);
            said = (ended.status.code(), text(&ended.stdout) + &text(&ended.stderr));
            said.1.contains(words)
        });
        said
    }

    pub(crate) fn process(&self, host: u8) -> &Child {
        &self.running[&host]
    }

    /// Sends a signal to the manager at an address.
    pub(crate) fn signal(&self, host: u8, signal: &str) {
        let kill = format!("kill -{signal} {}", self.running[&host].id());
        assert!(Command::new("sh").args(["-c", &kill]).status().unwrap().success());
    }

    /// Waits until a manager has ended by itself, and returns its exit code.
    pub(crate) fn ended(&mut self, host: u8) -> Option<i32> {
        let mut child = self.running.remove(&host).unwrap();
        let mut status = None;
        wait_until("a manager to end", || {
            status = child.try_wait().unwrap();
            status.is_some()
        });
        status.unwrap().code()
    }

    pub(crate) fn log(&self, name: &str) -> PathBuf {
        self.directory.path().join(format!("{name}.log"))
    }

    /// Kills the manager at an address, as a power failure would.
    pub(crate) fn kill(&mut self, host: u8) {
        let mut child = self.running.remove(&host).unwrap();
        child.kill().unwrap();
        child.wait().unwrap();
    }

    pub(crate) fn status(&self, host: u8) -> Value {
        let (manager, ca) = (format!("{}:{REST_PORT}", address(host)), self.path("certs/ca.pem"));
        let status = output(&["status", "--json", "--manager", &manager, "--ca", &ca]);
        serde_json::from_str(&text(&status.stdout)).unwrap_or_default()
    }

    /// Waits until the managers at these addresses are ready and have no others, and returns the id
    /// of their cluster.
    pub(crate) fn cluster_of(&self, hosts: [u8; 3]) -> String {
        let mut expected = hosts.map(|host| format!("{}:{REST_PORT}", address(host)));
        expected.sort();
        let mut found = Vec::new();
        wait_until(&format!("a cluster of {expected:?}"), || {
            found = hosts.map(|host| self.status(host)).to_vec();
            found.iter().all(|status| {
                let managers = status["cluster"]["managers"].as_array().cloned();
                let mut managers: Vec<String> = managers
                    .unwrap_or_default()
                    .iter()
                    .map(|manager| manager.as_str().unwrap().to_owned())
                    .collect();
                managers.sort();
                status["ready"] == true && managers == expected
            })
        });
        let id = |status: &Value| status["cluster"]["cluster_id"].as_str().unwrap().to_owned();
        assert!(found.iter().all(|status| id(status) == id(&found[0])), "{found:?}");
        id(&found[0])
    }
}

/// Prints the ends of the logs when a test fails.
impl Drop for Fleet {
    #[allow(clippy::print_stderr, reason = "the test runner shows it when the test fails")]
    fn drop(&mut self) {
        for host in self.running.keys().copied().collect::<Vec<_>>() {
            self.kill(host);
        }
        if std::thread::panicking() {
            for name in (1..5).map(|number| format!("manager-{number}")) {
                let log = fs::read_to_string(self.log(&name)).unwrap_or_default();
                let lines: Vec<&str> = log.lines().rev().take(30).collect();
                eprintln!("{name}, newest first:\n{}", lines.join("\n"));
            }
        }
    }
}

/// Returns a loopback address that no other test process uses.
pub(crate) fn address(host: u8) -> String {
    let [.., high, low] = std::process::id().to_be_bytes();
    Ipv4Addr::from([127, high, low, host]).to_string()
}

/// Name of the manager that first has this address.
pub(crate) fn name(host: u8) -> String {
    format!("manager-{}", host % 10)
}

pub(crate) fn wait_until(what: &str, mut holds: impl FnMut() -> bool) {
    let started = Instant::now();
    while !holds() {
        assert!(started.elapsed() < STEP_TIMEOUT, "waited in vain for {what}");
        std::thread::sleep(std::time::Duration::from_millis(50));
    }
}
