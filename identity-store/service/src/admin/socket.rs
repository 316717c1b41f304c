//! Socket in a manager's data directory, through which its owner administers it. The directory
//! excludes other users, and so does the socket's own mode.

use std::path::Path;

use raft_core_ops::internal::admin::socket::{AdminError, channel};
use telegraph_proto::admin::admin_service_client::AdminServiceClient;
use tonic::transport::Channel;

use crate::config::program::PROGRAM;

/// Connects to the manager that runs with a data directory.
pub async fn connect(data_dir: &Path) -> Result<AdminServiceClient<Channel>, AdminError> {
    channel(data_dir, PROGRAM).await.map(AdminServiceClient::new)
}
