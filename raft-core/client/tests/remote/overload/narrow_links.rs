//! A cluster that manages ten commands a second, because its followers are behind narrow links.
//! The tests run in virtual time, so their counts do not depend on the machine.

use std::ops::Deref;
use std::time::Duration;

use raft_core::internal::testing::simulate_on_this_thread;
use raft_core::testing::{Cluster, LogKind, TypedCluster};
use raft_core::{Node, ReadLevel};
use raft_core_client::{ProposeError, SessionId};
use raft_core_wire::rpc::propose::Propose;
use raft_core_wire::rpc::reply::Outcome;
use telegraph_proto::raft;
use tokio::time::{Instant, sleep};

use super::load::{Caller, Cost, Kind, Numbers, Tally, client};
use crate::real_member::TIMEOUT;

const SECOND: Duration = Duration::from_secs(1);
const USUAL: Duration = Duration::from_secs(5);

/// Number of heavy commands that the cluster manages in a second.
const CAPACITY: u32 = 10;
const HEAVY: Cost = Cost { sleeps: Duration::ZERO, bytes: 4000 };
const LIGHT: Cost = Cost { sleeps: Duration::ZERO, bytes: 0 };

const KINDS: [Kind; 6] =
    [Kind::Plain, Kind::Batch, Kind::Key, Kind::KeyTriedOnce, Kind::Session, Kind::Pack];

/// Three members. Replies are small, so they pass the queue of a narrow link.
struct Narrow {
    cluster: TypedCluster<Numbers>,
    leader_id: u64,
    follower_id: u64,
}

impl Deref for Narrow {
    type Target = TypedCluster<Numbers>;

    fn deref(&self) -> &TypedCluster<Numbers> {
        &self.cluster
    }
}

impl Narrow {
    async fn start() -> Narrow {
        Narrow::with_pending(16_384).await
    }

    async fn with_pending(limit: usize) -> Narrow {
        simulate_on_this_thread();
        let plan = Cluster::of(3).log(LogKind::Simulated);
        let plan = plan.configure(move |_, config| {
            config.max_pending_proposals = limit;
            // Heartbeats would take most of the processor time.
            config.heartbeat_interval = SECOND / 2;
            config.election_timeout_min = SECOND;
            config.election_timeout_max = 3 * SECOND / 2;
            config.quorum_loss_probe_interval = 3 * SECOND;
        });
        let cluster = plan.start_typed().await;
        let leader_id = cluster.leader().await;
        let follower_id = leader_id % 3 + 1;
        cluster.wait("the rules", || cluster.node(leader_id).internal().has_new_rules()).await;

        // Each command has about a hundred bytes around it.
        let bits = u64::from(CAPACITY) * (HEAVY.bytes as u64 + 100) * 8;
        for id in (1..=3).filter(|id| *id != leader_id) {
            cluster.network().set_bandwidth(&format!("node-{id}"), bits);
        }

        // The leader learns from its first late answers that the links are narrow.
        let caller = Caller::new(&cluster.node(leader_id), Kind::Plain, TIMEOUT).await;
        Tally::of(caller.burst(CAPACITY as usize, HEAVY)).await;
        Narrow { cluster, leader_id, follower_id }
    }

    fn leader(&self) -> Node {
        self.node(self.leader_id)
    }

    fn follower(&self) -> Node {
        self.node(self.follower_id)
    }

    async fn logged(&self) -> usize {
        // The status follows the log by a moment of virtual time.
        sleep(SECOND / 10).await;
        self.leader().status().last_log.index as usize
    }

    /// Returns a caller on the leader, one on a follower, and a remote one.
    async fn callers(&self, kind: Kind, timeout: Duration) -> [Caller; 3] {
        [
            Caller::new(&self.leader(), kind, timeout).await,
            Caller::new(&self.follower(), kind, timeout).await,
            Caller::new(&client(self).await, kind, timeout).await,
        ]
    }

    /// Offers five times the capacity for nine seconds. The last six show the steady rate.
    async fn assert_works_at_capacity(&self, way: &impl Propose, kind: Kind) {
        let caller = Caller::new(way, kind, USUAL).await;
        let logged = self.logged().await;
        let mut calls = caller.offer(5 * CAPACITY, 9, HEAVY).await;
        let late = Tally::of(calls.split_off(calls.len() / 3)).await;
        let early = Tally::of(calls).await;

        let counts = (kind, early.counts(), late.counts());
        assert!(late.acknowledged.len() >= 6 * CAPACITY as usize * 8 / 10, "{counts:?}");
        assert!(late.overloaded.len() > 3 * late.acknowledged.len(), "{counts:?}");
        for tally in [&early, &late] {
            assert!(tally.unknown.is_empty() && tally.failed.is_empty(), "{counts:?}");
            tally.assert_true(self, self.leader_id).await;
        }
        let acknowledged = early.acknowledged.len() + late.acknowledged.len();
        assert!(
            self.logged().await - logged <= acknowledged,
            "no refusal and no copy is in the log"
        );
    }
}

#[tokio::test(start_paused = true)]
async fn on_the_leader_what_the_cluster_can_do_succeeds_and_the_rest_never_enters_the_log() {
    let cluster = Narrow::start().await;
    for kind in KINDS {
        cluster.assert_works_at_capacity(&cluster.leader(), kind).await;
    }
}

#[tokio::test(start_paused = true)]
async fn the_same_holds_on_a_follower() {
    let cluster = Narrow::start().await;
    for kind in [Kind::Plain, Kind::Key, Kind::Pack] {
        cluster.assert_works_at_capacity(&cluster.follower(), kind).await;
    }
}

#[tokio::test(start_paused = true)]
async fn the_same_holds_for_a_remote_client() {
    let cluster = Narrow::start().await;
    for kind in [Kind::Batch, Kind::KeyTriedOnce, Kind::Session] {
        cluster.assert_works_at_capacity(&client(&cluster).await, kind).await;
    }
}

/// A member or client as in 0.1.3, which sees no sign of life. It names the deadline of each
/// attempt instead of the whole one, and ends the first attempt after two seconds.
#[derive(Clone)]
struct Older<P>(P);

impl<P: Propose> Propose for Older<P> {
    async fn attempt(&self, command: raft::Command, deadline: Instant) -> Outcome {
        self.0.attempt(command, deadline).await
    }

    fn random_id(&self) -> Result<SessionId, ProposeError> {
        self.0.random_id()
    }

    fn record(&self, _: Instant, outcome: Outcome) -> Outcome {
        outcome
    }
}

#[tokio::test(start_paused = true)]
async fn callers_that_name_only_the_deadline_of_an_attempt_have_few_unknown_outcomes() {
    let cluster = Narrow::start().await;
    let member = Caller::new(&Older(cluster.follower()), Kind::Key, USUAL).await;
    let remote = Caller::new(&Older(client(&cluster).await), Kind::Session, USUAL).await;
    for caller in [member, remote] {
        let tally = Tally::of(caller.offer(5 * CAPACITY, 12, HEAVY).await).await;
        let counts @ [acknowledged, overloaded, unknown, failed] = tally.counts();
        assert!(acknowledged >= 12 * CAPACITY as usize && failed == 0, "{counts:?}");
        assert!(unknown * 100 < acknowledged + overloaded, "{counts:?}");
        tally.assert_true(&cluster, cluster.leader_id).await;
    }
}

#[tokio::test(start_paused = true)]
async fn callers_with_the_same_timeout_share_the_capacity_wherever_they_are() {
    let cluster = Narrow::start().await;
    let plain = Caller::new(&cluster.leader(), Kind::Plain, USUAL).await;
    let keyed = Caller::new(&cluster.follower(), Kind::Key, USUAL).await;
    let remote = Caller::new(&client(&cluster).await, Kind::Session, USUAL).await;
    let offer = async |caller: &Caller, rate| {
        let mut calls = caller.offer(rate, 15, HEAVY).await;
        Tally::of(calls.split_off(calls.len() / 3)).await.acknowledged.len()
    };
    // At equal rates, the calls would arrive in the same order each time.
    let shares = tokio::join!(offer(&plain, 17), offer(&keyed, 19), offer(&remote, 23));
    let shares = <[usize; 3]>::from(shares);
    assert!(shares.iter().all(|share| *share >= 10 * CAPACITY as usize / 5), "{shares:?}");
}

#[tokio::test(start_paused = true)]
async fn a_burst_with_long_deadlines_succeeds_whole_and_no_command_is_sent_twice() {
    let cluster = Narrow::start().await;
    for kind in [Kind::Plain, Kind::KeyTriedOnce, Kind::Session] {
        let callers = cluster.callers(kind, 40 * SECOND).await;
        let logged = cluster.logged().await;
        // The second half finds a leader that knows how slow it is, and that has much to do.
        let mut calls = Vec::from_iter(callers.iter().flat_map(|it| it.burst(30, HEAVY)));
        sleep(3 * SECOND).await;
        calls.extend(callers.iter().flat_map(|it| it.burst(30, HEAVY)));

        assert_eq!(Tally::of(calls).await.counts(), [180, 0, 0, 0], "{kind:?}");
        assert_eq!(cluster.logged().await - logged, 180, "{kind:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_patient_writer_delays_neither_reads_nor_the_writes_of_others() {
    let cluster = Narrow::start().await;
    let patient = Caller::new(&cluster.leader(), Kind::Plain, 60 * SECOND).await;
    let other = Caller::new(&cluster.follower(), Kind::Plain, USUAL).await;
    // This leaves fifteen seconds of work.
    let backlog = patient.offer(4 * CAPACITY, 5, HEAVY).await;

    for _ in 0..3 {
        let write = other.burst(1, LIGHT);
        cluster.follower().wait_for_read(ReadLevel::Linearizable, USUAL).await.unwrap();
        assert_eq!(Tally::of(write).await.counts(), [1, 0, 0, 0]);
    }
    assert!(backlog.iter().any(|call| !call.is_finished()));
    assert_eq!(Tally::of(backlog).await.counts(), [200, 0, 0, 0]);
}

#[tokio::test(start_paused = true)]
async fn a_patient_writer_leaves_places_in_a_full_line_to_others() {
    let cluster = Narrow::with_pending(80).await;
    let patient = Caller::new(&cluster.leader(), Kind::Plain, 60 * SECOND).await;
    let other = Caller::new(&cluster.follower(), Kind::Plain, USUAL).await;
    let backlog = patient.offer(10 * CAPACITY, 2, HEAVY).await;

    assert_eq!(Tally::of(other.burst(3, LIGHT)).await.counts(), [3, 0, 0, 0]);
    let [applied, refused, ..] = Tally::of(backlog).await.counts();
    assert!(refused > 0 && applied + refused == 200, "{applied} and {refused}");
}

#[tokio::test(start_paused = true)]
async fn a_patient_writer_gets_its_turn_among_hasty_ones() {
    let cluster = Narrow::start().await;
    let patient = Caller::new(&cluster.leader(), Kind::Plain, 20 * SECOND).await;
    let hasty = Caller::new(&cluster.leader(), Kind::Plain, USUAL).await;
    let write = async {
        sleep(2 * SECOND).await;
        Tally::of(patient.burst(20, HEAVY)).await
    };
    let (_, tally) = tokio::join!(hasty.offer(5 * CAPACITY, 15, HEAVY), write);
    assert_eq!(tally.counts(), [20, 0, 0, 0]);
}

#[tokio::test(start_paused = true)]
async fn calls_that_wait_for_room_outlast_a_refusal_and_wait_outside_the_log() {
    let cluster = Narrow::start().await;
    let patient = Caller::new(&cluster.leader(), Kind::Plain, 32 * SECOND).await;
    let mut callers = Vec::new();
    for kind in KINDS {
        callers.push(Caller::new(&cluster.follower(), kind, 18 * SECOND).await);
    }
    // The others share its lane, and find more work before them than they wait for.
    let logged = cluster.logged().await;
    let backlog = patient.offer(15 * CAPACITY, 1, HEAVY).await;
    sleep(SECOND / 10).await;
    let calls = Vec::from_iter(callers.iter().map(|caller| caller.burst(1, LIGHT)));

    for (kind, call) in KINDS.into_iter().zip(calls) {
        let waits = !matches!(kind, Kind::Plain | Kind::KeyTriedOnce);
        let expected = if waits { [1, 0, 0, 0] } else { [0, 1, 0, 0] };
        assert_eq!(Tally::of(call).await.counts(), expected, "{kind:?}");
    }
    assert_eq!(Tally::of(backlog).await.counts(), [150, 0, 0, 0]);
    assert!(cluster.logged().await - logged <= 154, "no refusal is in the log");
}

#[tokio::test(start_paused = true)]
async fn an_empty_log_takes_a_command_however_long_the_last_one_took() {
    let cluster = Narrow::start().await;
    let [patient, ..] = cluster.callers(Kind::Plain, TIMEOUT).await;
    for caller in cluster.callers(Kind::Plain, SECOND).await {
        Tally::of(patient.burst(1, Cost { bytes: 100 * HEAVY.bytes, ..HEAVY })).await;
        assert_eq!(Tally::of(caller.burst(1, HEAVY)).await.counts(), [1, 0, 0, 0]);
    }
}

#[tokio::test(start_paused = true)]
async fn the_entries_of_the_engine_pass_a_full_leader() {
    let cluster = Narrow::with_pending(20).await;
    let caller = Caller::new(&cluster.leader(), Kind::Batch, USUAL).await;
    let set = async {
        sleep(3 * SECOND).await;
        for keys in 1000..1003 {
            cluster.follower().set_key_limits(keys, 60 * SECOND, TIMEOUT).await.unwrap();
        }
    };
    let (calls, ()) = tokio::join!(caller.offer(5 * CAPACITY, 10, HEAVY), set);
    assert_ne!(Tally::of(calls).await.overloaded.len(), 0);
}

#[tokio::test(start_paused = true)]
async fn a_burst_right_after_a_pause_or_an_election_is_not_refused() {
    let cluster = Narrow::start().await;
    let [patient, ..] = cluster.callers(Kind::Plain, TIMEOUT).await;
    let callers = cluster.callers(Kind::Plain, USUAL).await;
    let burst = || Vec::from_iter(callers.iter().flat_map(|it| it.burst(50, LIGHT)));

    // The leader applies nothing that is not on its own disk.
    cluster.set_write_time(cluster.leader_id, None);
    let held = patient.burst(1, LIGHT);
    sleep(3 * SECOND / 2).await;
    cluster.set_write_time(cluster.leader_id, Some(Duration::from_millis(4)));
    assert_eq!(Tally::of(held).await.counts(), [1, 0, 0, 0]);
    assert_eq!(Tally::of(burst()).await.counts(), [150, 0, 0, 0]);

    for next in [cluster.follower_id, cluster.leader_id] {
        let leader = cluster.node(cluster.cluster.leader().await);
        // It leaves office with the impression that a command takes ten seconds.
        Tally::of(patient.burst(1, Cost { bytes: 100 * HEAVY.bytes, ..HEAVY })).await;
        cluster.agree().await;
        leader.transfer_leadership(Some(next)).await.unwrap();
        assert_eq!(Tally::of(burst()).await.counts(), [150, 0, 0, 0]);
    }
}

#[tokio::test(start_paused = true)]
async fn commands_that_a_cut_off_leader_may_have_lost_are_repeated_at_the_next() {
    for is_cut_from_client in [false, true] {
        let cluster = Narrow::start().await;
        let [_, on_follower, remote] = cluster.callers(Kind::Key, 60 * SECOND).await;
        let mut calls = on_follower.burst(25, HEAVY);
        calls.extend(remote.burst(25, HEAVY));
        sleep(3 * SECOND).await;
        cluster.isolate(cluster.leader_id);
        let leader = format!("node-{}", cluster.leader_id);
        if is_cut_from_client {
            cluster.network().cut("client", &leader);
            cluster.network().cut(&leader, "client");
        }

        let tally = Tally::of(calls).await;
        assert_eq!(tally.counts(), [50, 0, 0, 0], "{is_cut_from_client}");
        tally.assert_true(&cluster, cluster.follower_id).await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_command_whose_reply_is_lost_and_whose_copies_are_refused_has_an_unknown_outcome() {
    let cluster = Narrow::start().await;
    // Its commands share the lane of the copies, and stay in it until those are refused.
    let patient = Caller::new(&cluster.leader(), Kind::Plain, 17 * SECOND / 2).await;
    let client = client(&cluster).await;
    for kind in [Kind::Key, Kind::KeyTriedOnce, Kind::Session, Kind::Pack] {
        let caller = Caller::new(&client, kind, USUAL).await;
        let leader = format!("node-{}", cluster.leader_id);
        cluster.network().cut(&leader, "client");
        let call = caller.burst(1, LIGHT);
        let mend = async {
            sleep(SECOND).await;
            cluster.network().reset(&leader, "client");
            cluster.heal();
        };
        let (backlog, ()) = tokio::join!(patient.offer(10 * CAPACITY, 1, HEAVY), mend);
        assert_eq!(Tally::of(call).await.counts(), [0, 0, 1, 0], "{kind:?}");
        Tally::of(backlog).await;
    }
}

#[tokio::test(start_paused = true)]
async fn commands_in_the_line_of_a_leader_that_is_lost_go_to_the_next_or_fail_for_certain() {
    for crashes in [false, true] {
        let cluster = Narrow::start().await;
        let [on_leader, ..] = cluster.callers(Kind::Plain, 12 * SECOND).await;
        let _backlog = on_leader.offer(5 * CAPACITY, 2, HEAVY).await;
        let waiting = on_leader.burst(10, LIGHT);
        sleep(SECOND / 10).await;

        if crashes {
            cluster.crash(cluster.leader_id).await;
        } else {
            cluster.isolate(cluster.leader_id);
            sleep(3 * SECOND).await;
            (1..=3).for_each(|id| cluster.network().set_bandwidth(&format!("node-{id}"), 0));
            cluster.heal();
        }
        let tally = Tally::of(waiting).await;
        assert_eq!(tally.counts(), if crashes { [0, 0, 0, 10] } else { [10, 0, 0, 0] });
        tally.assert_true(&cluster, cluster.follower_id).await;
    }
}
