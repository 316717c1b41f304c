//! Tests of the program, as an operator runs it.

mod administering;
mod assembling;
mod diagnosing;
mod fleet;
mod operating;
mod publishing;
mod relays;
mod rosters;
mod starting;
mod volumes;

use std::io::{BufRead, BufReader};
use std::net::{Ipv4Addr, TcpListener};
use std::path::PathBuf;
use std::process::{Command, Output, Stdio};
use std::time::{Duration, Instant};

use rustix::fs::{Mode, OFlags, open};
use telegraph_service::testing::{
    Child, Ports, System, assert_no_crash, clean_command, eventually, reserve,
};
use tokio::net::TcpSocket;

/// Time limit for any step, even on a very busy machine.
const STEP_TIMEOUT: Duration = Duration::from_secs(300);

fn program(arguments: &[&str]) -> Command {
    let mut command = clean_command(env!("CARGO_BIN_EXE_telegraph-manager"));
    command.args(arguments);
    command
}

fn output(arguments: &[&str]) -> Output {
    program(arguments).stdin(Stdio::null()).output().inspect(assert_no_crash).unwrap()
}

fn text(bytes: &[u8]) -> String {
    String::from_utf8_lossy(bytes).into_owned()
}

/// Development manager. It is killed on drop unless it was stopped before.
struct Development {
    child: Child,
    manager: String,
    ca: String,
    fingerprint: String,
    data: PathBuf,
}

impl Development {
    fn start(more: &[&str]) -> Self {
        let mut command = program(&["serve", "--dev", "--rest-listen", "127.0.0.1:0"]);
        command.args(["--bcrypt-cost", "4"]).args(more);
        // As in a shell that has started a real cluster before.
        command.env("TELEGRAPH_MEMBERS", "1=127.0.0.1:1/127.0.0.1:2,2=127.0.0.1:3/127.0.0.1:4");
        for name in ["TELEGRAPH_CA", "TELEGRAPH_CERT", "TELEGRAPH_KEY"] {
            command.env(name, "/nowhere/real.pem");
        }
        let mut child =
            Child(command.stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap());
        let mut lines = BufReader::new(child.stdout.take().unwrap()).lines();
        let mut printed = |word: &str| {
            let line = lines.by_ref().map_while(Result::ok).find(|line| line.starts_with(word));
            line.unwrap_or_default().split_whitespace().nth(1).unwrap_or_default().to_owned()
        };
        let manager = printed("manager").replace("https://", "");
        let data = printed("data").into();
        let (ca, fingerprint) = (printed("authority"), printed("fingerprint"));
        Self { child, manager, ca, fingerprint, data }
    }

    fn wait_until_ready(&self) -> Output {
        let started = Instant::now();
        loop {
            let result = output(&["health", "--manager", &self.manager, "--ca", &self.ca]);
            if result.status.code() == Some(0) {
                return result;
            }
            assert!(started.elapsed() < STEP_TIMEOUT, "never ready: {result:?}");
        }
    }

    /// Sends a signal, waits for the process to end, and returns its exit code.
    fn stop(&mut self, signal: &str) -> Option<i32> {
        self.child.signal(signal);
        self.child.wait_for_exit().code()
    }
}

#[test]
fn a_development_manager_serves_says_so_and_stops_when_told() {
    let mut development = Development::start(&[]);
    let result = development.wait_until_ready();
    assert!(text(&result.stdout).contains("[+]leader node 1"), "{result:?}");
    let (manager, ca) = (development.manager.clone(), development.ca.clone());
    let at = ["--manager", &manager, "--ca", &ca];
    let live = output(&[&["health", "--live"], at.as_slice()].concat());
    assert_eq!(live.status.code(), Some(0), "{live:?}");
    let status = output(&[&["status", "--json"], at.as_slice()].concat());
    let status: serde_json::Value = serde_json::from_slice(&status.stdout).unwrap();
    assert_eq!(status["ready"], true);
    assert_eq!(status["cluster"]["leader"], 1);
    for ca in [&["--ca", &ca][..], &[&ca]] {
        let fingerprint = output(&[&["certs", "fingerprint"], ca].concat());
        assert_eq!(text(&fingerprint.stdout).trim(), development.fingerprint);
    }
    assert!(development.data.exists());
    assert_eq!(development.stop("TERM"), Some(0));
    let logs = std::io::read_to_string(development.child.stderr.take().unwrap()).unwrap();
    assert!(logs.contains("stopping") && !logs.contains("shutdown timed out"), "{logs}");
    assert!(!development.data.exists(), "what is throw-away is thrown away");
    let gone = output(&[&["health"], at.as_slice()].concat());
    assert!(!gone.status.success());
}

/// A pipe in place of a certificate holds the thread that looks for renewed ones.
#[test]
fn a_failed_manager_ends_although_one_of_its_threads_hangs() {
    let directory = tempfile::tempdir().unwrap();
    let mut development = Development::start(&["--data-dir", directory.path().to_str().unwrap()]);
    development.wait_until_ready();
    std::fs::remove_file(&development.ca).unwrap();
    assert!(Command::new("mkfifo").arg(&development.ca).status().unwrap().success());
    let _writer = eventually("a reader of the pipe", || {
        open(&development.ca, OFlags::WRONLY | OFlags::NONBLOCK, Mode::empty()).ok()
    });
    std::fs::remove_file(development.data.join("identity")).unwrap();
    assert_eq!(development.child.wait_for_exit().code(), Some(1));
    let logs = std::io::read_to_string(development.child.stderr.take().unwrap()).unwrap();
    assert!(logs.contains("shutdown after a failure timed out"), "{logs}");
}

#[test]
fn a_kept_development_manager_is_the_same_cluster_again() {
    let directory = tempfile::tempdir().unwrap();
    let directory_path = directory.path().join("kept");
    let mut fingerprints = Vec::new();
    let mut clusters = Vec::new();
    for signal in ["KILL", "INT"] {
        let mut development = Development::start(&["--data-dir", directory_path.to_str().unwrap()]);
        development.wait_until_ready();
        let (manager, ca) = (development.manager.clone(), development.ca.clone());
        let at = ["--manager", &manager, "--ca", &ca];
        let status = output(&[&["status", "--json"], at.as_slice()].concat());
        let status: serde_json::Value = serde_json::from_slice(&status.stdout).unwrap();
        clusters.push(status["cluster"]["cluster_id"].clone());
        fingerprints.push(development.fingerprint.clone());
        let code = development.stop(signal);
        assert_eq!(code, (signal == "INT").then_some(0));
    }
    assert_eq!(clusters[0], clusters[1]);
    assert_eq!(fingerprints[0], fingerprints[1]);
}

#[test]
fn wrong_settings_are_named_and_exit_with_2() {
    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().join("manager.toml");
    std::fs::write(&file, "nodeid = 1\n").unwrap();
    let file = file.to_str().unwrap();
    for (arguments, printed) in [
        (vec!["serve"], "--bootstrap-expect is missing"),
        (vec!["serve", "--member", "1=a"], "ID=HOST:PORT/HOST:PORT"),
        (vec!["serve", "--discovery-host", "a:b"], "\"b\" is not a port"),
        (vec!["serve", "--discovery-scan", "10.0.0"], "10.0.0.0/24"),
        (vec!["serve", "--config", file], "the nearest known one is `node-id`"),
        (vec!["serve", "--config", "/nonexistent"], "/nonexistent"),
        (vec!["serve", "--backup-keep", "9"], "need --backup-dir"),
        (vec!["serve", "--lease", "15"], "expected a time"),
        (vec!["nonsense"], "unrecognized"),
    ] {
        let refused = output(&arguments);
        assert_eq!(refused.status.code(), Some(2), "{arguments:?}: {refused:?}");
        assert!(text(&refused.stderr).contains(printed), "{arguments:?}: {refused:?}");
    }
}

#[test]
fn an_error_is_said_once_in_one_line_with_what_was_typed() {
    let mut development = Development::start(&[]);
    let logs = BufReader::new(development.child.stderr.take().unwrap());
    let mut logs = logs.lines().map_while(Result::ok);
    let raft = |line: String| Some(line.split_once("raft_addr=")?.1.trim().to_owned());
    let raft = logs.find_map(raft).unwrap();
    // Bound, so that no other process can listen there, but not listening.
    let taken = TcpSocket::new_v4().unwrap();
    taken.bind("127.0.0.1:0".parse().unwrap()).unwrap();
    let gone = taken.local_addr().unwrap().to_string();
    let ca = development.ca.clone();
    let no_ca = "/nonexistent/ca.pem";
    for (arguments, code, expected) in [
        (["--manager", &raft, "--ca", &ca], 69, format!("{raft} is the managers' own (Raft) port")),
        (["--manager", &gone, "--ca", &ca], 69, format!("no manager answers at {gone}: ")),
        (["--manager", &gone, "--ca", no_ca], 1, format!("{no_ca}: No such file")),
    ] {
        let refused = output(&[&["status"], arguments.as_slice()].concat());
        let printed = text(&refused.stderr);
        assert_eq!(refused.status.code(), Some(code), "{printed}");
        assert!(printed.contains(&expected), "{printed}");
        assert_eq!((printed.lines().count(), printed.matches("(os error").count() < 2), (1, true));
        assert!(!printed.contains("https://"), "{printed}");
    }
}

#[test]
fn help_begins_with_examples() {
    for words in [&["--help"][..], &["serve", "--help"]] {
        let help = output(words);
        assert!(text(&help.stdout).starts_with("Examples:"), "{help:?}");
    }
}

#[test]
fn help_is_given_with_help() {
    for result in [&["help", "--help"][..], &["help", "-h"], &["certs", "help", "--help"]] {
        let help = output(result);
        assert_eq!(help.status.code(), Some(0), "{help:?}");
        assert!(text(&help.stdout).contains("Usage: telegraph-manager"), "{help:?}");
    }
}

#[test]
fn logs_for_collectors_have_fields_once_and_in_no_language_of_programmers() {
    let mut development = Development::start(&["--log-format", "json"]);
    development.wait_until_ready();
    assert_eq!(development.stop("TERM"), Some(0));
    let logs = BufReader::new(development.child.stderr.take().unwrap());
    let lines: Vec<serde_json::Value> =
        logs.lines().map(|line| serde_json::from_str(&line.unwrap()).unwrap()).collect();
    let leading = lines.iter().find(|line| line["message"] == "the leader is known").unwrap();
    assert!(leading["term"].is_u64(), "{leading}");
    assert_eq!(leading["spans"][0]["node_id"], 1);
    for line in &lines {
        assert!(line["span"].is_null(), "said by `spans` already: {line}");
        for (_, value) in line.as_object().unwrap() {
            let is_debug = value.as_str().is_some_and(|text| text.contains(" { "));
            assert!(!is_debug && !line.to_string().contains("\\u001b"), "{line}");
        }
    }
}

#[test]
fn a_manager_refuses_nobody_who_only_looks_whether_it_listens() {
    let directory = tempfile::tempdir().unwrap();
    let ports = [(); 2].map(|()| reserve(Ipv4Addr::LOCALHOST, 0).unwrap());
    let [raft, rest] = ports.each_ref().map(|port| port.local_addr().unwrap());
    let system = System::at(directory.path(), vec![Ports { raft, rest }]);
    let mut command = program(&["serve"]);
    let mut child = Child(command.args(system.settings(1)).stderr(Stdio::piped()).spawn().unwrap());
    let logs = BufReader::new(child.stderr.take().unwrap());
    let (manager, ca) = (rest.to_string(), system.authority().display().to_string());
    let (fingerprint, data) = Default::default();
    let mut server = Development { child, manager, ca, fingerprint, data };
    server.wait_until_ready();
    drop(std::net::TcpStream::connect(raft).unwrap());
    assert_eq!(server.stop("TERM"), Some(0));
    let refused = logs.lines().map_while(Result::ok).find(|line| line.contains("are refused"));
    assert_eq!(refused, None, "its own look at its address is one of those");
}

#[test]
fn certificates_are_made_once_and_a_manager_that_is_away_exits_with_69() {
    let directory = tempfile::tempdir().unwrap();
    let certificates = directory.path().join("certs");
    let dir = certificates.to_str().unwrap();
    let made = output(&["certs", "init", "--dir", dir, "--host", "manager-1.example"]);
    assert!(made.status.success(), "{made:?}");
    let fingerprint = text(&made.stdout);
    let fingerprint = fingerprint.lines().last().unwrap().split_whitespace().last().unwrap();
    assert_eq!(fingerprint.len(), 64);
    let again = output(&["certs", "init", "--dir", dir]);
    assert_eq!(again.status.code(), Some(1));
    assert!(text(&again.stderr).contains("exists already"), "{again:?}");
    // Listening but never answering, so that no other process can take the port meanwhile.
    let silent = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = silent.local_addr().unwrap().to_string();
    let ca = certificates.join("ca.pem");
    let ca = ca.to_str().unwrap();
    let away = output(&["status", "--manager", &address, "--ca", ca, "--timeout", "500ms"]);
    assert_eq!(away.status.code(), Some(69), "{away:?}");
}
