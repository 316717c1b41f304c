//! Tests of messages from strangers, and of idle connections to the program and its control socket.

use std::io::{BufRead, BufReader, Read, Write};
use std::net::TcpStream;
use std::os::unix::net::UnixStream;
use std::process::{ChildStdin, Command, Stdio};
use std::sync::mpsc::{Receiver, Sender, channel};
use std::time::Instant;

use telegraph_service::testing::Child;

use crate::harness::{Site, TIMEOUT};
use crate::program::{Person, code, json, registered};

/// Number of messages of a stranger: more than a request keeps.
const MANY: usize = 12;

/// Running `telegraph run`, with the lines of its stdout and stderr.
struct Terminal {
    _child: Child,
    keys: ChildStdin,
    lines: Receiver<String>,
    /// Address at which others reach it.
    door: String,
}

impl Terminal {
    fn of(person: &Person) -> Self {
        Self::with(person, &[])
    }

    fn with(person: &Person, flags: &[&str]) -> Self {
        let mut command = person.command(&["run", "--listen", "127.0.0.1:0"]);
        command.args(flags);
        Self::start(command)
    }

    fn start(mut command: Command) -> Self {
        command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
        let mut child = Child(command.spawn().unwrap());
        let (said, lines) = channel();
        pass_on(child.stdout.take().unwrap(), said.clone());
        pass_on(child.stderr.take().unwrap(), said);
        let mut terminal =
            Self { keys: child.stdin.take().unwrap(), _child: child, lines, door: String::new() };
        let online = terminal.until("is online at").pop().unwrap();
        let address = online.split("online at ").nth(1).unwrap().split(". ").next().unwrap();
        terminal.door = address.to_owned();
        terminal
    }

    /// Returns the lines up to the first one that contains `words`.
    fn until(&self, words: &str) -> Vec<String> {
        let end = Instant::now() + TIMEOUT;
        let mut seen = Vec::new();
        loop {
            let left = end.saturating_duration_since(Instant::now());
            let line = self.lines.recv_timeout(left);
            seen.push(line.unwrap_or_else(|_| panic!("no {words:?} after {seen:?}")));
            if seen.last().unwrap().contains(words) {
                return seen;
            }
        }
    }

    fn types(&mut self, line: &str) {
        writeln!(self.keys, "{line}").unwrap();
    }
}

fn pass_on(from: impl Read + Send + 'static, to: Sender<String>) {
    std::thread::spawn(move || {
        for line in BufReader::new(from).lines().map_while(Result::ok) {
            if to.send(line).is_err() {
                return;
            }
        }
    });
}

fn texts(lines: &[String]) -> Vec<&str> {
    let messages = lines.iter().filter(|line| line.starts_with(|c: char| c.is_ascii_digit()));
    messages.filter_map(|line| line.split_once(" alice: ")).map(|(_, text)| text).collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_stranger_has_one_line_without_text_until_accepted() {
    let (site, _manager) = Site::running().await;
    let (alice, bob) = (registered(&site, "alice"), registered(&site, "bob"));
    let (mut at_alice, mut at_bob) = (Terminal::of(&alice), Terminal::of(&bob));
    at_alice.types("/to bob");
    let all: Vec<String> = (1..=MANY).map(|number| format!("number {number}")).collect();
    for text in &all {
        at_alice.types(text);
    }
    let shown = at_bob.until("is new to you");
    assert!(!shown.concat().contains("number"), "{shown:?}");
    let who = shown.last().unwrap().trim()[1..].split(' ').next().unwrap();
    at_bob.types(&format!("/read {who}"));
    at_bob.until("→: number 1");
    let contacts = json(&bob.does(&["contacts", "--json"]));
    assert_eq!(contacts["contacts"][0]["standing"], "stranger", "{contacts}");
    assert_eq!(code(&bob.does(&["accept", "alice"])), 0);
    let shown = at_bob.until(&format!("number {MANY}"));
    assert_eq!(texts(&shown), all);

    at_bob.types("/to alice");
    at_bob.types("/reply 2 which one?");
    at_alice.until("#13 bob (reply to #2): which one?");
    at_alice.types("/edit 2 the second");
    at_bob.until("#2 alice (edited): the second");

    at_bob.types("/block alice");
    at_bob.until("alice is blocked");
    let sent = alice.does(&["send", "bob", "still there?", "--timeout", "1"]);
    assert_eq!(code(&sent), 75, "{sent:?}");
    assert_eq!(code(&bob.does(&["unblock", "alice"])), 0);
    at_bob.until("still there?");
    assert_eq!(code(&bob.does(&["block", "nobody"])), 4);

    drop(at_bob);
    let at_bob = Terminal::with(&bob, &["--strangers", "refuse"]);
    let carol = registered(&site, "carol");
    let refused = carol.does(&["send", "bob", "do you know me?"]);
    assert_eq!(code(&refused), 77, "{refused:?}");
    assert_eq!(code(&alice.does(&["send", "bob", "but me"])), 0);
    let shown = at_bob.until("but me");
    assert!(!shown.iter().any(|line| line.contains("do you know me")), "{shown:?}");
}

/// Returns the same command with a low limit on open files.
fn with_few_descriptors(command: &Command) -> Command {
    let mut few = Command::new("sh");
    few.args(["-c", "ulimit -n 48; exec \"$0\" \"$@\""]);
    few.arg(command.get_program()).args(command.get_args());
    for (name, _) in command.get_envs().filter(|(_, value)| value.is_none()) {
        few.env_remove(name);
    }
    few
}

#[tokio::test(flavor = "multi_thread")]
async fn callers_who_say_nothing_do_not_part_the_program_from_its_own_commands() {
    let (site, _manager) = Site::running().await;
    let alice = registered(&site, "alice");
    let run = alice.command(&["run", "--listen", "127.0.0.1:0"]);
    let running = Terminal::start(with_few_descriptors(&run));
    let socket = alice.profile.join("control.sock");
    // Each of the two gets more connections than there may be open files.
    let at_door: Vec<_> = (0..100).map(|_| TcpStream::connect(&running.door).unwrap()).collect();
    let at_socket: Vec<_> = (0..100).map(|_| UnixStream::connect(&socket).unwrap()).collect();
    let who = alice.does(&["whoami", "--json"]);
    assert_eq!(json(&who)["username"], "alice", "{who:?}");
    drop((at_door, at_socket));
    assert_eq!(code(&alice.does(&["whoami"])), 0);
}
