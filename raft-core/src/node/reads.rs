//! Reads and subscriptions of a node.

use std::time::Duration;

use bytes::Bytes;
use raft_core_wire::answer::Answer;
use raft_core_wire::position::Position;
use raft_core_wire::rpc::propose::deadline;
use tokio::time::Instant;

use crate::consensus::machine::worker::Machine;
use crate::error::{ProposeError, ReadError};
use crate::node::{Node, NodeInternals};
use crate::reads::subscription::Subscription;
use crate::telemetry::observer::Observer;
use crate::types::applied_command::AppliedCommand;
use crate::types::query_error::QueryError;
use crate::types::read_level::ReadLevel;

impl Node {
    /// Waits until this node's state machine is as recent as `level` requires, and returns the
    /// position of the last entry it contains. State that the application reads afterwards is at
    /// least that recent. Works on every member.
    ///
    /// Fails if this takes longer than `timeout`. If the leader is lost or does not answer
    /// meanwhile, the request is retried. Also fails if the level names a position that is
    /// [lost](ReadError::LostPosition).
    ///
    /// # Examples
    /// ```no_run
    /// # async fn run(node: raft_core::Node) -> Result<(), Box<dyn std::error::Error>> {
    /// # let timeout = std::time::Duration::from_secs(5);
    /// node.wait_for_read(raft_core::ReadLevel::Linearizable, timeout).await?;
    /// // The local state machine now contains every write acknowledged before the call.
    /// # Ok(())
    /// # }
    /// ```
    #[doc(alias("read_index", "ensure_linearizable", "barrier"))]
    pub async fn wait_for_read(
        &self,
        level: ReadLevel,
        timeout: Duration,
    ) -> Result<Position, ReadError> {
        let began = Instant::now();
        let read = self.running.reads.read(level, deadline(timeout)).await;
        if level == ReadLevel::Linearizable {
            self.running.observer.metrics.read(read.is_ok(), began.elapsed());
        }
        read.map_err(|error| match error {
            ReadError::Stopped(_) => ReadError::Stopped(self.reason()),
            other => other,
        })
    }

    /// Subscribes to the commands that this node applies from now on, or after the entry at `from`,
    /// which may come from any member. `Position::default()` is the beginning of the log. If the
    /// log no longer has the next entry, the first [`Subscription::next`] fails. If this node has
    /// not reached `from` yet, the subscription waits for it.
    ///
    /// # Examples
    /// ```no_run
    /// # async fn run(node: raft_core::Node) -> Result<(), Box<dyn std::error::Error>> {
    /// let mut commands = node.subscribe(None);
    /// while let Some(command) = commands.next().await? {
    ///     println!("{}: {:?}", command.position, command.payload);
    /// }
    /// # Ok(())
    /// # }
    /// ```
    #[doc(alias("watch", "change_feed"))]
    #[must_use]
    pub fn subscribe(&self, from: Option<Position>) -> Subscription {
        self.running.reads.note_reader();
        let fence = self.running.engine.guards().fence.clone();
        Subscription::begin(self.running.engine.changes(), fence, from, self.running.ended.clone())
    }

    /// Answers an encoded [query](crate::guide::queries) on this member, with the limits that hold
    /// for remote clients. `timeout` includes the wait for the level and for other queries.
    pub async fn query(
        &self,
        query: impl Into<Bytes>,
        level: ReadLevel,
        timeout: Duration,
    ) -> Result<Answer<Bytes>, QueryError> {
        let (query, deadline) = (query.into(), deadline(timeout));
        let runner = self.running.queries.as_ref().ok_or(QueryError::Unsupported)?;
        let reached = self.wait_for_read(level, timeout).await;
        reached.map_err(|error| match error {
            ReadError::LostPosition(_) => QueryError::Failed(error.to_string()),
            _ => QueryError::Unavailable(error.to_string()),
        })?;
        runner.answer_one(query, deadline).await
    }

    /// Returns the thread of the state machine, on which long reads run.
    pub(crate) fn machine(&self) -> &Machine {
        &self.running.machine
    }

    /// Returns the receiver of measurements and events.
    pub(crate) fn observer(&self) -> &Observer {
        &self.running.observer
    }

    /// Waits until this node's state is current, for a call that decides by it what to propose.
    pub(super) async fn read_before_proposing(&self, limit: Duration) -> Result<(), ProposeError> {
        match self.wait_for_read(ReadLevel::Linearizable, limit).await {
            Ok(_) => Ok(()),
            Err(ReadError::Stopped(reason)) => {
                Err(ProposeError::Stopped { reason, proposed: false })
            }
            Err(other) => Err(ProposeError::NoLeader { detail: other.to_string() }),
        }
    }
}

impl NodeInternals<'_> {
    /// Repeats queries on the local state, which may be of any age. Returns the answers to as many
    /// of the first ones as take about a millisecond, and to at least one.
    pub async fn repeat_queries(
        self,
        queries: Vec<Bytes>,
        timeout: Duration,
    ) -> Vec<Result<Answer<Bytes>, QueryError>> {
        match &self.running.queries {
            _ if self.is_fenced() => {
                vec![Err(QueryError::Unavailable(ReadError::Fenced.to_string()))]
            }
            Some(runner) => runner.answer_some(queries, deadline(timeout)).await,
            None => vec![Err(QueryError::Unsupported)],
        }
    }

    /// Returns the command at a position that a reply has named, once this member has applied it.
    /// It is `None` after `timeout`, and if a snapshot has replaced the entry.
    pub async fn command_at(self, at: Position, timeout: Duration) -> Option<AppliedCommand> {
        self.wait_for_read(ReadLevel::AtLeast(at), timeout).await.ok()?;
        self.running.engine.changes().command_at(at).await
    }
}
