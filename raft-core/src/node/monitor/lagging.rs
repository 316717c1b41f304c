//! Leadership transfer away from a leader whose state machine lags behind another voter's.
//!
//! Elections compare only logs, and heartbeats do not wait for the state machine. But a leader
//! answers no command before it has applied all earlier ones. So it hands over to a voter that has
//! applied what it is overdue to apply. A backlog of all members is no reason for a transfer.
//!
//! - A leader is overdue with what the cluster had applied seconds ago
//!   (`consensus/peers/catch_up.rs`).
//! - A leader that keeps up only by admitting little is known by its time (`effort.rs`).
//! - A new leader serves nobody yet, so it gets only a moment for what each voter had applied at
//!   its first answer. Their later progress does not count, or equal members would take turns.
//!
//! Elections themselves ignore the lag, so a member that lags still wins if no other can.

use std::collections::BTreeMap;
use std::time::Duration;

use raft_core_wire::member::NodeId;
use tokio::sync::watch;
use tokio::time::{Instant, timeout};

use crate::config::Config;
use crate::consensus::Engine;
use crate::node::monitor::effort::{Effort, Efforts, Sample};
use crate::node::monitor::preference;
use crate::types::status::{Role, Status};

/// Interval at which a leader compares itself with the others, as often as they do with it.
const INTERVAL: Duration = Duration::from_secs(1);

/// That interval for a new leader, for which callers wait.
const NEW_INTERVAL: Duration = Duration::from_millis(20);

/// Shortest time that a new leader gets to draw level. For less, a transfer is not worth its cost.
const PATIENCE: Duration = Duration::from_millis(300);

/// Maximum election timeouts in which a transfer is neither repeated nor sent back.
const PAUSE_TIMEOUTS: u32 = 10;

/// Watches the state machine of a node while it leads.
#[derive(Debug)]
pub(super) struct LagWatch {
    engine: Engine,
    status: watch::Receiver<Status>,
    patience: Duration,
    /// The lag up to which a member with a higher priority is handed the lead.
    favoured_lag: Duration,
    pause: Duration,
    last_transfer: Option<Instant>,
    /// Last term that this node has led, and since when.
    term: u64,
    elected: Instant,
    /// Index that each voter had applied at its first answer in that term, and the time of that.
    first_answers: BTreeMap<NodeId, (u64, Instant)>,
    efforts: Efforts,
}

impl LagWatch {
    pub(super) fn new(config: &Config, engine: Engine, status: watch::Receiver<Status>) -> Self {
        LagWatch {
            engine,
            status,
            patience: PATIENCE.max(config.election_timeout_min),
            favoured_lag: preference::interval(config),
            pause: config.election_timeout_max * PAUSE_TIMEOUTS,
            last_transfer: None,
            term: 0,
            elected: Instant::now(),
            first_answers: BTreeMap::new(),
            efforts: Efforts::default(),
        }
    }

    /// Runs until the node has stopped.
    pub(super) async fn run(mut self) {
        let mut summary = self.engine.summary();
        while summary.wait_for(|summary| summary.role == Role::Leader).await.is_ok() {
            // This keeps the lag of a leader known, however seldom anybody asks for its readiness.
            self.engine.standing();

            let Status { term, committed, applied, .. } = *self.status.borrow();
            if term != self.term {
                self.term = term;
                self.elected = Instant::now();
                self.first_answers.clear();
                self.efforts = Efforts::default();
            }

            let interval = if applied.term < term {
                self.note_first_answers(committed.index);
                self.look_as_new_leader(applied.index, committed.term == term).await;
                NEW_INTERVAL
            } else {
                self.look(applied.index).await;
                INTERVAL
            };
            let _ = timeout(interval, summary.changed()).await;
        }
    }

    fn note_first_answers(&mut self, committed: u64) {
        for id in self.engine.successors() {
            let applied = self.applied_by(id);
            // This leader can apply nothing before it knows of the commit.
            if applied <= committed {
                self.first_answers.entry(id).or_insert((applied, Instant::now()));
            }
        }
    }

    async fn look_as_new_leader(&mut self, applied: u64, has_heard_quorum: bool) {
        let lead_of = |id: &NodeId| self.first_answers.get(id).filter(|(at, _)| *at > applied);
        let candidates = self.candidates();
        let is_contested = candidates.iter().any(|id| lead_of(id).is_some());
        let successor = candidates.into_iter().find(|id| {
            lead_of(id).is_some_and(|(_, since)| since.elapsed() >= self.patience_with(*id))
                || self.is_far_ahead(*id, applied)
        });

        if let Some(to) = successor {
            tracing::info!(to, "transferring leadership to a member that has applied more");
            self.last_transfer = Some(Instant::now());
            self.engine.offer_leadership(to).await;
        } else if has_heard_quorum && !is_contested {
            self.engine.keep_leadership(self.term);
        }
    }

    /// Returns the time that a new leader gets to draw level with a voter. A favourite would
    /// otherwise return the lead that it has just been given.
    fn patience_with(&self, voter: NodeId) -> Duration {
        let own = self.engine.observer().leader_priority();
        let outranks = own > self.engine.follower(voter).report().leader_priority;
        if outranks { self.patience.max(self.favoured_lag) } else { self.patience }
    }

    async fn look(&mut self, applied: u64) {
        self.engine.keep_leadership(self.term);
        self.note_efforts(applied);
        let is_better =
            |id: &NodeId| self.is_far_ahead(*id, applied) || self.efforts.is_outrun_by(*id);
        let successor = self.candidates().into_iter().find(is_better);
        if let Some(to) = successor {
            tracing::warn!(
                to,
                "the state machine has fallen behind: transferring leadership; check this node's \
                 load and disk, and look for blocking code in `apply`"
            );
            self.last_transfer = Some(Instant::now());
            self.engine.transfer_leadership(to).await;
        }
    }

    fn note_efforts(&mut self, applied: u64) {
        let of_follower = |id: NodeId| {
            let report = self.engine.follower(id).report();
            (id, Effort { applied: report.applied, busy_micros: report.busy_micros })
        };
        self.efforts.add(Sample {
            at: Instant::now(),
            own: Effort { applied, busy_micros: self.engine.busy_micros() },
            followers: self.engine.successors().into_iter().map(of_follower).collect(),
        });
    }

    /// Returns the voters to which this leader may hand over now, the best first.
    fn candidates(&self) -> Vec<NodeId> {
        if self.last_transfer.is_some_and(|at| at.elapsed() < self.pause) {
            return Vec::new();
        }

        // The last leader had a reason to leave, and one with a low disk would hand over again.
        let has_left = self.engine.last_followed().filter(|_| self.elected.elapsed() < self.pause);
        let mut voters = self.engine.successors();
        voters
            .retain(|id| Some(*id) != has_left && !self.engine.follower(*id).report().has_low_disk);
        voters
    }

    /// Returns whether this node has fallen behind an entry that a voter has applied.
    fn is_far_ahead(&self, id: NodeId, applied: u64) -> bool {
        let overdue = self.engine.overdue_index();
        applied < overdue && overdue <= self.applied_by(id)
    }

    fn applied_by(&self, id: NodeId) -> u64 {
        self.engine.follower(id).report().applied
    }
}
