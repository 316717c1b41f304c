//! Tests of the program as a user runs it.

use std::io::{BufRead, BufReader, Write};
use std::os::unix::fs::PermissionsExt;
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
    password: PathBuf,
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
    child: Child,
    lines: Receiver<Value>,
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

#[tokio::test(flavor = "multi_thread")]
async fn two_people_chat_in_two_terminals_while_other_commands_go_through_the_socket() {
    let (site, _manager) = Site::running().await;
    let (alice, bob) = (person(&site, "alice"), person(&site, "bob"));
    let enrolled = alice.register("alice");
    assert_eq!(enrolled["kind"], "enrolled");
    assert_eq!(enrolled["recovery_code"].as_str().unwrap().len(), 39);
    bob.register("bob");
    let (mut at_alice, mut at_bob) = (alice.run(), bob.run());
    let socket = std::fs::metadata(alice.profile.join("control.sock")).unwrap();
    assert_eq!(socket.permissions().mode() & 0o777, 0o600);

    at_alice.types("@bob hello from the keyboard");
    let came = at_bob.until("message");
    assert_eq!(
        (&came["with"], &came["text"]),
        (&"alice".into(), &"hello from the keyboard".into())
    );
    let sent = alice.does(&["send", "bob", "hello", "again", "--wait", "read", "--json"]);
    assert_eq!(code(&sent), 0, "{sent:?}");
    let sent = json(&sent);
    assert_eq!((&sent["kind"], &sent["stage"]), (&"sent".into(), &"read".into()));
    assert_eq!(at_bob.until("message")["text"], "hello again");

    let who = json(&bob.does(&["whoami", "--json"]));
    assert_eq!((&who["username"], &who["logged_in"]), (&"bob".into(), &true.into()));
    assert!(who["address"].is_string());
    let history = json(&bob.does(&["read", "alice", "--json"]));
    assert_eq!(history["messages"].as_array().unwrap().len(), 2);
    let peers = json(&alice.does(&["peers", "--json"]));
    assert_eq!(peers["peers"].as_array().unwrap().len(), 2);
    assert_eq!(code(&alice.does(&["login"])), 5, "the profile is in use");
    assert_eq!(code(&alice.does(&["send", "nobody", "x"])), 4);

    at_alice.types("/to bob");
    at_alice.types("how are you");
    assert_eq!(at_bob.until("message")["text"], "how are you");
    at_bob.types("@alice fine, thanks");
    assert_eq!(at_alice.until("message")["text"], "fine, thanks");
    let stage = at_bob.until("stage");
    assert_eq!(stage["to"], "alice", "{stage}");

    at_alice.types("/quit");
    assert_eq!(at_alice.ends(), Some(0));
    assert!(!alice.profile.join("control.sock").exists());
    at_bob.signal("TERM");
    assert_eq!(at_bob.ends(), Some(0));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_message_to_somebody_away_is_pending_and_goes_out_later() {
    let (site, _manager) = Site::running().await;
    let (alice, bob) = (registered(&site, "alice"), registered(&site, "bob"));
    // The timeout also applies to the managers at first contact, so this may take several
    // attempts.
    let send = || alice.does(&["send", "bob", "later", "--timeout", "1"]);
    let pending = std::iter::repeat_with(send).find(|sent| code(sent) != 69).unwrap();
    assert_eq!(code(&pending), 75, "{pending:?}");
    assert!(String::from_utf8_lossy(&pending.stdout).starts_with("pending"), "{pending:?}");
    let at_bob = bob.run();
    let sent = alice.does(&["send", "bob", "now", "--json"]);
    assert_eq!(code(&sent), 0, "{sent:?}");
    let texts = [at_bob.until("message"), at_bob.until("message")].map(|m| m["text"].clone());
    assert_eq!(texts, ["later", "now"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn failures_have_their_codes() {
    let (site, manager) = Site::running().await;
    let alice = person(&site, "alice");
    let nothing = alice.does(&["whoami"]);
    assert_eq!(code(&nothing), 4, "{nothing:?}");
    let said = String::from_utf8_lossy(&nothing.stderr);
    assert!(said.contains("no account here"), "{said}");
    assert!(!alice.profile.exists(), "asking makes nothing");
    let nothing = alice.does(&["peers"]);
    assert_eq!(code(&nothing), 4, "the same state has the same code: {nothing:?}");
    assert_eq!(code(&alice.does(&["send"])), 2);
    alice.register("alice");
    let who = json(&alice.does(&["whoami", "--json"]));
    assert_eq!((&who["pending"], &who["username"]), (&0.into(), &"alice".into()));
    assert!(who["account_id"].is_string(), "{who}");
    let other = person(&site, "other");
    let mut taken = other.command(&["register", "alice", "--manager", &other.manager]);
    assert_eq!(code(&taken.arg("--ca").arg(&other.ca).output().unwrap()), 5);
    let wrong = site.file("wrong", b"not the password");
    let mut command = alice.command(&["peers"]);
    command.env("TELEGRAPH_PASSWORD_FILE", &wrong);
    let fine = command.output().unwrap();
    assert_eq!(code(&fine), 0, "a flag goes before its variable: {fine:?}");
    let alice = Person { password: wrong, ..alice };
    assert_eq!(code(&alice.does(&["peers"])), 6);
    assert_eq!(code(&alice.does(&["whoami"])), 6);
    let carol = person(&site, "carol");
    let pin = site.fingerprint();
    let arguments = ["register", "carol", "--manager", &carol.manager, "--ca-fingerprint", &pin];
    let pinned = carol.does(&arguments);
    assert_eq!(code(&pinned), 0, "{pinned:?}");
    assert_eq!(code(&carol.does(&["peers"])), 0, "the fingerprint is remembered");
    let other = "ab".repeat(32);
    let told = alice.does(&["login", "--ca-fingerprint", &other]);
    assert_eq!(code(&told), 6, "{told:?}");
    manager.shutdown().await.unwrap();
    drop(manager);
    let alice = person(&site, "alice");
    let away = alice.does(&["peers", "--json", "--timeout", "1"]);
    assert_eq!(code(&away), 69, "{away:?}");
    assert_eq!(json(&away)["exit_code"], 69);
}

#[tokio::test(flavor = "multi_thread")]
async fn nonsense_on_the_control_socket_is_answered_and_does_no_harm() {
    use std::io::Read;
    use std::os::unix::net::UnixStream;
    let (site, _manager) = Site::running().await;
    let alice = registered(&site, "alice");
    let _running = alice.run();
    let long = format!("{}\n", "x".repeat(1 << 20));
    let unknown = "{\"command\":\"revoke\",\"session_id\":\"\",\"more\":1}\n";
    for nonsense in ["\n", "{}\n", "{\"command\":\"format-disk\"}\n", unknown, &long, "no end"] {
        let mut socket = UnixStream::connect(alice.profile.join("control.sock")).unwrap();
        // A request that is too long is not read to its end.
        let _ = socket.write_all(nonsense.as_bytes());
        let _ = socket.shutdown(std::net::Shutdown::Write);
        let mut answer = String::new();
        let _ = socket.read_to_string(&mut answer);
        // The response to a request beyond the limit may have been cut off, too.
        if answer.is_empty() && nonsense.len() > 1 << 18 {
            continue;
        }
        let answer: Value = serde_json::from_str(&answer).unwrap();
        assert_eq!(answer["err"]["exit_code"], 2, "{nonsense:.40}: {answer}");
    }
    let who = json(&alice.does(&["whoami", "--json"]));
    assert_eq!(who["username"], "alice");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_login_elsewhere_ends_a_running_client_with_the_code_of_authentication() {
    let (site, _manager) = Site::running().await;
    let (here, there) = (person(&site, "here"), person(&site, "there"));
    here.register("bob");
    let mut running = here.run();
    let mut login = there.command(&["login", "bob", "--manager", &there.manager]);
    let login = login.arg("--ca").arg(&there.ca).output().unwrap();
    assert_eq!(code(&login), 0, "{login:?}");
    let told = running.until("session-ended");
    assert!(told["detail"].as_str().unwrap().contains("newer login"), "{told}");
    assert_eq!(running.ends(), Some(6));
}

#[tokio::test(flavor = "multi_thread")]
async fn the_end_of_the_input_is_told_and_ends_nothing() {
    let (site, _manager) = Site::running().await;
    let alice = registered(&site, "alice");
    let mut command = alice.command(&["run", "--listen", "127.0.0.1:0"]);
    let mut child = Child(command.stdout(Stdio::null()).stderr(Stdio::piped()).spawn().unwrap());
    let notes = BufReader::new(child.stderr.take().unwrap());
    let (said, lines) = channel();
    let mut running = Running { child, lines };
    let told = notes.lines().map_while(Result::ok).any(|line| line.contains("input ended"));
    assert!(told);
    assert_eq!(running.child.try_wait().unwrap(), None, "it stays online");
    drop(said);
    let who = json(&alice.does(&["whoami", "--json"]));
    assert!(who["address"].is_string(), "{who}");
}
