//! Typed calls that change the replicated state.

use std::fmt;
use std::marker::PhantomData;
use std::sync::Arc;
use std::time::Duration;

use raft_core_rpc::packer::Packer;
use raft_core_types::answer::Answer;
use raft_core_types::applied::Applied;
use raft_core_types::codec::{self, Unencodable};
use raft_core_types::command::Command;
use raft_core_types::error::{CommandError, ProposeError};
use raft_core_types::id::SessionId;
use raft_core_types::key::IdempotencyKey;
use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::node::session::Session;
use crate::typed::TypedNode;
use crate::typed::state_machine::StateMachine;
use crate::types::checked_types::CheckedTypes;

/// Client session that applies each command exactly once, regardless of retries, and returns its
/// first reply. Like [`Session`], but with typed commands; cheap to clone.
pub struct TypedSession<M> {
    session: Session,
    types: Option<Arc<CheckedTypes>>,
    machine: PhantomData<fn() -> M>,
}

impl<M: StateMachine> TypedNode<M> {
    /// Proposes a command and waits until the leader has applied it. The command is then on the
    /// disks of a majority. Forwards it if another node leads. If there is no leader, waits for one
    /// until `timeout` has passed.
    ///
    /// The command may have been applied even if an error is returned; see
    /// [`CommandError::may_have_happened`]. A [`TypedSession`] retries such commands and applies
    /// them only once.
    pub async fn propose(
        &self,
        command: &M::Command,
        timeout: Duration,
    ) -> Result<Answer<M::Reply>, CommandError> {
        answered(self.node().propose(checked::<M>(self.node().types(), command)?, timeout).await)
    }

    /// Proposes several commands together to reduce the cost of each, and returns their outcomes in
    /// order; see [`Node::propose_batch`](crate::Node::propose_batch). A command that cannot be
    /// encoded does not affect the others.
    pub async fn propose_batch(
        &self,
        commands: &[M::Command],
        timeout: Duration,
    ) -> Vec<Result<Answer<M::Reply>, CommandError>> {
        let mut outcomes = Vec::with_capacity(commands.len());
        let mut batch = Vec::with_capacity(commands.len());
        for command in commands {
            // `None` is replaced below with the outcome of the proposal.
            outcomes.push(match checked::<M>(self.node().types(), command) {
                Ok(command) => {
                    batch.push(command);
                    None
                }
                Err(error) => Some(Err(error)),
            });
        }
        let mut applied = self.node().propose_batch(batch, timeout).await.into_iter();
        let fill = |outcome: Option<_>| outcome.or_else(|| applied.next().map(answered));
        outcomes.into_iter().filter_map(fill).collect()
    }

    /// Proposes a command under an idempotency key. If it is proposed again under the same key, by
    /// any client and through any member, it is still applied only once and returns its first
    /// reply; see [`Node::propose_once`](crate::Node::propose_once).
    pub async fn propose_once(
        &self,
        key: impl Into<IdempotencyKey>,
        command: &M::Command,
        timeout: Duration,
    ) -> Result<Answer<M::Reply>, CommandError> {
        answered(
            self.node()
                .propose_once(key, checked::<M>(self.node().types(), command)?, timeout)
                .await,
        )
    }

    /// Opens a new session. Fails like [`propose`](TypedNode::propose).
    pub async fn open_session(&self, timeout: Duration) -> Result<TypedSession<M>, CommandError> {
        let session = self.node().open_session(timeout).await?;
        Ok(TypedSession { session, types: self.node().types().cloned(), machine: PhantomData })
    }

    /// Opens a session under a name chosen by the caller; see
    /// [`Node::open_session_as`](crate::Node::open_session_as).
    pub async fn open_session_as(
        &self,
        name: impl Into<IdempotencyKey>,
        timeout: Duration,
    ) -> Result<TypedSession<M>, CommandError> {
        let session = self.node().open_session_as(name, timeout).await?;
        Ok(TypedSession { session, types: self.node().types().cloned(), machine: PhantomData })
    }

    /// Resumes a session that was opened earlier; see
    /// [`Node::resume_session`](crate::Node::resume_session).
    #[must_use]
    pub fn resume_session(&self, id: SessionId, next_sequence: u64) -> TypedSession<M> {
        let session = self.node().resume_session(id, next_sequence);
        TypedSession { session, types: self.node().types().cloned(), machine: PhantomData }
    }
}

impl<M: StateMachine> TypedSession<M> {
    /// Proposes a command and retries until it has a reply or `timeout` has passed; see
    /// [`Session::propose`].
    pub async fn propose(
        &self,
        command: &M::Command,
        timeout: Duration,
    ) -> Result<Answer<M::Reply>, CommandError> {
        answered(self.session.propose(checked::<M>(self.types.as_ref(), command)?, timeout).await)
    }

    /// Returns the underlying session, with its id and the sequence number of its next command.
    #[must_use]
    pub fn session(&self) -> &Session {
        &self.session
    }
}

impl<M, O, R> TypedNode<M>
where
    M: StateMachine<Command = Vec<O>, Reply = Vec<R>>,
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

impl<M> Clone for TypedSession<M> {
    fn clone(&self) -> TypedSession<M> {
        TypedSession {
            session: self.session.clone(),
            types: self.types.clone(),
            machine: PhantomData,
        }
    }
}

impl<M> fmt::Debug for TypedSession<M> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("TypedSession").field(&self.session).finish()
    }
}

/// Encodes a typed command for proposing.
pub(crate) fn proposed<M: StateMachine>(command: &M::Command) -> Result<Command, Unencodable> {
    Ok(Command::new(codec::encode(command)?).with_version(M::version_of(command)))
}

/// Encodes a typed command, unless the decoder of its version would read it wrong.
pub(super) fn checked<M: StateMachine>(
    types: Option<&Arc<CheckedTypes>>,
    command: &M::Command,
) -> Result<Command, CommandError> {
    let encoded = proposed::<M>(command)?;
    if let Some(types) = types.filter(|types| types.converted.contains(&encoded.version)) {
        types.own.check_command(encoded.version, command).map_err(Box::new)?;
    }
    Ok(encoded)
}

/// Decodes the reply to a proposed command.
pub(crate) fn answered<R: DeserializeOwned>(
    outcome: Result<Applied, ProposeError>,
) -> Result<Answer<R>, CommandError> {
    Ok(outcome?.answer()?)
}
