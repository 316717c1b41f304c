//! Socket in a manager's data directory, through which its owner administers it. The directory
//! excludes other users, and so does the socket's own mode.

use std::path::Path;

use raft_core_ops::admin::socket::{AdminError, channel};
use telegraph_proto::admin::admin_service_client::AdminServiceClient;
use telegraph_proto::admin::clock_service_client::ClockServiceClient;
use telegraph_proto::admin::trust_service_client::TrustServiceClient;
use tonic::transport::Channel;

use crate::config::program::PROGRAM;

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
