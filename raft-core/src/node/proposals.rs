//! Proposals of a node.

use std::sync::Arc;
use std::time::Duration;

use futures_util::stream::Stream;
use raft_core_wire::applied::Applied;
use raft_core_wire::command::Command;
use raft_core_wire::error::ProposeError;
use raft_core_wire::id::SessionId;
use raft_core_wire::rpc::propose::{self, Patience, Propose, deadline, wire_command};
use raft_core_wire::schema::Schema;
use telegraph_proto::raft as proto;
use tokio::time::Instant;

use crate::node::{Node, NodeInternals};
use crate::types::checked_types::CheckedTypes;
use crate::types::store_link::StoreLink;

impl Node {
    /// Proposes a command, here or on the leader, and waits until the leader has applied it. If
    /// there is no leader, waits for one until `timeout` has passed. If the leader has
    /// [more to do](crate::guide::guarantees#overload) than fits into `timeout`, fails with
    /// [`ProposeError::Overloaded`], after half of that time at the latest.
    ///
    /// After an error, the command may still have been applied; see
    /// [`ProposeError::may_have_happened`]. A [`Session`](crate::command::Session) retries by
    /// itself in that case, and the command is applied once.
    ///
    /// # Examples
    /// ```no_run
    /// # async fn run(node: raft_core::Node) -> Result<(), Box<dyn std::error::Error>> {
    /// # let timeout = std::time::Duration::from_secs(5);
    /// let applied = node.propose("set colour blue", timeout).await?;
    /// println!("applied at {} with the reply {:?}", applied.position, applied.reply);
    /// # Ok(())
    /// # }
    /// ```
    #[doc(alias("apply", "client_write"))]
    pub async fn propose(
        &self,
        command: impl Into<Command>,
        timeout: Duration,
    ) -> Result<Applied, ProposeError> {
        propose::propose(self, command.into(), timeout).await
    }

    /// Proposes commands together, so that they share the cost of appends. Returns the outcome of
    /// each, in order: some may be applied and others not. Commands that are in flight at the same
    /// time may be applied in any order.
    ///
    /// The number of commands is unlimited. At most 4,096 are in flight at a time, and the
    /// `timeout` of each begins when it is sent. A command that is refused because the leader has
    /// too many others in flight is retried within its `timeout`.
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

    /// Returns the types of a typed service.
    pub(crate) fn types(&self) -> Option<&Arc<CheckedTypes>> {
        self.running.members.types.as_ref()
    }

    /// Returns the link to a store that has taken it.
    pub(crate) fn store_link(&self) -> Option<&Arc<StoreLink>> {
        self.running.observer.store.get()
    }

    /// Returns the description of the types.
    pub(crate) fn schema(&self) -> Option<&Schema> {
        self.types().map(|types| &types.own)
    }
}

impl NodeInternals<'_> {
    /// Proposes a command on this node, only if it leads `term`. Never forwards the command. Use it
    /// for commands that depend on state only the leader of that term has.
    pub async fn propose_in_term(
        self,
        term: u64,
        command: impl Into<Command>,
        timeout: Duration,
    ) -> Result<Applied, ProposeError> {
        let began = Instant::now();
        let command = wire_command(command.into(), None);
        let outcome = self.running.forward.propose_in_term(term, command, deadline(timeout)).await;
        self.record(began, outcome)
    }
}

impl Propose for Node {
    async fn attempt(
        &self,
        command: proto::Command,
        deadline: Instant,
    ) -> Result<Applied, ProposeError> {
        self.running.forward.propose(command, Patience::until(deadline)).await
    }

    async fn attempt_with(
        &self,
        command: proto::Command,
        patience: Patience,
    ) -> Result<Applied, ProposeError> {
        self.running.forward.propose(command, patience).await
    }

    async fn attempt_all(
        &self,
        commands: Vec<proto::Command>,
        deadline: Instant,
    ) -> Vec<Result<Applied, ProposeError>> {
        self.running.forward.propose_all(commands, deadline).await
    }

    fn random_id(&self) -> Result<SessionId, ProposeError> {
        let mut id = [0; 16];
        // If the system has no randomness, TLS fails as well and no node runs.
        self.running.random.fill(&mut id).map_err(|_| ProposeError::Overloaded)?;
        Ok(id.into())
    }

    /// Counts an outcome, and fills in the stop reason of the node if it has stopped.
    fn record(
        &self,
        began: Instant,
        outcome: Result<Applied, ProposeError>,
    ) -> Result<Applied, ProposeError> {
        self.running.observer.metrics.proposal(&outcome, began.elapsed());
        outcome.map_err(|error| match error {
            ProposeError::Stopped { proposed, .. } => {
                ProposeError::Stopped { reason: self.reason(), proposed }
            }
            other => other,
        })
    }
}
