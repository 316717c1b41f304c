//! The example, as processes that are killed.

use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;

use clap::Parser as _;
use raft_core::{Position, ReadLevel};
use raft_core_redb::{RedbQueries as _, Store};
use telegraph_test_support::{Process, free_address, retry, until};
use tempfile::TempDir;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};

use super::member::{TIMEOUT, assert_names, start};
use super::process::{child_arguments, start_child};
use crate::example::{Arguments, Command, Found, Query, Queue, Remote, Reply, connect, run};

const ROUNDS: u64 = 3;
const JOBS_PER_ROUND: u64 = 20;

struct System {
    /// All processes so far, also the killed ones.
    processes: Vec<Process>,
    /// Current process of each member.
    members: BTreeMap<u8, usize>,
    addresses: Vec<SocketAddr>,
    directory: TempDir,
}

impl System {
    async fn start() -> System {
        let addresses = vec![free_address(), free_address(), free_address()];
        let (members, directory) = (BTreeMap::new(), tempfile::tempdir().unwrap());
        let mut system = System { processes: Vec::new(), members, addresses, directory };
        for id in 1..=3 {
            system.start_member(id).await;
        }
        system
    }

    fn spawn(&mut self, role: &[&str]) -> usize {
        let members = Vec::from_iter(self.addresses.iter().map(ToString::to_string)).join(",");
        let arguments = [&["job_queue", "--members", &members], role].concat();
        self.processes.push(start_child("no_job_is_lost", &arguments));
        self.processes.len() - 1
    }

    async fn start_member(&mut self, id: u8) {
        let path = self.directory.path().join(id.to_string());
        let index = self.spawn(&["member", &id.to_string(), path.to_str().unwrap(), "127.0.0.1:0"]);
        self.members.insert(id, index);
        self.processes[index].says("metrics at", 1).await;
    }

    /// Waits until the metrics of one of these members show that it leads.
    async fn leader(&self, among: &[u8]) -> u8 {
        let (mut ids, mut id) = (among.iter().cycle(), 0);
        until("a leader", async || {
            id = *ids.next().unwrap();
            let url = &self.processes[self.members[&id]].said("metrics at http://")[0];
            let address = url.trim_end_matches("/metrics");
            let mut stream = tokio::net::TcpStream::connect(address).await.unwrap();
            stream.write_all(b"GET /metrics HTTP/1.0\r\n\r\n").await.unwrap();
            let mut page = String::new();
            stream.read_to_string(&mut page).await.unwrap();
            page.lines().any(|line| line == "raft_is_leader 1")
        })
        .await;
        id
    }

    /// Returns the positions that lines of one kind have given for each job.
    fn positions(&self, prefix: &str) -> BTreeMap<String, BTreeSet<Position>> {
        let mut found = BTreeMap::<_, BTreeSet<_>>::new();
        for line in self.processes.iter().flat_map(|process| process.said(prefix)) {
            let words = Vec::from_iter(line.split(' '));
            found.entry(words[0].replace('"', "")).or_default().insert(words[2].parse().unwrap());
        }
        found
    }
}

async fn ask((_, queries): &Remote, query: Query) -> String {
    let found: Found = queries.query(&query, ReadLevel::Linearizable, TIMEOUT).await.unwrap().value;
    format!("{found:?}")
}

#[tokio::test]
async fn no_job_is_lost_or_completed_twice_while_leaders_and_workers_are_killed() {
    if let Some(arguments) = child_arguments() {
        return run(Arguments::parse_from(arguments)).await.unwrap();
    }
    let mut system = System::start().await;
    system.leader(&[1, 2, 3]).await;
    let (queue, mut names) = (connect(&system.addresses).await.unwrap(), BTreeSet::new());
    for round in 0..ROUNDS {
        for name in (0..JOBS_PER_ROUND).map(|number| format!("job-{round}-{number}")) {
            names.insert(name.clone());
            let submit = Command::Submit { name };
            retry(&[], || queue.0.propose(&submit, TIMEOUT)).await.unwrap();
        }
        // One worker never finishes, one outlasts its leases, and two are sound.
        let mut workers = Vec::new();
        for (lease, work) in [("1500", "9999999"), ("1", "300"), ("2000", "90"), ("2000", "90")] {
            let worker = system.spawn(&["worker", lease, work]);
            if workers.len() < 3 {
                let sign = ["Took ", "Refused ", "Accepted "][workers.len()];
                system.processes[worker].says(sign, 1).await;
            }
            workers.push(worker);
        }
        // The last round kills all members at once.
        let leader = system.leader(&[1, 2, 3]).await;
        let (victims, others): (Vec<u8>, Vec<u8>) =
            (1..=3).partition(|id| *id == leader || round + 1 == ROUNDS);
        victims.iter().for_each(|id| system.processes[system.members[id]].kill());
        if !others.is_empty() {
            system.leader(&others).await;
        }
        for id in victims {
            system.start_member(id).await;
        }
        workers.into_iter().for_each(|worker| system.processes[worker].kill());
    }
    system.spawn(&["worker", "5000", "0"]);
    until("all announcements", async || system.positions("done ").keys().eq(&names)).await;
    system.leader(&[1]).await;

    let counts = format!("Counts {{ waiting: 0, leased: 0, done: {} }}", names.len());
    assert_eq!(ask(&queue, Query::Counts).await, counts);
    let [took, accepted, done] = ["Took ", "Accepted ", "done "].map(|it| system.positions(it));
    for name in &names {
        assert_eq!(done[name].len(), 1, "{name} was completed at {:?}", done[name]);
        let (lease, result) = (took[name].last().unwrap(), name.to_uppercase());
        assert!(accepted.get(name).into_iter().flatten().all(|it| it == lease), "{name}");
        let job = ask(&queue, Query::Job(name.clone())).await;
        assert_names(job, &format!("Done {{ lease: {lease:?}, result: {result:?} }}"));
    }
    let expired: usize = took.values().map(|leases| leases.len() - 1).sum();
    assert!(expired as u64 >= 2 * ROUNDS, "only {expired} leases have expired");
}

#[tokio::test]
async fn a_lease_expires_after_a_restart_and_only_its_successor_completes_the_job() {
    let (directory, name) = (tempfile::tempdir().unwrap(), || "job".to_owned());
    let node = start::<Queue>(directory.path()).await;
    node.propose(&Command::Submit { name: name() }, TIMEOUT).await.unwrap();
    let old = node.propose(&Command::Take { lease_ms: 1000 }, TIMEOUT).await.unwrap().position;
    node.shutdown().await.unwrap();
    let node = start::<Queue>(directory.path()).await;
    let counts = async || node.read(TIMEOUT, |queue| queue.query(Query::Counts)).await.unwrap();
    until("expiry", async || matches!(counts().await.value, Found::Counts { waiting: 1, .. }))
        .await;
    let propose = async |command| node.propose(&command, TIMEOUT).await.unwrap().value;
    assert!(matches!(propose(Command::Submit { name: name().repeat(400) }).await, Reply::Refused));
    let taken = propose(Command::Take { lease_ms: u32::MAX }).await;
    let Reply::Taken { lease: new, .. } = taken else { panic!("the job was not waiting") };
    for (lease, reply) in [(old, "Refused"), (new, "Accepted")].repeat(2) {
        propose(Command::Expire).await;
        propose(Command::Submit { name: name() }).await;
        let complete = Command::Complete { name: name(), lease, result: String::new() };
        assert_eq!(format!("{:?}", propose(complete).await), reply);
    }
    assert_eq!(node.read(TIMEOUT, |queue| queue.outbox.len()).await.unwrap().value, 1);
    node.shutdown().await.unwrap();
}

#[test]
fn results_that_share_a_position_all_reach_the_outbox() {
    use raft_core::state_machine::{Entry, OnDiskStateMachine as _};
    let (directory, lease) = (tempfile::tempdir().unwrap(), Position { term: 1, index: 5 });
    let mut store = Store::<Queue>::new().directory(directory.path());
    for name in ["a", "b", "c"].map(String::from) {
        let complete = Command::Complete { name: name.clone(), lease, result: String::new() };
        let pack = [Command::Submit { name }, Command::Take { lease_ms: 1 }, complete];
        let pack = pack.map(|it| raft_core::command::codec::encode(&it).unwrap());
        store.apply(&pack.map(|it| Entry::new(lease, 0, 1, it.into())), &|_| Vec::new()).unwrap();
    }
    assert_eq!(store.reader().read(|queue| queue.outbox.len()).unwrap().value, 3);
}
