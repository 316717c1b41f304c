//! The start of a node, which may take long. Its socket says so meanwhile.

use std::fs::{self, File};
use std::io;
use std::path::PathBuf;
use std::sync::Arc;

use axum::Router;
use axum::body::Body;
use raft_core::Config;
use raft_core::error::StartError;
use raft_core::offline::rejoin;
use raft_core_base::disk::{Disk as _, FileLock, RealDisk};
use tokio::net::UnixListener;
use tokio::task::spawn_blocking;
use tokio_util::sync::{CancellationToken, DropGuard};
use tonic::Status;
use tonic::service::Routes;
use tonic::transport::Server;

use crate::admin::query::NotServing;
use crate::admin::socket::{self, SOCKET};
use crate::life::Life;
use crate::program::Program;

/// A start that has not finished. Dropping it gives the directory up.
#[derive(Debug)]
pub struct Starting {
    data_dir: PathBuf,
    /// Missing if another process has the socket, or if the disk is full.
    listener: Option<Arc<UnixListener>>,
    /// Ends the answers, and closes their connections so that clients reach the started node.
    answering: Option<DropGuard>,
    /// Locks the directory itself, because the node takes its own lock only later. Some file
    /// systems cannot do that.
    _claim: io::Result<Option<FileLock>>,
}

impl Starting {
    /// Fails with [`StartError::Locked`] if another node is starting in the directory.
    pub async fn begin(program: Program, config: &Config) -> anyhow::Result<Self> {
        let data_dir = config.data_dir.clone();
        // The node reports wrong settings, and a directory that cannot be made.
        if config.validate().is_ok() {
            let _ = RealDisk.create_dir(&data_dir);
        }
        let claim = File::open(&data_dir).and_then(FileLock::new);
        let is_claimed_by_another = matches!(claim, Ok(None));
        let is_absent = socket::channel(&data_dir, program).await.is_err_and(|it| it.is_absent());
        // A claim without a socket may be that of a wrapper such as `flock`, and then the node's
        // own lock decides.
        if is_claimed_by_another && !is_absent {
            return Err(StartError::Locked { path: data_dir }.into());
        }
        if rejoin::is_interrupted(&data_dir) {
            set_aside(program, data_dir.clone()).await?;
        }

        // Sockets are made only under the claim, so none has appeared since the look.
        let is_free = is_absent && !is_claimed_by_another;
        let listener = is_free.then(|| socket::listen(&data_dir)).and_then(Result::ok);
        let ended = CancellationToken::new();
        if let Some(listener) = listener.clone() {
            let status =
                Status::unavailable(NotServing::Starting { noun: program.noun }.to_string());
            let all_calls = Router::new().fallback(async move || status.into_http::<Body>());
            let server = Server::builder().add_routes(all_calls.into());
            let (callers, ended) = (socket::connections(listener), ended.clone().cancelled_owned());
            tokio::spawn(server.serve_with_incoming_shutdown(callers, ended));
        }
        let answering = Some(ended.drop_guard());
        Ok(Starting { data_dir, listener, answering, _claim: claim })
    }

    /// Hands the socket to the started node, without a gap. Fails if no socket can be made.
    pub fn finish(mut self, life: &Life, services: Routes) -> io::Result<()> {
        socket::forget_removal(&self.data_dir);
        drop(self.answering.take());
        // The node has locked the directory by now, so no other process loses its socket here.
        let listener = self.listener.take().map_or_else(|| socket::listen(&self.data_dir), Ok)?;
        life.serve(listener, services);
        Ok(())
    }
}

/// Moves the files of a stopped node that was replaced out of the way.
pub(crate) async fn set_aside(program: Program, data_dir: PathBuf) -> anyhow::Result<()> {
    let kept =
        spawn_blocking(move || rejoin::set_aside(&data_dir, program.machine_files)).await??;
    tracing::warn!(
        kept = %kept.display(),
        "this {} was replaced by another of its name, and joins again without its old data. No \
         action is needed, and the directory in the field `kept` can be deleted",
        program.noun
    );
    Ok(())
}

impl Drop for Starting {
    fn drop(&mut self) {
        // A failed start must not keep `restore` from a directory that was empty.
        if self.listener.is_some() {
            let _ = fs::remove_file(self.data_dir.join(SOCKET));
        }
    }
}
