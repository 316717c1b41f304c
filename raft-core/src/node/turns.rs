//! A member's side of a turn (`consensus/admission/in_flight.rs`), and the proposals within one.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use prost::Message as _;
use raft_core_wire::applied::Applied;
use raft_core_wire::command::Command;
use raft_core_wire::error::ProposeError;
use raft_core_wire::id::SessionId;
use raft_core_wire::position::Position;
use raft_core_wire::request::KeyedRequest;
use raft_core_wire::rpc::propose::{self, Patience, Propose, RETRY_PAUSE, deadline, wire_command};
use raft_core_wire::rpc::reply::Outcome;
use raft_core_wire::rpc::session;
use telegraph_proto::raft::turn::Step;
use telegraph_proto::raft::{self as proto, Room, TurnGrant};
use tokio::sync::oneshot;
use tokio::time::{Instant, sleep, timeout};

use crate::node::session::Session;
use crate::node::{Node, NodeInternals};
use crate::proposals::forward::Forward;

/// Time between two renewals of a lease, which lasts a second.
const RENEWAL: Duration = Duration::from_millis(250);

/// A turn that the leader has granted. It ends when this is dropped, or with its last command.
#[derive(Debug)]
#[non_exhaustive]
pub struct Turn {
    /// The last entry before the turn.
    pub after: Position,
    /// The least room of any voter that the leader reaches.
    pub room: Room,
    /// Whether that may grow once the voters have applied an earlier turn.
    pub may_grow: bool,
    /// Whether the cluster takes only commands that free space.
    pub is_disk_low: bool,
    /// Whether a member may run another build than the leader.
    pub has_mixed_builds: bool,
    id: u64,
    /// Tells the task of the lease that a command ends the turn. If it is dropped, that task does.
    holder: oneshot::Sender<()>,
}

/// What a proposal says to the leader beside its command.
#[derive(Clone, Copy, Debug, Default)]
pub struct Marks {
    turn: Option<proto::Turn>,
    supersedes: Option<Position>,
}

/// What keeps a command from being applied twice.
#[derive(Clone, Copy, Debug)]
pub enum Once<'a> {
    /// It is sent again within this session.
    InSession(&'a Session),
    /// It is sent again under this key. The caller judges `is_same_request`.
    UnderKey(KeyedRequest),
    /// It is not sent again.
    AtMost,
}

/// A way to the leader that marks each command.
#[derive(Clone)]
struct Marking(Node, Marks);

impl Turn {
    /// Marks a command of this turn that further ones follow.
    #[must_use]
    pub fn mark(&self, needed_bytes: u64) -> Marks {
        let turn = proto::Turn { id: self.id, needed_bytes, ..proto::Turn::default() };
        Marks { turn: Some(turn), supersedes: None }
    }

    /// Marks its last command.
    #[must_use]
    pub fn mark_last(self, needed_bytes: u64) -> Marks {
        let turn = proto::Turn { id: self.id, needed_bytes, is_last: true, ..Default::default() };
        let _ = self.holder.send(());
        Marks { turn: Some(turn), supersedes: None }
    }
}

impl Marks {
    /// Marks a command that needs no room in the store, and so no turn even if room is short.
    #[must_use]
    pub fn of_empty_command() -> Marks {
        Marks { turn: Some(proto::Turn::default()), supersedes: None }
    }

    /// Lets the key count as unused if a command at this position has used it. The caller must know
    /// that the command has changed nothing.
    #[must_use]
    pub fn superseding(self, supersedes: Option<Position>) -> Marks {
        Marks { supersedes, ..self }
    }
}

impl NodeInternals<'_> {
    /// Waits until the leader holds all other commands back. No error leaves anything in doubt.
    pub async fn take_turn(self, limit: Duration) -> Result<Turn, ProposeError> {
        let deadline = deadline(limit);
        let mut id = [0; 8];
        self.running.random.fill(&mut id).map_err(|_| ProposeError::Overloaded)?;
        let id = u64::from_be_bytes(id);

        let forward = &self.running.forward;
        let Applied { position, reply, .. } = take(forward, id, deadline).await?;
        let (holder, held) = oneshot::channel();
        self.running.leading.tasks.spawn(keep(Arc::clone(forward), id, held));

        let grant = TurnGrant::decode(reply).unwrap_or_default();
        Ok(Turn {
            after: position,
            room: grant.room.unwrap_or_default(),
            may_grow: grant.may_grow,
            is_disk_low: grant.is_disk_low,
            has_mixed_builds: grant.has_mixed_builds,
            id,
            holder,
        })
    }

    /// Proposes a command with marks.
    pub async fn propose_marked(
        self,
        command: Command,
        once: Once<'_>,
        marks: Marks,
        limit: Duration,
    ) -> Outcome {
        let marking = Marking(self.0.clone(), marks);
        let outcome = match once {
            Once::InSession(own) => session::through(own, marking).propose(command, limit).await,
            Once::UnderKey(request) => {
                Box::pin(session::propose_hashed(&marking, request, command, limit)).await
            }
            Once::AtMost => Box::pin(propose::propose(&marking, command, limit)).await,
        };
        // A command that was refused has not ended its turn.
        if let Some(proto::Turn { id, is_last: true, .. }) = marks.turn.filter(|_| outcome.is_err())
        {
            let forward = Arc::clone(&self.running.forward);
            self.running.leading.tasks.spawn(async move { tell(&forward, id, Step::End).await });
        }
        outcome
    }

    /// Returns the date that a command would get now, in milliseconds since 1970.
    #[must_use]
    pub fn date_unix_ms(self) -> u64 {
        self.running.engine.date()
    }

    /// Returns the position of the last entry that this node has applied.
    #[must_use]
    pub fn applied(self) -> Position {
        self.running.engine.applied().borrow().unwrap_or_default()
    }

    /// Returns the size of the largest command.
    #[must_use]
    pub fn max_entry_bytes(self) -> usize {
        self.running.config.max_entry_bytes
    }
}

async fn take(forward: &Forward, id: u64, deadline: Instant) -> Outcome {
    let mut summary = forward.engine.summary();
    loop {
        // A leader that is paused never answers, but it is replaced.
        let term = summary.borrow().term;
        let taking = forward.propose(request(id, Step::Take), Patience::until(deadline));
        let outcome = tokio::select! {
            outcome = taking => outcome,
            Ok(_) = summary.wait_for(|now| now.term != term) => continue,
        };
        match outcome {
            Err(ProposeError::Timeout { .. } | ProposeError::Overloaded) => {}
            Err(ProposeError::Stopped { reason, .. }) => {
                return Err(ProposeError::Stopped { reason, proposed: false });
            }
            decided => return decided,
        }
        if Instant::now() + RETRY_PAUSE >= deadline {
            return Err(ProposeError::Overloaded);
        }
        sleep(RETRY_PAUSE).await;
    }
}

/// Renews the lease until the holder is done.
async fn keep(forward: Arc<Forward>, id: u64, mut held: oneshot::Receiver<()>) {
    loop {
        match timeout(RENEWAL, &mut held).await {
            Ok(Ok(())) => return,
            Ok(Err(_)) => return tell(&forward, id, Step::End).await,
            Err(_) => tell(&forward, id, Step::Keep).await,
        }
    }
}

/// If the leader does not hear this, the lease ends by itself.
async fn tell(forward: &Forward, id: u64, step: Step) {
    let _ = forward.propose(request(id, step), Patience::until(deadline(RENEWAL))).await;
}

fn request(id: u64, step: Step) -> proto::Command {
    // A leader of 0.2.0 refuses this version. It would overlook the turn.
    let command = wire_command(Command::new(Bytes::new()).with_version(u32::MAX), None);
    let turn = proto::Turn { id, step: step.into(), ..proto::Turn::default() };
    proto::Command { turn: Some(turn), ..command }
}

impl Marking {
    fn mark(&self, mut command: proto::Command) -> proto::Command {
        let Marks { turn, supersedes } = self.1;
        // A session that has expired is opened again by this same way.
        if !command.payload.is_empty() {
            command.turn = turn;
        }
        if let Some((session, Position { term, index })) = command.session.as_mut().zip(supersedes)
        {
            session.supersedes = Some(proto::Position { term, index });
        }
        command
    }
}

impl Propose for Marking {
    async fn attempt(&self, command: proto::Command, deadline: Instant) -> Outcome {
        self.0.attempt(self.mark(command), deadline).await
    }

    async fn attempt_with(&self, command: proto::Command, patience: Patience) -> Outcome {
        self.0.attempt_with(self.mark(command), patience).await
    }

    fn random_id(&self) -> Result<SessionId, ProposeError> {
        self.0.random_id()
    }

    fn record(&self, began: Instant, outcome: Outcome) -> Outcome {
        self.0.record(began, outcome)
    }
}
