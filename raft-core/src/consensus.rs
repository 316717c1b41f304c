//! Consensus: openraft, and the engine that this crate builds around it.
//!
//! openraft decides who leads and what is committed. These parts give it a log, a state machine and
//! a network, or call it. No other part of the crate names openraft.
//!
//! - `adapter.rs`: its types, its runtime and its log.
//! - `apply.rs`: committed entries and snapshots on their way into the state machine.
//! - `replication.rs`: messages between the engines of the members.
//! - `propose.rs`: proposals on the leader, and their outcome if it loses leadership.
//! - `snapshot.rs`: when snapshots are written, received, and replace log entries. Their files and
//!   chunks are in the crate's `storage/snapshot/`.
//! - `membership.rs`, `leadership.rs`: changes of the members, and of the leader.
//! - `start.rs`: recovery, replay and rehearsal before consensus begins.
//! - `status.rs`: role, term, leader and progress, as seen by the rest of the crate.
//!
//! The other parts are this crate's own, and do not name openraft:
//!
//! - `admission.rs`: how much work a leader takes on.
//! - `sessions.rs`: sessions and idempotency keys.
//! - `records.rs`: the engine's replicated state.
//! - `machine.rs`: the thread of the state machine.
//! - `divergence.rs`: the checks that find replicas which differ.
//! - `time.rs`: log time.
//! - `peers.rs`: what this node has heard from the other members.
//! - `stores.rs`: the room of their stores, and the terms of a turn.
//! - `guards.rs`: the fence, the hold, and other reasons not to serve or vote.
//!
//! When a leader is lost, openraft elects another one, with the timeouts in
//! `config.rs` (of the crate). `status.rs` decides when this node reports that there is no leader.
//! Commands wait or fail (`proposals.rs`), and reads are tried again (`reads.rs`). "The life of a
//! leader" in `docs/internals/tour.md` describes all of it.
//!
//! May use `config`, `error`, `identity`, `membership`, `runtime`, `state_machine`, `storage`,
//! `telemetry`, `transport`, `types`.

mod adapter;
pub(crate) mod admission;
pub(crate) mod apply;
pub(crate) mod divergence;
#[cfg(feature = "fuzzing")]
pub(crate) mod fuzzing;
pub(crate) mod guards;
mod health;
pub(crate) mod lax_tables;
mod leadership;
pub(crate) mod machine;
mod membership;
pub(crate) mod peers;
pub(crate) mod propose;
pub(crate) mod records;
mod replication;
pub(crate) mod sessions;
mod snapshot;
pub(crate) mod start;
mod status;
mod stores;
pub(crate) mod time;

#[cfg(test)]
mod tests;

use std::fmt;
use std::sync::Arc;
use std::sync::atomic::AtomicU64;
use std::time::Duration;

use futures_util::future::BoxFuture;
use openraft::LinearizerOption;
use openraft::errors::{LinearizableReadError, RaftError};
use raft_core_base::log::LogStore;
use raft_core_wire::member::NodeId;
use raft_core_wire::position::Position;
use tokio::sync::watch;

use crate::config::Config;
use crate::consensus::adapter::log::Log;
use crate::consensus::adapter::log_filter::LogScope;
use crate::consensus::adapter::queued::Queued;
use crate::consensus::adapter::settings::settings;
use crate::consensus::adapter::types::{LogId, position};
use crate::consensus::admission::refusal::NotLeading;
use crate::consensus::admission::rounds::Queue;
use crate::consensus::apply::follow::LogFollower;
use crate::consensus::apply::progress::Progress;
use crate::consensus::apply::snapshots::build::SnapshotBuild;
use crate::consensus::apply::{Applier, Raft};
use crate::consensus::divergence::history::History;
use crate::consensus::guards::Guards;
use crate::consensus::machine::worker::Machine;
use crate::consensus::membership::change::ChangeLock;
use crate::consensus::peers::catch_up::CatchUp;
use crate::consensus::peers::leader_contact::LeaderContact;
use crate::consensus::peers::stores::Stores;
use crate::consensus::peers::tracker::{FollowerProgress, ProgressTracker};
use crate::consensus::replication::append_in::InboundCalls;
use crate::consensus::replication::network::Network;
use crate::consensus::replication::peer::OutboundCalls;
use crate::consensus::snapshot::compaction::Compaction;
use crate::consensus::snapshot::receive::Receiver;
use crate::consensus::start::kept_store::{Directory, KeptStore};
use crate::consensus::start::recovery::{not_started, recover_from};
use crate::consensus::start::rehearsal::Rehearsal;
use crate::consensus::start::replay::Replay;
use crate::consensus::status::EngineView;
use crate::consensus::time::clocks::MemberClocks;
use crate::consensus::time::log_clock::{LogClock, StampSignals};
use crate::consensus::time::serving::Serving;
use crate::error::StartError;
use crate::identity::high_water::LostEntries;
use crate::identity::inherited;
use crate::identity::restore_point::RestorePoint;
use crate::identity::retired::Retirement;
use crate::identity::text_file::DataFiles;
use crate::membership::client::MemberClient;
use crate::membership::registry::MemberRegistry;
use crate::runtime::tasks::blocking;
use crate::storage::replies::ReplyStoreParts;
use crate::storage::snapshot::directory::SnapshotDir;
use crate::storage::snapshot::offer::SnapshotOffers;
use crate::telemetry::observer::Observer;
use crate::types::changed_reply::AcceptedChanges;
use crate::types::status::{Status, StatusSummary};

/// Components from which an engine is assembled.
pub(crate) struct EngineParts {
    /// Open log store.
    pub(crate) log: Arc<dyn LogStore>,
    /// State machine, which runs on its own thread or inline.
    pub(crate) machine: Machine,
    /// Record of the entries that the log has lost.
    pub(crate) lost: LostEntries,
    /// Checksums of the applied commands, which reveal replicas that differ.
    pub(crate) history: History,
    /// Directory of the snapshots.
    pub(crate) snapshots: SnapshotDir,
    /// What the reply store needs, if the machine is typed.
    pub(crate) replies: Option<ReplyStoreParts>,
    /// Changes of replies that a replay may make.
    pub(crate) accepted: AcceptedChanges,
    /// What the start does about pending migrations.
    pub(crate) rehearsal: Rehearsal,
    /// Files of the data directory.
    pub(crate) files: DataFiles,
    /// Identifies this executable and its state machine.
    pub(crate) build: u32,
    /// Size of the log that is kept behind a snapshot for subscribers, in bytes.
    pub(crate) keep_log_bytes: u64,
    /// Client for calls to the other members.
    pub(crate) members: MemberClient,
    /// Handle that shuts this node down permanently.
    pub(crate) retirement: Retirement,
    /// Clocks of this node.
    pub(crate) clock: Arc<LogClock>,
    /// What keeps this node from serving or voting.
    pub(crate) guards: Arc<Guards>,
    /// Receiver of measurements, events and faults.
    pub(crate) observer: Observer,
}

/// A running engine; cheap to clone.
#[derive(Clone)]
pub(crate) struct Engine {
    raft: Raft,
    queue: Arc<Queue<Queued>>,
    log: Log,
    lost: LostEntries,
    inbound: Arc<InboundCalls>,
    log_scope: LogScope,
    view: EngineView,
    progress: Arc<Progress>,
    changes: LogFollower,
    receiver: Arc<Receiver>,
    compaction: Compaction,
    offers: SnapshotOffers,
    clock: Arc<LogClock>,
    clocks: Arc<MemberClocks>,
    followers: Arc<ProgressTracker>,
    stores: Arc<Stores>,
    stamps: Arc<StampSignals>,
    serving: Arc<Serving>,
    quiet_term: Arc<AtomicU64>,
    guards: Arc<Guards>,
    observer: Observer,
    registry: Arc<MemberRegistry>,
    change_lock: ChangeLock,
    /// Entries that set the membership; see [`EngineView::membership_ids`].
    members_stamp: Arc<watch::Sender<[Option<LogId>; 3]>>,
    summary: Arc<watch::Sender<StatusSummary>>,
    /// Last requested leadership transfer: the term of this node as leader, and the successor.
    last_transfer: Arc<watch::Sender<Option<(u64, NodeId)>>>,
    /// Last term in which this node has found no reason to hand over after its election.
    kept_term: Arc<AtomicU64>,
    rebuilds: u64,
    images: Arc<SnapshotBuild>,
    /// Present until a leader is known to have the history of a store that has lost its directory.
    kept_store: Arc<watch::Sender<Option<KeptStore>>>,
    restore_point: Option<RestorePoint>,
}

impl fmt::Debug for Engine {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Engine").finish_non_exhaustive()
    }
}

impl Engine {
    /// Brings the state machine in line with the log, then starts consensus.
    ///
    /// Boxed, so that openraft is compiled once, here. The body of an `async fn` is compiled in
    /// each program that awaits it.
    pub(crate) fn start(
        config: &Config,
        parts: EngineParts,
    ) -> BoxFuture<'_, Result<Engine, StartError>> {
        Box::pin(Self::recover_and_start(config, parts))
    }

    #[expect(clippy::too_many_lines, reason = "older than this check")]
    async fn recover_and_start(config: &Config, parts: EngineParts) -> Result<Engine, StartError> {
        let readable = config.readable();
        let replay = Replay::prepare(&parts.machine, parts.replies, parts.accepted).await?;
        let EngineParts { ref snapshots, ref machine, ref log, ref members, ref observer, .. } =
            parts;
        let is_unstarted = !inherited::is_saved(&parts.files);
        let restore_point = RestorePoint::read(&parts.files);
        let data = Directory { registry: &members.registry, is_unstarted, restore_point };
        let (recovered, newest) =
            recover_from(snapshots, machine, log, readable, data, observer).await?;
        let mut progress = Progress::new(config.snapshot_after_bytes, parts.history);
        let applied = recovered.engine_state.records.applied.map(position);
        progress.store = replay.store();
        let progress = Arc::new(progress);
        let changes = LogFollower::new(Arc::clone(&parts.log), Arc::clone(&progress), applied)
            .map_err(|error| StartError::Damaged(error.into()))?;
        let log =
            Log::new(parts.log, config.max_append_bytes, config.node_id, &parts.observer.metrics)
                .guarded(recovered.engine_state.records.applied, parts.retirement);
        let offers = SnapshotOffers::new(newest);
        let disk = &parts.observer.low_disk;
        let limits_replays = recovered.is_paced && config.chosen_snapshot_entries().is_none();
        let paced = recovered.is_paced.then(|| progress.volume.pace(config, &offers, disk));
        let config = paced.as_ref().unwrap_or(config);
        let resumed = progress.volume.resume(&**log.store(), &offers, applied.unwrap_or_default());
        resumed.map_err(|error| StartError::Damaged(error.into()))?;
        let mut applier = Applier::new(
            parts.machine.clone(),
            Some(log.clone()),
            parts.snapshots.clone(),
            offers.clone(),
            recovered.engine_state,
            Arc::clone(&progress),
            parts.observer.clone(),
        )
        .reading(readable)
        .writing_snapshots_in(config.snapshot_share_percent);
        applier.needs_reset = recovered.kept.is_some();
        applier.read_state_checksum().await;
        if limits_replays {
            applier.limit_replays(config.keep_reply_bytes).await;
        }
        let images = Arc::new(applier.snapshot_builder());

        replay.run(&mut applier, &log, applied, &parts.observer.fatal_error).await?;
        parts.rehearsal.run(&parts.machine).await?;
        progress.history.end_replay();
        let found = applied.unwrap_or_default().index;
        let inherited = blocking(move || inherited::update(&parts.files, parts.build, found));
        progress.distrust_replay_upto(inherited.await);

        let observer = parts.observer;
        let sent = (offers.clone(), Arc::clone(&progress));
        // Equal to the leader lease, after which the other members may elect another leader.
        let heard = LeaderContact::new(config.election_timeout_max);
        let shared = (Arc::clone(&parts.clock), heard.clone());
        let guards = Arc::clone(&parts.guards);
        let registry = Arc::clone(&parts.members.registry);
        let outbound =
            OutboundCalls::new(parts.members, sent, shared, config, guards, observer.clone());
        let settings = Arc::new(settings(config)?);
        let (clocks, quiet_term) = (Arc::clone(&outbound.clocks), Arc::clone(&outbound.quiet_term));
        let followers = Arc::clone(&outbound.followers);
        let network = Network(Arc::new(outbound));
        let log_scope = LogScope::of_this_node();
        let raft =
            log_scope.wrap(Raft::new(config.node_id, settings, network, log.clone(), applier));
        let raft = raft.await.map_err(|error| not_started(&error, observer.fatal_error.cause()))?;
        let (kept, keep) = (parts.snapshots.clone(), config.keep_entries);
        // openraft's core reports neither log nor membership until it has run once.
        raft.with_raft_state(|_| ())
            .await
            .map_err(|error| not_started(&error, observer.fatal_error.cause()))?;
        if parts.lost.had().is_some() {
            raft.runtime_config().elect(false);
        }
        let compaction = Compaction::new(offers.clone(), kept, keep, parts.keep_log_bytes);
        let receiver = Receiver::new(
            parts.snapshots,
            parts.machine,
            config.snapshot_stall_timeout,
            observer.clone(),
        );
        let inbound = InboundCalls {
            raft: raft.clone(),
            log_scope: log_scope.clone(),
            log: log.clone(),
            lost: parts.lost.clone(),
            heard: heard.clone(),
            catch_up: CatchUp::new(config.max_round_trip() + config.heartbeat_interval),
            progress: Arc::clone(&progress),
            guards: Arc::clone(&parts.guards),
            observer: observer.clone(),
            clock: Arc::clone(&parts.clock),
        };
        let view = EngineView::new(&raft, config, &heard, Arc::clone(&progress));
        Ok(Engine {
            members_stamp: Arc::new(watch::Sender::new(view.membership_ids())),
            view,
            summary: Arc::default(),
            registry,
            change_lock: ChangeLock::default(),
            last_transfer: Arc::default(),
            kept_term: Arc::default(),
            inbound: Arc::new(inbound),
            raft,
            queue: Arc::new(Queue::new()),
            log,
            lost: parts.lost,
            log_scope,
            progress,
            changes,
            receiver: Arc::new(receiver),
            compaction,
            offers,
            clock: parts.clock,
            clocks,
            followers,
            stores: Arc::default(),
            stamps: Arc::default(),
            serving: Arc::default(),
            quiet_term,
            guards: parts.guards,
            observer,
            rebuilds: u64::from(recovered.rebuilt),
            images,
            kept_store: Arc::new(watch::Sender::new(recovered.kept)),
            restore_point,
        })
    }

    /// Returns the time of this node's clock, in milliseconds since 1970.
    pub(crate) fn now_unix_ms(&self) -> u64 {
        self.clock.wall.now_unix_ms()
    }

    /// Returns the receiver of measurements, events and faults.
    pub(crate) fn observer(&self) -> &Observer {
        &self.observer
    }

    /// Returns what this node has learnt of another member as its leader.
    pub(crate) fn follower(&self, id: NodeId) -> Arc<FollowerProgress> {
        self.followers.of(id)
    }

    /// Returns what keeps this node from serving or voting.
    pub(crate) fn guards(&self) -> &Guards {
        &self.guards
    }

    /// Returns the number of times that the state machine had to be rebuilt at start.
    pub(crate) fn rebuilds(&self) -> u64 {
        self.rebuilds
    }

    /// Returns a receiver that follows the position of the last applied entry; `None` before the
    /// first.
    pub(crate) fn applied(&self) -> watch::Receiver<Option<Position>> {
        self.progress.applied.subscribe()
    }

    /// Returns the position of the state that a job of the machine sees, unless it is in doubt.
    pub(crate) fn in_machine(&self) -> Option<Position> {
        *self.progress.in_machine()
    }

    /// Returns a reader of the applied commands in the log.
    pub(crate) fn changes(&self) -> LogFollower {
        self.changes.clone()
    }

    /// Returns the position up to which entries must be applied before a read that begins now (Raft
    /// dissertation §6.4). A quorum has confirmed after the call that this node leads: each
    /// call costs a round of heartbeats, which `reads/shared_round.rs` shares among readers.
    pub(crate) async fn read_index(&self, timeout: Duration) -> Result<Position, NotLeading> {
        let option = LinearizerOption::new(Some(Duration::ZERO), true).with_wait_timeout(timeout);
        match self.log_scope.wrap(self.raft.get_read_linearizer(option)).await {
            Ok(linearizer) => Ok(position(*linearizer.read_log_id().log_id())),
            Err(RaftError::Fatal(_)) => Err(NotLeading::Stopped),
            Err(RaftError::APIError(LinearizableReadError::ForwardToLeader(to))) => {
                Err(self.not_leading(&to, None))
            }
            Err(RaftError::APIError(LinearizableReadError::QuorumNotEnough(_))) => {
                Err(NotLeading::NotNow)
            }
        }
    }

    /// Returns a status whose changes can be waited for.
    pub(crate) fn view(&self) -> EngineView {
        self.view.clone()
    }

    /// Returns the current leader, if it is known.
    pub(crate) fn leader(&self) -> Option<NodeId> {
        self.view.known_leader()
    }

    /// Returns whether this node has voted for itself and has had no leader since its start.
    pub(crate) fn may_have_led(&self) -> bool {
        let seen = self.view.seen();
        seen.vote.leader_id.voted_for == self.view.us()
            && !seen.leads
            && self.inbound.heard.subscribe().borrow().is_none()
    }

    /// Returns the current term of this node.
    pub(crate) fn term(&self) -> u64 {
        self.view.term()
    }

    /// Returns whether this node has neither log entries nor a snapshot. The check reads the log,
    /// because openraft reports nothing about it until its core has run once.
    pub(crate) fn is_fresh(&self) -> bool {
        self.log.store().state().last.is_none() && self.view.snapshot().is_none()
    }

    /// Returns a receiver that follows the part of the status that changes rarely.
    pub(crate) fn summary(&self) -> watch::Receiver<StatusSummary> {
        self.summary.subscribe()
    }

    /// Keeps `status` up to date until the engine stops, and returns the reason why it stopped.
    pub(crate) async fn observe(&self, status: &watch::Sender<Status>) -> String {
        let mut view = self.view.clone();
        loop {
            update(&self.members_stamp, view.membership_ids());
            status.send_if_modified(|status| view.update(status));
            let summary = StatusSummary::from(&*status.borrow());
            update(&self.summary, summary);
            if let Err(fatal) = view.changed().await {
                return fatal.to_string();
            }
        }
    }

    /// Stops consensus and all of its tasks. Only a snapshot that is being written continues: it
    /// fails at its next block, and changes nothing on disk from now on. Returns `false` after a
    /// panic.
    pub(crate) async fn stop(&self) -> bool {
        self.close_queue();
        let is_sound = self.log_scope.wrap(self.raft.try_shutdown()).await.is_ok();
        if !is_sound {
            tracing::error!(
                "consensus ended with a panic; shutdown continues, report this as a bug"
            );
        }
        self.receiver.close().await;
        is_sound
    }

    /// Returns the handler of calls from other members.
    pub(crate) fn inbound(&self) -> &Arc<InboundCalls> {
        &self.inbound
    }
}

/// Replaces a watched value. The receivers are notified only if it differs.
fn update<T: Copy + PartialEq>(watched: &watch::Sender<T>, next: T) {
    watched.send_if_modified(|last| std::mem::replace(last, next) != next);
}
