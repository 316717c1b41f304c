//! The typed calls that are the same for a state in memory and on disk.

use std::fmt;
use std::marker::PhantomData;
use std::time::Duration;

use raft_core_wire::answer::Answer;
use raft_core_wire::applied::Applied;
use raft_core_wire::command::Command;
use raft_core_wire::error::{CommandError, ProposeError};
use raft_core_wire::id::SessionId;
use raft_core_wire::key::IdempotencyKey;
use raft_core_wire::position::Position;
use raft_core_wire::request::{self, KeyedAnswer, KeyedRequest};
use raft_core_wire::rpc::packer::Packer;
use raft_core_wire::rpc::session::propose_once;
use raft_core_wire::schema::Schema;
use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::node::Node;
use crate::node::leading::task::LeaderTask;
use crate::typed::lead_handle::LeadHandle;
use crate::typed::preparer::Preparer;
use crate::typed::protocol::Protocol;
use crate::typed::session::TypedSession;
use crate::typed::subscription::TypedSubscription;

/// Handle of a running member with typed commands and replies, wherever it keeps its state. Cheap
/// to clone. The node halts when the last handle is dropped.
///
/// [`TypedNode`](crate::TypedNode), `RedbNode` and `SqliteNode` dereference to it, and add their
/// ways to read the state. On SQLite, each proposal first waits for the migration that it needs.
pub struct Handle<P> {
    pub(super) node: Node,
    preparer: Preparer,
    protocol: PhantomData<fn() -> P>,
}

impl<P: Protocol> Handle<P> {
    /// Wraps a node, which must run the state machine of `P`.
    ///
    /// **A store of your own must reply with a [`TypedReply`](crate::command::TypedReply)**, as
    /// [`Entry::apply_typed`](crate::state_machine::Entry::apply_typed) does. A reply that is only
    /// encoded with `codec` can be read as another one.
    #[must_use]
    pub fn new(node: Node) -> Handle<P> {
        Handle { preparer: Preparer::of(&node), node, protocol: PhantomData }
    }

    /// Returns the underlying node, for everything that is not typed.
    #[must_use]
    pub fn node(&self) -> &Node {
        &self.node
    }

    /// Returns the description of the types, which lists their unchecked parts; `None` without
    /// [`CHECKS_TYPES`](crate::StateMachine::CHECKS_TYPES).
    #[must_use]
    pub fn schema(&self) -> Option<&Schema> {
        self.node.schema()
    }

    /// Encodes a command for the calls of [`node`](Handle::node). Fails if it has no encoding, or
    /// if the members would read it as another command.
    pub fn encode(&self, command: &P::Command) -> Result<Command, CommandError> {
        self.preparer.encode::<P>(command)
    }

    /// Proposes a command and waits until the leader has applied it. The command is then on the
    /// disks of a majority. Forwards it if another node leads. If there is no leader, waits for one
    /// until `timeout` has passed.
    ///
    /// The command may have been applied even if an error is returned; see
    /// [`CommandError::may_have_happened`]. A [`TypedSession`] retries such commands and applies
    /// them only once.
    pub async fn propose(
        &self,
        command: &P::Command,
        timeout: Duration,
    ) -> Result<Answer<P::Reply>, CommandError> {
        let (command, left) = self.preparer.prepare::<P>(command, timeout).await?;
        answered(self.node.propose(command, left).await)
    }

    /// Proposes several commands together to reduce the cost of each, and returns their outcomes in
    /// order; see [`Node::propose_batch`]. A command that cannot be encoded does not affect the
    /// others. On SQLite, they all wait for the last migration that any of them needs.
    pub async fn propose_batch(
        &self,
        commands: &[P::Command],
        timeout: Duration,
    ) -> Vec<Result<Answer<P::Reply>, CommandError>> {
        let mut errors = Vec::with_capacity(commands.len());
        let mut batch = Vec::with_capacity(commands.len());
        for command in commands {
            errors.push(self.encode(command).map(|command| batch.push(command)).err());
        }

        let needed = batch.iter().map(|command| command.version).max().unwrap_or(0);
        let applied = match self.preparer.wait_for_migration(needed, timeout).await {
            Ok(left) => self.node.propose_batch(batch, left).await,
            Err(error) => {
                let refuse = |own: Option<_>| Err(own.unwrap_or_else(|| error.clone()));
                return errors.into_iter().map(refuse).collect();
            }
        };

        let mut applied = applied.into_iter();
        let outcome = |error: Option<_>| error.map(Err).or_else(|| applied.next().map(answered));
        errors.into_iter().filter_map(outcome).collect()
    }

    /// Proposes a command under an idempotency key. If it is proposed again under the same key, by
    /// any client and through any member, it is still applied only once and returns its first
    /// reply. Another command under that key is refused; see [`Node::propose_once`].
    pub async fn propose_once(
        &self,
        key: impl Into<IdempotencyKey>,
        command: &P::Command,
        timeout: Duration,
    ) -> Result<Answer<P::Reply>, CommandError> {
        let key = key.into();
        let (command, left) = self.preparer.prepare::<P>(command, timeout).await?;
        let request = request::of_typed_command(key, &command, self.schema());
        answered(propose_once(&self.node, request, command, left).await)
    }

    /// Proposes a command once for its key, and refuses another request under that key; see
    /// [`Node::propose_request`].
    pub async fn propose_request(
        &self,
        request: KeyedRequest,
        command: &P::Command,
        timeout: Duration,
    ) -> Result<KeyedAnswer<P::Reply>, CommandError> {
        let (command, left) = self.preparer.prepare::<P>(command, timeout).await?;
        let applied = self.node.propose_request(request, command, left).await?;
        Ok(KeyedAnswer::new(applied.answer()?, applied.replayed))
    }

    /// Opens a new session. Fails like [`propose`](Handle::propose).
    pub async fn open_session(&self, timeout: Duration) -> Result<TypedSession<P>, CommandError> {
        let session = self.node.open_session(timeout).await?;
        Ok(TypedSession::new(session, self.preparer.clone()))
    }

    /// Opens a session under a name chosen by the caller; see
    /// [`Node::open_session_as`].
    pub async fn open_session_as(
        &self,
        name: impl Into<IdempotencyKey>,
        timeout: Duration,
    ) -> Result<TypedSession<P>, CommandError> {
        let session = self.node.open_session_as(name, timeout).await?;
        Ok(TypedSession::new(session, self.preparer.clone()))
    }

    /// Resumes a session that was opened earlier; see
    /// [`Node::resume_session`].
    #[must_use]
    pub fn resume_session(&self, id: SessionId, next_sequence: u64) -> TypedSession<P> {
        let session = self.node.resume_session(id, next_sequence);
        TypedSession::new(session, self.preparer.clone())
    }

    /// Opens a packer for a service that has a variant for packs. `pack` makes that command from
    /// operations, and `unpack` takes their replies out of its reply. Otherwise like
    /// [`open_packer`](Handle::open_packer).
    pub async fn open_packer_with<
        O: Clone + Serialize + Send + Sync + 'static,
        R: Send + 'static,
    >(
        &self,
        reply_bytes: usize,
        timeout: Duration,
        pack: fn(Vec<O>) -> P::Command,
        unpack: fn(P::Reply) -> Vec<R>,
    ) -> Result<Packer<O, R>, CommandError> {
        let session = self.open_session(timeout).await?;
        let preparer = self.preparer.clone();
        Ok(Packer::new(reply_bytes, timeout, move |operations, left| {
            let session = session.clone();
            let preparer = preparer.clone();
            let command = pack(operations.to_vec());
            let can_be_split = operations.len() > 1;
            async move {
                // The packer splits a refused pack, so that no operation waits for another's sake.
                if can_be_split {
                    preparer.wait_for_migration(P::version_of(&command), Duration::ZERO).await?;
                }
                let Answer { position, value } = session.propose(&command, left).await?;
                Ok(Answer { position, value: unpack(value) })
            }
        }))
    }

    /// Subscribes to commands as this node applies them, like [`Node::subscribe`], but with typed
    /// commands and replies. Starts after `from`, the position of the last command seen on any
    /// member, or with the next command applied.
    ///
    /// If the log no longer contains the next commands, read the state and subscribe again from the
    /// position of that answer. The state includes every command up to that position and none after
    /// it ([`recipes`](crate::guide::recipes)).
    #[must_use]
    pub fn subscribe(&self, from: Option<Position>) -> TypedSubscription<P> {
        TypedSubscription::new(self.node.subscribe(from))
    }

    /// Runs a task whenever this member leads; see [`Node::while_leading`].
    pub fn while_leading<F: Future<Output = ()> + Send + 'static>(
        &self,
        mut run: impl FnMut(LeadHandle<P>) -> F + Send + 'static,
    ) -> LeaderTask {
        let preparer = self.preparer.clone();
        self.node.while_leading(move |lead| run(LeadHandle::new(lead, preparer.clone())))
    }
}

impl<P, O, R> Handle<P>
where
    P: Protocol<Command = Vec<O>, Reply = Vec<R>>,
    O: Serialize + Send + Sync + 'static,
    R: Send + 'static,
{
    /// Opens a packer, with a session of its own, for a service whose commands are lists of
    /// operations with a reply for each. `timeout` is that of this call and of each operation;
    /// [`Packer::new`] explains `reply_bytes`.
    pub async fn open_packer(
        &self,
        reply_bytes: usize,
        timeout: Duration,
    ) -> Result<Packer<O, R>, CommandError> {
        let session = self.open_session(timeout).await?;
        Ok(Packer::new(reply_bytes, timeout, move |pack, left| {
            let session = session.clone();
            async move { session.propose(&pack, left).await }
        }))
    }
}

impl<P> AsRef<Node> for Handle<P> {
    fn as_ref(&self) -> &Node {
        &self.node
    }
}

impl<P> Clone for Handle<P> {
    fn clone(&self) -> Handle<P> {
        Handle { node: self.node.clone(), preparer: self.preparer.clone(), protocol: PhantomData }
    }
}

impl<P> fmt::Debug for Handle<P> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Handle").field(&self.node).finish()
    }
}

/// Decodes the reply to a proposed command.
fn answered<R: DeserializeOwned>(
    outcome: Result<Applied, ProposeError>,
) -> Result<Answer<R>, CommandError> {
    Ok(outcome?.answer()?)
}
