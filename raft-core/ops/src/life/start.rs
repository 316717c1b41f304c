//! The steps around the start of a node, which may take long.

use std::io;

use raft_core::Config;
use raft_core::offline::rejoin;
use tokio::task::spawn_blocking;
use tokio_util::sync::CancellationToken;
use tonic::service::Routes;

use crate::admin::socket;
use crate::life::service::{Admin, Served};
use crate::life::{Hooks, Life};

/// Completes an interrupted move of a replaced node's files.
pub async fn prepare(hooks: &'static Hooks, config: &Config) -> anyhow::Result<()> {
    let data_dir = config.data_dir.clone();
    if rejoin::is_interrupted(&data_dir) {
        spawn_blocking(move || (hooks.set_aside)(&data_dir)).await??;
    }
    Ok(())
}

/// Answers commands that the node starts, until `started` is cancelled.
pub async fn announce<S: Served>(
    admin: &std::sync::Arc<Admin<S>>,
    config: &Config,
    started: CancellationToken,
) {
    // A node that is starting does not hold the lock of the directory yet, and keeps its socket.
    let is_alone =
        raft_core_net::connect_local(&config.data_dir.join(socket::SOCKET)).await.is_err();
    if is_alone && let Ok(listener) = socket::listen(&config.data_dir) {
        tokio::spawn(socket::serve(listener, Routes::new(admin.for_nodes()), started));
    }
}

/// Serves the owner's commands in the data directory. Fails if no socket can be made there.
pub fn finish(life: &Life, services: Routes) -> io::Result<()> {
    // The node has locked the directory, so no other process loses its socket here.
    socket::forget_removal(&life.data_dir);
    life.serve(socket::listen(&life.data_dir)?, services);
    Ok(())
}
