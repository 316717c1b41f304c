//! Managers and their users as real processes on this machine, in one directory.

use std::fs;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::process::Output;
use std::time::Duration;

use telegraph_test_support::{
    BUSY_ROUND_TRIP, Process, free_address, retry_command, run, shown, text, wait_until,
};

use crate::certs::Files;
use crate::operator::relay_key;

/// Part of every user's password, so that one search finds all of them.
pub const CANARY_PASSWORD: &str = "canary-password-7f3a";

/// Maximum time until a restarted program works again.
pub const RECOVERY: Duration = Duration::from_secs(600);

#[derive(Debug, Default)]
pub struct System {
    root: PathBuf,
    ports: Vec<Ports>,
    pub managers: Vec<Process>,
    pub people: Vec<Process>,
    names: Vec<&'static str>,
}

/// Addresses at which a manager listens.
#[derive(Clone, Copy, Debug)]
pub struct Ports {
    pub raft: SocketAddr,
    pub rest: SocketAddr,
}

impl Ports {
    pub fn free(managers: usize) -> Vec<Self> {
        (0..managers).map(|_| Self { raft: free_address(), rest: free_address() }).collect()
    }

    /// Returns the settings of a manager at these ports, with its two directories. Anybody can
    /// register there.
    pub fn settings(self, data: &str, certificates: &str) -> Vec<String> {
        vec![
            format!("--raft-listen={}", self.raft),
            format!("--rest-listen={}", self.rest),
            format!("--data-dir={data}"),
            format!("--ca={certificates}/ca.pem"),
            format!("--cert={certificates}/manager.pem"),
            format!("--key={certificates}/manager.key"),
            "--registration=open".into(),
        ]
    }
}

impl System {
    /// Makes the certificates for managers at these ports, and no processes.
    pub fn at(root: &Path, ports: Vec<Ports>) -> Self {
        Files::of(&root.join("certs")).initialise(&[]).expect("the certificates are made");
        relay_key::create_if_missing(&root.join("certs/relay.key")).expect("the key is made");
        Self { root: root.to_owned(), ports, ..Self::default() }
    }

    /// Prepares managers without starting them.
    pub fn prepare(root: &Path, managers: usize) -> Self {
        let mut system = Self::at(root, Ports::free(managers));
        for number in 1..=managers {
            let log = system.log(&format!("manager-{number}"));
            let arguments = system.manager_arguments(number);
            system.managers.push(Process::new("telegraph-manager", arguments, log));
        }
        system
    }

    /// Starts three managers, registers all users and brings them online.
    pub fn start(root: &Path, names: &[&'static str]) -> Self {
        let mut system = Self { names: names.to_vec(), ..Self::prepare(root, 3) };
        system.managers.iter_mut().for_each(Process::start);
        for name in names {
            // Registration is idempotent, so it is retried until there is a leader.
            system.write_password(name);
            let register = || system.command(name, &["register", name]);
            let registered = retry_command(&["no server is available"], register);
            assert!(registered.status.success(), "{name}: {}", shown(&registered));

            let mut arguments = system.person_arguments(name);
            arguments.extend(["run", "--listen", "127.0.0.1:0"].map(String::from));
            let log = system.log(name);
            let mut person = Process::new("telegraph", arguments, log);
            person.screen = system.screen(name);
            person.start();
            system.people.push(person);
        }
        for person in 0..names.len() {
            system.await_person(person);
        }
        system
    }

    /// Runs one `telegraph` command for a user.
    pub fn command(&self, name: &str, arguments: &[&str]) -> Output {
        let mut all = self.person_arguments(name);
        all.extend(arguments.iter().map(|argument| (*argument).to_owned()));
        run("telegraph", &all)
    }

    /// Registers a new user with a separate profile. Returns whether it was acknowledged.
    pub fn register(&self, name: &str) -> bool {
        self.write_password(name);
        self.command(name, &["register", name]).status.success()
    }

    /// Waits until a manager answers and knows its leader.
    pub fn await_manager(&mut self, index: usize) {
        wait_until(&format!("manager {} is ready", index + 1), RECOVERY, || {
            self.managers[index].assert_running();
            self.is_ready(index)
        });
    }

    pub fn is_ready(&self, index: usize) -> bool {
        let (address, ca) = (&self.addresses()[index], self.authority());
        run("telegraph-manager", &["health", "--manager", address, "--ca", text(&ca)])
            .status
            .success()
    }

    /// Waits until a user's running program reports that it is online. If the program is not
    /// running, the command reads the profile itself and reports that the user is offline.
    pub fn await_person(&mut self, index: usize) {
        let name = self.names[index];
        wait_until(&format!("{name} is back"), RECOVERY, || {
            self.people[index].assert_running();
            let who = self.command(name, &["whoami"]);
            let value: Option<serde_json::Value> = serde_json::from_slice(&who.stdout).ok();
            value.is_some_and(|value| value["address"].is_string())
        });
    }

    /// Returns the directory of a manager.
    pub fn data(&self, number: usize) -> PathBuf {
        machine(&self.root, &format!("manager-{number}")).join("data")
    }

    /// Returns the addresses at which the managers serve clients.
    pub fn addresses(&self) -> Vec<String> {
        self.ports.iter().map(|ports| ports.rest.to_string()).collect()
    }

    /// Returns the file with the certificate of the managers' authority.
    pub fn authority(&self) -> PathBuf {
        self.root.join("certs/ca.pem")
    }

    /// Returns the file with all that a user's running programs have printed.
    pub fn screen(&self, name: &str) -> PathBuf {
        self.password_file(name).with_extension("screen")
    }

    /// Returns only the settings that a manager needs as one of this static list.
    pub fn settings(&self, number: usize) -> Vec<String> {
        let (data, certificates) = (self.data(number), self.root.join("certs"));
        let mut settings = self.ports[number - 1].settings(text(&data), text(&certificates));
        settings.extend([format!("--node-id={number}"), "--discovery-listen=off".into()]);
        for (id, Ports { raft, rest }) in (1..).zip(&self.ports) {
            settings.push(format!("--member={id}={raft}/{rest}"));
        }
        settings
    }

    /// Returns `serve` and the settings for a test, each as `--flag=value`.
    pub fn manager_arguments(&self, number: usize) -> Vec<String> {
        let usual =
            ["serve", "--log-format=json", "--bcrypt-cost=4", "--attempts-per-network=1000000"];
        // Low enough that some kills happen during a snapshot, and that there are snapshots to
        // search.
        let usual = usual.into_iter().chain(["--snapshot-after=25"]);
        let timing = format!("--max-round-trip={BUSY_ROUND_TRIP}");
        usual.map(String::from).chain([timing]).chain(self.settings(number)).collect()
    }

    pub fn person_arguments(&self, name: &str) -> Vec<String> {
        let mut arguments = vec![
            "--json".into(),
            format!("--profile={}", text(&self.profile(name))),
            format!("--ca={}", text(&self.authority())),
            format!("--password-file={}", text(&self.password_file(name))),
            // Includes elections on a busy machine.
            "--timeout=300".into(),
        ];
        arguments.extend(self.ports.iter().map(|ports| format!("--manager={}", ports.rest)));
        arguments
    }

    pub fn write_password(&self, name: &str) {
        let file = self.password_file(name);
        let directory = file.parent().expect("a file has a directory");
        fs::create_dir_all(directory).expect("the directory is made");
        fs::write(file, format!("{CANARY_PASSWORD}-{name}\n")).expect("the password is written");
    }

    /// Returns a path outside of the directories that are searched for secrets.
    pub fn password_file(&self, name: &str) -> PathBuf {
        self.root.join("private").join(name)
    }

    pub fn profile(&self, name: &str) -> PathBuf {
        machine(&self.root, name).join("profile")
    }

    pub fn log(&self, name: &str) -> PathBuf {
        let logs = self.root.join("logs");
        fs::create_dir_all(&logs).expect("the directory is made");
        logs.join(format!("{name}.log"))
    }
}

/// Returns the directory that stands for the disk of a manager's or a user's machine.
pub fn machine(root: &Path, name: &str) -> PathBuf {
    root.join("machines").join(name)
}
