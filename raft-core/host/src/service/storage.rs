//! What only the host asks of a service.

use std::io::Write;

use futures_util::future::BoxFuture;
use raft_core::NodeBuilder;
use raft_core::error::StartError;

/// The store behind a node of the type `N`.
pub trait Storage<N> {
    /// Starts a member that answers queries, and sets the memory of the tables if there are any.
    fn start_with_memory(
        builder: NodeBuilder,
        cache_bytes: Option<usize>,
        buffer_bytes: Option<usize>,
    ) -> BoxFuture<'static, Result<N, StartError>>;

    /// Writes the local state, or one table, as lines of JSON. It runs on a blocking thread.
    fn dump(node: &N, table: Option<&str>, to: &mut dyn Write) -> anyhow::Result<()>;
}
