//! Proposals on this node, from its own application and forwarded by other members.

use std::panic::catch_unwind;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use bytes::Bytes;
use raft_core_rpc::reply::Outcome;
use raft_core_types::applied::Applied;
use raft_core_types::codec::{with_nesting_levels, within_limits};
use raft_core_types::error::ProposeError;
use raft_core_types::member::{Member, NodeId};
use telegraph_proto::raft::Command;
use tokio::time::{Instant, timeout_at};

use crate::config::Config;
use crate::consensus::Engine;
use crate::consensus::apply::machine::Machine;
use crate::consensus::apply::sessions::fill::RESERVED_SESSIONS;
use crate::consensus::in_flight::{InFlight, Load, Permit};
use crate::consensus::propose::{ProposalResult, Submitted};
use crate::consensus::refusal::NotLeading;
use crate::membership::client::MemberClient;
use crate::membership::registry::MemberRegistry;
use crate::proposals::founding::Founding;
use crate::storage::disk_space::LowDisk;
use crate::types::checked_types::CheckedTypes;
use crate::types::start_options::StartOptions;
use crate::types::typed_support::{FreesSpace, TypedSupport};

/// Length of a session id, in bytes.
const CLIENT_ID_BYTES: usize = 16;

/// Time for which commands wait until the versions that voters have reported are in the log.
const RECORDING_WAIT: Duration = Duration::from_secs(10);

/// Time for which commands wait until a voter reports its version, as it does when it connects.
const REPORTING_WAIT: Duration = Duration::from_secs(1);

/// A term, the voters whose versions are awaited in it, and the limit of the wait.
type Awaited = (u64, Vec<NodeId>, Duration);

/// Proposes commands on this node within the configured limits.
#[derive(Debug)]
pub(crate) struct Proposer {
    engine: Engine,
    registry: Arc<MemberRegistry>,
    pub(crate) in_flight: Arc<InFlight>,
    entry_bytes: usize,
    max_nesting: u32,
    low_disk: Arc<LowDisk>,
    frees_space: Option<FreesSpace>,
    types: Option<Arc<CheckedTypes>>,
    pub(crate) typed: Option<Arc<TypedSupport>>,
    /// Whether the first command of a new cluster still waits for strict mode.
    pub(crate) awaits_strict_mode: AtomicBool,
    pub(crate) founding: Arc<Founding>,
    awaited_versions: Mutex<Option<(Awaited, Instant)>>,
}

impl Proposer {
    /// Creates a proposer with the configured limits.
    pub(crate) fn new(
        config: &Config,
        options: &StartOptions,
        engine: Engine,
        members: &MemberClient,
        machine: &Machine,
    ) -> Proposer {
        let typed = machine.typed.clone();
        let (commands, bytes) = (config.max_pending_proposals, config.max_pending_bytes);
        let abilities = Arc::clone(&members.abilities);
        Proposer {
            founding: Founding::new(engine.clone(), abilities, options.keep_old_rules).into(),
            low_disk: Arc::clone(&engine.observer().low_disk),
            engine,
            registry: Arc::clone(&members.registry),
            types: members.types.clone(),
            awaits_strict_mode: typed.as_ref().is_some_and(|typed| typed.has_strict_mode).into(),
            typed,
            frees_space: machine.frees_space,
            awaited_versions: Mutex::default(),
            in_flight: InFlight::new(Load { commands, bytes }),
            entry_bytes: config.max_entry_bytes,
            max_nesting: options.max_nesting,
        }
    }

    /// Rejects commands that no leader accepts: too large for an entry, or with an invalid session
    /// id.
    pub(crate) fn check(&self, command: &Command) -> Result<(), ProposeError> {
        let (bytes, limit) = (command.payload.len(), self.entry_bytes);
        if bytes > limit {
            return Err(ProposeError::TooLarge { bytes, limit });
        }
        match &command.session {
            Some(session) if session.enables_strict_mode && !self.has_strict_mode() => {
                Err(ProposeError::VersionNotReadable {
                    version: u32::MAX,
                    by: vec![self.node_id()],
                })
            }
            Some(session) if session.client_id.len() != CLIENT_ID_BYTES => {
                Err(ProposeError::SessionExpired { proposed: false })
            }
            _ => Ok(()),
        }
    }

    /// Submits commands to consensus in this order. Commands that arrive while consensus is busy
    /// share its next append.
    pub(crate) async fn submit_all(&self, commands: Vec<Command>) -> Vec<Pending> {
        let (stamp, mut pending) = (self.engine.stamp().await, Vec::with_capacity(commands.len()));
        for command in commands {
            pending.push(self.submit(command, stamp, None).await);
        }
        self.engine.end_batch(pending.len());
        pending
    }

    async fn submit(
        &self,
        command: Command,
        stamp: Result<u64, NotLeading>,
        term: Option<u64>,
    ) -> Pending {
        let stamp = match command.session.as_ref().is_some_and(|session| session.accepts_clock) {
            true => stamp.and(self.engine.wall_of_majority().ok_or(NotLeading::NotNow)),
            false => stamp,
        };
        // Only a leader may refuse a command for good.
        let time_unix_ms = match stamp {
            Ok(time_unix_ms) => time_unix_ms,
            Err(why) => return Pending::Answered(Err(why)),
        };
        let is_application = command.session.as_ref().is_none_or(|session| session.sequence > 0);
        if is_application && self.engine.guards().refuse_commands() {
            return Pending::Answered(Err(NotLeading::NotNow));
        }
        if self.awaits_strict_mode.load(Ordering::Relaxed)
            && is_application
            && self.engine.has_no_history()
            && !self.low_disk.refuses()
        {
            return Pending::Answered(Err(NotLeading::NotNow));
        }
        if self.founding.is_open() {
            Box::pin(self.founding.switch()).await;
        }
        if let Some(outcome) = self.answer_key_opening(&command) {
            return Pending::Answered(Ok(outcome));
        }
        let permit = match self.accept(&command) {
            Ok(permit) => permit,
            Err(ProposeError::VersionNotReadable { version, by }) if self.awaits(version, &by) => {
                return Pending::Answered(Err(NotLeading::NotNow));
            }
            Err(error) => return Pending::Answered(Ok(Err(error))),
        };
        let decodable = match self.judge(&command) {
            Ok(decodable) => decodable,
            Err(error) => return Pending::Answered(Ok(Err(error))),
        };
        let serving_since_unix_ms = self.engine.serving_since(time_unix_ms);
        let command = Command { time_unix_ms, decodable, serving_since_unix_ms, ..command };
        match self.engine.submit(&command, term, permit).await {
            Ok(submitted) => Pending::Submitted(submitted),
            Err(why) => Pending::Answered(Err(why)),
        }
    }

    /// Waits for the answer to a submitted command. Cancel safe.
    pub(crate) async fn answer(&self, pending: &mut Pending) -> ProposalResult {
        match pending {
            Pending::Answered(answer) => answer.clone(),
            Pending::Submitted(submitted) => self.engine.answer(submitted).await,
        }
    }

    /// Returns the answer to a submitted command if it is known.
    pub(crate) fn try_answer(&self, pending: &mut Pending) -> Option<ProposalResult> {
        match pending {
            Pending::Answered(answer) => Some(answer.clone()),
            Pending::Submitted(submitted) => self.engine.try_answer(submitted),
        }
    }

    /// Proposes a command on this node and waits until it is applied. If `term` is set, it is
    /// proposed only if this node leads that term.
    pub(crate) async fn propose(
        &self,
        command: Command,
        term: Option<u64>,
        deadline: Instant,
    ) -> ProposalResult {
        let mut pending = self.submit(command, self.engine.stamp().await, term).await;
        timeout_at(deadline, self.answer(&mut pending)).await.unwrap_or_else(|_| late())
    }

    /// Id of this node.
    pub(crate) fn node_id(&self) -> NodeId {
        self.registry.identity().node_id
    }

    /// Returns whether the state machine applies the entry that enables strict mode.
    pub(crate) fn has_strict_mode(&self) -> bool {
        self.typed.as_ref().is_some_and(|typed| typed.has_strict_mode)
    }

    /// Looks up a member by its id.
    pub(crate) fn member(&self, id: Option<NodeId>) -> Option<Member> {
        self.registry.member(id?)
    }

    /// Answers the opening of a key's session without a log entry, if the key needs no session or
    /// would take a reserved place. Only the leader decides this, so all releases apply alike.
    fn answer_key_opening(&self, command: &Command) -> Option<Outcome> {
        command.session.as_ref().filter(|session| session.is_key && session.sequence == 0)?;
        let metrics = &self.engine.observer().metrics;
        let applied = self.engine.applied().borrow().unwrap_or_default();
        if metrics.keys_limit.get() > 0 {
            return Some(Ok(Applied::new(applied, Bytes::new(), false)));
        }
        // Each command that is not applied yet may open a session, also those of the last leader.
        let mut unapplied = self.in_flight.load().commands;
        if applied.term < self.engine.term() {
            unapplied = unapplied.saturating_add(self.in_flight.limit.commands);
        }
        let room = metrics.sessions_room.get().saturating_sub(unapplied as u64);
        (room <= RESERVED_SESSIONS).then_some(Err(ProposeError::Overloaded))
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
    fn accept(&self, command: &Command) -> Result<Permit, ProposeError> {
        self.check(command)?;
        let permit = self.in_flight.admit(command.payload.len()).ok_or(ProposeError::Overloaded)?;
        if self.low_disk.refuses() && !self.relieves_disk(command) {
            return Err(ProposeError::LowDisk);
        }
        let version = command.version;
        let claimed = self.engine.claim(version);
        claimed.map_err(|by| ProposeError::VersionNotReadable { version, by })?;
        Ok(permit)
    }

    /// Returns whether a command is accepted on a low disk.
    fn relieves_disk(&self, command: &Command) -> bool {
        let Some(frees_space) = self.frees_space else { return false };
        // Before the first command there is nothing to free, and strict mode may have to come
        // first.
        if self.low_disk.refuses_all() || self.engine.has_no_history() {
            return false;
        }
        match command.session.as_ref().filter(|session| session.sequence == 0) {
            // A session or a key is opened before its commands are known.
            Some(session) => {
                let opens = session.client_id.iter().any(|byte| *byte != 0);
                opens && self.low_disk.has_room_for_sessions()
            }
            None => {
                let version = command.version;
                let payload = &command.payload[..];
                let ask = || catch_unwind(|| frees_space(version, payload)).unwrap_or(false);
                with_nesting_levels(self.max_nesting, || within_limits(ask)).unwrap_or(false)
            }
        }
    }
}

/// A command that was submitted to consensus.
#[derive(Debug)]
pub(crate) enum Pending {
    /// The answer is known.
    Answered(ProposalResult),
    /// Consensus has not answered yet.
    Submitted(Submitted),
}

/// Answer to a command that was submitted but not applied before its deadline.
pub(crate) fn late() -> ProposalResult {
    let detail = "the command was not applied before the deadline";
    Ok(Err(ProposeError::Timeout { detail: detail.to_owned() }))
}
