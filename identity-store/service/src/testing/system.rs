//! Three managers and two users as real processes on this machine, in one directory.

use std::fs;
use std::net::TcpStream;
use std::os::unix::fs::FileTypeExt;
use std::path::{Path, PathBuf};
use std::process::Output;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Duration;

use crate::process::{Process, run, wait_until};

/// Part of every user's password, so that one search finds all of them.
pub(crate) const CANARY_PASSWORD: &str = "canary-password-7f3a";

/// Timeout of one command of the client, elections included, in seconds.
const TIMEOUT: &str = "300";

/// Maximum time until a restarted program works again.
pub(crate) const RECOVERY: Duration = Duration::from_secs(600);

pub(crate) struct System {
    root: PathBuf,
    ports: Vec<Ports>,
    pub(crate) managers: Vec<Process>,
    pub(crate) people: Vec<Process>,
    names: Vec<&'static str>,
}

#[derive(Clone, Copy)]
struct Ports {
    raft: u16,
    rest: u16,
}

impl System {
    /// Prepares managers without starting them.
    pub(crate) fn prepare(root: &Path, managers: usize) -> Self {
        let certs = root.join("certs");
        let made = run(
            "telegraph-manager",
            &["certs", "init", "--dir", text(&certs), "--host", "127.0.0.1"],
        );
        assert!(made.status.success(), "certificates: {}", shown(&made));
        let mut system = Self {
            root: root.to_owned(),
            ports: (0..managers).map(|_| Ports { raft: free_port(), rest: free_port() }).collect(),
            managers: Vec::new(),
            people: Vec::new(),
            names: Vec::new(),
        };
        for number in 1..=managers {
            let log = system.log(&format!("manager-{number}"));
            let arguments = system.manager_arguments(number);
            system.managers.push(Process::new("telegraph-manager", arguments, log));
        }
        system
    }

    /// Starts three managers, registers all users and brings them online.
    pub(crate) fn start(root: &Path, names: &[&'static str]) -> Self {
        let mut system = Self { names: names.to_vec(), ..Self::prepare(root, 3) };
        system.managers.iter_mut().for_each(Process::start);
        for name in names {
            system.write_password(name);
            // Registration is idempotent, so it is retried until there is a leader.
            wait_until(&format!("{name} is registered"), RECOVERY, || {
                let done = system.command(name, &["register", name]);
                done.status.success()
            });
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
    pub(crate) fn command(&self, name: &str, arguments: &[&str]) -> Output {
        let mut all = self.person_arguments(name);
        all.extend(arguments.iter().map(|argument| (*argument).to_owned()));
        let all: Vec<&str> = all.iter().map(String::as_str).collect();
        run("telegraph", &all)
    }

    /// Registers a new user with a separate profile. Returns whether it was acknowledged.
    pub(crate) fn register(&self, name: &str) -> bool {
        self.write_password(name);
        self.command(name, &["register", name]).status.success()
    }

    /// Waits until a manager answers and knows its leader.
    pub(crate) fn await_manager(&mut self, index: usize) {
        wait_until(&format!("manager {} is ready", index + 1), RECOVERY, || {
            self.managers[index].assert_running();
            self.is_ready(index)
        });
    }

    pub(crate) fn is_ready(&self, index: usize) -> bool {
        let (address, ca) = (&self.addresses()[index], self.authority());
        run("telegraph-manager", &["health", "--manager", address, "--ca", text(&ca)])
            .status
            .success()
    }

    /// Waits until a user's running program reports that it is online. If the program is not
    /// running, the command reads the profile itself and reports that the user is offline.
    pub(crate) fn await_person(&mut self, index: usize) {
        let name = self.names[index];
        wait_until(&format!("{name} is back"), RECOVERY, || {
            self.people[index].assert_running();
            let who = self.command(name, &["whoami"]);
            let value: Option<serde_json::Value> = serde_json::from_slice(&who.stdout).ok();
            value.is_some_and(|value| value["address"].is_string())
        });
    }

    /// Returns the directory of a manager.
    pub(crate) fn data(&self, number: usize) -> PathBuf {
        machine(&self.root, &format!("manager-{number}")).join("data")
    }

    /// Returns the addresses at which the managers serve clients.
    pub(crate) fn addresses(&self) -> Vec<String> {
        self.ports.iter().map(|ports| format!("127.0.0.1:{}", ports.rest)).collect()
    }

    /// Returns the file with the certificate of the managers' authority.
    pub(crate) fn authority(&self) -> PathBuf {
        self.root.join("certs/ca.pem")
    }

    /// Returns the file with all that a user's running programs have printed.
    pub(crate) fn screen(&self, name: &str) -> PathBuf {
        self.password_file(name).with_extension("screen")
    }

    pub(crate) fn manager_arguments(&self, number: usize) -> Vec<String> {
        let certs = self.root.join("certs");
        let own = self.ports[number - 1];
        let mut arguments: Vec<String> = vec!["serve".into()];
        let mut flag = |name: &str, value: String| {
            arguments.extend([name.to_owned(), value]);
        };
        flag("--node-id", number.to_string());
        flag("--data-dir", text(&self.data(number)).into());
        for (at, ports) in self.ports.iter().enumerate() {
            let Ports { raft, rest } = ports;
            flag("--member", format!("{}=127.0.0.1:{raft}/127.0.0.1:{rest}", at + 1));
        }
        flag("--raft-listen", format!("127.0.0.1:{}", own.raft));
        flag("--rest-listen", format!("127.0.0.1:{}", own.rest));
        flag("--discovery-listen", "off".into());
        flag("--ca", text(&certs.join("ca.pem")).into());
        flag("--cert", text(&certs.join("manager.pem")).into());
        flag("--key", text(&certs.join("manager.key")).into());
        flag("--log-format", "json".into());
        flag("--bcrypt-cost", "4".into());
        flag("--attempts-per-network", "1000000".into());
        // Low enough that some kills happen during a snapshot, and that there are snapshots to
        // search.
        flag("--snapshot-after", "25".into());
        arguments
    }

    pub(crate) fn person_arguments(&self, name: &str) -> Vec<String> {
        let mut arguments: Vec<String> = vec!["--json".into()];
        let mut flag = |name: &str, value: String| {
            arguments.extend([name.to_owned(), value]);
        };
        flag("--profile", text(&self.profile(name)).into());
        for address in self.addresses() {
            flag("--manager", address);
        }
        flag("--ca", text(&self.authority()).into());
        flag("--password-file", text(&self.password_file(name)).into());
        flag("--timeout", TIMEOUT.into());
        arguments
    }

    pub(crate) fn write_password(&self, name: &str) {
        let file = self.password_file(name);
        let directory = file.parent().expect("a file has a directory");
        fs::create_dir_all(directory).expect("the directory is made");
        fs::write(file, format!("{CANARY_PASSWORD}-{name}\n")).expect("the password is written");
    }

    /// Returns a path outside of the directories that are searched for secrets.
    pub(crate) fn password_file(&self, name: &str) -> PathBuf {
        self.root.join("private").join(name)
    }

    pub(crate) fn profile(&self, name: &str) -> PathBuf {
        machine(&self.root, name).join("profile")
    }

    pub(crate) fn log(&self, name: &str) -> PathBuf {
        let logs = self.root.join("logs");
        fs::create_dir_all(&logs).expect("the directory is made");
        logs.join(format!("{name}.log"))
    }
}

/// Returns the directory that stands for the disk of a manager's or a user's machine.
pub(crate) fn machine(root: &Path, name: &str) -> PathBuf {
    root.join("machines").join(name)
}

/// Returns the files below `directory` that contain one of `secrets`, except for the users'
/// passwords and screens.
pub(crate) fn files_with(directory: &Path, secrets: &[&str]) -> Vec<(PathBuf, String)> {
    let mut found = Vec::new();
    for entry in fs::read_dir(directory).expect("the directory lists") {
        let path = entry.expect("the directory lists").path();
        if path.is_dir() {
            if path.file_name().is_none_or(|name| name != "private") {
                found.extend(files_with(&path, secrets));
            }
            continue;
        }
        let kind = fs::symlink_metadata(&path).expect("the file is there").file_type();
        if kind.is_socket() {
            continue;
        }
        let bytes = fs::read(&path).expect("the file reads");
        for secret in secrets {
            if bytes.windows(secret.len()).any(|window| window == secret.as_bytes()) {
                found.push((path.clone(), (*secret).to_owned()));
            }
        }
    }
    found
}

/// Formats a program's output for a failing test.
pub(crate) fn shown(output: &Output) -> String {
    let out = String::from_utf8_lossy(&output.stdout);
    let err = String::from_utf8_lossy(&output.stderr);
    format!("{}\n{out}\n{err}", output.status)
}

pub(crate) fn text(path: &Path) -> &str {
    path.to_str().expect("temporary directories have plain names")
}

/// Returns a free port that this process has not returned before. It is below those that the system
/// gives to connections, so that it stays free while its manager is down.
pub(crate) fn free_port() -> u16 {
    static NEXT: AtomicU32 = AtomicU32::new(0);
    let next = || (std::process::id() * 100 + NEXT.fetch_add(1, Ordering::Relaxed)) % 20_000;
    let mut ports = (0..20_000).map(|_| 10_000 + next() as u16);
    ports.find(|port| TcpStream::connect(("127.0.0.1", *port)).is_err()).expect("a free port")
}
