//! Proposals on this node, from its own application and forwarded by other members.

use std::panic::catch_unwind;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use bytes::Bytes;
use prost::Message as _;
use raft_core_wire::allowance::allowance;
use raft_core_wire::applied::Applied;
use raft_core_wire::codec::{with_nesting_levels, within_limits};
use raft_core_wire::error::ProposeError;
use raft_core_wire::limits::NESTING_LEVELS;
use raft_core_wire::member::{Member, NodeId};
use raft_core_wire::rpc::propose::Patience;
use telegraph_proto::raft::turn::Step;
use telegraph_proto::raft::{Command, Turn};
use tokio::sync::mpsc;
use tokio::sync::oneshot::error::TryRecvError;
use tokio::time::{Instant, sleep_until, timeout_at};

use crate::config::Config;
use crate::consensus::Engine;
use crate::consensus::admission::in_flight::{Claim, InFlight, Permit};
use crate::consensus::admission::outbox::Outboxes;
use crate::consensus::admission::pace::Load;
use crate::consensus::admission::refusal::NotLeading;
use crate::consensus::machine::worker::Machine;
use crate::consensus::propose::ProposalResult;
use crate::membership::client::MemberClient;
use crate::membership::registry::MemberRegistry;
use crate::proposals::founding::Founding;
use crate::proposals::key_limits::LimitsGate;
use crate::proposals::level::LevelGate;
use crate::proposals::line::{Line, Offer, Pending, Waiter};
use crate::runtime::tasks::TaskSet;
use crate::storage::disk_space::LowDisk;
use crate::types::checked_types::CheckedTypes;
use crate::types::entry_kind::{EngineEntry, EntryKind};
use crate::types::level::Level;
use crate::types::typed_support::{FreesSpace, TypedSupport};

/// Time for which commands wait until the versions that voters have reported are in the log.
const RECORDING_WAIT: Duration = Duration::from_secs(10);

/// Time for which commands wait until a voter reports its version, as it does when it connects.
const REPORTING_WAIT: Duration = Duration::from_secs(1);

/// Longest time for which commands stay in the line of a node that no longer leads.
const LEAD_CHECK: Duration = Duration::from_millis(50);

/// What has become of a command that was in the line when the node stopped.
const STOPPED: Pending = Pending::Answered(Err(NotLeading::Stopped));

/// A term, the voters whose versions are awaited in it, and the limit of the wait.
type Awaited = (u64, Vec<NodeId>, Duration);

/// Proposes commands on this node within the configured limits.
#[derive(Debug)]
pub(crate) struct Proposer {
    engine: Engine,
    registry: Arc<MemberRegistry>,
    pub(crate) in_flight: Arc<InFlight>,
    pub(crate) outboxes: Outboxes,
    /// The way into the line. Each waiter holds a permit, which bounds it.
    line: mpsc::UnboundedSender<Waiter>,
    entry_bytes: usize,
    max_nesting: u32,
    low_disk: Arc<LowDisk>,
    frees_space: Option<FreesSpace>,
    types: Option<Arc<CheckedTypes>>,
    pub(crate) typed: Option<Arc<TypedSupport>>,
    /// Whether the first command of a new cluster still waits for strict mode.
    pub(crate) awaits_strict_mode: AtomicBool,
    pub(crate) founding: Arc<Founding>,
    limits_gate: LimitsGate,
    level_gate: LevelGate,
    awaited_versions: Mutex<Option<(Awaited, Instant)>>,
}

impl Proposer {
    /// Creates a proposer with the configured limits, and spawns the task that serves its line.
    pub(crate) fn start(
        config: &Config,
        engine: Engine,
        members: &MemberClient,
        machine: &Machine,
        tasks: &TaskSet,
    ) -> Arc<Proposer> {
        let typed = machine.typed.clone();
        let (commands, bytes) = (config.max_pending_proposals, config.max_pending_bytes);
        // One round trip for the command, and as much for the round before it and for the disks.
        let usual = config.max_round_trip() * 2;
        let (line, arrivals) = mpsc::unbounded_channel();
        let proposer = Arc::new(Proposer {
            founding: Founding::new(engine.clone(), config.internal.keep_old_rules).into(),
            low_disk: Arc::clone(&engine.observer().low_disk),
            engine,
            registry: Arc::clone(&members.registry),
            types: members.types.clone(),
            awaits_strict_mode: typed.as_ref().is_some_and(|typed| typed.has_strict_mode).into(),
            typed,
            frees_space: machine.frees_space,
            limits_gate: LimitsGate::default(),
            level_gate: LevelGate::default(),
            awaited_versions: Mutex::default(),
            in_flight: InFlight::new(Load { commands, bytes }, usual),
            outboxes: Outboxes::new(),
            line,
            entry_bytes: config.max_entry_bytes,
            max_nesting: config.max_nesting.max(NESTING_LEVELS),
        });
        tasks.spawn(Arc::clone(&proposer).serve_line(arrivals));
        proposer
    }

    /// Rejects commands that no leader accepts: too large for an entry, or with an invalid session
    /// id.
    pub(crate) fn check(&self, command: &Command) -> Result<(), ProposeError> {
        let (bytes, limit) = (command.payload.len(), self.entry_bytes);
        if bytes > limit {
            return Err(ProposeError::TooLarge { bytes, limit });
        }
        match EntryKind::of(command) {
            EntryKind::Engine(EngineEntry::StrictMode) if !self.has_strict_mode() => {
                Err(ProposeError::VersionNotReadable {
                    version: u32::MAX,
                    by: vec![self.node_id()],
                })
            }
            EntryKind::Tick => Err(ProposeError::SessionExpired { proposed: false }),
            _ => Ok(()),
        }
    }

    /// Submits commands to consensus in this order. Commands that arrive while consensus is busy
    /// share its next append.
    pub(crate) async fn submit_all(&self, offers: Vec<Offer>) -> Vec<Pending> {
        let (stamp, mut pending) = (self.engine.stamp().await, Vec::with_capacity(offers.len()));
        for offer in offers {
            pending.push(self.submit(offer, stamp, None).await);
        }
        self.engine.end_batch(pending.len());
        pending
    }

    /// Submits the commands of the line as their turns come.
    async fn serve_line(self: Arc<Self>, mut arrivals: mpsc::UnboundedReceiver<Waiter>) {
        let mut line = Line::default();
        loop {
            let now = Instant::now();
            let next_look = line.next_refusal().map(|at| at.min(now + LEAD_CHECK));
            tokio::select! {
                biased;
                Some(waiter) = arrivals.recv() => line.push(waiter),
                () = self.in_flight.room.notified() => {}
                () = sleep_until(next_look.unwrap_or(now)), if next_look.is_some() => {}
            }

            if !self.leads() {
                line.send_back(NotLeading::NotLeader(self.engine.leader()));
            }
            while let Some(Waiter { offer, permit, caller, .. }) = line.next(&self.engine) {
                // The time and all checks are renewed, because the command may have waited long.
                let pending = self.submit(offer, self.engine.stamp().await, Some(permit)).await;
                // Nothing is awaited in between, so a caller whose sender is dropped knows that its
                // command was not proposed.
                let _ = caller.send(pending);
            }
        }
    }

    /// Submits a command, refuses it, or puts it into the line. One that comes from the line has
    /// its permit already.
    async fn submit(
        &self,
        offer: Offer,
        stamp: Result<u64, NotLeading>,
        permit: Option<Permit>,
    ) -> Pending {
        let command = &offer.command;
        let kind = EntryKind::of(command);
        let stamp = match kind {
            EntryKind::Engine(EngineEntry::AcceptClock) => {
                stamp.and(self.engine.wall_of_majority().ok_or(NotLeading::NotNow))
            }
            _ => stamp,
        };
        // Only a leader may refuse a command for good.
        let time_unix_ms = match stamp {
            Ok(time_unix_ms) => time_unix_ms,
            Err(why) => return Pending::Answered(Err(why)),
        };
        if self.holds_back(kind) || self.lacks_rules_for(kind).await {
            return Pending::Answered(Err(NotLeading::NotNow));
        }
        // Members and clients of 0.2.0 send this beside each keyed command. It needs no log entry.
        if let EntryKind::KeyOpening(_) = kind {
            let applied = self.engine.applied().borrow().unwrap_or_default();
            return Pending::Answered(Ok(Ok(Applied::new(applied, Bytes::new(), false))));
        }

        let opened =
            if kind.is_of_service() { self.level_gate.open(&self.engine).await } else { Ok(false) };
        let is_at_level = match opened {
            Ok(is_at_level) => is_at_level,
            Err(why) => return Pending::Answered(Err(why)),
        };
        if let Some(turn) = command.turn.filter(|turn| turn.step() != Step::Use) {
            return self.serve_turn(turn, offer, permit);
        }
        // The leader's own commands, such as migrations, take no turn.
        if is_at_level && command.turn.is_none() && offer.term.is_none() && self.needs_turns() {
            return Pending::Answered(Ok(Err(ProposeError::LowDisk)));
        }

        let mut permit = match self.accept(command, kind, permit) {
            Ok(permit) => permit,
            Err(ProposeError::VersionNotReadable { version, by }) if self.awaits(version, &by) => {
                return Pending::Answered(Err(NotLeading::NotNow));
            }
            Err(error) => return Pending::Answered(Ok(Err(error))),
        };
        let decodable = match self.judge(command) {
            Ok(decodable) => decodable,
            Err(error) => return Pending::Answered(Ok(Err(error))),
        };

        // The opening of a session is no work for the state machine, but it would spoil a turn.
        permit.claim = command.turn.map_or(Claim::None, |turn| Claim::Uses(turn.id));
        let must_enter = kind.is_of_service() || self.in_flight.has_turn();
        if must_enter && !permit.enter(offer.deadline, &self.engine) {
            return self.line_up(offer, permit);
        }

        let command = Command {
            time_unix_ms,
            decodable,
            serving_since_unix_ms: self.engine.serving_since(time_unix_ms),
            date_unix_ms: if is_at_level { self.engine.stamped_date() } else { 0 },
            has_mixed_builds: is_at_level && self.engine.has_mixed_builds(),
            ..offer.command
        };
        self.append(Offer { command, ..offer }, kind, permit).await
    }

    /// Passes a command to consensus, once it has its stamps and may enter the log.
    async fn append(&self, offer: Offer, kind: EntryKind, permit: Permit) -> Pending {
        let Offer { mut command, term, outbox, .. } = offer;
        let turn = command.turn.take();
        if let Some(Turn { needed_bytes: bytes @ 1.., .. }) = turn {
            self.engine.expect_need(bytes);
        }

        let submitted = match kind {
            EntryKind::Engine(EngineEntry::KeyLimits(limits)) => {
                let gate = &self.limits_gate;
                Box::pin(gate.submit(&self.engine, (&command, limits), term, permit)).await
            }
            _ => self.engine.submit_for(outbox, &command, term, permit).await,
        };
        // This comes last, so that the commands that have waited follow this one in the log.
        if let Some(Turn { id, is_last: true, .. }) = turn {
            self.in_flight.end_turn(id);
        }
        match submitted {
            Ok(submitted) => Pending::Submitted(submitted),
            Err(why) => Pending::Answered(Err(why)),
        }
    }

    fn line_up(&self, offer: Offer, permit: Permit) -> Pending {
        let (waiter, pending) = Waiter::new(offer, permit);
        if waiter.is_patient() && self.in_flight.is_crowded() {
            return Pending::Answered(Ok(Err(ProposeError::Overloaded)));
        }
        // If the node has stopped, the caller learns that from the dropped waiter.
        let _ = self.line.send(waiter);
        pending
    }

    /// Begins, renews or ends a turn. None of that is an entry.
    fn serve_turn(&self, turn: Turn, offer: Offer, permit: Option<Permit>) -> Pending {
        let refused = |error| Pending::Answered(Ok(Err(error)));
        let mut reply = Bytes::new();
        match turn.step() {
            Step::Take if self.low_disk.refuses_all() => return refused(ProposeError::LowDisk),
            Step::Take => {
                let Some(mut permit) = permit.or_else(|| self.in_flight.admit(0)) else {
                    return refused(ProposeError::Overloaded);
                };
                permit.claim = Claim::Takes(turn.id);
                if !permit.enter(offer.deadline, &self.engine) {
                    return self.line_up(offer, permit);
                }
                reply = self.engine.turn_grant().encode_to_vec().into();
            }
            Step::Keep => self.in_flight.keep_turn(turn.id),
            Step::End | Step::Use => self.in_flight.end_turn(turn.id),
        }
        Pending::Answered(Ok(Ok(Applied::new(self.engine.last_logged(), reply, false))))
    }

    /// Returns whether the store takes turns, and the room is too short for a command without one.
    fn needs_turns(&self) -> bool {
        let room = self.engine.ordinary_room();
        room == 0 || (room < u32::MAX && self.low_disk.refuses())
    }

    /// Waits for the answer to a submitted command. Cancel safe.
    pub(crate) async fn answer(&self, pending: &mut Pending) -> ProposalResult {
        loop {
            *pending = match pending {
                Pending::Answered(answer) => return answer.clone(),
                Pending::Waiting(next) => next.await.unwrap_or(STOPPED),
                Pending::Submitted(submitted) => return self.engine.answer(submitted).await,
            };
        }
    }

    /// Returns the answer to a submitted command if it is known.
    pub(crate) fn try_answer(&self, pending: &mut Pending) -> Option<ProposalResult> {
        loop {
            *pending = match pending {
                Pending::Answered(answer) => return Some(answer.clone()),
                Pending::Waiting(next) => match next.try_recv() {
                    Ok(next) => next,
                    Err(TryRecvError::Closed) => STOPPED,
                    Err(TryRecvError::Empty) => return None,
                },
                Pending::Submitted(submitted) => return self.engine.try_answer(submitted),
            };
        }
    }

    /// Proposes a command on this node and waits until it is applied. If `term` is set, it is
    /// proposed only if this node leads that term.
    pub(crate) async fn propose(
        &self,
        command: Command,
        term: Option<u64>,
        patience: Patience,
    ) -> ProposalResult {
        let now = Instant::now();
        let deadline = own_deadline(now, patience.deadline);
        let offer = Offer { command, term, deadline, outbox: None };
        let stamp = self.engine.stamp().await;
        let hold = self.engine.arrive();
        let mut pending = self.submit(offer, stamp, None).await;
        if let Some(hold) = hold {
            hold.gather().await;
        }

        let mut until = patience.after(now);
        loop {
            if let Ok(answer) = timeout_at(until, self.answer(&mut pending)).await {
                return answer;
            }
            // While this node leads, the command is not lost, and a copy would only add load.
            if until == patience.deadline || !self.leads() {
                return late();
            }
            until = patience.after(Instant::now());
        }
    }

    /// Returns whether this node leads, and has heard from a quorum recently.
    pub(crate) fn leads(&self) -> bool {
        self.engine.leader() == Some(self.node_id())
    }

    /// Id of this node.
    pub(crate) fn node_id(&self) -> NodeId {
        self.registry.identity().node_id
    }

    /// Returns whether the state machine applies the entry that enables strict mode.
    pub(crate) fn has_strict_mode(&self) -> bool {
        self.typed.as_ref().is_some_and(|typed| typed.has_strict_mode)
    }

    /// Returns whether only a member may propose a command.
    pub(crate) fn is_for_members(&self, command: &Command) -> bool {
        let kind = EntryKind::of(command);
        kind.is_of_engine()
            || kind.level() > Level::FIRST
            || command.turn.is_some()
            || self.typed.as_ref().is_some_and(|typed| (typed.is_for_members)(&command.payload))
    }

    /// Looks up a member by its id.
    pub(crate) fn member(&self, id: Option<NodeId>) -> Option<Member> {
        self.registry.member(id?)
    }

    /// Switches to the present rules for keys if that is due. Before the switch, a key would be
    /// taken for a session that nobody has opened.
    async fn lacks_rules_for(&self, kind: EntryKind) -> bool {
        self.founding.is_open()
            && !Box::pin(self.founding.switch()).await
            && matches!(kind, EntryKind::Keyed { .. })
    }

    /// Returns whether an entry has to wait, although this node leads.
    fn holds_back(&self, kind: EntryKind) -> bool {
        let awaits_strict_mode = || {
            self.awaits_strict_mode.load(Ordering::Relaxed)
                && self.engine.has_no_history()
                && !self.low_disk.refuses()
        };
        let takes_no_command = || self.engine.guards().refuse_commands() || awaits_strict_mode();
        // These have no permit of this leader, with which they could wait in the line.
        let would_spoil_turn = kind.is_of_engine() && self.in_flight.has_turn();
        self.engine.may_hand_over_backlog()
            || would_spoil_turn
            || (kind.is_of_service() && takes_no_command())
    }

    /// Returns `true` if a command should wait, because the voters that hold its version back may
    /// just not be recorded yet, as in a new cluster or right after an upgrade.
    fn awaits(&self, version: u32, voters: &[NodeId]) -> bool {
        let reported = Vec::from_iter(voters.iter().map(|id| self.registry.reported_version(*id)));
        if reported.iter().flatten().any(|reads| *reads < version) {
            return false;
        }
        let limit = if reported.contains(&None) { REPORTING_WAIT } else { RECORDING_WAIT };
        let awaited = (self.engine.term(), voters.to_vec(), limit);
        let mut last = self.awaited_versions.lock().unwrap_or_else(PoisonError::into_inner);
        last.take_if(|(before, _)| *before != awaited);
        last.get_or_insert((awaited, Instant::now())).1.elapsed() < limit
    }

    /// Decides for all members whether a typed command can be decoded. Fails if it is nested too
    /// deeply, or if a voter is known to lack it. The engine's own commands have no payload.
    fn judge(&self, command: &Command) -> Result<Option<bool>, ProposeError> {
        let (version, payload) = (command.version, &command.payload[..]);
        if payload.is_empty() {
            return Ok(None);
        }
        let unchecked = self.typed.as_ref().map(|typed| typed.reads_command);
        let read = || match &self.types {
            Some(types) => types.types.reads_command(version, payload),
            None => unchecked.is_some_and(|read| catch_unwind(|| read(version, payload)).is_ok()),
        };
        let reads = with_nesting_levels(self.max_nesting, || within_limits(read));
        let reads = reads.ok_or(ProposeError::TooDeep { limit: self.max_nesting })?;
        let Some(types) = &self.types else { return Ok(None) };
        if !reads {
            return Ok(Some(false));
        }
        let mut by = types.narrower(|schema| schema.rejects(version, payload));
        by.retain(|id| self.engine.has_voter(*id));
        if by.is_empty() {
            return Ok(Some(true));
        }
        types.held_back.notify_one();
        Err(ProposeError::VersionNotReadable { version, by })
    }

    /// Counts a command as in flight. Fails if it cannot be accepted now: too many others are in
    /// flight, disk space is low, or a voter cannot read its version.
    fn accept(
        &self,
        command: &Command,
        kind: EntryKind,
        permit: Option<Permit>,
    ) -> Result<Permit, ProposeError> {
        self.check(command)?;
        let permit = match permit {
            Some(permit) => permit,
            None if kind.is_of_engine() => Permit::unlimited(),
            None => self.in_flight.admit(command.payload.len()).ok_or(ProposeError::Overloaded)?,
        };
        if self.low_disk.refuses() && !self.relieves_disk(command, kind) {
            return Err(ProposeError::LowDisk);
        }

        let version = command.version;
        let claimed = match self.engine.unable_to_apply(kind.level()) {
            unable if !unable.is_empty() => Err(unable),
            // The version of the engine's entries says nothing about the service.
            _ if kind.is_of_engine() => Ok(()),
            _ => self.engine.claim(version),
        };
        claimed.map_err(|by| ProposeError::VersionNotReadable { version, by })?;
        Ok(permit)
    }

    /// Returns whether a command is accepted on a low disk.
    fn relieves_disk(&self, command: &Command, kind: EntryKind) -> bool {
        let Some(frees_space) = self.frees_space else { return false };
        // Before the first command there is nothing to free, and strict mode may have to come
        // first.
        if self.low_disk.refuses_all() || self.engine.has_no_history() {
            return false;
        }
        match kind {
            EntryKind::Tick | EntryKind::Engine(_) => false,
            // A session is opened before its commands are known.
            EntryKind::Opening(_) | EntryKind::KeyOpening(_) => {
                self.low_disk.has_room_for_sessions()
            }
            EntryKind::Plain | EntryKind::InSession(_) | EntryKind::Keyed { .. } => {
                let version = command.version;
                let payload = &command.payload[..];
                let ask = || catch_unwind(|| frees_space(version, payload)).unwrap_or(false);
                with_nesting_levels(self.max_nesting, || within_limits(ask)).unwrap_or(false)
            }
        }
    }
}

/// Returns the deadline by which a caller on this node is judged. It is the one that a follower
/// would send, so that the leader's own callers do not outlast all others in the line.
pub(crate) fn own_deadline(now: Instant, deadline: Instant) -> Instant {
    now + allowance(deadline.saturating_duration_since(now))
}

/// Answer to a command that was submitted but not applied before its deadline.
pub(crate) fn late() -> ProposalResult {
    let detail = "the command was not applied before the deadline";
    Ok(Err(ProposeError::Timeout { detail: detail.to_owned() }))
}
