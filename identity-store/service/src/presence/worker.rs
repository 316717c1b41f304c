//! Task that processes renewals: it decides at the leader, and forwards at other managers.

use std::time::Duration;

use identity_store::{Command, IdentityReader, PresenceTransition, Reply, StoreError};
use raft_core::membership::Role;
use raft_core::{Node, ReadLevel};
use tokio::task::spawn_blocking;
use tokio::time::{Instant, MissedTickBehavior};
use tokio_util::sync::CancellationToken;

use crate::presence::error::{FailureReporter, PresenceError};
use crate::presence::forward;
use crate::presence::handle::PresenceHandle;
use crate::presence::inbox::PresenceUpdate;
use crate::presence::leader::Leader;

const LOG: &str = "telegraph_manager::presence::worker";

/// Maximum time between two commands of a leader's worker. For sessions in use, log time must
/// advance even without other writes, regardless of this manager's own clock.
const TICK_INTERVAL: Duration = Duration::from_secs(10 * 60);

/// Presence worker of one manager.
#[derive(Debug)]
pub(crate) struct PresenceWorker {
    presence: PresenceHandle,
    node: Node,
    reader: IdentityReader,
    interval: Duration,
    /// Maximum time for replicating a change.
    deadline: Duration,
    leader: Option<Leader>,
    last_round_end: Instant,
    /// Time of the next command, even if it changes nothing.
    next_tick: Instant,
}

impl PresenceWorker {
    pub(crate) fn new(
        presence: PresenceHandle,
        node: Node,
        reader: IdentityReader,
        interval: Duration,
        deadline: Duration,
    ) -> Self {
        let last_round_end = Instant::now();
        let (leader, next_tick) = (None, last_round_end + TICK_INTERVAL);
        Self { presence, node, reader, interval, deadline, leader, last_round_end, next_tick }
    }

    /// Runs until it is cancelled. Fails if the view cannot be read.
    pub(crate) async fn run(mut self, stop: CancellationToken) -> Result<(), StoreError> {
        let mut reporter = FailureReporter::new(self.presence.lease());
        let mut ticks = tokio::time::interval(self.interval);
        ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
        let mut has_backlog = false;
        loop {
            let round = async {
                if !has_backlog {
                    ticks.tick().await;
                }
                self.process_updates().await
            };
            let Some(outcome) = stop.run_until_cancelled(round).await else { return Ok(()) };
            let leases = self.leader.as_ref().map(|leader| &leader.leases);
            let (held, queued) = leases.map_or((0, 0), |leases| (leases.len(), leases.queued()));
            self.presence.shared.metrics.leases.set(held as u64);
            self.presence.shared.metrics.presence_queued.set(queued as u64);
            has_backlog = queued > 0 && outcome.is_ok();
            reporter.record(outcome)?;
            self.last_round_end = Instant::now();
        }
    }

    async fn process_updates(&mut self) -> Result<(), PresenceError> {
        let lease = self.presence.lease();
        if self.last_round_end.elapsed() > self.interval + lease / 2 {
            // The whole process was suspended. Users could not renew, so their silence means
            // nothing.
            self.leader = None;
        }
        // A follower reads nothing else of the view, and would look healthy without it.
        self.reader.counts()?;
        let status = self.node.status();
        match status.role {
            Role::Leader => self.run_as_leader(status.term).await,
            Role::Stopped => {
                self.leader = None;
                Ok(())
            }
            _ => {
                self.leader = None;
                self.forward_updates(status.leader).await
            }
        }
    }

    async fn run_as_leader(&mut self, term: u64) -> Result<(), PresenceError> {
        let mut leader = match self.leader.take().filter(|leader| leader.term == term) {
            Some(leader) => leader,
            None => {
                self.node.wait_for_read(ReadLevel::Linearizable, self.deadline).await?;
                tracing::debug!(target: LOG, term, "everybody online has a full lease");
                self.next_tick = Instant::now() + TICK_INTERVAL;
                let (lease, reader) = (self.presence.lease(), self.reader.clone());
                spawn_blocking(move || Leader::begin(term, lease, reader)).await??
            }
        };
        let (now, updates) = (Instant::now(), self.presence.shared.inbox.take());
        let (changes, leader) =
            spawn_blocking(move || (leader.decide(updates, now), leader)).await?;
        let Some(changes) = changes? else { return Ok(()) };
        self.leader = Some(leader);
        if changes.is_empty() && now < self.next_tick {
            return Ok(());
        }
        self.next_tick = now + TICK_INTERVAL;
        self.propose(term, changes).await
    }

    /// Proposes changes in the term in which they were decided.
    async fn propose(
        &self,
        term: u64,
        transitions: Vec<PresenceTransition>,
    ) -> Result<(), PresenceError> {
        let came = transitions.iter().filter(|change| change.online).count();
        let went = transitions.len() - came;
        let command = Command::ChangePresence { term, transitions }.encode();
        let applied = self.node.propose_in_term(term, command, self.deadline).await?;
        let reply = Reply::decode(&applied.reply);
        tracing::debug!(target: LOG, came, went, ?reply, "presence changed");
        self.presence.shared.metrics.presence_changes.add("online", came as u64);
        self.presence.shared.metrics.presence_changes.add("offline", went as u64);
        Ok(())
    }

    /// Forwards the received updates. Without a leader, keeps those that are newer than a lease.
    async fn forward_updates(&self, leader: Option<u64>) -> Result<(), PresenceError> {
        let shared = &self.presence.shared;
        let updates = shared.inbox.take();
        let (now, all) = (Instant::now(), updates.len());
        let is_fresh = |update: &PresenceUpdate| {
            now.saturating_duration_since(update.received_at) < shared.lease
        };
        let renewals: Vec<_> = updates.into_iter().filter(|(_, update)| is_fresh(update)).collect();
        shared.metrics.renewals.add("dropped", (all - renewals.len()) as u64);
        let Some(leader) = leader else {
            shared.inbox.put(renewals);
            return Ok(());
        };
        let fresh_count = renewals.len();
        let outcome = forward::forward(&self.node, leader, self.deadline, renewals).await;
        let unsent = outcome.as_ref().err().map_or(0, |(unsent, _)| unsent.len());
        shared.metrics.renewals.add("forwarded", (fresh_count - unsent) as u64);
        outcome.map_err(|(unsent, error)| {
            shared.inbox.put(unsent);
            PresenceError::Forward(error)
        })
    }
}
