//! Tests of messages from strangers, and of idle connections to the program and its control socket.

use std::net::TcpStream;
use std::os::unix::net::UnixStream;
use std::process::Command;

use telegraph_test_support::{Process, wrapped};

use crate::harness::Site;
use crate::program::{Person, code, json, registered};

/// Number of messages of a stranger: more than a request keeps.
const MANY: usize = 12;

/// Prepares `telegraph run`.
fn run(person: &Person) -> Command {
    person.command(&["run", "--listen", "127.0.0.1:0"])
}

/// Starts `telegraph run` on pipes, and waits until it is online.
fn online(command: Command) -> Process {
    let process = Process::piped(command, None);
    process.lines_until("is online at");
    process
}

fn texts(lines: &[String]) -> Vec<&str> {
    let messages = lines.iter().filter(|line| line.starts_with(|c: char| c.is_ascii_digit()));
    messages.filter_map(|line| line.split_once(" alice: ")).map(|(_, text)| text).collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_stranger_has_one_line_without_text_until_accepted() {
    let (site, _manager) = Site::running().await;
    let (alice, bob) = (registered(&site, "alice"), registered(&site, "bob"));
    let (mut at_alice, mut at_bob) = (online(run(&alice)), online(run(&bob)));
    at_alice.send("/to bob").unwrap();
    let all: Vec<String> = (1..=MANY).map(|number| format!("number {number}")).collect();
    for text in &all {
        at_alice.send(text).unwrap();
    }
    let shown = at_bob.lines_until("is new to you");
    assert!(!shown.concat().contains("number"), "{shown:?}");
    let who = shown.last().unwrap().trim()[1..].split(' ').next().unwrap();
    at_bob.send(&format!("/read {who}")).unwrap();
    at_bob.lines_until("→: number 1");
    let contacts = json(&bob.does(&["contacts", "--json"]));
    assert_eq!(contacts["contacts"][0]["standing"], "stranger", "{contacts}");
    assert_eq!(code(&bob.does(&["accept", "alice"])), 0);
    let shown = at_bob.lines_until(&format!("number {MANY}"));
    assert_eq!(texts(&shown), all);

    at_bob.send("/to alice").unwrap();
    at_bob.send("/reply 2 which one?").unwrap();
    at_alice.lines_until("#13 bob (reply to #2): which one?");
    at_alice.send("/edit 2 the second").unwrap();
    at_bob.lines_until("#2 alice (edited): the second");

    at_bob.send("/block alice").unwrap();
    at_bob.lines_until("alice is blocked");
    let sent = alice.does(&["send", "bob", "still there?", "--timeout", "1"]);
    assert_eq!(code(&sent), 75, "{sent:?}");
    assert_eq!(code(&bob.does(&["unblock", "alice"])), 0);
    at_bob.lines_until("still there?");
    assert_eq!(code(&bob.does(&["block", "nobody"])), 4);

    drop(at_bob);
    let mut refusing = run(&bob);
    refusing.args(["--strangers", "refuse"]);
    let at_bob = online(refusing);
    let carol = registered(&site, "carol");
    let refused = carol.does(&["send", "bob", "do you know me?"]);
    assert_eq!(code(&refused), 77, "{refused:?}");
    assert_eq!(code(&alice.does(&["send", "bob", "but me"])), 0);
    let shown = at_bob.lines_until("but me");
    assert!(!shown.iter().any(|line| line.contains("do you know me")), "{shown:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn callers_who_say_nothing_do_not_part_the_program_from_its_own_commands() {
    let (site, _manager) = Site::running().await;
    let alice = registered(&site, "alice");
    let with_few_descriptors = ["sh", "-c", "ulimit -n 48; exec \"$0\" \"$@\""];
    let running = Process::piped(wrapped(&with_few_descriptors, &run(&alice)), None);
    let line = running.lines_until("is online at").pop().unwrap();
    let door = line.split("online at ").nth(1).unwrap().split(". ").next().unwrap();
    let socket = alice.profile.join("control.sock");
    // Each of the two gets more connections than there may be open files.
    let at_door: Vec<_> = (0..100).map(|_| TcpStream::connect(door).unwrap()).collect();
    let at_socket: Vec<_> = (0..100).map(|_| UnixStream::connect(&socket).unwrap()).collect();
    let who = alice.does(&["whoami", "--json"]);
    assert_eq!(json(&who)["username"], "alice", "{who:?}");
    drop((at_door, at_socket));
    assert_eq!(code(&alice.does(&["whoami"])), 0);
}
