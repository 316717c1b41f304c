//! Typed tier: a state machine in memory, with commands and replies as Rust types.
//!
//! - `state_machine.rs`: the trait that an application implements; `queries.rs`: an optional one.
//! - `adapter.rs`: presents it to the engine as an
//!   [`OnDiskStateMachine`](crate::state_machine::OnDiskStateMachine); `shared.rs` keeps the
//!   state, and `image.rs` writes and checks its snapshots.
//! - `protocol.rs`, `handle.rs`, `session.rs`, `lead_handle.rs`, `subscription.rs`: the calls that
//!   also serve tables on disk. They share `preparer.rs`. `lead.rs` adds reads of a state in memory
//!   to a leader's task.
//! - `import.rs`: turns such a state, or a store, into a backup.
//!
//! May use `consensus`, `error`, `node`, `reads`, `runtime`, `state_machine`, `storage`,
//! `telemetry`, `types`.

pub(crate) mod adapter;
pub(crate) mod handle;
mod image;
pub(crate) mod import;
pub(crate) mod lead;
pub(crate) mod lead_handle;
mod preparer;
pub(crate) mod protocol;
pub(crate) mod queries;
pub(crate) mod session;
pub(crate) mod shared;
pub(crate) mod state_machine;
pub(crate) mod subscription;

use std::ops::Deref;
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::sync::Arc;
use std::time::Duration;
use std::{fmt, io};

use raft_core_wire::answer::Answer;
use raft_core_wire::position::Position;
use raft_core_wire::rpc::propose::deadline;
use raft_core_wire::stop_reason::StopReason;
use tokio::time::timeout_at;

use crate::error::{BootstrapError, ReadError};
use crate::node::Node;
use crate::runtime::blocking::spawn_blocking;
use crate::telemetry::event::Event;
use crate::typed::handle::Handle;
use crate::typed::shared::Shared;
use crate::typed::state_machine::StateMachine;
use crate::types::read_level::ReadLevel;
use crate::types::status::Status;

/// Handle of a running member, with typed commands, replies and state. Cheap to clone. The node
/// halts when the last handle is dropped.
///
/// Created by [`NodeBuilder::start`](crate::NodeBuilder::start). It dereferences to a [`Handle`],
/// which has the proposals, sessions and subscriptions. Operations that do not depend on the types
/// are on the underlying [`node`](Handle::node).
pub struct TypedNode<M> {
    handle: Handle<M>,
    state: Shared<M>,
}

impl<M: StateMachine> TypedNode<M> {
    /// Wraps a node that runs this state.
    pub(crate) fn new(node: Node, state: Shared<M>) -> TypedNode<M> {
        state.report_to(&node.observer().metrics);
        TypedNode { handle: Handle::new(node), state }
    }

    /// Reports if not even the empty state can be read back, long before the first snapshot is due.
    pub(crate) async fn try_empty_image(&self) {
        let tried =
            spawn_blocking(|| image::write_and_check(Arc::new(M::default()), &mut io::sink()))
                .await;
        if let Ok(Err(error)) = tried
            && let Some(image) = error.unreadable_image()
        {
            self.handle
                .node
                .observer()
                .events
                .emit(Event::SnapshotUnreadable { why: image.why.clone() });
        }
    }

    /// Forms the cluster, or returns immediately if it is already formed; see [`Node::bootstrap`].
    pub async fn bootstrap(&self) -> Result<(), BootstrapError> {
        self.handle.node.bootstrap().await
    }

    /// Reads the state linearizably: it includes every command acknowledged by any member before
    /// the call. Works on every member. Fails unless a quorum confirms the leader within `timeout`.
    ///
    /// No commands are applied while `look` runs, and `look` waits while a command is being
    /// applied. It runs on the calling task, so it should only copy the data needed. Use
    /// [`read_long`](TypedNode::read_long) if it may take more than a millisecond.
    pub async fn read<T>(
        &self,
        timeout: Duration,
        look: impl FnOnce(&M) -> T,
    ) -> Result<Answer<T>, ReadError> {
        self.read_at(ReadLevel::Linearizable, timeout, look).await
    }

    /// Reads the state once it is as recent as `level` requires, within `timeout`; otherwise like
    /// [`read`](TypedNode::read).
    pub async fn read_at<T>(
        &self,
        level: ReadLevel,
        timeout: Duration,
        look: impl FnOnce(&M) -> T,
    ) -> Result<Answer<T>, ReadError> {
        let position = self.handle.node.wait_for_read(level, timeout).await?;
        self.look(position, look).await
    }

    /// Reads the local state without asking other members. It may lack commands that others have
    /// acknowledged, without any limit while this node is disconnected. Use [`ReadLevel::Stale`] to
    /// limit its age.
    pub async fn read_local<T>(&self, look: impl FnOnce(&M) -> T) -> Result<Answer<T>, ReadError> {
        self.look(self.handle.node.applied(), look).await
    }

    /// Reads like [`read_at`](TypedNode::read_at), but runs `look` on the state machine's thread.
    /// A slow `look` then delays neither heartbeats nor other tasks. This member applies no command
    /// meanwhile, so prefer a follower.
    ///
    /// Such reads take turns with each other and with commands. `timeout` includes the wait for
    /// other long reads, but not `look` itself. A panic of `look` reaches the caller.
    pub async fn read_long<T: Send + 'static>(
        &self,
        level: ReadLevel,
        timeout: Duration,
        look: impl FnOnce(&M) -> T + Send + 'static,
    ) -> Result<Answer<T>, ReadError> {
        let deadline = deadline(timeout);
        let at_least = self.handle.node.wait_for_read(level, timeout).await?;
        let turn = timeout_at(deadline, self.state.long_turn()).await;
        let (turn, state) = (turn.map_err(|_| ReadError::Timeout)?, self.state.clone());
        let seen = self.handle.node.machine().run(move |_| {
            let _turn = turn;
            catch_unwind(AssertUnwindSafe(|| state.look(look)))
        });
        let seen = seen.await.unwrap_or(Ok(None)).unwrap_or_else(|panic| resume_unwind(panic));
        self.answer(at_least, seen).await
    }

    /// Returns the current status of the node.
    #[must_use]
    pub fn status(&self) -> Status {
        self.handle.node.status()
    }

    /// Transfers leadership if this node leads, flushes its data and stops; see [`Node::shutdown`].
    pub async fn shutdown(&self) -> Result<(), StopReason> {
        self.handle.node.shutdown().await
    }

    async fn look<T>(
        &self,
        at_least: Position,
        look: impl FnOnce(&M) -> T,
    ) -> Result<Answer<T>, ReadError> {
        // Read before the state. If the state contains later entries, the last one is a command,
        // and the answer carries its position.
        let at_least = at_least.max(self.handle.node.applied());
        self.answer(at_least, self.state.look_when_free(look).await).await
    }

    async fn answer<T>(
        &self,
        at_least: Position,
        seen: Option<Answer<T>>,
    ) -> Result<Answer<T>, ReadError> {
        match seen {
            Some(Answer { position, value }) => {
                Ok(Answer { position: at_least.max(position), value })
            }
            None => Err(self.handle.node.stopped().await.into()),
        }
    }
}

impl<M> Deref for TypedNode<M> {
    type Target = Handle<M>;

    fn deref(&self) -> &Handle<M> {
        &self.handle
    }
}

impl<M> AsRef<Node> for TypedNode<M> {
    fn as_ref(&self) -> &Node {
        &self.handle.node
    }
}

impl<M> Clone for TypedNode<M> {
    fn clone(&self) -> TypedNode<M> {
        TypedNode { handle: self.handle.clone(), state: self.state.clone() }
    }
}

impl<M> fmt::Debug for TypedNode<M> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("TypedNode").field("node", &self.handle.node).finish_non_exhaustive()
    }
}
