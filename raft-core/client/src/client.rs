//! The client: sends commands to a cluster, with or without a session.

use std::io;
use std::time::Duration;

use futures_util::future::BoxFuture;
use futures_util::stream::Stream;
use raft_core_wire::applied::Applied;
use raft_core_wire::command::Command;
use raft_core_wire::error::ProposeError;
use raft_core_wire::id::SessionId;
use raft_core_wire::key::IdempotencyKey;
use raft_core_wire::member::ClusterId;
use raft_core_wire::position::Position;
use raft_core_wire::request::{self, KeyedRequest};
use raft_core_wire::rpc::propose::{self, Patience, Propose, deadline};
use raft_core_wire::rpc::session;
use telegraph_proto::raft;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::time::Instant;

use crate::call::ReadIndex;
use crate::caller::Caller;
use crate::config::ClientConfig;
use crate::connection::{self, Connector};
use crate::error::ConnectError;

/// A client session of a remote client.
pub type Session = session::Session<Client>;

/// A client of one cluster. Cheap to clone; clones share connections.
#[derive(Clone, Debug)]
pub struct Client {
    pub(crate) caller: Caller,
}

impl Client {
    /// Creates a client and connects it to the first member that answers, so that wrong addresses
    /// and credentials fail here. `timeout` must cover a name lookup and three round trips.
    pub async fn connect(config: ClientConfig, timeout: Duration) -> Result<Client, ConnectError> {
        Ok(Client { caller: Caller::connect(config, None, deadline(timeout)).await? })
    }

    /// Connects over a simulated network instead of TCP and TLS. No part of the API.
    #[doc(hidden)]
    pub async fn connect_simulated<S: AsyncRead + AsyncWrite + Send + Unpin + 'static>(
        config: ClientConfig,
        connect: impl Fn(&str) -> BoxFuture<'static, io::Result<S>> + Send + Sync + 'static,
        timeout: Duration,
    ) -> Result<Client, ConnectError> {
        let connector: Connector = Box::new(move |address| {
            let connecting = connect(address);
            Box::pin(async move { Ok(Box::new(connecting.await?) as Box<dyn connection::Stream>) })
        });
        Ok(Client { caller: Caller::connect(config, Some(connector), deadline(timeout)).await? })
    }

    /// Proposes a command to the leader and waits until it is applied. The command is sent again
    /// only while it cannot have been proposed. If the leader has more to do than fits into
    /// `timeout`, fails with [`ProposeError::Overloaded`], after half of that time at the latest.
    ///
    /// After an error, the command may still have been applied; see
    /// [`ProposeError::may_have_happened`]. A [`Session`] retries by itself in that case, and the
    /// command is applied once.
    pub async fn propose(
        &self,
        command: impl Into<Command>,
        timeout: Duration,
    ) -> Result<Applied, ProposeError> {
        propose::propose(self, command.into(), timeout).await
    }

    /// Proposes many commands at once, which share messages, append requests and disk syncs.
    /// Returns one outcome for each, in the order given. The number of commands is unlimited; see
    /// [`Client::propose_stream`] for the details.
    ///
    /// The batch is not atomic: each command succeeds or fails on its own. Commands may be applied
    /// in another order than given, because one that could not be proposed at first is sent again
    /// behind the others. If the order matters, wait for each outcome before you propose the next
    /// command.
    pub async fn propose_batch<C: Into<Command>>(
        &self,
        commands: impl IntoIterator<Item = C>,
        timeout: Duration,
    ) -> Vec<Result<Applied, ProposeError>> {
        propose::propose_batch(self, commands, timeout).await
    }

    /// Proposes commands as they arrive and returns the outcome of each, in order. The `timeout` of
    /// a command begins when it is taken from the stream.
    ///
    /// The stream applies back-pressure: at most 4,096 commands are in flight, and nothing is
    /// proposed while the outcomes are not polled. A command that is refused because too many
    /// others are in flight is retried until a quarter of its `timeout` or one second is left.
    /// Commands that are in flight at the same time may be applied in any order. If the returned
    /// stream is dropped, commands in flight may still be applied.
    pub fn propose_stream<S>(
        &self,
        commands: S,
        timeout: Duration,
    ) -> impl Stream<Item = Result<Applied, ProposeError>> + use<S>
    where
        S: Stream<Item: Into<Command>>,
    {
        propose::propose_stream(self.clone(), commands, timeout)
    }

    /// Proposes a command under an idempotency key.
    ///
    /// Sent again under the same key, by any client and through any member, the command is applied
    /// once and returns its first reply, as long as the cluster keeps the key. Any text or bytes
    /// can serve as an [`IdempotencyKey`] if they are used for nothing else.
    ///
    /// Another command under the same key fails with [`ProposeError::KeyReused`]. If a retry can
    /// differ, as by a fresh id or the time, use [`Client::propose_request`].
    ///
    /// By default, a cluster makes room for up to 3,000 new keys a second, and refuses more with
    /// [`ProposeError::Overloaded`]. A member raises that with `Node::set_key_limits`.
    pub async fn propose_once(
        &self,
        key: impl Into<IdempotencyKey>,
        command: impl Into<Command>,
        timeout: Duration,
    ) -> Result<Applied, ProposeError> {
        let command = command.into();
        let schema = self.caller.schema();
        let request = request::of_command(key.into(), &command, schema.as_deref());
        session::propose_once(self, request, command, timeout).await
    }

    /// Works like [`propose_once`](Client::propose_once), but compares the requests instead of the
    /// commands, so that a retry may have a fresh id or time.
    pub async fn propose_request(
        &self,
        request: KeyedRequest,
        command: impl Into<Command>,
        timeout: Duration,
    ) -> Result<Applied, ProposeError> {
        session::propose_request(self, request, command.into(), timeout).await
    }

    /// Opens a session, in which every command is applied exactly once. The session lasts as long
    /// as its handle: if the cluster has forgotten it, it is opened again under a new id.
    pub async fn open_session(&self, timeout: Duration) -> Result<Session, ProposeError> {
        session::open_session(self, timeout).await
    }

    /// Opens a session under a name that the caller chooses and no other client may use. Meant for
    /// work that already has a unique name.
    pub async fn open_session_as(
        &self,
        name: impl Into<IdempotencyKey>,
        timeout: Duration,
    ) -> Result<Session, ProposeError> {
        session::open_session_as(self, name.into(), timeout).await
    }

    /// Resumes an open session after a restart. `next_sequence` is the number of the next command;
    /// to resend a command that was in flight, pass the number it had.
    #[must_use]
    pub fn resume_session(&self, id: SessionId, next_sequence: u64) -> Session {
        session::resume_session(self, id, next_sequence)
    }

    /// Returns a read index: a replica that has applied it has applied every command acknowledged
    /// before this call (Raft dissertation, section 6.4). Every failed attempt is retried until the
    /// deadline, because a read changes nothing; then this fails with
    /// [`ConnectError::Unreachable`].
    pub async fn read_index(&self, timeout: Duration) -> Result<Position, ConnectError> {
        let index = self.caller.run(&ReadIndex, deadline(timeout)).await;
        index.map_err(|detail| ConnectError::Unreachable { detail })
    }

    /// Id of the cluster that the client is connected to.
    #[must_use]
    pub fn cluster_id(&self) -> Option<ClusterId> {
        self.caller.cluster_id()
    }
}

impl Propose for Client {
    async fn attempt(
        &self,
        command: raft::Command,
        deadline: Instant,
    ) -> Result<Applied, ProposeError> {
        self.caller.propose(command, Patience::until(deadline)).await
    }

    async fn attempt_with(
        &self,
        command: raft::Command,
        patience: Patience,
    ) -> Result<Applied, ProposeError> {
        self.caller.propose(command, patience).await
    }

    fn round_trip(&self) -> Duration {
        self.caller.round_trip()
    }

    fn random_id(&self) -> Result<SessionId, ProposeError> {
        let mut id = [0; 16];
        // If the system has no randomness, TLS does not work either.
        getrandom::fill(&mut id).map_err(|_| ProposeError::Overloaded)?;
        Ok(id.into())
    }

    fn record(
        &self,
        _: Instant,
        outcome: Result<Applied, ProposeError>,
    ) -> Result<Applied, ProposeError> {
        outcome
    }
}
