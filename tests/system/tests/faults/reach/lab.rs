//! Manager, relay and people as real programs.

use std::fs;
use std::net::SocketAddr;
use std::os::unix::net::UnixStream;
use std::path::PathBuf;
use std::process::Output;
use std::sync::Mutex;

use serde_json::Value;
use telegraph_service::testing::{
    PATIENCE, Ports, Process, System, built, files_below, poll, run, shown, text, wait_until,
};
use tempfile::TempDir;

use super::internet::{self, SERVERS};

/// Part of every text, file name and file.
pub(super) const CANARY: &str = "canary-5b2e";
pub(super) const FILE_BYTES: usize = 700_000;
/// A relative name would be taken for one of our programs.
const ENV: &str = "/usr/bin/env";

pub(super) struct Lab {
    system: System,
    root: TempDir,
}

/// User whose `telegraph run` is in the namespace of the same name.
pub(super) struct Person<'a> {
    pub(super) name: String,
    system: &'a System,
    process: Mutex<Process>,
}

impl Lab {
    /// Creates the network, and starts the manager.
    pub(super) fn new(names_relay: bool) -> (Self, Process) {
        internet::create();
        let root = tempfile::tempdir().unwrap();
        let (raft, rest) = ((SERVERS, 7000).into(), (SERVERS, 8000).into());
        let ports = vec![Ports { raft, rest }];
        let lab = Self { system: System::at(root.path(), ports), root };
        let mut arguments = lab.system.manager_arguments(1);
        if names_relay {
            arguments.push(format!("--relay={}", Self::relay_address()));
            arguments.push(format!("--relay-key={}", text(&lab.relay_key())));
        }
        let manager = lab.start("telegraph-manager", &arguments);
        wait_until("the manager is ready", PATIENCE, || lab.system.is_ready(0));
        (lab, manager)
    }

    pub(super) fn relay_address() -> SocketAddr {
        (SERVERS, 7443).into()
    }

    pub(super) fn relay_key(&self) -> PathBuf {
        self.root.path().join("certs/relay.key")
    }

    pub(super) fn relay(&self) -> Process {
        let key = format!("--key={}", text(&self.relay_key()));
        let listen = format!("--listen={}", Self::relay_address());
        self.start("telegraph-relay", &["serve".into(), key, listen])
    }

    /// Registers a user, and brings them online at a new port with each start, if `port` is 0.
    pub(super) fn person(&self, namespace: String, port: u16, flags: &[&str]) -> Person<'_> {
        let (system, name) = (&self.system, namespace);
        assert!(system.register(&name));
        let listen = format!("--listen=0.0.0.0:{port}");
        let mut words = vec!["TELEGRAPH_LOG=peer_messaging=debug".into()];
        words.extend(inside(system, &name, &[flags, &["run", &listen]].concat()));
        let person =
            Person { process: Process::new(ENV, words, system.log(&name)).into(), name, system };
        person.start();
        person
    }

    /// Searches all that any program has stored or logged.
    pub(super) fn assert_no_canary(&self) {
        let mut files = files_below(self.root.path());
        files.retain(|file| {
            let bytes = fs::read(file).unwrap_or_default();
            String::from_utf8_lossy(&bytes).contains(CANARY)
        });
        assert!(!files.is_empty(), "the search finds the files that people have saved");
        files.retain(|file| !file.starts_with(self.root.path().join("private")));
        assert!(files.is_empty(), "{files:?}");
    }

    /// Starts a server whose working directory and log are searched.
    fn start(&self, program: &str, arguments: &[String]) -> Process {
        let (root, path) = (text(self.root.path()), built(program));
        let words = ["-C", root, "TELEGRAPH_LOG=info,telegraph=trace", text(&path)];
        let words = words.into_iter().chain(arguments.iter().map(String::as_str));
        let mut process = Process::unattended(ENV, words, self.system.log(program));
        process.start();
        process
    }
}

impl Person<'_> {
    pub(super) fn start(&self) {
        let mut process = self.process.lock().unwrap();
        process.start();
        // An earlier command would take the profile for itself.
        wait_until("the program holds its profile", PATIENCE, || {
            process.assert_running();
            UnixStream::connect(self.system.profile(&self.name).join("control.sock")).is_ok()
        });
        self.awaits(&["whoami"], |it| it["address"].is_string());
    }

    pub(super) fn kill(&self) {
        self.process.lock().unwrap().kill();
    }

    pub(super) fn command(&self, arguments: &[&str]) -> Output {
        let limit = vec!["timeout".into(), PATIENCE.as_secs().to_string()];
        run(ENV, &[limit, inside(self.system, &self.name, arguments)].concat())
    }

    /// Runs a command that must succeed, and returns its last JSON value.
    pub(super) fn ask(&self, arguments: &[&str]) -> Value {
        let output = self.command(arguments);
        assert!(output.status.success(), "{} {arguments:?}: {}", self.name, shown(&output));
        serde_json::Deserializer::from_slice(&output.stdout).into_iter().last().unwrap().unwrap()
    }

    /// Repeats a command until its answer fits. Each is a process, and many people ask at once.
    pub(super) fn awaits(&self, arguments: &[&str], fits: impl Fn(&Value) -> bool) {
        let found = poll(PATIENCE, 300, || Some(self.ask(arguments)).filter(&fits));
        assert!(found.is_some(), "{} {arguments:?}: {}", self.name, self.ask(arguments));
    }

    /// Puts a message into the outbox, and returns its id.
    pub(super) fn send(&self, to: &Self, word: &str) -> String {
        let sent = self.ask(&["send", &to.name, &format!("{CANARY} {word}"), "--wait", "pending"]);
        sent["message_id"].as_str().unwrap().into()
    }

    pub(super) fn is_read(&self, id: &str) {
        self.awaits(&["status", id], |it| it["stage"] == "read");
    }

    /// Sends a message, and waits for its read receipt.
    pub(super) fn tell(&self, to: &Self, word: &str) {
        self.is_read(&self.send(to, word));
    }

    /// Waits until a message is pending for a reason whose code begins like this.
    pub(super) fn is_held_up(&self, id: &str, code: &str) {
        self.awaits(&["status", id], |status| {
            let found = status["obstacle"]["code"].as_str();
            status["stage"] == "pending" && found.is_some_and(|it| it.starts_with(code))
        });
    }

    /// Returns the words of the newest incoming messages, in order.
    pub(super) fn received(&self, from: &Self) -> Vec<String> {
        let history = self.ask(&["read", &from.name, "--peek", "--limit", "1000"]);
        let incoming =
            history["messages"].as_array().unwrap().iter().filter(|it| it["direction"] == "in");
        incoming.filter_map(|it| Some(it["text"].as_str()?.split_once(' ')?.1.into())).collect()
    }

    /// Returns the path to the only contact.
    pub(super) fn path(&self) -> Value {
        self.ask(&["contacts"])["contacts"][0]["path"].clone()
    }

    /// Sends a file, and compares what arrives.
    pub(super) fn hand_over_file(&self, to: &Self) {
        let folder = self.system.password_file(&self.name).with_extension("files");
        fs::create_dir_all(&folder).unwrap();
        let lines = (0..).flat_map(|number| format!("{CANARY} {number}\n").into_bytes());
        let (source, content) = (folder.join(CANARY), Vec::from_iter(lines.take(FILE_BYTES)));
        fs::write(&source, &content).unwrap();
        let offer = self.ask(&["files", "send", &to.name, text(&source)]);
        let id = offer["message_id"].as_str().unwrap();
        self.is_read(id);
        to.ask(&["files", "accept", id]);
        to.ask(&["files", "save", id, text(&folder.join(id))]);
        assert!(fs::read(folder.join(id)).unwrap() == content);
    }
}

/// Returns the words that run `telegraph` at a user's host.
fn inside(system: &System, name: &str, arguments: &[&str]) -> Vec<String> {
    let start = ["ip", "netns", "exec", name, text(&built("telegraph"))].map(String::from);
    let arguments = arguments.iter().map(ToString::to_string);
    start.into_iter().chain(system.person_arguments(name)).chain(arguments).collect()
}
