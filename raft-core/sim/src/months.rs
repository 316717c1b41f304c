//! Months in the life of a quiet cluster: idle days, outages, restarts, and steps of its clocks.
//! Keys, timers and the size of the log are checked against the simulation's true time.
//!
//! An idle period passes in one jump of all clocks, without the heartbeats within it.

use std::time::Duration;

use raft_core::testing::{Cluster, Crash, LogKind, Random};
use raft_core::{Config, Position};
use tokio::time::{Instant, advance, sleep};

use crate::leases::Leases;
use crate::process::Report;

const EVENTS: usize = 24;
const TIMEOUT: Duration = Duration::from_secs(20);

/// Time by which a lifetime may be wrong. Each outage is measured to within a second.
const TOLERANCE: Duration = Duration::from_secs(5);

const COMMAND_BYTES: usize = 4096;
/// Number of commands whose size makes a snapshot due.
const STRETCH: usize = 8;

/// A lease, and the idempotency key under which it was granted.
struct Grant {
    position: Position,
    asked: Instant,
    granted: Instant,
    lifetime: Duration,
    /// The cluster has since started with clocks that were set during the outage.
    may_be_early: bool,
    /// Longest time until it ends: the lifetime, and the outages that wrong clocks may hide.
    longest: Duration,
}

struct Life {
    cluster: Cluster,
    machines: Vec<Leases>,
    random: Random,
    keep_for: Duration,
    grants: Vec<Grant>,
    /// Error of the majority's clocks in milliseconds, once they have been set.
    shift_ms: Option<i64>,
}

/// Runs the months of a seed, and adds them to its report.
pub(crate) async fn live(report: &mut Report) {
    let (mut life, began) = (Life::start(report.seed).await, Instant::now());
    for _ in 0..EVENTS {
        let event = life.draw_event().await;
        *report.happened.entry(event.into()).or_default() += 1;
        life.grant().await;
        life.grant().await;
        life.check_keys(event).await;
        sleep(Duration::from_millis(1500)).await;
        life.check_timers(event).await;
        life.check_log();
    }
    life.check_far_transfers().await;
    let (hours, last) = (began.elapsed().as_secs() / 3600, life.cluster.agree().await);
    // A wrong date at a start can pass for an outage of 180 days.
    let believed = report.happened.get("start with another date").unwrap_or(&0) * 180 * 24;
    assert!(
        last.index < hours + believed + 40 * EVENTS as u64,
        "{last} entries in {hours} quiet hours"
    );
    life.cluster.agree_on(|id| life.machines[id as usize - 1].state().timers.clone()).await;
    report.happened.insert("days".into(), hours / 24);
    report.happened.insert("entries in those days".into(), last.index);
}

impl Life {
    async fn start(seed: u64) -> Life {
        let mut random = Random::new(seed);
        let size = [1, 3, 3, 5][random.below(4) as usize];
        let machines = Vec::from_iter((0..size).map(|_| Leases::default()));
        let open = machines.clone();
        let plan = Cluster::of(size).seed(seed).log(LogKind::Simulated).timeout(TIMEOUT);
        let plan = plan.configure(|_, config| {
            config.snapshot_after_bytes = (STRETCH * COMMAND_BYTES) as u64;
            config.election_timeout_min = Config::default().election_timeout_min;
            config.election_timeout_max = Config::default().election_timeout_max;
            config.snapshot_share_percent = 100;
            (config.segment_bytes, config.low_disk_bytes) = (1 << 16, 1 << 18);
        });
        let cluster = plan.start(move |id, _| open[id as usize - 1].clone()).await;
        let keep_for = Duration::from_secs(30 + random.below(570));
        cluster.node(1).set_key_limits(1000, keep_for, TIMEOUT).await.expect("limits are set");
        cluster.agree().await;
        Life { cluster, machines, random, keep_for, grants: Vec::new(), shift_ms: None }
    }

    async fn draw_event(&mut self) -> &'static str {
        match self.random.below(8) {
            0 | 1 => {
                advance(self.period()).await;
                "idle period"
            }
            2 => {
                // A timer that is early or late shows best close to its time.
                let ends = self.grants.iter().map(|it| it.granted + it.lifetime);
                let next = ends.filter_map(|end| end.checked_duration_since(Instant::now())).min();
                let after = TOLERANCE * 4 * self.random.below(2) as u32;
                advance((next.unwrap_or_default() + after).saturating_sub(TOLERANCE * 2)).await;
                "idle period"
            }
            3 | 4 => self.outage().await,
            5 if self.machines.len() > 1 => {
                for id in self.cluster.up() {
                    self.cluster.shutdown(id).await.expect("a clean stop");
                    self.cluster.start(id).await;
                    self.cluster.agree().await;
                    sleep(Duration::from_millis(300)).await;
                }
                "rolling restart"
            }
            5 => self.outage().await,
            _ => self.step_clocks(),
        }
    }

    /// Draws a time from seconds to two months.
    fn period(&mut self) -> Duration {
        let longest = [60, 3 * 3600, 4 * 86_400, 60 * 86_400][self.random.below(4) as usize];
        Duration::from_secs(1 + self.random.below(longest))
    }

    /// Sets the clock of member 1 or all clocks: right, or wrong by seconds to decades.
    fn step_clocks(&mut self) -> &'static str {
        let factor = [0, 1, -1, 200, -200][self.random.below(5) as usize];
        let by_ms = self.period().as_millis() as i64 * factor;
        if self.machines.len() > 1 && self.random.coin() {
            self.cluster.clock(1).shift_ms(by_ms);
            return "step of one clock";
        }
        self.cluster.members().iter().for_each(|it| self.cluster.clock(it.id).shift_ms(by_ms));
        self.shift_ms = Some(by_ms);
        "step of all clocks"
    }

    async fn outage(&mut self) -> &'static str {
        let (before_ms, is_clean) = (self.shift_ms.unwrap_or(0), self.random.coin());
        for id in self.cluster.up() {
            match is_clean {
                true => self.cluster.shutdown(id).await.expect("a clean stop"),
                false => self.cluster.power_off(id, Crash::PowerNothing).await,
            }
        }
        let period = self.period();
        advance(period).await;
        let has_other_date = self.random.below(3) == 0;
        if has_other_date {
            self.step_clocks();
        }
        for grant in &mut self.grants {
            grant.may_be_early |= self.shift_ms.unwrap_or(0) != before_ms;
            grant.longest += self.shift_ms.map_or(Duration::ZERO, |_| period + TOLERANCE * 2);
        }
        self.cluster.start_all().await;
        if has_other_date { "start with another date" } else { "outage" }
    }

    async fn grant(&mut self) {
        let (lifetime, asked) = (self.period(), Instant::now());
        let position = self.propose(self.grants.len(), lifetime).await;
        let (granted, may_be_early, longest) = (Instant::now(), false, lifetime + TOLERANCE);
        self.grants.push(Grant { position, asked, granted, lifetime, may_be_early, longest });
    }

    async fn propose(&self, key: usize, lifetime: Duration) -> Position {
        let mut command = (lifetime.as_millis() as u64).to_be_bytes().to_vec();
        command.resize(COMMAND_BYTES, 0);
        let node = self.cluster.node((key % self.machines.len()) as u64 + 1);
        node.propose_once(&*key.to_string(), command, TIMEOUT).await.expect("an answer").position
    }

    /// Repeats the oldest request whose key must still be known.
    async fn check_keys(&self, event: &str) {
        let is_kept =
            |it: &Grant| !it.may_be_early && it.asked.elapsed() + TOLERANCE < self.keep_for;
        let key = self.grants.iter().position(is_kept).expect("a new key");
        let Grant { position, lifetime, .. } = self.grants[key];
        assert_eq!(self.propose(key, lifetime).await, position, "a key is applied twice ({event})");
    }

    async fn check_timers(&self, event: &str) {
        self.cluster.agree().await;
        for grant @ Grant { position, lifetime, .. } in &self.grants {
            let ended = |it: &Leases| it.state().ended.get(&position.index).copied();
            match self.machines.iter().filter_map(ended).min().map(|end| end - grant.asked) {
                Some(age) => assert!(
                    grant.may_be_early || age + TOLERANCE >= *lifetime,
                    "a timer fires early ({event}): after {age:?} of {lifetime:?}"
                ),
                None => assert!(
                    grant.granted.elapsed() <= grant.longest,
                    "a timer is overdue ({event}): {:?} of {lifetime:?}",
                    grant.granted.elapsed()
                ),
            }
        }
    }

    /// Hands leadership to a member that is 145 ms away, and back. Each must take one election.
    async fn check_far_transfers(&self) {
        let (cluster, near) = (&self.cluster, self.cluster.leader().await);
        let Some(far) = cluster.up().into_iter().find(|id| *id != near) else { return };
        let one_way = Duration::from_millis(72)..=Duration::from_millis(73);
        cluster.network().set_distance(&format!("node-{far}"), one_way);
        for (from, to) in [(near, far), (far, near)] {
            sleep(Duration::from_secs(1)).await;
            let term = cluster.agree().await.term;
            let _ = cluster.node(from).transfer_leadership(Some(to)).await;
            let found = (cluster.agree().await.term, cluster.leader().await);
            assert_eq!(found, (term + 1, to), "a transfer does not arrive");
        }
    }

    fn check_log(&self) {
        for id in self.cluster.up() {
            let page = self.cluster.node(id).metrics();
            let purged = page.lines().find_map(|line| line.strip_prefix("raft_purged_index "));
            let purged: u64 = purged.and_then(|it| it.parse().ok()).expect("the metric");
            let held = self.grants.iter().filter(|grant| grant.position.index > purged).count();
            assert!(held <= 3 * STRETCH, "the log is not purged: {id} holds {held} commands");
        }
    }
}
