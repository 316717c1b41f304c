//! Typed calls that change the replicated state in memory.

use std::time::Duration;

use raft_core_wire::answer::Answer;
use raft_core_wire::error::CommandError;
use raft_core_wire::id::SessionId;
use raft_core_wire::key::IdempotencyKey;
use raft_core_wire::rpc::packer::Packer;
use serde::Serialize;

use crate::typed::TypedNode;
use crate::typed::session::TypedSession;
use crate::typed::state_machine::StateMachine;

impl<M: StateMachine> TypedNode<M> {
    /// See [`Handle::propose`](crate::command::Handle::propose).
    pub async fn propose(
        &self,
        command: &M::Command,
        timeout: Duration,
    ) -> Result<Answer<M::Reply>, CommandError> {
        self.handle.propose(command, timeout).await
    }

    /// See [`Handle::propose_batch`](crate::command::Handle::propose_batch).
    pub async fn propose_batch(
        &self,
        commands: &[M::Command],
        timeout: Duration,
    ) -> Vec<Result<Answer<M::Reply>, CommandError>> {
        self.handle.propose_batch(commands, timeout).await
    }

    /// See [`Handle::propose_once`](crate::command::Handle::propose_once).
    pub async fn propose_once(
        &self,
        key: impl Into<IdempotencyKey>,
        command: &M::Command,
        timeout: Duration,
    ) -> Result<Answer<M::Reply>, CommandError> {
        self.handle.propose_once(key, command, timeout).await
    }

    /// See [`Handle::open_session`](crate::command::Handle::open_session).
    pub async fn open_session(&self, timeout: Duration) -> Result<TypedSession<M>, CommandError> {
        self.handle.open_session(timeout).await
    }

    /// See [`Handle::open_session_as`](crate::command::Handle::open_session_as).
    pub async fn open_session_as(
        &self,
        name: impl Into<IdempotencyKey>,
        timeout: Duration,
    ) -> Result<TypedSession<M>, CommandError> {
        self.handle.open_session_as(name, timeout).await
    }

    /// See [`Handle::resume_session`](crate::command::Handle::resume_session).
    #[must_use]
    pub fn resume_session(&self, id: SessionId, next_sequence: u64) -> TypedSession<M> {
        self.handle.resume_session(id, next_sequence)
    }
}

impl<M, O, R> TypedNode<M>
where
    M: StateMachine<Command = Vec<O>, Reply = Vec<R>>,
    O: Serialize + Send + Sync + 'static,
    R: Send + 'static,
{
    /// See [`Handle::open_packer`](crate::command::Handle::open_packer).
    pub async fn open_packer(
        &self,
        reply_bytes: usize,
        timeout: Duration,
    ) -> Result<Packer<O, R>, CommandError> {
        self.handle.open_packer(reply_bytes, timeout).await
    }
}
