//! Client sessions on a member.

use std::time::Duration;

use raft_core_wire::applied::Applied;
use raft_core_wire::command::Command;
use raft_core_wire::error::ProposeError;
use raft_core_wire::id::SessionId;
use raft_core_wire::key::IdempotencyKey;
use raft_core_wire::position::Position;
use raft_core_wire::request::{self, KeyedRequest};
use raft_core_wire::rpc::session;

use crate::node::{Node, NodeInternals};
use crate::types::read_level::ReadLevel;

/// A client session on a member.
pub type Session = session::Session<Node>;

impl Node {
    /// Opens a new session. Fails like [`Node::propose`]. After an error, a session may still have
    /// been opened, but it will never be used.
    #[doc(alias("register_client"))]
    pub async fn open_session(&self, timeout: Duration) -> Result<Session, ProposeError> {
        session::open_session(self, timeout).await
    }

    /// Opens a session under a name chosen by the caller. Opening it again is harmless. The name
    /// must be unique to the client.
    pub async fn open_session_as(
        &self,
        name: impl Into<IdempotencyKey>,
        timeout: Duration,
    ) -> Result<Session, ProposeError> {
        session::open_session_as(self, name.into(), timeout).await
    }

    /// Resumes a session that was opened before, for a client that was restarted or that switches
    /// to another member. `next_sequence` is the number of the first command whose reply the client
    /// has not stored, starting at 1. Commands are numbered from there, so that the same commands
    /// in the same order are recognised. Only one handle and its clones may be in use at a time.
    ///
    /// Sends nothing. If the session has expired, its first command fails with
    /// [`ProposeError::SessionExpired`] and may have been applied before.
    #[must_use]
    pub fn resume_session(&self, id: SessionId, next_sequence: u64) -> Session {
        session::resume_session(self, id, next_sequence)
    }

    /// Proposes a command under an idempotency key. If the command is proposed again under the same
    /// key, by any client and through any member, it is applied once and returns its first reply,
    /// as long as the [key is kept](crate::guide::guarantees#idempotency-keys). Use this for
    /// services whose clients send such keys. Any text or bytes can be a [`IdempotencyKey`],
    /// provided that they are used for nothing else; include the identity of the client in it.
    ///
    /// [Another command](crate::guide::guarantees#idempotency-keys) under the same key fails with
    /// [`ProposeError::KeyReused`]. If a retry can differ, as by a fresh id or the time, use
    /// [`Node::propose_request`].
    ///
    /// By default, a cluster makes room for up to 3,000 new keys a second, and refuses more with
    /// [`ProposeError::Overloaded`]. [`Node::set_key_limits`] raises that.
    ///
    /// # Examples
    /// ```no_run
    /// # async fn run(node: raft_core::Node) -> Result<(), Box<dyn std::error::Error>> {
    /// # let timeout = std::time::Duration::from_secs(5);
    /// let first = node.propose_once("client-7/order-42", "buy 3", timeout).await?;
    /// // A retry with the same key is not applied again.
    /// let retry = node.propose_once("client-7/order-42", "buy 3", timeout).await?;
    /// assert_eq!(retry.reply, first.reply);
    /// # Ok(())
    /// # }
    /// ```
    #[doc(alias("idempotent", "exactly_once"))]
    pub async fn propose_once(
        &self,
        key: impl Into<IdempotencyKey>,
        command: impl Into<Command>,
        timeout: Duration,
    ) -> Result<Applied, ProposeError> {
        let command = command.into();
        let request = request::of_command(key.into(), &command, self.schema());
        session::propose_once(self, request, command, timeout).await
    }

    /// Works like [`propose_once`](Node::propose_once), but compares the requests instead of the
    /// commands, so that a retry may have a fresh id or time.
    ///
    /// # Examples
    /// ```no_run
    /// # async fn run(node: raft_core::Node) -> Result<(), Box<dyn std::error::Error>> {
    /// # let timeout = std::time::Duration::from_secs(5);
    /// let request = raft_core::command::KeyedRequest::new("client-7/order-42", "seats=3");
    /// node.propose_request(request, "buy 3", timeout).await?;
    /// assert!(node.propose_request(request, "buy 3", timeout).await?.replayed);
    /// # Ok(())
    /// # }
    /// ```
    pub async fn propose_request(
        &self,
        request: KeyedRequest,
        command: impl Into<Command>,
        timeout: Duration,
    ) -> Result<Applied, ProposeError> {
        session::propose_request(self, request, command.into(), timeout).await
    }

    /// Returns the position at which the command of a key was applied, right after its repetition
    /// has failed with [`ProposeError::ReplyForgotten`]. It is `None` if this member has not caught
    /// up within `timeout`, or no longer knows of that repetition.
    pub async fn position_of_forgotten_reply(
        &self,
        key: impl Into<IdempotencyKey>,
        timeout: Duration,
    ) -> Option<Position> {
        let session = key.into().session_id();
        self.wait_for_read(ReadLevel::Linearizable, timeout).await.ok()?;
        self.running.engine.changes().first_of(session)
    }

    /// Works like [`propose_once`](Node::propose_once), but fails with [`ProposeError::Overloaded`]
    /// at once instead of waiting for room. Use it in a server whose callers retry by themselves.
    pub async fn try_propose_once(
        &self,
        key: impl Into<IdempotencyKey>,
        command: impl Into<Command>,
        timeout: Duration,
    ) -> Result<Applied, ProposeError> {
        let command = command.into();
        let request = request::of_command(key.into(), &command, self.schema());
        session::try_propose_once(self, request, command, timeout).await
    }
}

impl NodeInternals<'_> {
    /// Returns whether this member has applied the switch to the present rules for keys.
    #[must_use]
    pub fn has_new_rules(self) -> bool {
        self.running.engine.has_new_rules()
    }

    /// For the host, which compares the commands before it refuses a request with another hash.
    pub async fn try_propose_hashed(
        self,
        request: KeyedRequest,
        command: Command,
        timeout: Duration,
    ) -> Result<Applied, ProposeError> {
        session::try_propose_hashed(self.0, request, command, timeout).await
    }
}
