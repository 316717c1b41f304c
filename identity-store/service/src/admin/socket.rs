//! Socket in a manager's data directory, through which its owner administers it. The directory
//! excludes other users, and so does the socket's own mode.

use std::path::Path;

use raft_core::metric::TaskErrors;
pub(crate) use raft_core_ops::admin::socket::listen;
use raft_core_ops::admin::socket::{self, AdminError, channel};
use telegraph_proto::admin::admin_service_client::AdminServiceClient;
use telegraph_proto::admin::clock_service_client::ClockServiceClient;
use telegraph_proto::admin::trust_service_client::TrustServiceClient;
use tokio::net::UnixListener;
use tokio_util::sync::CancellationToken;
use tonic::service::Routes;
use tonic::transport::Channel;

use crate::admin::service::AdminHandle;
use crate::config::program::PROGRAM;

const LOG: &str = "telegraph_manager::admin::socket";

/// Connects to the manager that runs with a data directory.
pub async fn connect(data_dir: &Path) -> Result<AdminServiceClient<Channel>, AdminError> {
    channel(data_dir, PROGRAM).await.map(AdminServiceClient::new)
}

/// Works like [`connect`], for the key log and the roster.
pub async fn connect_trust(data_dir: &Path) -> Result<TrustServiceClient<Channel>, AdminError> {
    channel(data_dir, PROGRAM).await.map(TrustServiceClient::new)
}

/// Works like [`connect`], for log time.
pub async fn connect_clock(data_dir: &Path) -> Result<ClockServiceClient<Channel>, AdminError> {
    channel(data_dir, PROGRAM).await.map(ClockServiceClient::new)
}

/// Serves the owner's commands until `stop` is cancelled.
pub(crate) async fn serve(
    listener: UnixListener,
    admin: AdminHandle,
    errors: TaskErrors,
    stop: CancellationToken,
) {
    let services = Routes::new(admin.for_owner())
        .add_service(admin.for_trust())
        .add_service(admin.for_backups())
        .add_service(admin.for_backup_schedule())
        .add_service(admin.for_backup_streams())
        .add_service(admin.for_clock());
    if let Err(error) = socket::serve(listener, services, stop).await {
        errors.fail("admin-socket", &error);
        tracing::warn!(
            target: LOG, %error,
            "the admin socket failed; restart the manager to use admin commands"
        );
    }
}
