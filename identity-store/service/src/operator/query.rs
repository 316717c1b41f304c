//! Questions to a running manager, through the socket in its data directory.

use std::path::Path;
use std::time::Duration;

use raft_core_ops::admin::query::{self, LocalNode};
use telegraph_proto::admin::{ClusterStatus, ManagerStatus};
use tonic::Status;

use crate::config::program::PROGRAM;

/// Returns the state of this manager.
pub async fn describe_manager(data_dir: &Path, limit: Duration) -> anyhow::Result<ManagerStatus> {
    LocalNode { program: PROGRAM, data_dir: data_dir.into(), limit }.status().await
}

/// Returns the state of all managers, as this one sees them.
pub async fn describe_cluster(data_dir: &Path, limit: Duration) -> anyhow::Result<ClusterStatus> {
    LocalNode { program: PROGRAM, data_dir: data_dir.into(), limit }.cluster().await
}

pub(super) async fn within<T>(
    limit: Duration,
    asking: impl Future<Output = anyhow::Result<T>>,
) -> anyhow::Result<T> {
    query::within(PROGRAM, limit, asking).await
}

/// Converts the answer of a manager that did not do what it was asked for.
pub fn refusal(status: Status) -> anyhow::Error {
    query::refusal(PROGRAM, &status)
}
