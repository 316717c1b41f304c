//! The typed handle of a running member.

use std::fmt;
use std::ops::Deref;
use std::sync::Arc;
use std::time::Duration;

use raft_core::command::Handle;
use raft_core::error::{BootstrapError, MachineError, StartError, StopReason};
use raft_core::leader::{LeadHandle, LeaderTask};
use raft_core::{Answer, Node, NodeBuilder, ReadLevel};

use crate::machine::RedbMachine;
use crate::reader::Reader;
use crate::reads::{Reads, TableReadError};
use crate::store::Store;
use crate::types::checked_schema;

/// Handle of a running member, with typed commands, replies and tables. Cheap to clone. The node
/// halts when the last handle is dropped. Created by [`Store::start`].
///
/// It dereferences to a [`Handle`], which has the proposals, sessions and subscriptions.
pub struct RedbNode<M> {
    handle: Handle<Store<M>>,
    reads: Arc<Reads<M>>,
}

/// One run's leadership, from [`RedbNode::while_leading`]. It dereferences to a [`LeadHandle`],
/// which proposes in its term. Cheap to clone; does not keep the node alive.
pub struct RedbLead<M> {
    lead: LeadHandle<Store<M>>,
    reads: Arc<Reads<M>>,
}

impl<M: RedbMachine> Store<M> {
    /// Starts the node, like [`NodeBuilder::start`]. Also fails if the file cannot be opened, if
    /// `M` has a field that is no table, or if a table's types cannot be stored.
    pub async fn start(mut self, builder: NodeBuilder) -> Result<RedbNode<M>, StartError> {
        checked_schema::<M>()?;
        let reader = self.reader();
        let builder = builder.configure(|config| {
            config.readable_version = M::VERSION;
            self.directory.get_or_insert_with(|| config.data_dir.clone());
        });
        let node = Box::pin(builder.start_on_disk(self)).await?;
        Ok(RedbNode::attach(node, reader))
    }
}

impl<M: RedbMachine> RedbNode<M> {
    /// Wraps a node that was started with a store, and that store's [`reader`](Store::reader).
    #[must_use]
    pub fn attach(node: Node, reader: Reader<M>) -> RedbNode<M> {
        RedbNode { handle: Handle::new(node), reads: Reads::new(reader).into() }
    }

    /// Forms the cluster, unless it is already formed; see [`Node::bootstrap`].
    pub async fn bootstrap(&self) -> Result<(), BootstrapError> {
        self.node().bootstrap().await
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
        let node = self.node();
        self.reads.run(node.wait_for_read(level, timeout), node.stopped(), timeout, look).await
    }

    /// Reads the local tables without asking other members, so they may be of any age.
    pub async fn read_local<T: Send + 'static>(
        &self,
        look: impl FnOnce(&M) -> Result<T, MachineError> + Send + 'static,
    ) -> Result<Answer<T>, TableReadError> {
        let applied = std::future::ready(Ok(self.node().applied()));
        self.reads.run(applied, self.node().stopped(), Duration::MAX, look).await
    }

    /// Runs a task whenever this member leads; see [`Node::while_leading`].
    pub fn while_leading<F: Future<Output = ()> + Send + 'static>(
        &self,
        mut run: impl FnMut(RedbLead<M>) -> F + Send + 'static,
    ) -> LeaderTask {
        let reads = Arc::clone(&self.reads);
        self.handle.while_leading(move |lead| run(RedbLead { lead, reads: Arc::clone(&reads) }))
    }

    /// Returns a reader of the local tables, for code that may block.
    #[must_use]
    pub fn reader(&self) -> &Reader<M> {
        &self.reads.reader
    }

    /// Transfers leadership, stops and closes the file; see [`Node::shutdown`].
    pub async fn shutdown(&self) -> Result<(), StopReason> {
        self.node().shutdown().await
    }
}

impl<M: RedbMachine> RedbLead<M> {
    /// Reads linearizably; see [`RedbNode::read`].
    pub async fn read<T: Send + 'static>(
        &self,
        timeout: Duration,
        look: impl FnOnce(&M) -> Result<T, MachineError> + Send + 'static,
    ) -> Result<Answer<T>, TableReadError> {
        let stopped = std::future::ready(StopReason::Halted);
        self.reads.run(self.wait_for_read(timeout), stopped, timeout, look).await
    }
}

/// Implements the traits of a wrapper without requiring them of `M`.
macro_rules! wrapper {
    ($name:ident, $field:ident: $inner:ident) => {
        impl<M> Deref for $name<M> {
            type Target = $inner<Store<M>>;

            fn deref(&self) -> &Self::Target {
                &self.$field
            }
        }

        impl<M> Clone for $name<M> {
            fn clone(&self) -> $name<M> {
                $name { $field: self.$field.clone(), reads: Arc::clone(&self.reads) }
            }
        }

        impl<M> fmt::Debug for $name<M> {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.debug_tuple(stringify!($name)).field(&self.$field).finish()
            }
        }
    };
}

wrapper!(RedbNode, handle: Handle);
wrapper!(RedbLead, lead: LeadHandle);

impl<M> AsRef<Node> for RedbNode<M> {
    fn as_ref(&self) -> &Node {
        self.handle.as_ref()
    }
}
