//! Subscriptions get their replies from disk, or none, but never wrong ones.

use std::path::PathBuf;
use std::time::Duration;

use raft_core::error::{CommandError, ProposeError, SubscriptionError};
use raft_core::internal::testing::simulate_on_this_thread;
use raft_core::membership::NodeId;
use raft_core::testing::{Cluster, ClusterPlan, Crash, LogKind, Random, TypedCluster};
use raft_core::{Answer, Context, Position, StateMachine};
use serde::{Deserialize, Serialize};
use tokio::time::{Instant, sleep};

use crate::cluster::harness::metric;

const LONG: Duration = Duration::from_secs(30);
const START: Position = Position { term: 0, index: 0 };
const MIB: usize = 1 << 20;

/// Replies with the number of the command, and the command.
#[derive(Clone, Default, Serialize, Deserialize)]
struct Echo(u64);

impl StateMachine for Echo {
    type Command = String;
    type Reply = String;

    fn apply(&mut self, text: String, _: &Context) -> String {
        self.0 += 1;
        format!("{} {text}", self.0)
    }
}

/// A cluster, and the answers that its callers got.
struct Service {
    cluster: TypedCluster<Echo>,
    answers: Vec<Answer<String>>,
}

fn plan(size: u64) -> ClusterPlan {
    simulate_on_this_thread();
    Cluster::of(size).log(LogKind::Simulated)
}

impl Service {
    async fn start(plan: ClusterPlan) -> Service {
        Service { cluster: plan.start_typed().await, answers: Vec::new() }
    }

    /// Proposes commands of a size. Each is repeated, which leaves a skipped entry in the log.
    async fn write(&mut self, count: usize, bytes: usize) {
        let member = self.cluster.member(self.cluster.leader().await);
        for _ in 0..count {
            let key = self.answers.len().to_string();
            self.answers.push(member.propose_once(&*key, &"x".repeat(bytes), LONG).await.unwrap());
            let _ = member.propose_once(&*key, &String::new(), LONG).await;
        }
        self.cluster.agree().await;
    }

    async fn snapshot(&self, id: NodeId) {
        self.cluster.node(id).take_snapshot().await.unwrap();
    }

    async fn restart(&self, id: NodeId, crash: Crash) {
        self.cluster.power_off(id, crash).await;
        self.cluster.start(id).await;
    }

    /// Asserts that a subscription has exactly the answers after `from`, until it reports a gap.
    /// Returns their number.
    async fn follow(&self, id: NodeId, from: Position) -> usize {
        let mut feed = self.cluster.member(id).subscribe(Some(from));
        let mut count = 0;
        for answer in self.answers.iter().filter(|answer| answer.position > from) {
            let change = match feed.next().await {
                Err(SubscriptionError::Purged { .. }) => break,
                next => next.unwrap().unwrap(),
            };
            let seed = self.cluster.seed();
            assert_eq!(change.position, answer.position, "seed {seed}");
            assert!(change.reply.as_ref() == Some(&answer.value), "reply {count}, seed {seed}");
            count += 1;
        }
        count
    }

    fn files(&self) -> Vec<(PathBuf, Vec<u8>)> {
        let disk = self.cluster.disk(1).unwrap();
        let paths =
            disk.paths().into_iter().filter(|it| it.extension() == Some("replies".as_ref()));
        paths.map(|path| (path.clone(), disk.bytes(&path).unwrap())).collect()
    }

    fn stored_bytes(&self) -> usize {
        self.files().iter().map(|(_, bytes)| bytes.len()).sum()
    }

    async fn until_purged(&self, id: NodeId, nth: usize) {
        let began = Instant::now();
        while metric(&self.cluster.node(id), "raft_purged_index") < self.answers[nth].position.index
        {
            assert!(began.elapsed() < LONG, "command {nth} is not purged");
            // The metrics are too costly for the short pauses of `Cluster::wait`.
            sleep(Duration::from_millis(500)).await;
        }
    }
}

#[tokio::test(start_paused = true)]
async fn every_member_has_every_reply_after_kills_and_power_losses() {
    let plan = plan(3).configure(|_, config| config.snapshot_after_entries = 13);
    let mut service = Service::start(plan).await;
    let mut random = Random::new(service.cluster.seed());
    for crash in [Crash::Process, Crash::PowerNothing, Crash::PowerTorn].repeat(4) {
        service.write(1 + random.below(6) as usize, 10_usize.pow(random.below(6) as u32)).await;
        let id = 1 + random.below(3);
        service.restart(id, crash).await;
        assert_eq!(
            service.follow(id, START).await,
            service.answers.len(),
            "seed {}",
            service.cluster.seed()
        );
    }
}

#[tokio::test(start_paused = true)]
async fn writes_sync_no_reply_and_a_replay_brings_the_lost_ones_back() {
    let mut service = Service::start(plan(1)).await;
    service.write(6, MIB / 4).await;
    assert!(service.stored_bytes() > MIB);
    service.cluster.power_off(1, Crash::PowerNothing).await;
    assert_eq!(service.stored_bytes(), 0);
    service.cluster.start(1).await;
    service.write(1, 1).await;
    assert_eq!(service.follow(1, START).await, 7);
}

#[tokio::test(start_paused = true)]
async fn a_damaged_or_foreign_file_ends_the_subscription_instead_of_misleading_it() {
    let mut service = Service::start(plan(1).seed(1)).await;
    let mut other = Service::start(plan(1).seed(2)).await;
    for (service, bytes) in [(&mut service, 1), (&mut other, 2)] {
        service.write(2, bytes).await;
        service.snapshot(1).await;
    }
    assert_eq!(service.answers[0].position, other.answers[0].position);
    service.restart(1, Crash::Process).await;
    assert_eq!(service.follow(1, START).await, 2);

    let disk = service.cluster.disk(1).unwrap();
    let (path, intact) = service.files().remove(0);
    // The last record is that of a repetition, which nobody waits for.
    for offset in 0..intact.len() - 24 {
        let mut flipped = intact.clone();
        flipped[offset] ^= 1;
        for damaged in [flipped, intact[..offset].to_vec()] {
            disk.put(&path, damaged);
            assert!(service.follow(1, START).await < 2, "byte {offset}");
        }
    }
    disk.put(&path, other.files().remove(0).1);
    assert_eq!(service.follow(1, START).await, 0);
}

#[tokio::test(start_paused = true)]
async fn replies_stay_within_their_limit_and_give_way_to_a_low_disk() {
    let plan = plan(1).configure(|_, config| config.keep_reply_bytes = 4 * MIB as u64);
    let mut service = Service::start(plan).await;
    service.write(32, MIB / 4).await;
    assert!((4 * MIB..6 * MIB).contains(&service.stored_bytes()));
    assert_eq!(service.follow(1, service.answers[15].position).await, 16);
    let first = service.cluster.member(1).subscribe(Some(START)).next().await.unwrap().unwrap();
    assert_eq!((first.position, first.reply), (service.answers[0].position, None));

    let disk = service.cluster.disk(1).unwrap();
    disk.set_capacity(disk.used_bytes() + 100_000);
    service.cluster.wait("room", || service.stored_bytes() < 2 * MIB).await;
}

#[tokio::test(start_paused = true)]
async fn the_log_is_kept_as_far_as_it_is_set_and_the_replies_go_with_it() {
    let plan = plan(1).configure(|_, config| {
        config.keep_log_bytes = 2 * MIB as u64;
        config.keep_entries = 0;
        config.segment_bytes = MIB as u64;
    });
    let mut service = Service::start(plan).await;
    service.write(24, MIB / 4).await;
    service.snapshot(1).await;
    service.until_purged(1, 11).await;
    service.cluster.wait("fewer replies", || service.stored_bytes() < 4 * MIB).await;
    service.restart(1, Crash::Process).await;
    service.write(1, 1).await;
    assert_eq!(service.follow(1, service.answers[16].position).await, 8);

    let disk = service.cluster.disk(1).unwrap();
    disk.set_capacity(disk.used_bytes() + 100_000);
    service.until_purged(1, 23).await;
}

#[tokio::test(start_paused = true)]
async fn a_member_that_has_installed_a_snapshot_resumes_only_after_it() {
    let plan = plan(3).configure(|id, config| config.keep_entries = if id == 1 { 1000 } else { 0 });
    let mut service = Service::start(plan).await;
    service.write(3, 1).await;
    service.cluster.shutdown(1).await.unwrap();
    service.write(3, 1).await;
    for id in [2, 3] {
        service.snapshot(id).await;
        service.until_purged(id, 5).await;
    }
    service.cluster.start(1).await;
    let installed = service.cluster.agree().await;
    service.write(3, 1).await;
    service.snapshot(1).await;
    service.restart(1, Crash::PowerNothing).await;
    assert_eq!(service.follow(1, START).await, 0);
    assert_eq!(service.follow(1, installed).await, 3);
}

#[tokio::test(start_paused = true)]
async fn a_long_reply_is_repeated_after_a_restart_of_all_and_else_its_position_is_known() {
    for (has_table, keep_bytes) in [(false, u64::MAX), (true, u64::MAX), (false, 0), (true, 0)] {
        let plan = plan(3).keep_old_rules(!has_table);
        let plan = plan.configure(move |_, config| config.keep_reply_bytes = keep_bytes);
        let mut service = Service::start(plan).await;
        if has_table {
            service.cluster.node(1).set_key_limits(100, LONG * 10, LONG).await.unwrap();
        } else {
            for key in ["0", "1"] {
                service.cluster.node(1).open_session_as(key, LONG).await.unwrap();
            }
        }
        service.write(2, 3000).await;
        for id in 1..=3 {
            service.snapshot(id).await;
            service.restart(id, Crash::PowerNothing).await;
        }
        let follower = service.cluster.member(service.cluster.leader().await % 3 + 1);
        let again = follower.propose_once("0", &"x".repeat(3000), LONG).await;
        if keep_bytes > 0 {
            assert_eq!(again.unwrap(), service.answers[0]);
        } else {
            assert!(matches!(again, Err(CommandError::Propose(ProposeError::ReplyForgotten))));
            let first = follower.node().position_of_forgotten_reply("0", LONG).await;
            assert_eq!(first, Some(service.answers[0].position));
        }
    }
}
