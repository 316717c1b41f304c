//! Managers of one drill, and their clients.

use std::collections::BTreeMap;
use std::fs;
use std::path::PathBuf;
use std::process::Output;

use serde_json::Value;
use telegraph_service::testing::{PATIENCE, Ports, Process, built, run, succeed, wait_until};
use tempfile::TempDir;

use crate::network::{HOSTS, NAME, Network, RANGE, address};

/// Number of a manager, with its host.
pub type Assignment = (u8, u8);

/// Kind of address at which managers reach each other.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Addressing {
    /// IPv4. Managers find each other by a common name, and by searching the network.
    V4,
    /// IPv6, from a list.
    V6,
    /// A name for each, from a list. Its first address is dead.
    Names,
}

impl Addressing {
    fn listen(self, host: u8) -> String {
        match self {
            Self::V6 => format!("[fd09::{host}]"),
            _ => address(host).to_string(),
        }
    }

    /// Returns the host as others write it before a port.
    fn advertised(self, host: u8) -> String {
        match self {
            Self::Names => format!("host-{host}"),
            _ => self.listen(host),
        }
    }
}

pub struct Managers {
    pub directory: TempDir,
    pub network: Network,
    pub addressing: Addressing,
    /// Number of managers that form a cluster.
    pub size: usize,
    /// By host.
    running: BTreeMap<u8, Process>,
}

/// Program of one person.
pub struct Client(pub Vec<String>);

impl Client {
    /// Runs a command that must succeed.
    pub fn run(&self, command: &[&str]) {
        let output = self.try_to_run(command);
        assert!(output.status.success(), "{command:?}: {output:?}");
    }

    fn try_to_run(&self, command: &[&str]) -> Output {
        let own = self.0.iter().map(String::as_str);
        run("telegraph", &own.chain(command.iter().copied()).collect::<Vec<_>>())
    }
}

impl Managers {
    pub fn new() -> Self {
        let directory = tempfile::tempdir().expect("a temporary directory");
        let network = Network::new(directory.path());
        let (addressing, running) = (Addressing::V4, BTreeMap::new());
        let managers = Self { directory, network, addressing, size: 5, running };
        succeed("telegraph-manager", &["certs", "init", "--dir", &managers.path("certs")]);
        managers
    }

    pub fn path(&self, name: &str) -> String {
        self.directory.path().join(name).display().to_string()
    }

    /// Returns the directory that stands for a manager's disk.
    pub fn volume(&self, number: u8) -> String {
        self.path(&format!("manager-{number}"))
    }

    pub fn data(&self, number: u8) -> String {
        format!("{}/data", self.volume(number))
    }

    pub fn log(&self, number: u8) -> PathBuf {
        PathBuf::from(self.path(&format!("manager-{number}.log")))
    }

    /// Returns the settings of a manager at a host. They differ in the name and the address alone.
    pub fn settings(&self, number: u8, host: u8) -> Vec<String> {
        let at = |port| format!("{}:{port}", self.addressing.listen(host)).parse().expect("an IP");
        let ports = Ports { raft: at(7000), rest: at(8000) };
        let advertised = |host| self.addressing.advertised(host);
        let mut settings = ports.settings(&self.data(number), &self.path("certs"));
        settings.push(format!("--name=manager-{number}"));
        settings.push(format!("--bootstrap-expect={}", self.size));
        settings.push(format!("--advertise={}", advertised(host)));
        if self.addressing == Addressing::V4 {
            settings.push(format!("--discovery-dns={NAME}"));
            settings.push(format!("--discovery-scan={RANGE}"));
        } else {
            settings.extend((1..=HOSTS).map(|it| format!("--discovery-host={}", advertised(it))));
        }
        settings
    }

    pub fn start(&mut self, number: u8, host: u8) {
        let serve = vec![built("telegraph-manager").display().to_string(), "serve".into()];
        let line = [serve, self.settings(number, host)].concat();
        let mut process = at_host(host, line, self.log(number));
        process.start();
        self.running.insert(host, process);
    }

    pub fn kill(&mut self, host: u8) {
        self.running.remove(&host).expect("it runs").kill();
    }

    /// Stops a manager as an update does, and starts it again.
    pub fn restart(&mut self, number: u8, host: u8) {
        let mut process = self.running.remove(&host).expect("it runs");
        assert!(process.terminate().success(), "manager {number} stops cleanly");
        self.start(number, host);
    }

    pub fn wipe(&self, number: u8) {
        fs::remove_dir_all(self.data(number)).expect("it has stopped");
    }

    /// Makes a new cluster from the data of a stopped manager.
    pub fn recover(&self, number: u8, host: u8) {
        let command = vec!["recover".to_owned(), "--accept-loss".to_owned()];
        succeed("telegraph-manager", &[command, self.settings(number, host)].concat());
        // The others have no data that could still be of use.
        (2..=5).filter(|it| *it != number).for_each(|other| self.wipe(other));
    }

    /// Runs an operator's command with the data directory of a manager.
    pub fn command(&self, number: u8, command: &[&str]) {
        succeed("telegraph-manager", &[command, &["--data-dir", &self.data(number)]].concat());
    }

    /// Returns what a manager says of all.
    pub fn overview(&self, number: u8) -> Value {
        let status = ["status", "--json", "--data-dir", &self.data(number)];
        serde_json::from_slice(&run("telegraph-manager", &status).stdout).unwrap_or_default()
    }

    /// Waits until these managers, and no others, have votes and answer each other. Returns the id
    /// of their cluster.
    pub fn cluster_at(&mut self, places: &[Assignment]) -> String {
        let addressing = self.addressing;
        let voter = |(number, host): &Assignment| {
            (format!("manager-{number}"), format!("{}:8000", addressing.advertised(*host)))
        };
        let mut expected: Vec<(String, String)> = places.iter().map(voter).collect();
        expected.sort();
        let mut clusters = Vec::new();
        wait_until(&format!("a cluster of {places:?}"), PATIENCE, || {
            self.running.values_mut().for_each(Process::assert_running);
            clusters.clear();
            places.iter().all(|(number, _)| {
                let overview = self.overview(*number);
                clusters.push(overview["cluster_id"].as_str().unwrap_or_default().to_owned());
                let mut voters = voters(&overview);
                voters.sort();
                overview["ready"] == true && voters == expected
            })
        });
        clusters.dedup();
        assert_eq!(clusters.len(), 1, "one cluster");
        clusters.remove(0)
    }

    pub fn await_leader(&self, number: u8) {
        wait_until("a leader", PATIENCE, || self.overview(number)["ready"] == true);
    }

    /// Waits until a manager without a majority says so.
    pub fn await_unready(&self, number: u8) {
        wait_until("a minority to notice", PATIENCE, || self.overview(number)["ready"] == false);
    }

    pub fn await_voters(&self, number: u8, count: usize) {
        wait_until("all voters", PATIENCE, || voters(&self.overview(number)).len() == count);
    }

    pub fn await_member(&self, number: u8, other: u8) {
        let name = format!("manager-{other}");
        wait_until("a new member", PATIENCE, || {
            let overview = self.overview(number);
            overview["managers"]
                .as_array()
                .is_some_and(|all| all.iter().any(|it| it["name"] == name))
        });
    }

    /// Waits until these managers have applied the same entries and know the same accounts.
    pub fn await_same_state(&self, places: &[Assignment]) {
        wait_until("the same state", PATIENCE, || {
            let overview = self.overview(places[0].0);
            let states = overview["managers"].as_array().cloned().unwrap_or_default();
            let state = |it: &Value| {
                (it["status"]["accounts"].as_u64(), it["status"]["applied_index"].as_u64())
            };
            states.len() == places.len()
                && states.iter().all(|it| state(it) == state(&states[0]) && state(it).0.is_some())
        });
    }

    pub fn await_log(&self, number: u8, text: &str) {
        let log = self.log(number);
        wait_until(text, PATIENCE, || fs::read_to_string(&log).is_ok_and(|log| log.contains(text)));
    }

    /// Does the next of three steps that replace the authority. All managers read the same files.
    pub fn rotate_certificates(&self, step: usize) {
        let rotated = run("telegraph-manager", &["certs", "rotate", "--dir", &self.path("certs")]);
        let said = String::from_utf8_lossy(&rotated.stdout).into_owned();
        assert!(said.contains(&format!("Step {} of 3", step + 1)), "{rotated:?}");
    }

    /// Returns the program of a person, who knows all hosts.
    pub fn client(&self, name: &str) -> Client {
        let password = self.path(&format!("{name}.password"));
        fs::write(&password, format!("a long password of {name}\n")).expect("it is written");
        let mut settings = vec!["--json".to_owned()];
        for host in 1..=HOSTS {
            settings.push(format!("--manager={}:8000", self.addressing.advertised(host)));
        }
        settings.push(format!("--profile={}", self.path(name)));
        settings.push(format!("--ca={}/ca.pem", self.path("certs")));
        settings.push(format!("--password-file={password}"));
        Client(settings)
    }

    /// Starts the program of a person, which then does nothing but stay online.
    pub fn keep_online(&self, name: &str) -> Process {
        let line = [self.client(name).0, vec!["run".into()]].concat();
        let mut process = Process::new("telegraph", line, self.path(&format!("{name}.log")).into());
        process.start();
        process
    }

    /// Returns `true` if a manager that has a leader knows a person to be online.
    pub fn shows_online(&self, number: u8, name: &str) -> bool {
        let show = ["account", "show", name, "--json", "--data-dir", &self.data(number)];
        let account: Value =
            serde_json::from_slice(&run("telegraph-manager", &show).stdout).unwrap_or_default();
        account["state"] == "online"
    }

    /// Registers a person. Returns whether that was acknowledged.
    pub fn register(&self, name: &str) -> bool {
        self.client(name).try_to_run(&["register", name]).status.success()
    }
}

/// Returns names and addresses of the voters that answer.
fn voters(overview: &Value) -> Vec<(String, String)> {
    let word = |value: &Value| value.as_str().unwrap_or_default().to_owned();
    let managers = overview["managers"].as_array().cloned().unwrap_or_default();
    let voters = managers.iter().filter(|it| it["votes"] == true && !it["status"].is_null());
    voters.map(|it| (word(&it["name"]), word(&it["service_address"]))).collect()
}

/// Prepares a command line to run at a host.
pub fn at_host(host: u8, line: Vec<String>, log: PathBuf) -> Process {
    // The program ends with the test, also if that is killed.
    let start = format!("setpriv --pdeathsig KILL ip netns exec host-{host}");
    Process::new("/usr/bin/env", start.split(' ').map(String::from).chain(line).collect(), log)
}
