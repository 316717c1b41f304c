//! Elections that do not wait for a random timeout.
//!
//! Silence cannot distinguish a dead leader from a slow one, so followers wait for the lease and an
//! election timeout. But when a process ends, its host closes its connections and refuses new ones.
//! A follower that observes both ends the lease, and asks for pre-votes when it is its turn.
//!
//! Safety does not depend on the lease, because reads never use it. Nor can one mistaken follower
//! depose a leader: the others refuse pre-votes until they have observed the same (Raft
//! dissertation §9.6), and it refuses them itself once it hears the leader again. A host that fails
//! sends nothing, and is noticed by the timeouts.

use std::time::Duration;

use openraft::errors::Fatal;
use openraft::raft::TransferLeaderRequest;
use raft_core_wire::member::NodeId;
use tokio::time::{Instant, sleep, sleep_until, timeout};

use crate::consensus::Engine;
use crate::consensus::adapter::types::{TypeConfig, Vote};
use crate::consensus::peers::leader_contact::Contact;
use crate::transport::channels::Channels;

/// Number of turns in a heartbeat interval. A turn should suffice for a round trip and a sync.
/// Distant voters miss their turns, and elect a leader by the timeouts.
const TURNS_PER_HEARTBEAT: u32 = 4;

/// Number of connection attempts, a turn apart. A process that ends may close its listener last.
const PROBES: u32 = 3;

/// Number of turns of each voter. After them, the election timeout applies.
const ROUNDS: usize = 3;

impl Engine {
    /// Starts an election whenever the leader's process has ended. Runs until consensus has
    /// stopped.
    pub(crate) async fn run_failover(self, channels: Channels, heartbeat_interval: Duration) {
        let turn = heartbeat_interval / TURNS_PER_HEARTBEAT;
        loop {
            let from = self.inbound.heard.disconnected().await;
            let (vote, broken) = (self.view.seen().vote, Instant::now());
            let leads = vote.committed && vote.leader_id.voted_for == from;
            if !leads || !self.has_ended(&channels, vote, turn).await {
                continue;
            }
            tracing::info!(
                leader = from,
                "the leader refuses connections; ending its lease for an early election"
            );
            if self.log_scope.wrap(self.replace_leader(vote, broken, turn)).await.is_err() {
                return;
            }
        }
    }

    /// Lets the follower with the lowest id campaign after the shortest election timeout, whenever
    /// the leader falls silent. Only the others need random timeouts to avoid a split vote.
    pub(crate) async fn campaign_first(&self, timeout_min: Duration) {
        let (mut heard, lease) = (self.inbound.heard.subscribe(), self.inbound.heard.silence);
        while heard.changed().await.is_ok() {
            let last = heard.borrow().filter(|last| last.at.elapsed() >= lease);
            let Some(Contact { leader, at, .. }) = last else { continue };
            sleep_until(at + lease + timeout_min).await;
            // After a pause of this process, messages of the leader may be waiting for it.
            let is_on_time = at.elapsed() < lease + timeout_min * 5 / 4;
            let is_silent = heard.borrow().is_some_and(|last| last.at == at && last.has_lease);
            let seen = self.view.seen();
            let follows = seen.vote.committed && seen.vote.leader_id.voted_for == leader;
            let first = seen.voters().into_iter().map(|voter| voter.id).find(|id| *id != leader);
            let may_lead = first == Some(self.view.us()) && self.lost.had().is_none();
            if is_on_time && is_silent && follows && may_lead {
                // This fails only if consensus has stopped.
                let _ = self.log_scope.wrap(self.raft.trigger().elect(true)).await;
            }
        }
    }

    /// Returns whether this node still follows the leader of `vote`, whose port is closed.
    async fn has_ended(&self, channels: &Channels, vote: Vote, turn: Duration) -> bool {
        for _ in 0..PROBES {
            let refuses = channels.refuses_connections(vote.leader_id.voted_for);
            let refuses = timeout(turn * TURNS_PER_HEARTBEAT, refuses).await;
            if refuses == Ok(true) {
                return self.view.seen().vote == vote;
            }
            sleep(turn).await;
        }
        false
    }

    /// Ends the lease of the leader of `vote`, and campaigns until any voter has begun a new term.
    /// Voters take turns in the order of their ids, counted from the moment at which the
    /// connection has `broken`. That is the same for all, unlike the end of their probes.
    async fn replace_leader(
        &self,
        vote: Vote,
        broken: Instant,
        turn: Duration,
    ) -> Result<(), Fatal<TypeConfig>> {
        let leader = vote.leader_id.voted_for;
        // To openraft, a transfer to another node is the only way to end a lease early.
        let _ = self
            .raft
            .handle_transfer_leader(TransferLeaderRequest::new(vote, leader, None))
            .await?;
        self.inbound.heard.suspect(vote.leader_id.term);
        let voters = self.view.seen().voters().into_iter().map(|voter| voter.id);
        let candidates: Vec<NodeId> = voters.filter(|id| *id != leader).collect();
        for (number, candidate) in (0..).zip(candidates.repeat(ROUNDS)) {
            // The others need a moment to end the lease as well.
            let due = broken + turn / 8 + turn * number;
            sleep_until(due).await;
            // The status would lag while a vote is synced; this call waits for that.
            let now = self.raft.with_raft_state(|state| *state.vote_ref()).await?;
            if now != vote || self.lost.had().is_some() {
                break;
            }
            // A late voter leaves its turn out, or it would split the vote with the next one.
            if candidate == self.view.us() && due.elapsed() < turn / 2 {
                self.raft.trigger().elect(true).await?;
            }
        }
        Ok(())
    }
}
