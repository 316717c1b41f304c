//! Managers as real processes on loopback addresses. They differ in their names and addresses
//! alone.

use std::collections::BTreeMap;
use std::fs;
use std::net::Ipv4Addr;
use std::path::PathBuf;

use serde_json::Value;
use telegraph_service::testing::{BUSY_ROUND_TRIP, Child, Ports, Process, eventually};
use telegraph_test_support::{PATIENCE, wait_until};
use tempfile::TempDir;

use super::{output, text};

/// Ports of all managers. The system never chooses them by itself for another program.
pub(crate) const RAFT_PORT: u16 = 17_000;
pub(crate) const REST_PORT: u16 = 18_000;

/// Managers of one test, each at a loopback address of its own.
pub(crate) struct Fleet {
    /// By host. Dropped before the directory, so that a failed test shows their logs.
    processes: BTreeMap<u8, Process>,
    directory: TempDir,
    /// Directory of the certificates for managers that are started next.
    pub(crate) certificates: &'static str,
}

impl Fleet {
    pub(crate) fn new() -> Self {
        let (directory, processes) = (tempfile::tempdir().unwrap(), BTreeMap::new());
        let fleet = Self { directory, certificates: "certs", processes };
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
        let mut files = self.files_of(name, host);
        if settings.iter().any(|it| it.starts_with("--registration")) {
            files.retain(|it| !it.starts_with("--registration"));
        }
        let mut arguments = [&["serve", "--discovery-listen", "off"], settings].concat();
        arguments.extend(["--max-round-trip", BUSY_ROUND_TRIP]);
        arguments.extend(files.iter().map(String::as_str));
        let program = env!("CARGO_BIN_EXE_telegraph-manager");
        let mut process = Process::unattended(program, arguments, self.log(name));
        process.start();
        self.processes.insert(host, process);
    }

    /// Returns the settings of a manager that name its address and its files.
    pub(crate) fn files_of(&self, name: &str, host: u8) -> Vec<String> {
        let at = |port| format!("{}:{port}", address(host)).parse().unwrap();
        let ports = Ports { raft: at(RAFT_PORT), rest: at(REST_PORT) };
        ports.settings(&self.path(name), &self.path(self.certificates))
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
        eventually(words, || {
            let ended = output(&arguments);
            let said = text(&ended.stdout) + &text(&ended.stderr);
            said.contains(words).then_some((ended.status.code(), said))
        })
    }

    pub(crate) fn process(&self, host: u8) -> &Child {
        self.processes[&host].child.as_ref().unwrap()
    }

    /// Sends a signal to the manager at an address.
    pub(crate) fn signal(&self, host: u8, signal: &str) {
        self.process(host).signal(signal);
    }

    /// Waits until a manager has ended by itself, and returns its exit code.
    pub(crate) fn ended(&mut self, host: u8) -> Option<i32> {
        self.processes.get_mut(&host).unwrap().child.take().unwrap().wait_for_exit().code()
    }

    pub(crate) fn log(&self, name: &str) -> PathBuf {
        self.directory.path().join(format!("{name}.log"))
    }

    /// Kills the manager at an address, as a power failure would.
    pub(crate) fn kill(&mut self, host: u8) {
        self.processes.get_mut(&host).unwrap().kill();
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
        wait_until(&format!("a cluster of {expected:?}"), PATIENCE, || {
            found = hosts.map(|host| self.status(host)).to_vec();
            found.iter().all(|status| {
                let managers = status["cluster"]["managers"].as_array().into_iter().flatten();
                let mut managers: Vec<&str> = managers.map(|it| it.as_str().unwrap()).collect();
                managers.sort();
                status["ready"] == true && managers == expected
            })
        });
        let id = |status: &Value| status["cluster"]["cluster_id"].as_str().unwrap().to_owned();
        assert!(found.iter().all(|status| id(status) == id(&found[0])), "{found:?}");
        id(&found[0])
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
