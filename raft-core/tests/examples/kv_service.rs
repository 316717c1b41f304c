//! Tests of the key-value service as three processes, some of which are killed.

use std::io::{Read as _, Write as _};
use std::net::{SocketAddr, TcpStream};
use std::path::PathBuf;
use std::process::Command;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Instant;

use serde_json::Value;
use telegraph_test_support::{
    PATIENCE, Process, clean_command, eventually, free_address, wait_until,
};
use tempfile::TempDir;

use super::program;
use crate::mounted::{MIB, Room};

/// Low enough that a few writes cause a snapshot.
const SNAPSHOT_AFTER: &str = "20";

struct Service {
    directory: TempDir,
    members: String,
    processes: Vec<Option<Member>>,
    names: AtomicU64,
    under_valgrind: bool,
}

struct Member {
    _process: Process,
    http: SocketAddr,
}

impl Service {
    fn start() -> Service {
        let mut service = Service::prepare();
        (1..=3).for_each(|id| service.run(id));
        service
    }

    fn prepare() -> Service {
        let members: Vec<String> = (1..=3).map(|id| format!("{id}={}", free_address())).collect();
        let directory = tempfile::tempdir().unwrap();
        let (members, names) = (members.join(","), AtomicU64::new(0));
        Service {
            directory,
            members,
            processes: vec![None, None, None],
            names,
            under_valgrind: false,
        }
    }

    /// Starts the process of a member and waits until it serves requests.
    fn run(&mut self, id: usize) {
        self.run_with(id, &[]);
    }

    fn run_with(&mut self, id: usize, flags: &[&str]) {
        let process = self.spawn(id, flags);
        let line = process.next_line().unwrap_or_default();
        let address = line.trim().strip_prefix("serving http://");
        let Some(address) = address else {
            panic!("node {id} says {line:?}; {}", self.complaints());
        };
        let http = address.parse().unwrap();
        self.processes[id - 1] = Some(Member { _process: process, http });
    }

    /// Starts the process of a member.
    fn spawn(&self, id: usize, flags: &[&str]) -> Process {
        let mut command = clean_command(program::path("kv_service"));
        if self.under_valgrind {
            command = clean_command("valgrind");
            command.args(["--quiet", "--tool=none"]).arg(program::path("kv_service"));
        }
        command
            .args(["--id", &id.to_string(), "--members", &self.members, "--plaintext"])
            .args(["--http", "127.0.0.1:0", "--snapshot-after", SNAPSHOT_AFTER, "--data"])
            .arg(self.data(id))
            .args(flags);
        Process::piped(command, Some(self.directory.path().join(format!("{id}.log"))))
    }

    fn data(&self, id: usize) -> PathBuf {
        self.directory.path().join(id.to_string())
    }

    /// Kills the process of a member, as `kill -9` does.
    fn kill(&mut self, id: usize) {
        drop(self.processes[id - 1].take().unwrap());
    }

    /// Sends a request to a member. Returns the status code and the body.
    fn ask(&self, id: usize, method: &str, path: &str, body: &str) -> (u16, String) {
        self.ask_with(id, method, path, "", body)
    }

    /// The same, with an additional header line.
    fn ask_with(
        &self,
        id: usize,
        method: &str,
        path: &str,
        header: &str,
        body: &str,
    ) -> (u16, String) {
        let http = self.processes[id - 1].as_ref().unwrap().http;
        let mut stream = TcpStream::connect(http).unwrap();
        stream.set_read_timeout(Some(PATIENCE)).unwrap();
        let length = body.len();
        write!(
            stream,
            "{method} {path} HTTP/1.1\r\nhost: kv\r\nconnection: close\r\n{header}\
             content-length: {length}\r\n\r\n{body}"
        )
        .unwrap();
        let mut answer = String::new();
        stream.read_to_string(&mut answer).unwrap();
        let (head, body) = answer.split_once("\r\n\r\n").unwrap();
        let code = head.split(' ').nth(1).unwrap().parse().unwrap();
        (code, body.to_owned())
    }

    /// Retries while there is no leader or the outcome is unknown. All attempts have the same
    /// idempotency key, so that a change is applied once.
    fn insist(&self, id: usize, method: &str, path: &str, body: &str) -> (u16, String) {
        let name = self.names.fetch_add(1, Ordering::Relaxed);
        self.insist_as(&name.to_string(), id, method, path, body)
    }

    fn insist_as(
        &self,
        name: &str,
        id: usize,
        method: &str,
        path: &str,
        body: &str,
    ) -> (u16, String) {
        let header = format!("idempotency-key: {name}\r\n");
        let deadline = Instant::now() + PATIENCE;
        loop {
            let answer = self.ask_with(id, method, path, &header, body);
            if ![503, 504].contains(&answer.0) {
                return answer;
            }
            assert!(Instant::now() < deadline, "{answer:?}; {}", self.complaints());
        }
    }

    /// Sends a membership change to the current leader, and retries until one stays leader long
    /// enough to complete it.
    fn change_members(&self, method: &str, path: &str, body: &str) -> (u16, String) {
        loop {
            let answer = self.insist(self.leader(), method, path, body);
            if answer.0 != 421 {
                return answer;
            }
        }
    }

    fn status(&self, id: usize) -> Value {
        serde_json::from_str(&self.ask(id, "GET", "/status", "").1).unwrap()
    }

    /// Waits until all running members follow the same leader, and returns its id.
    fn leader(&self) -> usize {
        let running: Vec<usize> = (1..=3).filter(|id| self.processes[id - 1].is_some()).collect();
        eventually("all follow one leader", || {
            let leaders: Vec<Value> =
                running.iter().map(|id| self.status(*id)["leader"].clone()).collect();
            let leader = leaders[0].as_u64().map(|id| usize::try_from(id).unwrap());
            let agreed = leaders.iter().all(|leader| *leader == leaders[0]);
            leader.filter(|leader| agreed && running.contains(leader))
        })
    }

    /// Waits until a member has logged this text.
    fn wait_for_line(&self, text: &str) {
        wait_until(text, PATIENCE, || self.complaints().contains(text));
    }

    fn complaints(&self) -> String {
        let log = |id| self.directory.path().join(format!("{id}.log"));
        (1..=3).map(|id| std::fs::read_to_string(log(id)).unwrap_or_default()).collect()
    }
}

#[test]
fn a_killed_leader_is_missed_by_nobody_and_catches_up() {
    let mut service = Service::start();
    let leader = service.leader();
    for id in 1..=3 {
        let path = format!("/kv/key-{id}");
        assert_eq!(service.insist(id, "PUT", &path, &format!("value {id}")).0, 201);
        assert_eq!(service.insist(id % 3 + 1, "GET", &path, "").1, format!("value {id}"));
    }
    assert_eq!(service.insist(1, "PUT", "/kv/key-1", "other").0, 204);
    assert_eq!(service.insist(2, "DELETE", "/kv/key-2", "").0, 204);
    assert_eq!(service.insist(3, "DELETE", "/kv/key-2", "").0, 404);
    assert_eq!(service.insist(1, "PUT", "/kv/a/b/", "slashes").0, 201);
    assert_eq!(service.insist(2, "GET", "/kv/a%2Fb%2F", "").1, "slashes");
    assert_eq!(service.ask(1, "GET", "/kv/", ""), (400, "the key is empty\n".into()));
    // A maximum age of zero is the same as no maximum age.
    assert_eq!(service.insist(3, "GET", "/kv/key-1?max_age_ms=0", "").1, "other");

    assert_eq!(service.insist_as("once", 1, "DELETE", "/kv/key-1", "").0, 204);
    assert_eq!(service.insist(3, "PUT", "/kv/key-1", "other").0, 201);

    service.kill(leader);
    let other = leader % 3 + 1;
    assert_eq!(service.insist(other, "PUT", "/kv/key-4", "without it").0, 201);
    assert_ne!(service.leader(), leader);
    // The repeated change goes to another leader, returns the first reply and has no effect.
    assert_eq!(service.insist_as("once", other, "DELETE", "/kv/key-1", "").0, 204);

    service.run(leader);
    assert_eq!(service.insist(leader, "GET", "/kv/key-4", ""), (200, "without it".into()));
    assert_eq!(service.ask(leader, "GET", "/kv/key-1?local=true", ""), (200, "other".into()));
    assert_eq!(service.ask(leader, "GET", "/kv/key-2?local=true", "").0, 404);
    assert_eq!(service.ask(leader, "GET", "/kv/key-3?local=true", ""), (200, "value 3".into()));
}

#[test]
fn a_member_that_was_away_for_long_is_sent_a_snapshot() {
    let mut service = Service::start();
    let leader = service.leader();
    let away = leader % 3 + 1;
    service.kill(away);
    for number in 0..100 {
        let path = format!("/kv/key-{}", number % 10);
        let code = service.insist(leader, "PUT", &path, &number.to_string()).0;
        assert_eq!(code, if number < 10 { 201 } else { 204 });
    }
    service.wait_for_line("failed to send a snapshot");
    service.run(away);
    for key in 0..10 {
        let value = service.insist(away, "GET", &format!("/kv/key-{key}"), "");
        assert_eq!(value, (200, (90 + key).to_string()));
    }
    service.wait_for_line("a snapshot was installed");
}

#[test]
fn a_fourth_member_joins_and_one_of_the_first_leaves() {
    let mut service = Service::start();
    let leader = service.leader();
    assert_eq!(service.insist(1, "PUT", "/kv/key", "value").0, 201);
    let cluster = service.status(leader)["cluster"].as_str().unwrap().to_owned();
    let address = free_address().to_string();
    service.members = format!("{},4={address}", service.members);
    service.processes.push(None);
    service.run_with(4, &["--join", &cluster]);

    loop {
        let leader = service.leader();
        let (code, text) = service.ask(leader % 3 + 1, "PUT", "/members/4", &address);
        if code == 421 && text.contains(&format!("node {leader}")) {
            break;
        }
        assert_ne!(service.leader(), leader, "a follower says {code}: {text}");
    }
    // The second request stands for one whose reply was lost.
    for _ in 0..2 {
        assert_eq!(service.change_members("PUT", "/members/4", &address), (204, String::new()));
    }
    assert_eq!(service.insist(4, "GET", "/kv/key", ""), (200, "value".into()));
    assert_eq!(service.status(4)["voters"], serde_json::json!([1, 2, 3, 4]));

    let leaving = service.leader() % 3 + 1;
    let path = format!("/members/{leaving}");
    assert_eq!(service.change_members("DELETE", &path, ""), (204, String::new()));
    service.kill(leaving);
    assert_eq!(service.change_members("DELETE", &path, ""), (204, String::new()));
    assert_eq!(service.insist(4, "PUT", "/kv/key", "other").0, 204);
    // Its member list differs from the actual members; it joins all the same.
    service.kill(4);
    service.run_with(4, &["--join", &cluster]);
    assert_eq!(service.insist(4, "GET", "/kv/key", ""), (200, "other".into()));
}

/// The exit code must make a supervisor stop restarting the member.
#[test]
fn a_member_that_was_put_back_from_a_copy_ends_with_a_code_of_its_own_at_every_start() {
    let mut service = Service::start();
    let restored = service.leader() % 3 + 1;
    service.kill(restored);
    let (data, copy) = (service.data(restored), service.directory.path().join("copy"));
    let copy_dir = |from: &PathBuf, to: &PathBuf| {
        assert!(Command::new("cp").arg("-a").args([from, to]).status().unwrap().success());
    };
    copy_dir(&data, &copy);
    service.run(restored);
    assert_eq!(service.insist(restored, "PUT", "/kv/key", "value").0, 201);
    service.kill(restored);
    std::fs::remove_dir_all(&data).unwrap();
    copy_dir(&copy, &data);
    for _ in 0..3 {
        let ended = service.spawn(restored, &[]).wait_for_exit();
        assert_eq!(ended.code(), Some(4), "{}", service.complaints());
    }
    let other = restored % 3 + 1;
    assert_eq!(service.insist(other, "GET", "/kv/key", ""), (200, "value".into()));
}

#[test]
#[ignore = "needs root: .ci/run root-tests"]
fn a_member_whose_disk_is_full_starts_and_serves() {
    let mut service = Service::prepare();
    let room = Room::mount(&service.data(1), 64 * MIB);
    (1..=3).for_each(|id| service.run(id));
    let leader = service.leader();
    assert_eq!(service.insist(leader, "PUT", "/kv/key", "value").0, 201);
    assert_eq!(service.insist(1, "GET", "/kv/key", "").1, "value");
    let reserve = service.data(1).join("raft/reserve");
    wait_until("there is a reserve", PATIENCE, || reserve.exists());
    service.kill(1);
    room.fill(0);
    service.run(1);
    assert_eq!(service.insist(1, "GET", "/kv/key", "").1, "value");
    room.clear();
    // Writes are refused until the members check their free disk space again.
    let is_accepted = || service.insist(1, "PUT", "/kv/key", "with room").0 == 204;
    wait_until("a write is accepted", PATIENCE, is_accepted);
    service.kill(1);
}

#[test]
#[ignore = "needs valgrind: .ci/run tool-tests"]
fn a_node_runs_under_valgrind() {
    let mut service = Service::prepare();
    service.members = format!("1={}", free_address());
    service.under_valgrind = true;
    service.run(1);
    assert_eq!(service.insist(1, "PUT", "/kv/a", "b").0, 201);
    assert_eq!(service.insist(1, "GET", "/kv/a", "").1, "b");
}
