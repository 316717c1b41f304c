//! Membership changes during the faults, and the replacement of a member that has lost its data.

use std::ops::Range;
use std::time::Duration;

use raft_core::error::ChangeError;
use raft_core::membership::{Members, NodeId};
use raft_core::testing::Random;
use raft_core::{Node, Position};
use tokio::time::sleep;

use crate::world::World;

/// Timeout of one attempt at a change.
const TIMEOUT: Duration = Duration::from_secs(10);

/// Pause between two attempts.
const PAUSE: Duration = Duration::from_millis(50);

/// Minimum number of voters.
const VOTERS_MIN: usize = 3;

/// A membership change.
enum Step {
    Add(NodeId),
    Promote(NodeId),
    Replace(NodeId, NodeId),
    Remove(NodeId),
}

impl Step {
    fn is_done(&self, members: &Members) -> bool {
        match self {
            Step::Add(id) => members.get(*id).is_some(),
            Step::Promote(id) => members.is_voter(*id),
            Step::Replace(old, new) => members.is_voter(*new) && members.get(*old).is_none(),
            Step::Remove(id) => members.get(*id).is_none(),
        }
    }

    async fn attempt(&self, world: &World, leader: &Node) -> Result<Position, ChangeError> {
        match self {
            Step::Add(id) => {
                let mut all = world.cluster.members().iter().chain(world.cluster.reserves());
                let member = all.find(|member| member.id == *id);
                leader.add_learner(member.expect("a host").clone(), TIMEOUT).await
            }
            Step::Promote(id) => leader.promote(*id, TIMEOUT).await,
            Step::Replace(old, new) => leader.replace(*old, *new, TIMEOUT).await,
            Step::Remove(id) => leader.remove(*id, TIMEOUT).await,
        }
    }
}

/// Changes the members, and tries each change until it succeeds.
pub(crate) struct Operator {
    pub(crate) world: World,
    pub(crate) random: Random,
}

impl Operator {
    /// Uses each of the reserves for a change of a random kind.
    pub(crate) async fn run(mut self, reserves: Range<NodeId>) {
        for reserve in reserves {
            sleep(Duration::from_millis(self.random.below(2_000))).await;
            let voters = self.voters().await;
            let old = voters[self.random.below(voters.len() as u64) as usize];
            match self.random.below(4) {
                0 => {
                    self.take_in(reserve).await;
                    self.insist("promotion", Step::Promote(reserve)).await;
                }
                1 if voters.len() > VOTERS_MIN => {
                    self.insist("removal", Step::Remove(old)).await;
                    self.dismiss(old).await;
                }
                2 => self.replace(old, reserve).await,
                _ => {
                    self.lose_the_data_of(old).await;
                    self.replace(old, reserve).await;
                }
            }
        }
    }

    /// Returns the voters in the view of a confirmed leader.
    async fn voters(&self) -> Vec<NodeId> {
        loop {
            if let Some(leader) = self.world.leader().await {
                return leader.status().voters.iter().map(|voter| voter.id).collect();
            }
            sleep(PAUSE).await;
        }
    }

    async fn replace(&self, old: NodeId, new: NodeId) {
        self.take_in(new).await;
        self.insist("replacement", Step::Replace(old, new)).await;
        self.dismiss(old).await;
    }

    /// Tries by mistake to add a removed member again, and gives it up.
    async fn dismiss(&self, id: NodeId) {
        self.world.dismiss(id);
        if let Some(leader) = self.world.leader().await {
            let added = Step::Add(id).attempt(&self.world, &leader).await;
            assert!(added.is_err(), "the id of the removed member {id} is used again");
        }
    }

    async fn take_in(&self, id: NodeId) {
        self.world.enlist(id);
        self.world.start(id).await;
        self.insist("addition", Step::Add(id)).await;
    }

    /// Deletes the data of a member, which then starts again. The others must refuse it.
    async fn lose_the_data_of(&self, id: NodeId) {
        while !self.world.can_lose_one().await {
            sleep(PAUSE).await;
        }
        self.world.journal.fault("lost directory", &format!("the data of {id} is lost"));
        self.world.exchange(id, None).await;
    }

    /// Retries until the leader, confirmed by a majority, reports the change as done.
    async fn insist(&self, kind: &str, step: Step) {
        self.world.journal.fault(kind, &format!("{kind} begins"));
        loop {
            if let Some(leader) = self.world.leader().await {
                let members = leader.members();
                if !members.changing && step.is_done(&members) {
                    return self.world.journal.trace(members.position.index);
                }
                // The check above determines the outcome.
                let _ = step.attempt(&self.world, &leader).await;
            }
            sleep(PAUSE).await;
        }
    }
}
