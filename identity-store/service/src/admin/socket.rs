//! Socket in a manager's data directory, through which its owner administers it. The directory
//! excludes other users, and so does the socket's own mode.

use std::io;
use std::path::{Path, PathBuf};

use hyper_util::rt::TokioIo;
use raft_core_net::{accept_with, connect_local, listen_local};
use telegraph_proto::admin::admin_service_client::AdminServiceClient;
use telegraph_proto::admin::clock_service_client::ClockServiceClient;
use telegraph_proto::admin::trust_service_client::TrustServiceClient;
use tokio::net::UnixListener;
use tokio_stream::wrappers::ReceiverStream;
use tokio_util::sync::CancellationToken;
use tonic::transport::{Channel, Endpoint, Server};
use tower::service_fn;

use crate::admin::service::AdminHandle;
use crate::storage::data_dir::{SOCKET, was_removed};
use crate::telemetry::troubleshooting::WAS_REMOVED;

const LOG: &str = "telegraph_manager::admin::socket";

/// Error of a command for a running manager.
#[derive(Debug, thiserror::Error)]
#[error("{}", self.describe())]
pub struct AdminError {
    /// The data directory.
    directory: PathBuf,
    source: io::Error,
    was_removed: bool,
}

impl AdminError {
    /// Returns `true` if no manager listens in the directory. After any other error, one may run.
    #[must_use]
    pub fn is_absent(&self) -> bool {
        matches!(self.source.kind(), io::ErrorKind::NotFound | io::ErrorKind::ConnectionRefused)
    }

    fn describe(&self) -> String {
        let (directory, source) = (self.directory.display(), &self.source);
        match source.kind() {
            _ if self.is_absent() && self.was_removed => {
                format!("{WAS_REMOVED} ({directory}: {source})")
            }
            _ if self.is_absent() => format!(
                "no manager runs with the data directory {directory}: {source}. Start it, or name \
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

/// Connects to the manager that runs with a data directory.
pub async fn connect(data_dir: &Path) -> Result<AdminServiceClient<Channel>, AdminError> {
    channel(data_dir).await.map(AdminServiceClient::new)
}

/// Works like [`connect`], for the key log and the roster.
pub async fn connect_trust(data_dir: &Path) -> Result<TrustServiceClient<Channel>, AdminError> {
    channel(data_dir).await.map(TrustServiceClient::new)
}

/// Works like [`connect`], for log time.
pub async fn connect_clock(data_dir: &Path) -> Result<ClockServiceClient<Channel>, AdminError> {
    channel(data_dir).await.map(ClockServiceClient::new)
}

async fn channel(data_dir: &Path) -> Result<Channel, AdminError> {
    let path = data_dir.join(SOCKET);
    let failed = |source| AdminError {
        directory: data_dir.into(),
        source,
        was_removed: was_removed(data_dir),
    };
    // The reason of a failure is lost in the error of a channel.
    drop(connect_local(&path).await.map_err(failed)?);
    let connector = service_fn(move |_| {
        let path = path.clone();
        async move { connect_local(&path).await.map(TokioIo::new) }
    });
    // The address is not used, but a request must have one.
    let channel = Endpoint::from_static("http://manager").connect_with_connector(connector).await;
    channel.map_err(|error| failed(io::Error::other(error)))
}

/// Listens in the data directory, which this process holds alone.
pub(crate) fn listen(data_dir: &Path) -> io::Result<UnixListener> {
    listen_local(&data_dir.join(SOCKET))
}

/// Serves the owner's commands until `stop` is cancelled.
pub(crate) async fn serve(listener: UnixListener, admin: AdminHandle, stop: CancellationToken) {
    // One connection at a time waits to be taken, which a command does at once.
    let (sender, accepted) = tokio::sync::mpsc::channel(1);
    let accepting = async {
        loop {
            let (stream, _) = accept_with(|| listener.accept()).await;
            if sender.send(Ok::<_, io::Error>(stream)).await.is_err() {
                return;
            }
        }
    };
    let server = Server::builder()
        .add_service(admin.for_owner())
        .add_service(admin.for_trust())
        .add_service(admin.for_clock());
    let serving =
        server.serve_with_incoming_shutdown(ReceiverStream::new(accepted), stop.cancelled());
    tokio::select! {
        () = accepting => {}
        ended = serving => if let Err(error) = ended {
            tracing::warn!(
                target: LOG, %error, "commands for this manager are not answered any more"
            );
        }
    }
}
