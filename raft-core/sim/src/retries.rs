//! Callers that repeat requests, resume the feed and name positions, while a typed service goes
//! through outages, restarts, restores and new installations.

use std::fs;
use std::ops::Range;
use std::path::Path;
use std::time::{Duration, UNIX_EPOCH};

use raft_core::command::{KeyedAnswer, KeyedRequest};
use raft_core::error::{CommandError, ProposeError, ReadError};
use raft_core::internal::testing::WallClock as _;
use raft_core::membership::NodeId;
use raft_core::offline::restore::{Restore, restore};
use raft_core::testing::{Cluster, Crash, LogKind, Random, SimDisk, TypedCluster};
use raft_core::{Context, Position, ReadLevel, StateMachine, TypedNode};
use serde::{Deserialize, Serialize};
use tokio::time::{Instant, advance, sleep, timeout};

use crate::bugs::Bug;
use crate::process::{Report, scratch_directory};

const EVENTS: usize = 8;
const MEMBERS: [NodeId; 3] = [1, 2, 3];
const TIMEOUT: Duration = Duration::from_secs(20);

/// The table of keys is small, so that each key leaves as early as it may.
const KEYS: u32 = 6;
const KEEP_FOR: Duration = Duration::from_secs(12);

/// Time at the beginning of an outage that may count as served.
const UNNOTICED: Duration = Duration::from_secs(3);

/// Gives each buyer the next seat. Every third reply is too long for the table of keys.
#[derive(Clone, Default, Serialize, Deserialize)]
struct Seats(Vec<u64>);

impl StateMachine for Seats {
    type Command = u64;
    type Reply = String;

    fn apply(&mut self, buyer: u64, _: &Context) -> String {
        self.0.push(buyer);
        format!("{:1$}", self.0.len(), if buyer.is_multiple_of(3) { 3000 } else { 1 })
    }
}

#[derive(Clone)]
struct Sale {
    buyer: u64,
    position: Position,
    reply: String,
    /// `Service::served` before the first attempt.
    asked: Duration,
}

struct Service {
    cluster: TypedCluster<Seats>,
    random: Random,
    buyers: Range<u64>,
    /// The sales of this history, in the order of the log.
    sales: Vec<Sale>,
    /// Number of sales whose log entries a restore may have left behind.
    restored: usize,
    /// Positions of sales in other histories.
    foreign: Vec<Position>,
    began: Instant,
    outages: Duration,
}

/// Runs the events of a seed, and adds them to its report.
pub(crate) async fn live(report: &mut Report, bug: Option<Bug>) {
    let mut random = Random::new(report.seed);
    let mut service = Service {
        cluster: install(random.number(), bug).await,
        random,
        buyers: 0..u64::MAX,
        sales: Vec::new(),
        restored: 0,
        foreign: Vec::new(),
        began: Instant::now(),
        outages: Duration::ZERO,
    };
    for _ in 0..EVENTS {
        service.sell().await;
        if service.random.coin() {
            service.cluster.agree().await;
            for id in MEMBERS {
                service.cluster.node(id).take_snapshot().await.expect("a snapshot");
            }
        }
        let event = service.draw_event().await;
        *report.happened.entry(event.into()).or_default() += 1;
        service.sell().await;
        service.cluster.agree().await;
        service.check_feed().await;
        service.check_positions().await;
        *report.happened.entry("repeated request".into()).or_default() +=
            service.check_keys().await;
        let holders = service.cluster.agree_on_state(|seats| seats.0.clone()).await;
        let buyers = Vec::from_iter(service.sales.iter().map(|sale| sale.buyer));
        assert_eq!(holders, buyers, "a sale is lost or doubled ({event})");
    }
}

async fn install(seed: u64, bug: Option<Bug>) -> TypedCluster<Seats> {
    let mut plan = Cluster::of(3).seed(seed).log(LogKind::Simulated).timeout(TIMEOUT);
    plan = plan.keep_old_rules(matches!(bug, Some(Bug::AgeingOutages | Bug::UncheckedRequests)));
    plan = plan.terms_from_clock(bug != Some(Bug::ReusedTerms));
    let plan = plan.configure(move |_, config| {
        if bug == Some(Bug::ForgottenReplies) {
            config.keep_reply_bytes = 0;
        }
        config.snapshot_share_percent = 100;
        config.segment_bytes = 1 << 16;
        config.low_disk_bytes = 1 << 18;
    });
    let cluster = plan.start_typed().await;
    // A restore reads the system's clock, which has run since before this cluster's began.
    let system_ms = UNIX_EPOCH.elapsed().expect("the clock is after 1970").as_millis() as i64;
    for clock in MEMBERS.map(|id| cluster.clock(id)) {
        clock.shift_ms(system_ms - clock.now_unix_ms() as i64);
    }
    set_key_limits(&cluster).await;
    cluster
}

async fn set_key_limits(cluster: &Cluster) {
    cluster.node(1).set_key_limits(KEYS, KEEP_FOR, TIMEOUT).await.expect("limits are set");
    cluster.agree().await;
}

/// Sends the request of `buyer` under the key of the buyer `key`.
async fn buy(
    node: &TypedNode<Seats>,
    key: u64,
    buyer: u64,
    limit: Duration,
) -> Result<KeyedAnswer<String>, CommandError> {
    let request = KeyedRequest::new(&key.to_string(), buyer.to_be_bytes());
    node.propose_request(request, &buyer, limit).await
}

impl Service {
    /// Returns the longest time for which retries may have been possible so far.
    fn served(&self) -> Duration {
        self.began.elapsed() - self.outages
    }

    fn any_member(&mut self) -> TypedNode<Seats> {
        self.cluster.member(1 + self.random.below(3))
    }

    async fn sell(&mut self) {
        let buyer = self.buyers.next().expect("the numbers do not end");
        self.complete(buyer, self.served()).await;
    }

    async fn complete(&mut self, buyer: u64, asked: Duration) {
        let sold = buy(&self.any_member(), buyer, buyer, TIMEOUT * 2).await.expect("a sale");
        self.sales.push(Sale { buyer, position: sold.position, reply: sold.value, asked });
    }

    async fn draw_event(&mut self) -> &'static str {
        match self.random.below(6) {
            0 => self.lose_quorum().await,
            1 => {
                self.wait_out().await;
                "paused cluster"
            }
            2 | 3 => {
                self.stop_all().await;
                self.cluster.start_all().await;
                "restarted service"
            }
            4 => self.restore().await,
            _ => {
                self.stop_all().await;
                self.foreign.extend(self.sales.drain(..).map(|sale| sale.position));
                self.restored = 0;
                for id in MEMBERS {
                    self.cluster.disk(id).expect("the disks are simulated").clear();
                }
                self.cluster.start_all().await;
                self.cluster.form().await;
                set_key_limits(&self.cluster).await;
                "new installation"
            }
        }
    }

    /// Lets more than a key's life pass in one jump, and sometimes more than a day.
    async fn wait_out(&mut self) {
        let longest = [60, 3 * 86_400][self.random.below(2) as usize];
        let period = KEEP_FOR + Duration::from_secs(self.random.below(longest));
        advance(period).await;
        self.outages += period;
    }

    async fn stop_all(&mut self) {
        for id in MEMBERS {
            match self.random.below(3) {
                0 => self.cluster.shutdown(id).await.expect("a clean stop"),
                1 => self.cluster.crash(id).await,
                _ => self.cluster.power_off(id, Crash::PowerNothing).await,
            }
        }
        self.wait_out().await;
    }

    /// A command reaches the leader's log, and may commit when the followers return.
    async fn lose_quorum(&mut self) -> &'static str {
        let leader = self.cluster.leader().await;
        for id in MEMBERS.into_iter().filter(|id| *id != leader) {
            self.cluster.crash(id).await;
        }
        let buyer = self.buyers.next().expect("the numbers do not end");
        let asked = self.served();
        buy(&self.cluster.member(leader), buyer, buyer, UNNOTICED).await.expect_err("no quorum");
        sleep(KEEP_FOR).await;
        self.outages += KEEP_FOR;
        self.cluster.start_all().await;
        self.complete(buyer, asked).await;
        "lost quorum"
    }

    /// Takes a backup, sells one more seat, and goes back to the backup.
    async fn restore(&mut self) -> &'static str {
        // The tools use real files, whose names reach no member.
        let scratch = tempfile::Builder::new()
            .prefix(&std::process::id().to_string())
            .tempdir_in(scratch_directory());
        let scratch = scratch.expect("a temporary directory");
        let file = scratch.path().join("backup");
        let backup = self.any_member().node().begin_backup(TIMEOUT).await.expect("a backup");
        backup.save(&file).await.expect("a file");
        self.restored = self.sales.len();
        self.sell().await;
        self.foreign.extend(self.sales.pop().map(|lost| lost.position));
        self.stop_all().await;
        // The clock of the tools follows the jump with its next tick.
        sleep(Duration::from_millis(200)).await;
        for node_id in MEMBERS {
            let data_dir = scratch.path().join(node_id.to_string());
            let members = self.cluster.members().to_vec();
            let wanted = Restore { data_dir, node_id, members, attempt: 0 };
            restore(&file, &wanted).expect("a restore");
            let disk = self.cluster.disk(node_id).expect("the disks are simulated");
            let directory = self.cluster.config(node_id).data_dir;
            disk.clear();
            copy(&wanted.data_dir, disk, &directory);
        }
        self.cluster.start_all().await;
        "restored service"
    }

    /// Repeats each request whose key must still be known, and returns their number.
    async fn check_keys(&mut self) -> u64 {
        let mut repeated = 0;
        for (nth, sale) in self.sales.clone().into_iter().enumerate() {
            if self.served() + Duration::from_secs(2) > sale.asked + KEEP_FOR {
                continue;
            }
            let node = self.any_member();
            match buy(&node, sale.buyer, sale.buyer, TIMEOUT).await {
                Ok(again) => {
                    assert!(again.replayed, "a retry is applied again: buyer {}", sale.buyer);
                    assert_eq!((again.position, again.value), (sale.position, sale.reply));
                }
                Err(CommandError::Propose(ProposeError::ReplyNotKept { position }))
                    if nth < self.restored && sale.reply.len() > 2048 =>
                {
                    assert_eq!(position, sale.position);
                }
                Err(error) => panic!("a retry gets no reply: {error}"),
            }
            let other = buy(&node, sale.buyer, u64::MAX, TIMEOUT).await;
            let is_refused =
                matches!(other, Err(CommandError::Propose(ProposeError::KeyReused { .. })));
            assert!(is_refused, "another request is not refused: buyer {}", sale.buyer);
            repeated += 1;
        }
        repeated
    }

    /// Resumes the feed after some sale, on every member.
    async fn check_feed(&mut self) {
        let kept = &self.sales[self.restored..];
        let from = self.random.below(kept.len() as u64) as usize;
        for id in MEMBERS {
            let mut feed = self.cluster.member(id).subscribe(Some(kept[from].position));
            for sale in &kept[from + 1..] {
                let next = timeout(TIMEOUT, feed.next()).await.expect("the feed hangs");
                let event = next.expect("the feed has a gap").expect("the feed ends");
                assert_eq!(event.position, sale.position, "the feed has another command");
                assert!(event.reply.as_ref() == Some(&sale.reply), "the feed lacks a reply");
            }
        }
    }

    async fn check_positions(&self) {
        for node in MEMBERS.map(|id| self.cluster.node(id)) {
            let is_lost = async |position| {
                let read = node.wait_for_read(ReadLevel::AtLeast(position), Duration::ZERO).await;
                matches!(read, Err(ReadError::LostPosition(_)))
            };
            for sale in &self.sales {
                assert!(!is_lost(sale.position).await, "an own position is refused");
            }
            for &position in &self.foreign {
                assert!(
                    is_lost(position).await,
                    "a position of another history passes: {position}"
                );
            }
        }
    }
}

/// Copies a real directory to a simulated disk.
fn copy(from: &Path, disk: &SimDisk, to: &Path) {
    let mut names = Vec::from_iter(
        fs::read_dir(from)
            .expect("a readable directory")
            .map(|it| it.expect("a readable entry").file_name()),
    );
    names.sort();
    for name in names {
        let source = from.join(&name);
        match source.is_dir() {
            true => copy(&source, disk, &to.join(name)),
            false => disk.put(&to.join(name), fs::read(source).expect("a readable file")),
        }
    }
}
