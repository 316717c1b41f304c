//! Faults of a cluster.

use std::ops::RangeInclusive;
use std::time::Duration;

use raft_core_base::disk::sim::Crash;
use raft_core_wire::member::NodeId;

use crate::testing::cluster::Cluster;

impl Cluster {
    /// Partitions the members: only members of the same group can communicate. A member without a
    /// group is isolated. Replaces all earlier partitions and cuts; delays and losses stay.
    pub fn partition(&self, groups: &[&[NodeId]]) {
        let together = |one: NodeId, other: NodeId| {
            groups.iter().any(|group| group.contains(&one) && group.contains(&other))
        };
        for (from, to) in self.pairs() {
            let (from_host, to_host) = (&self.host_of(from).host, &self.host_of(to).host);
            match together(from, to) {
                true => self.network().mend(from_host, to_host),
                false => self.network().cut(from_host, to_host),
            }
        }
    }

    /// Isolates one member from all others, in both directions.
    pub fn isolate(&self, id: NodeId) {
        for (from, to) in self.pairs() {
            if from == id || to == id {
                self.cut_one_way(from, to);
            }
        }
    }

    /// Blocks all data from `from` to `to`; the other direction still works.
    pub fn cut_one_way(&self, from: NodeId, to: NodeId) {
        self.network().cut(&self.host_of(from).host, &self.host_of(to).host);
    }

    /// Removes all partitions, cuts, delays and losses.
    pub fn heal(&self) {
        self.network().heal();
    }

    /// Breaks all connections between two members.
    pub fn reset(&self, one: NodeId, other: NodeId) {
        self.network().reset(&self.host_of(one).host, &self.host_of(other).host);
    }

    /// Delays all data between members by a random time in this range.
    pub fn delay(&self, range: RangeInclusive<Duration>) {
        self.network().delay(range);
    }

    /// Loses this many of a thousand packets, which are then sent again.
    pub fn lose(&self, per_mille: u16) {
        self.network().lose(per_mille);
    }

    /// Stops a member like a killed process (`kill -9`): it transfers no leadership and flushes
    /// nothing. Written data stays, and the operating system closes the connections. The state
    /// machine is dropped, so only [`power_off`](Self::power_off) loses the write buffer of tables.
    pub async fn crash(&self, id: NodeId) {
        self.take(id).halt().await;
        if let Some(disk) = self.disk(id) {
            disk.crash(Crash::Process);
        }
    }

    /// Cuts the power of a member. The other members get no notice, and `crash` determines which
    /// unsynced writes survive on its disk. Starting the member switches it on again.
    ///
    /// Panics if the disk is not simulated.
    pub async fn power_off(&self, id: NodeId, crash: Crash) {
        let test_host = self.host_of(id);
        let Some(disk) = &test_host.disk else {
            panic!("the disk of member {id} is not simulated")
        };
        let node = self.take(id);
        self.network().switch_off(&test_host.host);
        // First, so that no later write of the node reaches the disk.
        disk.power_off();
        node.halt().await;
        disk.crash(crash);
    }

    /// Sets the longest time that the disk of a member takes for a write to the log; `None` makes
    /// it hang. Has an effect only in a simulation
    /// (`simulate_on_this_thread`).
    pub fn set_write_time(&self, id: NodeId, longest: Option<Duration>) {
        self.host_of(id).write_time.set(longest);
    }

    /// Makes the state machine of a member slow: each entry takes this much longer, also after a
    /// restart and in virtual time. Zero ends that.
    pub fn set_apply_time(&self, id: NodeId, time: Duration) {
        self.host_of(id).apply_time.send_replace(time);
    }

    fn pairs(&self) -> impl Iterator<Item = (NodeId, NodeId)> + '_ {
        let ids = || self.members().iter().chain(self.reserves()).map(|member| member.id);
        ids().flat_map(move |from| ids().filter(move |to| *to != from).map(move |to| (from, to)))
    }
}
