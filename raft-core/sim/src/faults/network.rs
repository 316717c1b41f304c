//! Faults of the network. Data on a link that is cut is held, and arrives when it is healed.

use std::time::Duration;

use raft_core::membership::NodeId;

use crate::faults::{Faults, Strike};

impl Faults {
    pub(super) fn disturb_network(&mut self, strike: Strike, on_duty: &[NodeId]) {
        let cluster = self.world.cluster.clone();
        let ids = self.shuffled(on_duty);
        match strike {
            Strike::Partition => {
                let cut = 1 + self.random.below(ids.len() as u64 - 1) as usize;
                let (some, others) = ids.split_at(cut);
                self.log("partition", &format!("{some:?} | {others:?}"));
                cluster.partition(&[some, others]);
            }
            Strike::OneWay => {
                self.log("one way", &format!("{} no longer hears {}", ids[1], ids[0]));
                cluster.cut_one_way(ids[0], ids[1]);
            }
            Strike::LoneLeader => self.isolate_leader(),
            Strike::Reset => {
                self.log("reset", &format!("connections of {} and {} break", ids[0], ids[1]));
                cluster.reset(ids[0], ids[1]);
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
                cluster.delay(Duration::ZERO..=longest);
                cluster.lose(lost);
            }
        }
    }

    pub(super) fn isolate_leader(&self) {
        if let Some(leader) = self.leader() {
            self.log("lone leader", &format!("leader {leader} is alone"));
            self.world.cluster.isolate(leader);
        }
    }
}
