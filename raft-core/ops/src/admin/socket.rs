//! Socket in a node's data directory, through which its owner administers it. The directory
//! excludes other users, and so does the socket's own mode.

use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use futures_util::stream::{Stream, unfold};
use hyper_util::rt::TokioIo;
use raft_core_net::{accept_with, connect_local, listen_local};
use tokio::net::{UnixListener, UnixStream};
use tonic::transport::{Channel, Endpoint};
use tower::service_fn;

use crate::program::Program;

pub const SOCKET: &str = "admin.sock";

/// Empty file of a node that has ended because it was removed.
pub const REMOVED: &str = "admin.removed";

/// Error of a command for a running node.
#[derive(Debug, thiserror::Error)]
#[error("{}", self.describe())]
pub struct AdminError {
    /// The data directory.
    directory: PathBuf,
    source: io::Error,
    was_removed: bool,
    noun: &'static str,
}

impl AdminError {
    /// Returns `true` if no node listens in the directory. After any other error, one may run.
    #[must_use]
    pub fn is_absent(&self) -> bool {
        matches!(self.source.kind(), io::ErrorKind::NotFound | io::ErrorKind::ConnectionRefused)
    }

    fn describe(&self) -> String {
        let (directory, source, noun) = (self.directory.display(), &self.source, self.noun);
        match source.kind() {
            _ if self.is_absent() && self.was_removed => {
                let removed = format!("this {noun} was removed from the cluster: ask another one");
                format!("{removed} ({directory}: {source})")
            }
            _ if self.is_absent() => format!(
                "no {noun} runs with the data directory {directory}: {source}. Start it, or name \
                 another with --data-dir"
            ),
            io::ErrorKind::PermissionDenied => format!(
                "this user may not use the data directory {directory}: {source}. Run the command \
                 as its owner, or with sudo"
            ),
            _ => format!("the socket in the data directory {directory} cannot be used: {source}"),
        }
    }
}

/// Connects to the node that runs with a data directory.
pub async fn channel(data_dir: &Path, program: Program) -> Result<Channel, AdminError> {
    let path = data_dir.join(SOCKET);
    let failed = |source| AdminError {
        directory: data_dir.into(),
        source,
        was_removed: was_removed(data_dir),
        noun: program.noun,
    };
    // The reason of a failure is lost in the error of a channel.
    drop(connect_local(&path).await.map_err(failed)?);
    let connector = service_fn(move |_| {
        let path = path.clone();
        async move { connect_local(&path).await.map(TokioIo::new) }
    });
    // The address is not used, but a request must have one.
    let channel = Endpoint::from_static("http://node").connect_with_connector(connector).await;
    channel.map_err(|error| failed(io::Error::other(error)))
}

/// Listens in the data directory, which this process holds alone.
pub fn listen(data_dir: &Path) -> io::Result<Arc<UnixListener>> {
    listen_local(&data_dir.join(SOCKET)).map(Arc::new)
}

pub(crate) fn connections(
    listener: Arc<UnixListener>,
) -> impl Stream<Item = io::Result<UnixStream>> {
    unfold(listener, |listener| async move {
        let (stream, _) = accept_with(|| listener.accept()).await;
        Some((Ok(stream), listener))
    })
}

/// Leaves word for commands that find no node. If that fails, they only say less.
pub(crate) fn note_removal(data_dir: &Path) {
    let _ = File::create_new(data_dir.join(REMOVED));
}

pub(crate) fn forget_removal(data_dir: &Path) {
    let _ = fs::remove_file(data_dir.join(REMOVED));
}

pub(crate) fn was_removed(data_dir: &Path) -> bool {
    data_dir.join(REMOVED).exists()
}
