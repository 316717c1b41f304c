//! Faults of disks, and data that is lost or restored.

use std::time::Duration;

use raft_core::membership::NodeId;
use raft_core::testing::Fault;
use tokio::time::sleep;

use crate::disk_copy::DiskCopy;
use crate::faults::{Faults, START_CHANGES, Strike};
use crate::world::Stop;

impl Faults {
    pub(super) fn disturb_disk(&mut self, strike: Strike, id: NodeId) {
        let (cluster, disk) = (&self.world.cluster, self.world.disk(id));
        match strike {
            Strike::DiskError => {
                let skip = self.random.below(30);
                self.log("disk error", &format!("the disk of {id} fails after {skip} changes"));
                disk.fail_after(skip, Fault::Io);
            }
            Strike::FullDisk => {
                let left = self.random.below(1 << 13);
                self.log("full disk", &format!("{id} has room for {left} bytes"));
                disk.set_capacity(disk.used_bytes() + left);
            }
            Strike::SlowDisk => {
                let longest = Duration::from_millis(20 + self.random.below(400));
                self.log("slow disk", &format!("{id} writes for up to {longest:?}"));
                cluster.set_write_time(id, Some(longest));
            }
            _ => {
                self.log("hanging disk", &format!("writes of {id} hang"));
                cluster.set_write_time(id, None);
            }
        }
    }

    /// Deletes the data of a member, if the others can tolerate that.
    pub(super) async fn lose_directory(&self, id: NodeId) {
        if self.world.can_lose_one().await {
            self.log("lost directory", &format!("the data of {id} is lost"));
            self.world.exchange(id, None).await;
        }
    }

    /// Copies the data of a member, and restores it later if the others can tolerate and notice
    /// that. All members run in between.
    pub(super) async fn restore_directory(&mut self, id: NodeId, on_duty: &[NodeId]) {
        self.log("copied directory", &format!("{id} is down for a copy, then all works"));
        self.heal();
        self.world.stop(id, Stop::Kill).await;
        let Some(copy) = DiskCopy::of(&self.world, id) else { return };
        self.world.start_all().await;
        sleep(self.world.plan.stretch(Duration::from_millis(1500))).await;
        if !copy.is_outdated(&self.world, id) || !self.world.can_lose_one().await {
            return;
        }
        let ids = self.shuffled(on_duty);
        // The worst moment: a minority lacks the last entries, and the leader is down.
        let others: Vec<NodeId> = ids.iter().copied().filter(|other| *other != id).collect();
        let (minority, rest) = others.split_at((ids.len() - 1) / 2);
        self.log("restored directory", &format!("{id} gets old data, {minority:?} miss writes"));
        self.partition(minority, &[rest, &[id]].concat());
        self.probe_cuts(self.world.plan.stretch(Duration::from_millis(500))).await;
        self.world.exchange(id, Some(copy.data)).await;
        // It is started again and again before it meets another member.
        self.isolate(id);
        self.probe_cuts(self.world.plan.stretch(Duration::from_millis(100))).await;
        for _ in 0..self.random.below(12) {
            self.world.interrupt(id, self.random.below(START_CHANGES)).await;
        }
        if let Some(leader) = self.leader()
            && leader != id
        {
            self.world.stop(leader, Stop::Kill).await;
        }
        self.world.cluster.heal();
        self.world.start(id).await;
    }
}
