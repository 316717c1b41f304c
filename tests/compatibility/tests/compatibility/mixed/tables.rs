//! A rolling upgrade of a service on redb: the example `job_queue`.

#[allow(dead_code, reason = "a client needs only the commands, replies and queries")]
#[path = "../../../../../raft-core/redb/examples/job_queue/queue.rs"]
mod queue;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};

use raft_core::{Position, ReadLevel};
use raft_core_client::query::QueryClient;
use raft_core_client::{TypedClient, TypedSession};
use telegraph_proto::raft::Session;
use telegraph_service::testing::{PATIENCE, wait_until};
use tokio::runtime::Runtime;
use tokio::task::JoinHandle;

use self::queue::{Command, Found, Job, Query, Reply};
use crate::site::programs::Programs::{self, New, Old};
use crate::stored::members::{Kind, Members, NEVER};
use crate::stored::remote::{connect, tell_engine};

#[test]
#[ignore = "needs a release: mixed.sh"]
fn a_service_on_redb_is_upgraded_one_by_one_under_load() {
    let root = tempfile::tempdir().unwrap();
    let mut members = Members::prepare(root.path(), Kind::Tables, Old);
    members.start(NEVER);
    let mut service = Service::under_load(members);

    // An old leader sends a snapshot to a new member.
    service.restart_behind_snapshot(3, New);
    // An old leader is lost without warning, and then one hands over.
    service.await_preferred_leader();
    service.members.processes[0].kill();
    service.start(1, Old);
    service.await_preferred_leader();
    service.members.interrupt(1);
    service.start(1, New);
    // The last old member follows a new leader, and is upgraded after a kill. It must not lag,
    // because version 1 of the queue cannot read a snapshot of version 2.
    service.await_preferred_leader();
    service.members.processes[1].kill();
    service.start(2, New);

    tell_engine(&service.members.raft, Session { enables_strict_mode: true, ..Session::default() });
    service.await_writes();
    service.check();
}

struct Service {
    runtime: Runtime,
    members: Members,
    load: Arc<Load>,
    writers: [JoinHandle<Acknowledged>; 2],
}

#[derive(Default)]
struct Load {
    /// Number of rounds that each writer has finished.
    rounds: [AtomicUsize; 2],
    stop: AtomicBool,
}

#[derive(Default)]
struct Acknowledged {
    submitted: Vec<String>,
    /// Names of the completed jobs, with their leases.
    completed: Vec<(String, Position)>,
}

impl Service {
    fn under_load(mut members: Members) -> Self {
        (1..=3).for_each(|id| drop(members.ask(&format!("{id} show"))));
        let (runtime, load) = (Runtime::new().unwrap(), Arc::new(Load::default()));
        let writers = [0, 1].map(|writer| {
            let session = runtime.block_on(open_session(&members.raft));
            runtime.spawn(write(session, writer, load.clone()))
        });
        let mut service = Self { runtime, members, load, writers };
        service.await_writes();
        service
    }

    /// Waits until each writer has finished further rounds.
    fn await_writes(&mut self) {
        for (rounds, writer) in self.load.rounds.iter().zip(&self.writers) {
            let wanted = rounds.load(Ordering::Relaxed) + 5;
            wait_until("the writes go on", PATIENCE, || {
                self.members.processes.iter_mut().for_each(|it| it.assert_running());
                assert!(!writer.is_finished(), "a write has failed");
                rounds.load(Ordering::Relaxed) >= wanted
            });
        }
    }

    fn await_preferred_leader(&mut self) {
        wait_until("member 1 leads", PATIENCE, || self.members.metric(1, "raft_is_leader") == 1);
        self.await_writes();
    }

    /// Starts a member and lets it catch up. Writes must succeed both without it and with it.
    fn start(&mut self, id: usize, programs: Programs) {
        self.await_writes();
        self.members.programs[id - 1] = programs;
        self.members.processes[id - 1] = self.members.start_one(id, NEVER);
        self.members.ask(&format!("{id} show"));
        self.await_writes();
    }

    /// Stops a member until the others have purged entries that it lacks.
    fn restart_behind_snapshot(&mut self, id: usize, programs: Programs) {
        self.members.interrupt(id);
        self.await_writes();
        let others = |name: &str| {
            Vec::from_iter((1..=3).filter(|it| *it != id).map(|it| self.members.metric(it, name)))
        };
        let missed = others("raft_last_log_index").into_iter().max().unwrap();
        let session = self.runtime.block_on(open_session(&self.members.raft));
        // Names that are too long fill the log, but not the tables.
        let filling = Command::Submit { name: "x".repeat(500_000) };
        wait_until("the log is purged", PATIENCE, || {
            for _ in 0..10 {
                self.runtime.block_on(session.propose(&filling, PATIENCE)).unwrap();
            }
            others("raft_purged_index").iter().all(|purged| *purged > missed)
        });
        self.start(id, programs);
        wait_until("a snapshot is installed", PATIENCE, || {
            self.members.metric(id, "raft_snapshot_install_seconds_count") > 0
        });
    }

    /// Ends the load. Each member must have exactly the jobs and leases that were acknowledged.
    fn check(self) {
        self.load.stop.store(true, Ordering::Relaxed);
        let [one, other] = self.writers.map(|it| self.runtime.block_on(it).unwrap());
        let submitted = one.submitted.into_iter().chain(other.submitted);
        let mut jobs = BTreeMap::from_iter(submitted.map(|name| (name, Job::Waiting)));
        let completed = [one.completed, other.completed].concat();
        let done = completed.len() as u64;
        for (name, lease) in completed {
            let before = jobs.insert(name.clone(), Job::Done { lease, result: name.clone() });
            assert!(matches!(before, Some(Job::Waiting)), "{name} was taken when {before:?}");
        }
        let counts = Found::Counts { waiting: jobs.len() as u64 - done, leased: 0, done };
        let mut expected = vec![(Query::Counts, counts)];
        expected
            .extend(jobs.into_iter().map(|(name, job)| (Query::Job(name), Found::Job(Some(job)))));
        for id in 1..=3 {
            self.runtime.block_on(async {
                let client = connect(&self.members.raft[id - 1..id]).await;
                let queries = QueryClient::<Query, Found>::new(client);
                for (query, wanted) in &expected {
                    let found = queries.query(query, ReadLevel::Linearizable, PATIENCE).await;
                    let found = found.unwrap().value;
                    assert_eq!(format!("{found:?}"), format!("{wanted:?}"), "member {id}");
                }
            });
            assert_eq!(self.members.metric(id, "raft_replica_differs"), 0, "member {id}");
        }
    }
}

async fn open_session(members: &[String]) -> TypedSession<Command, Reply> {
    let client = TypedClient::<Command, Reply>::new(connect(members).await, |_| 1);
    client.open_session(PATIENCE).await.unwrap()
}

/// Submits two jobs and completes one in each round. Since a further job always waits and no lease
/// runs out, a `Take` that is applied twice leaves a job leased.
async fn write(
    session: TypedSession<Command, Reply>,
    writer: usize,
    load: Arc<Load>,
) -> Acknowledged {
    let mut acknowledged = Acknowledged::default();
    while !load.stop.load(Ordering::Relaxed) {
        for _ in 0..2 {
            let name = format!("job-{writer}-{}", acknowledged.submitted.len());
            accepted(&session, Command::Submit { name: name.clone() }).await;
            acknowledged.submitted.push(name);
        }
        let taken = session.propose(&Command::Take { lease_ms: u32::MAX }, PATIENCE).await;
        let Reply::Taken { name, lease } = taken.unwrap().value else { panic!("no job waits") };
        acknowledged.completed.push((name.clone(), lease));
        accepted(&session, Command::Complete { result: name.clone(), name, lease }).await;
        load.rounds[writer].fetch_add(1, Ordering::Relaxed);
    }
    acknowledged
}

async fn accepted(session: &TypedSession<Command, Reply>, command: Command) {
    let reply = session.propose(&command, PATIENCE).await.unwrap().value;
    assert!(matches!(reply, Reply::Accepted), "{reply:?}");
}
