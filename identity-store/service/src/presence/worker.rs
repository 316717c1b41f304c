//! Task that processes renewals: it decides at the leader, and forwards at other managers.

use std::sync::Arc;
use std::time::Duration;

use identity_store::{Command, IdentityReader, PresenceTransition, Reply, StoreError};
use raft_core::Node;
use raft_core::leader::Lead;
use raft_core::membership::Role;
use telegraph_proto::account::AccountId;
use tokio::sync::{Mutex, mpsc};
use tokio::task::spawn_blocking;
use tokio::time::{Instant, Interval, MissedTickBehavior};
use tokio_util::sync::CancellationToken;

use crate::log_target::LOG;
use crate::presence::error::{FailureReporter, PresenceError};
use crate::presence::forward;
use crate::presence::handle::{MAX_RENEWALS, PresenceHandle};
use crate::presence::inbox::PresenceUpdate;
use crate::presence::leader::Leader;

/// Presence worker of one manager.
#[derive(Clone, Debug)]
pub(crate) struct PresenceWorker {
    presence: PresenceHandle,
    node: Node,
    reader: IdentityReader,
    interval: Duration,
    /// Maximum time for replicating a change.
    deadline: Duration,
    /// Held by the thread that takes the view's changes. It can outlast its leadership.
    turn: Arc<Mutex<()>>,
}

impl PresenceWorker {
    pub(crate) fn new(
        presence: PresenceHandle,
        node: Node,
        reader: IdentityReader,
        interval: Duration,
        deadline: Duration,
    ) -> Self {
        Self { presence, node, reader, interval, deadline, turn: Arc::default() }
    }

    /// Runs until it is cancelled. Fails if the view cannot be read.
    pub(crate) async fn run(self, stop: CancellationToken) -> Result<(), StoreError> {
        let (worker, (ended, mut end)) = (self.clone(), mpsc::channel(1));
        let _leading = self.node.while_leading(move |lead| {
            let (worker, ended) = (worker.clone(), ended.clone());
            async move { drop(ended.try_send(worker.lead(lead).await)) }
        });
        tokio::select! {
            () = stop.cancelled() => Ok(()),
            Some(failure) = end.recv() => failure,
            failure = self.follow() => failure,
        }
    }

    async fn follow(&self) -> Result<(), StoreError> {
        let (mut ticks, mut reporter) = self.rounds();
        loop {
            ticks.tick().await;
            let status = self.node.status();
            if status.role != Role::Leader {
                self.report(None);
            }

            // A round counts as failed from its beginning, because a call across a cut hangs.
            self.presence.shared.cut_off_since().get_or_insert_with(Instant::now);
            // A follower reads nothing else of the view, and would look healthy without it.
            let outcome = match (self.reader.counts(), status.role) {
                (Err(error), _) => Err(error.into()),
                (_, Role::Leader | Role::Stopped) => Ok(()),
                _ => self.forward_updates(status.leader).await,
            };
            if outcome.is_ok() && self.node.internal().reaches_leader() {
                *self.presence.shared.cut_off_since() = None;
            }
            reporter.record(outcome)?;
        }
    }

    async fn lead(&self, lead: Lead) -> Result<(), StoreError> {
        let (mut ticks, mut reporter) = self.rounds();
        let mut leader = None;
        loop {
            let outcome = self.decide(&lead, &mut leader).await;
            let has_backlog = self.report(leader.as_ref()) > 0 && outcome.is_ok();
            reporter.record(outcome)?;
            let round_end = Instant::now();
            if !has_backlog {
                ticks.tick().await;
            }
            if round_end.elapsed() > self.interval + self.presence.lease() / 2 {
                // The whole process was suspended. Users could not renew, so their silence means
                // nothing.
                leader = None;
            }
        }
    }

    fn rounds(&self) -> (Interval, FailureReporter) {
        let mut ticks = tokio::time::interval(self.interval);
        ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
        (ticks, FailureReporter::new(self.presence.lease(), self.node.task_errors().clone()))
    }

    /// Sets the gauges, and returns the number of changes that wait.
    fn report(&self, leader: Option<&Leader>) -> usize {
        let (held, queued) = leader.map_or((0, 0), |it| (it.leases.len(), it.leases.queued()));
        self.presence.shared.metrics.leases.set(held as u64);
        self.presence.shared.metrics.presence_queued.set(queued as u64);
        queued
    }

    async fn decide(&self, lead: &Lead, kept: &mut Option<Leader>) -> Result<(), PresenceError> {
        let mut leader = match kept.take() {
            Some(leader) => leader,
            None => {
                let term = lead.token().term;
                tracing::debug!(target: LOG, term, "everybody online has a full lease");
                let (lease, reader) = (self.presence.lease(), self.reader.clone());
                self.in_turn(move || Leader::begin(lease, reader)).await??
            }
        };
        let (now, updates) = (Instant::now(), self.presence.shared.inbox.take());
        let (changes, leader) = self.in_turn(move || (leader.decide(updates, now), leader)).await?;
        let Some(changes) = changes? else { return Ok(()) };
        *kept = Some(leader);
        if changes.is_empty() { Ok(()) } else { self.propose(lead, changes).await }
    }

    async fn in_turn<T: Send + 'static>(
        &self,
        work: impl FnOnce() -> T + Send + 'static,
    ) -> Result<T, PresenceError> {
        let turn = Arc::clone(&self.turn).lock_owned().await;
        Ok(spawn_blocking(move || (work(), turn)).await?.0)
    }

    /// Proposes changes in the term in which they were decided.
    async fn propose(
        &self,
        lead: &Lead,
        transitions: Vec<PresenceTransition>,
    ) -> Result<(), PresenceError> {
        let came = transitions.iter().filter(|change| change.online).count();
        let went = transitions.len() - came;
        let command = Command::ChangePresence { term: lead.token().term, transitions }.encode();
        let applied = lead.propose(command, self.deadline).await?;
        let reply = Reply::decode(&applied.reply);
        tracing::debug!(target: LOG, came, went, ?reply, "presence changed");
        self.presence.shared.metrics.presence_changes.add("online", came as u64);
        self.presence.shared.metrics.presence_changes.add("offline", went as u64);
        Ok(())
    }

    /// Forwards the received updates. Without a leader, keeps those that are newer than a lease.
    async fn forward_updates(&self, leader: Option<u64>) -> Result<(), PresenceError> {
        let shared = &self.presence.shared;
        shared
            .metrics
            .renewals
            .add("dropped", shared.inbox.sweep(Instant::now(), shared.lease) as u64);
        let Some(leader) = leader else { return Ok(()) };
        // One batch shows whether the leader answers. Until it does, the rest stays in its place.
        let first = shared.inbox.take_some(MAX_RENEWALS);
        let has_more = first.len() == MAX_RENEWALS;
        self.forward(leader, first).await?;
        if has_more {
            self.forward(leader, shared.inbox.take().into_iter().collect()).await?;
        }
        Ok(())
    }

    /// Sends the updates that are newer than a lease, and puts back what does not arrive.
    async fn forward(
        &self,
        leader: u64,
        updates: Vec<(AccountId, PresenceUpdate)>,
    ) -> Result<(), PresenceError> {
        let shared = &self.presence.shared;
        let (now, all) = (Instant::now(), updates.len());
        let is_fresh = |update: &PresenceUpdate| {
            now.saturating_duration_since(update.received_at) < shared.lease
        };
        let renewals: Vec<_> = updates.into_iter().filter(|(_, update)| is_fresh(update)).collect();
        shared.metrics.renewals.add("dropped", (all - renewals.len()) as u64);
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
