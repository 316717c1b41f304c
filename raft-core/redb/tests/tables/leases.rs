//! The leases of the example `job_queue` through outages, and its upgrade from version 1.

use raft_core::Position;
use raft_core::command::codec;
use raft_core::state_machine::{Entry, OnDiskStateMachine as _};
use raft_core::testing::Cluster;
use raft_core_redb::testing::{RedbCluster, assert_replay};
use raft_core_redb::{RedbMachine as _, RedbQueries as _, Store};
use telegraph_test_support::until;
use tempfile::TempDir;

use super::member::{TIMEOUT, fresh_key};
use crate::example::{Command, Found, Query, Queue, Reply};

/// A queue with one leased job, for which the test plays the leader.
struct Played {
    store: Store<Queue>,
    position: Position,
    now_ms: u64,
    _directory: TempDir,
}

impl Played {
    fn with_lease(lease_ms: u32) -> Played {
        let directory = tempfile::tempdir().unwrap();
        let store = Store::new().directory(directory.path());
        let position = Position { term: 1, index: 0 };
        let mut queue = Played { store, position, now_ms: 0, _directory: directory };
        for command in [Command::Expire, submit("job"), Command::Take { lease_ms }] {
            queue.apply(&command);
        }
        queue
    }

    fn apply(&mut self, command: &Command) {
        self.position.index += 1;
        let payload = codec::encode(command).unwrap().into();
        let entry = Entry::new(self.position, self.now_ms, Queue::version_of(command), payload);
        self.store.apply(&[entry], &|_| Vec::new()).unwrap();
    }

    /// Fires the timers for a while. Stops early if the job returns, and then gives the time.
    fn serve(&mut self, for_ms: u64) -> Option<u64> {
        let (reader, end_ms) = (self.store.reader(), self.now_ms + for_ms);
        loop {
            let (due_ms, command) = reader.read(Queue::next_wake_up).unwrap().value.unwrap();
            self.now_ms = due_ms.clamp(self.now_ms, end_ms);
            if due_ms > end_ms {
                return None;
            }

            self.apply(&command);
            let job = reader.read(|queue| queue.query(Query::Job("job".into()))).unwrap().value;
            if format!("{job:?}").contains("Waiting") {
                return Some(self.now_ms);
            }
        }
    }
}

fn submit(name: &str) -> Command {
    Command::Submit { name: name.into() }
}

#[test]
fn without_an_outage_a_lease_ends_on_time_and_costs_few_entries() {
    for (lease_ms, checks) in [(0, 1), (2500, 3), (600_000, 12)] {
        let mut queue = Played::with_lease(lease_ms);
        let taken = queue.position.index;
        assert_eq!(queue.serve(700_000), Some(lease_ms.into()));
        assert_eq!(queue.position.index - taken, checks);
    }
}

#[test]
fn a_worker_has_ten_seconds_after_an_outage_with_or_without_an_election() {
    for elections in [0, 1] {
        for (back_ms, end_ms) in [(15_000, 30_000), (29_999, 39_999), (9_000_000, 9_010_000)] {
            let mut queue = Played::with_lease(30_000);
            queue.position.term += elections;
            queue.now_ms = back_ms;
            assert_eq!(queue.serve(60_000), Some(end_ms), "{elections} elections");
        }
    }
}

#[test]
fn commands_that_a_leader_took_without_a_quorum_do_not_hide_the_outage() {
    let mut queue = Played::with_lease(5000);
    assert_eq!(queue.serve(1000), None);
    for second in 2..=20 {
        queue.now_ms = second * 1000;
        queue.apply(&submit(&second.to_string()));
        queue.apply(&Command::Take { lease_ms: 5000 });
    }
    assert_eq!(queue.serve(60_000), Some(30_000));
}

#[test]
fn frequent_elections_extend_each_lease_of_a_job_only_five_times() {
    let mut queue = Played::with_lease(5000);
    for _ in 0..2 {
        let taken_ms = queue.now_ms;
        let ended_ms = (0..20).find_map(|_| {
            queue.position.term += 1;
            queue.serve(4000)
        });
        // The first check after the fifth election comes at 17 s.
        assert_eq!(ended_ms, Some(taken_ms + 27_000));
        queue.apply(&Command::Take { lease_ms: 5000 });
    }
}

#[tokio::test]
async fn a_job_is_completed_under_its_lease_after_the_cluster_was_down_for_a_day() {
    let cluster = RedbCluster::of(Cluster::of(1), Store::<Queue>::new).await;
    let propose =
        async |it| cluster.member(1).propose_once(fresh_key(), &it, TIMEOUT).await.unwrap();
    propose(submit("job")).await;
    let lease = propose(Command::Take { lease_ms: 3_600_000 }).await.position;
    let job = async || -> Found {
        let query = |queue: &Queue| queue.query(Query::Job("job".into()));
        cluster.member(1).read(TIMEOUT, query).await.unwrap().value
    };
    let before = format!("{:?}", job().await);

    cluster.crash(1).await;
    cluster.clock(1).shift_ms(24 * 3_600_000);
    cluster.start(1).await;
    until("the timer", async || format!("{:?}", job().await) != before).await;

    let complete = Command::Complete { name: "job".into(), lease, result: String::new() };
    assert!(matches!(propose(complete).await.value, Reply::Accepted));
}

/// The queue of 0.1.2 wrote the file. It ends leases so late that version 2 would extend them.
#[test]
fn the_log_and_snapshot_of_version_1_give_the_same_replies_and_rows() {
    let copy = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&copy, include_str!("job_queue.replay")).unwrap();
    assert_replay::<Queue>(&copy, &[]);
}
