//! Faults of the network. Data on a link that is cut is held, and arrives when it is healed.

use std::time::Duration;

use futures_util::future::{join_all, select_all};
use raft_core::membership::NodeId;
use tokio::time::{Instant, sleep, timeout};

use crate::bugs::Bug;
use crate::faults::{Faults, Strike};
use crate::world::World;

/// Longer than two delays, and shorter than the pause before a lost packet is sent again.
const PROBE_TIMEOUT: Duration = Duration::from_millis(150);

impl Faults {
    pub(super) fn disturb_network(&mut self, strike: Strike, on_duty: &[NodeId]) {
        let cluster = self.world.cluster.clone();
        let ids = self.shuffled(on_duty);
        match strike {
            Strike::Partition => {
                let cut = 1 + self.random.below(ids.len() as u64 - 1) as usize;
                let (some, others) = ids.split_at(cut);
                self.log("partition", &format!("{some:?} | {others:?}"));
                self.partition(some, others);
            }
            Strike::OneWay => {
                self.log("one way", &format!("{} no longer hears {}", ids[1], ids[0]));
                cluster.cut_one_way(ids[0], ids[1]);
                self.cuts.push((ids[0], ids[1]));
            }
            Strike::LoneLeader => self.isolate_leader(),
            Strike::Reset => {
                self.log("reset", &format!("connections of {} and {} break", ids[0], ids[1]));
                if self.world.bug != Some(Bug::IdleResets) {
                    cluster.reset(ids[0], ids[1]);
                }
                for (from, to) in [(ids[0], ids[1]), (ids[1], ids[0])] {
                    let open = self.world.recordings.expect_reset(from, to);
                    self.world.journal.add("reset connection", open);
                }
            }
            // Only sessions protect a write from a duplicate, which TCP and TLS rule out.
            Strike::Duplicates if self.world.plan.once => {
                self.log("duplicates", "calls of earlier connections arrive again");
                (0..6).for_each(|_| self.world.recordings.repeat_one(&mut self.random));
            }
            _ => {
                let longest = Duration::from_millis(self.random.below(60));
                let lost = self.random.below(30) as u16;
                self.log("bad links", &format!("up to {longest:?} late, {lost} of 1000 lost"));
                if self.world.bug != Some(Bug::IdleDelays) {
                    cluster.delay(Duration::ZERO..=longest);
                }
                if self.world.bug != Some(Bug::IdleLosses) {
                    cluster.lose(lost);
                }
                tokio::spawn(probe_bad_links(self.world.clone(), longest, lost));
            }
        }
    }

    pub(super) fn partition(&mut self, some: &[NodeId], others: &[NodeId]) {
        self.cuts.extend(some.iter().flat_map(|a| others.iter().map(|b| (*a, *b))));
        if self.world.bug != Some(Bug::IdlePartitions) {
            self.world.cluster.partition(&[some, others]);
        }
    }

    pub(super) fn isolate(&mut self, alone: NodeId) {
        self.world.cluster.isolate(alone);
        let others = self.world.on_duty().into_keys().filter(|id| *id != alone);
        self.cuts.extend(others.map(|id| (alone, id)));
    }

    pub(super) fn isolate_leader(&mut self) {
        if let Some(leader) = self.leader() {
            self.log("lone leader", &format!("leader {leader} is alone"));
            self.isolate(leader);
        }
    }

    /// Lets `pause` pass, while calls to a closed port wait at the links that were just cut. A
    /// working link would bring a refusal.
    pub(super) async fn probe_cuts(&mut self, pause: Duration) {
        let (cuts, network) = (std::mem::take(&mut self.cuts), self.world.cluster.network());
        if cuts.is_empty() {
            return sleep(pause).await;
        }
        let calls = select_all(cuts.iter().map(|(from, to)| {
            network.host(&format!("node-{from}")).connect(&format!("node-{to}:9"))
        }));
        let answered = timeout(pause, calls).await.ok().map(|(_, number, _)| cuts[number]);
        assert!(answered.is_none(), "the cut of {answered:?} has no effect");
        self.world.journal.add("probed cut", cuts.len() as u64);
    }
}

/// Checks that calls meet the delay and the loss, which apply to all links. A host of their own
/// keeps distance and cuts out of their times.
async fn probe_bad_links(world: World, longest: Duration, lost_per_mille: u16) {
    let (host, began) = (world.cluster.network().host("probe"), Instant::now());
    // A call takes two packets, so 24 should be lost. None is, in one of 10¹⁰ probes.
    let calls = 12_000_u16.checked_div(lost_per_mille).unwrap_or(100);
    let times = join_all((0..calls).map(|_| async {
        timeout(PROBE_TIMEOUT, host.connect("probe:9")).await.ok().map(|_| began.elapsed())
    }))
    .await;
    assert!(times.iter().flatten().any(|time| *time >= longest), "no probe is late by {longest:?}");
    assert!(lost_per_mille == 0 || times.contains(&None), "no probe is lost");
    world.journal.add("probed bad links", 1);
}
