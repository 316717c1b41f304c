//! Linearizable and stale reads.
//!
//! A node requests a read index from the leader, which may be the node itself. This is a position
//! that a quorum has confirmed to be the leader's after the request was made. Readers share these
//! requests (`shared_round.rs`): at most one round is in progress on the leader, for its own
//! readers and those of all other nodes, and one from each other node to the leader. If a round
//! fails because a heartbeat was missed or the leader was lost, another one follows until the
//! reader's own deadline (openraft#1851). Then the reader waits until this node has applied the log
//! up to there (`apply_waiters.rs`). Subscribers follow what is applied (`subscription.rs`).
//! Remote clients read with queries (`queries.rs`).
//!
//! May use `config`, `consensus`, `error`, `identity`, `membership`, `proposals`, `runtime`,
//! `state_machine`, `storage`, `telemetry`, `types`.

mod apply_waiters;
pub(crate) mod queries;
pub(crate) mod query_streams;
mod shared_round;
pub(crate) mod subscription;
mod waiting_queries;

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use raft_core_wire::allowance::allowance_ms;
use raft_core_wire::member::NodeId;
use raft_core_wire::position::Position;
use raft_core_wire::stop_reason::StopReason;
use telegraph_proto::raft as proto;
use telegraph_proto::raft::read_index_reply::Result as Reply;
use tokio::sync::watch;
use tokio::time::{Instant, timeout_at};

use crate::config::Config;
use crate::consensus::Engine;
use crate::consensus::admission::refusal::NotLeading;
use crate::error::ReadError;
use crate::membership::client::MemberClient;
use crate::proposals::forward::pause;
use crate::reads::apply_waiters::ApplyWaiters;
use crate::reads::shared_round::{RoundResult, SharedRounds};
use crate::runtime::planted::PlantedBug;
use crate::runtime::tasks::TaskSet;
use crate::telemetry::metrics::Rpc;
use crate::types::read_level::ReadLevel;
use crate::types::status::{Role, Status};

/// Result of a confirmation round: the read index, or the reason why there is none.
pub(crate) type ReadIndexResult = Result<Position, NotLeading>;

/// Minimum timeout of a round: many times the round trip of a loaded machine.
const ROUND_MIN: Duration = Duration::from_secs(1);

/// A moment whose age includes suspends, during which the monotonic clock stops.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Moment {
    at: Instant,
    /// Time for which the machine had been suspended. It was read no later than `at`, so the age
    /// is never too low.
    suspended: Duration,
}

/// Serves the reads of a node; cheap to clone.
#[derive(Clone, Debug)]
pub(crate) struct Reads {
    us: NodeId,
    engine: Engine,
    status: watch::Receiver<Status>,
    apply_waiters: ApplyWaiters,
    /// Rounds that confirm this node as leader, for its own readers and for other members.
    local: SharedRounds<ReadIndexResult>,
    /// Rounds that ask the leader on another node; `None` if it did not answer or does not lead.
    remote: SharedRounds<Option<Position>>,
    /// Time before which every command acknowledged by any member has been applied here.
    complete_until: Arc<Mutex<Option<Moment>>>,
    /// True while a background read renews `complete_until`.
    renewing: Arc<AtomicBool>,
    /// Timeout of that read: the round in progress, and its own.
    renewal_timeout: Duration,
    tasks: TaskSet,
}

impl Reads {
    /// Starts the tasks that serve reads.
    pub(crate) fn start(
        config: &Config,
        engine: &Engine,
        members: &MemberClient,
        status: watch::Receiver<Status>,
        tasks: &TaskSet,
    ) -> Reads {
        // Long enough for a leader to hear from its quorum. A leader that needs longer has probably
        // lost its leadership.
        let timeout = (config.election_timeout_max * 2).max(ROUND_MIN);
        let local = {
            let engine = engine.clone();
            SharedRounds::start(tasks, move || {
                let engine = engine.clone();
                async move {
                    engine.observer().metrics.read_rounds.one();
                    engine.read_index(timeout).await
                }
            })
        };
        let asker = ReadIndexClient {
            us: config.node_id,
            engine: engine.clone(),
            members: members.clone(),
        };
        let remote = {
            let mut status = status.clone();
            SharedRounds::start(tasks, move || {
                let asker = asker.clone();
                status.mark_unchanged();
                let status = status.clone();
                async move {
                    asker.engine.observer().metrics.read_rounds.one();
                    asker.ask(timeout, status).await
                }
            })
        };
        let stopped = {
            let mut summary = engine.summary();
            // An error means that the sender is gone, because the node has stopped.
            async move { drop(summary.wait_for(|summary| summary.role == Role::Stopped).await) }
        };
        Reads {
            us: config.node_id,
            engine: engine.clone(),
            apply_waiters: ApplyWaiters::start(tasks, engine.applied(), stopped),
            status,
            local,
            remote,
            complete_until: Arc::default(),
            renewing: Arc::default(),
            renewal_timeout: timeout * 2,
            tasks: tasks.clone(),
        }
    }

    /// Waits until this node's state is as recent as `level` requires, and returns the last applied
    /// position.
    pub(crate) async fn read(
        &self,
        level: ReadLevel,
        deadline: Instant,
    ) -> Result<Position, ReadError> {
        if self.engine.guards().fence.is_up() {
            return Err(ReadError::Fenced);
        }

        if matches!(level, ReadLevel::AtLeast(_)) {
            self.note_reader();
        } else {
            // A first read of the other levels asks the leader anyway.
            self.engine.note_reader();
        }

        match level {
            ReadLevel::AtLeast(position) => self.at_least(position, deadline).await,
            ReadLevel::Stale { max_age } => self.stale(max_age, deadline).await,
            _ => self.linearizable(deadline).await,
        }
    }

    /// Makes leaders announce commits to this node promptly from now on. They learn that from its
    /// next reply to entries, or from a request for a read index.
    pub(crate) fn note_reader(&self) {
        if self.engine.note_reader() && self.engine.leader().is_some_and(|id| id != self.us) {
            let remote = self.remote.clone();
            self.tasks.spawn(async move {
                remote.join().await;
            });
        }
    }

    /// Returns a read index confirmed after this call, if this node leads. Fails with
    /// `NotLeading::NotNow` if a round takes too long, so callers need no timeout of their own.
    pub(crate) async fn confirm_here(&self) -> ReadIndexResult {
        match self.local.join().await {
            Some(found) => found.answer,
            None => Err(NotLeading::Stopped),
        }
    }

    /// The engine calls this directly for reads that say nothing about the application.
    pub(crate) async fn linearizable(&self, deadline: Instant) -> Result<Position, ReadError> {
        if PlantedBug::RestoredLeader.is_planted() && self.engine.may_have_led() {
            return Ok(self.applied());
        }
        let mut status = self.status.clone();
        let mut had_leader = false;
        loop {
            if status.borrow_and_update().role == Role::Stopped {
                return Err(StopReason::Halted.into());
            }
            let leader = self.engine.leader();
            had_leader |= leader.is_some();
            let suspended = self.engine.time_suspended();
            let confirmed = async {
                match leader {
                    None => Ok(None),
                    Some(leader) if leader == self.us => self.ask_here().await,
                    Some(_) => Ok(self.ask_there().await),
                }
            };
            let confirmed = timeout_at(deadline, confirmed).await;
            if let Some(found) = confirmed.map_err(|_| ReadError::Timeout)?? {
                let applied = self.wait_applied(found.answer, deadline).await?;
                self.record_complete(Moment { at: found.begun, suspended });
                return Ok(applied);
            }
            if !pause(&mut status, deadline).await {
                return Err(if had_leader { ReadError::Timeout } else { ReadError::NoLeader });
            }
        }
    }

    async fn ask_here(&self) -> Result<Option<RoundResult<Position>>, ReadError> {
        let Some(RoundResult { answer, begun }) = self.local.join().await else { return Ok(None) };
        match answer {
            Ok(answer) => Ok(Some(RoundResult { answer, begun })),
            Err(NotLeading::Stopped) => Err(StopReason::Halted.into()),
            Err(_) => Ok(None),
        }
    }

    async fn ask_there(&self) -> Option<RoundResult<Position>> {
        let RoundResult { answer, begun } = self.remote.join().await?;
        Some(RoundResult { answer: answer?, begun })
    }

    async fn at_least(&self, wanted: Position, deadline: Instant) -> Result<Position, ReadError> {
        // A later term passes a lost position too. Its gap is known from then on.
        let applied = self.wait_applied(wanted, deadline).await?;
        if applied.index < wanted.index || self.engine.is_in_term_gap(wanted) {
            return Err(ReadError::LostPosition(wanted));
        }
        Ok(applied)
    }

    async fn stale(&self, max_age: Duration, deadline: Instant) -> Result<Position, ReadError> {
        if self.status.borrow().role == Role::Stopped {
            return Err(StopReason::Halted.into());
        }
        match self.age() {
            Some(age) if age < max_age => {
                if age > max_age / 2 {
                    self.renew();
                }
                Ok(self.applied())
            }
            _ => match self.linearizable(deadline).await {
                Err(ReadError::Timeout | ReadError::NoLeader) => match self.age() {
                    // Another reader may have renewed the state meanwhile.
                    Some(age) if age < max_age => Ok(self.applied()),
                    age => Err(ReadError::TooOld { age }),
                },
                done => done,
            },
        }
    }

    /// Renews the confirmation in the background.
    fn renew(&self) {
        if self.renewing.swap(true, Ordering::AcqRel) {
            return;
        }
        let reads = self.clone();
        self.tasks.spawn(async move {
            // A reader that still finds the state too old makes its own request and receives the
            // error.
            let _ = reads.linearizable(Instant::now() + reads.renewal_timeout).await;
            reads.renewing.store(false, Ordering::Release);
        });
    }

    async fn wait_applied(&self, upto: Position, deadline: Instant) -> Result<Position, ReadError> {
        match timeout_at(deadline, self.apply_waiters.wait(upto)).await {
            Ok(Some(at)) => Ok(at),
            Ok(None) => Err(StopReason::Halted.into()),
            Err(_) => Err(ReadError::Timeout),
        }
    }

    fn applied(&self) -> Position {
        self.engine.applied().borrow().unwrap_or_default()
    }

    fn record_complete(&self, begun: Moment) {
        let mut until = self.complete_until.lock().unwrap_or_else(PoisonError::into_inner);
        *until = (*until).max(Some(begun));
    }

    /// Maximum age of the applied state; `None` if it was never confirmed.
    fn age(&self) -> Option<Duration> {
        let until = *self.complete_until.lock().unwrap_or_else(PoisonError::into_inner);
        let Moment { at, suspended } = until?;
        Some(at.elapsed() + self.engine.time_suspended().saturating_sub(suspended))
    }
}

/// Requests read indexes from a leader on another node.
#[derive(Clone, Debug)]
struct ReadIndexClient {
    us: NodeId,
    engine: Engine,
    members: MemberClient,
}

impl ReadIndexClient {
    /// Asks the current leader until it answers or is replaced.
    async fn ask(
        &self,
        timeout: Duration,
        mut status: watch::Receiver<Status>,
    ) -> Option<Position> {
        let leader = self.engine.leader().filter(|leader| *leader != self.us)?;
        let call = self.members.call(leader, Rpc::ReadIndex, timeout, |mut service, caller| {
            let deadline_ms = allowance_ms(timeout);
            let request = proto::ReadIndexRequest { caller: Some(caller), deadline_ms };
            async move { service.read_index(request).await }
        });
        let replaced = status.wait_for(|status| status.leader.is_some_and(|id| id != leader));
        let reply = tokio::select! {
            reply = call => reply.ok()?.result,
            _ = replaced => None,
        };
        match reply {
            Some(Reply::Position(at)) => Some(Position { term: at.term, index: at.index }),
            _ => None,
        }
    }
}
