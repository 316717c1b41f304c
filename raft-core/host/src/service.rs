//! The two kinds of state machines that can be hosted.

mod storage;

use std::io::Write;
use std::marker::PhantomData;
use std::ops::Deref;
use std::sync::Arc;

use futures_util::future::BoxFuture;
use raft_core::command::{Handle, Protocol, TypedAppliedCommand};
use raft_core::error::StartError;
use raft_core::internal::contents::BackupContents;
use raft_core::query::Queries;
use raft_core::{NodeBuilder, TypedNode};
use raft_core_ops::internal::backup::restore::contents::Content;
use raft_core_ops::internal::embedded::inspection::{Inspector, Subject, lines_of, write_log};
use raft_core_ops::internal::embedded::particulars::content_of;
#[cfg(feature = "tables")]
use raft_core_redb::{RedbNode, RedbQueries, Store};
use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::dump;
use crate::service::storage::Storage;

pub(crate) type CommandOf<S> = <<S as Service>::Protocol as Protocol>::Command;
pub(crate) type ReplyOf<S> = <<S as Service>::Protocol as Protocol>::Reply;
pub(crate) type ChangeOf<S> = TypedAppliedCommand<CommandOf<S>, ReplyOf<S>>;

/// A state machine with the way to start it. [`Host`](crate::Host) chooses the implementation.
pub trait Service: Storage<<Self as Service>::Node> + 'static {
    /// Commands and replies.
    type Protocol: Protocol;

    /// Question that callers send.
    type Query: Serialize + DeserializeOwned + 'static;

    /// Answer that they receive.
    type Found: Serialize + DeserializeOwned + 'static;

    /// Handle of a running member.
    type Node: Deref<Target = Handle<Self::Protocol>> + Clone + Send + Sync + 'static;

    /// Starts a member that answers queries.
    fn start(builder: NodeBuilder) -> BoxFuture<'static, Result<Self::Node, StartError>>;
}

/// Describes a backup for the operator of a service.
pub(crate) fn backup_content<S: Service>(backup: BackupContents) -> anyhow::Result<Content> {
    content_of(backup, S::Protocol::stored_types())
}

pub(crate) fn inspector<S: Service>(node: S::Node) -> Inspector {
    Arc::new(move |subject| {
        let node = node.clone();
        lines_of(move |to| match subject {
            Subject::Log { after } => write_log(&*node, after, to),
            Subject::State { table } => S::dump(&node, table.as_deref(), to),
        })
    })
}

/// A service whose state is in memory.
#[derive(Debug)]
pub struct InMemory<M>(PhantomData<fn() -> M>);

impl<M: Queries<Query: Serialize>> Service for InMemory<M> {
    type Protocol = M;
    type Query = M::Query;
    type Found = M::Found;
    type Node = TypedNode<M>;

    fn start(builder: NodeBuilder) -> BoxFuture<'static, Result<TypedNode<M>, StartError>> {
        Box::pin(builder.start_with_queries())
    }
}

impl<M: Queries<Query: Serialize>> Storage<TypedNode<M>> for InMemory<M> {
    fn start_with_memory(
        builder: NodeBuilder,
        _: Option<usize>,
        _: Option<usize>,
    ) -> BoxFuture<'static, Result<TypedNode<M>, StartError>> {
        Self::start(builder)
    }

    fn dump(node: &TypedNode<M>, table: Option<&str>, to: &mut dyn Write) -> anyhow::Result<()> {
        anyhow::ensure!(table.is_none(), "this service has no tables; run `dump` without a name");
        // A copy, so that a slow reader holds up no command.
        let copy = tokio::runtime::Handle::current().block_on(node.read_local(M::clone))?;
        dump::state(&copy.value, to)
    }
}

/// A service whose state is in tables on disk.
#[cfg(feature = "tables")]
#[derive(Debug)]
pub struct OnDisk<M>(PhantomData<fn() -> M>);

#[cfg(feature = "tables")]
impl<M: RedbQueries<Query: Serialize>> Service for OnDisk<M> {
    type Protocol = Store<M>;
    type Query = M::Query;
    type Found = M::Found;
    type Node = RedbNode<M>;

    fn start(builder: NodeBuilder) -> BoxFuture<'static, Result<RedbNode<M>, StartError>> {
        Box::pin(Store::new().with_queries().start(builder))
    }
}

#[cfg(feature = "tables")]
impl<M: RedbQueries<Query: Serialize>> Storage<RedbNode<M>> for OnDisk<M> {
    fn start_with_memory(
        builder: NodeBuilder,
        cache_bytes: Option<usize>,
        buffer_bytes: Option<usize>,
    ) -> BoxFuture<'static, Result<RedbNode<M>, StartError>> {
        let mut store = Store::new().with_queries();
        if let Some(bytes) = cache_bytes {
            store = store.cache_bytes(bytes);
        }
        if let Some(bytes) = buffer_bytes {
            store = store.write_buffer_bytes(bytes);
        }
        Box::pin(store.start(builder))
    }

    fn dump(node: &RedbNode<M>, table: Option<&str>, to: &mut dyn Write) -> anyhow::Result<()> {
        dump::tables(raft_core_redb::internal::inspection::tables(node.reader())?, table, to)
    }
}
