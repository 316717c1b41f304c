//! The typed handle of a running member.

use std::fmt;
use std::panic::resume_unwind;
use std::sync::Arc;
use std::time::Duration;

use raft_core::command::IdempotencyKey;
use raft_core::command::schema::Schema;
use raft_core::error::{BootstrapError, CommandError, MachineError, ReadError, StopReason};
use raft_core::{Answer, Command, Node, ReadLevel};
use tokio::sync::Semaphore;
use tokio::time::Instant;

use crate::machine::RedbMachine;
use crate::reader::Reader;
use crate::types::encode;

/// Maximum number of reads that run at a time. The engine needs tokio's blocking threads too.
const READS: usize = 32;

/// Handle of a running member, with typed commands, replies and tables. Cheap to clone. The node
/// halts when the last handle is dropped. Created by [`Store::start`](crate::Store::start).
pub struct RedbNode<M> {
    node: Node,
    reader: Reader<M>,
    turns: Arc<Semaphore>,
    schema: Arc<Schema>,
    /// Earlier versions whose commands have another layout.
    converted: Arc<[u32]>,
}

/// Error of reading the tables.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum TableReadError {
    /// The read did not begin in time, or the node has stopped.
    #[error(transparent)]
    Node(#[from] ReadError),
    /// The closure failed, or the file cannot be read. This does not stop the node.
    #[error(transparent)]
    Tables(#[from] MachineError),
}

impl<M: RedbMachine> RedbNode<M> {
    pub(crate) fn new(node: Node, reader: Reader<M>, schema: Schema) -> RedbNode<M> {
        let (turns, converted) = (Semaphore::new(READS).into(), schema.converted_versions().into());
        RedbNode { node, reader, turns, schema: schema.into(), converted }
    }

    /// Forms the cluster, unless it is already formed; see [`Node::bootstrap`].
    pub async fn bootstrap(&self) -> Result<(), BootstrapError> {
        self.node.bootstrap().await
    }

    /// Proposes a command on any member, and returns its reply; see [`Node::propose`]. After an
    /// error, it [may have been applied](CommandError::may_have_happened).
    pub async fn propose(
        &self,
        command: &M::Command,
        timeout: Duration,
    ) -> Result<Answer<M::Reply>, CommandError> {
        Ok(self.node.propose(self.encode(command)?, timeout).await?.answer()?)
    }

    /// Proposes a command that is applied once for its key; see [`Node::propose_once`].
    pub async fn propose_once(
        &self,
        key: impl Into<IdempotencyKey>,
        command: &M::Command,
        timeout: Duration,
    ) -> Result<Answer<M::Reply>, CommandError> {
        Ok(self.node.propose_once(key, self.encode(command)?, timeout).await?.answer()?)
    }

    /// Encodes a command for the batches, sessions and leader tasks of [`node`](RedbNode::node).
    /// [`Applied::answer`](raft_core::Applied::answer) decodes the reply. Fails if the command has
    /// no encoding, or if the decoder of its version would read it wrong.
    pub fn encode(&self, command: &M::Command) -> Result<Command, CommandError> {
        let encoded = encode::<M>(command)?;
        if self.converted.contains(&encoded.version) {
            self.schema.check_command(encoded.version, command).map_err(Box::new)?;
        }
        Ok(encoded)
    }

    /// Reads linearizably, on any member; otherwise like [`read_at`](RedbNode::read_at).
    pub async fn read<T: Send + 'static>(
        &self,
        timeout: Duration,
        look: impl FnOnce(&M) -> Result<T, MachineError> + Send + 'static,
    ) -> Result<Answer<T>, TableReadError> {
        self.read_at(ReadLevel::Linearizable, timeout, look).await
    }

    /// Runs `look` on a blocking thread, once the tables are as recent as `level` requires. It sees
    /// them at one position, and delays no command. A panic of `look` reaches the caller.
    ///
    /// At most 32 reads run at a time. `timeout` includes the wait for a turn, but not `look`.
    pub async fn read_at<T: Send + 'static>(
        &self,
        level: ReadLevel,
        timeout: Duration,
        look: impl FnOnce(&M) -> Result<T, MachineError> + Send + 'static,
    ) -> Result<Answer<T>, TableReadError> {
        let began = Instant::now();
        let at_least = self.node.wait_for_read(level, timeout).await?;
        let turn = Arc::clone(&self.turns).acquire_owned();
        let turn = tokio::time::timeout(timeout.saturating_sub(began.elapsed()), turn).await;
        let (turn, reader) = (turn.map_err(|_| ReadError::Timeout)?, self.reader.clone());
        let read = tokio::task::spawn_blocking(move || {
            let _turn = turn;
            reader.read(look)
        });
        let seen = read.await.unwrap_or_else(|error| match error.try_into_panic() {
            Ok(panic) => resume_unwind(panic),
            Err(cancelled) => Err(MachineError::new(cancelled)),
        });
        match seen {
            Ok(seen) => Ok(Answer { position: seen.position.max(at_least), ..seen }),
            Err(error) if self.reader.is_open() => Err(error.into()),
            Err(_) => Err(ReadError::Stopped(self.node.stopped().await).into()),
        }
    }

    /// Returns the underlying node, for everything that is not typed.
    #[must_use]
    pub fn node(&self) -> &Node {
        &self.node
    }

    /// Transfers leadership, stops and closes the file; see [`Node::shutdown`].
    pub async fn shutdown(&self) -> Result<(), StopReason> {
        self.node.shutdown().await
    }
}

impl<M> Clone for RedbNode<M> {
    fn clone(&self) -> RedbNode<M> {
        RedbNode {
            node: self.node.clone(),
            reader: self.reader.clone(),
            turns: Arc::clone(&self.turns),
            schema: Arc::clone(&self.schema),
            converted: Arc::clone(&self.converted),
        }
    }
}

impl<M> fmt::Debug for RedbNode<M> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("RedbNode").field(&self.node).finish()
    }
}
