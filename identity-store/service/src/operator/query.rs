//! Questions to a running manager, through the socket in its data directory.

use std::path::Path;
use std::time::Duration;

use telegraph_proto::admin::{
    ClusterStatus, DescribeClusterRequest, DescribeManagerRequest, ManagerStatus,
};
use tokio::time::timeout;
use tonic::{Code, Status};

use crate::admin;
use crate::telemetry::troubleshooting::{STARTING, WAS_REMOVED};

/// Returns the state of this manager.
pub async fn describe_manager(data_dir: &Path, limit: Duration) -> anyhow::Result<ManagerStatus> {
    let asking = async {
        let mut manager = admin::connect(data_dir).await?;
        let status = manager.describe_manager(DescribeManagerRequest { caller: None }).await;
        Ok(status.map_err(refusal)?.into_inner())
    };
    within(limit, asking).await
}

/// Returns the state of all managers, as this one sees them.
pub async fn describe_cluster(data_dir: &Path, limit: Duration) -> anyhow::Result<ClusterStatus> {
    let asking = async {
        let mut manager = admin::connect(data_dir).await?;
        let cluster = manager.describe_cluster(DescribeClusterRequest {}).await;
        Ok(cluster.map_err(refusal)?.into_inner())
    };
    within(limit, asking).await
}

/// Error of a manager that runs on this machine, but is silent.
#[derive(Debug, thiserror::Error)]
#[error(
    "the manager does not answer within {0:.1?}. Allow more time with --timeout, or restart it"
)]
pub struct NoAnswer(Duration);

pub(super) async fn within<T>(
    limit: Duration,
    asking: impl Future<Output = anyhow::Result<T>>,
) -> anyhow::Result<T> {
    timeout(limit, asking).await.unwrap_or_else(|_| Err(NoAnswer(limit).into()))
}

/// Converts the answer of a manager that did not do what it was asked for.
pub fn refusal(status: Status) -> anyhow::Error {
    match status.message() {
        STARTING => NotServing(STARTING).into(),
        WAS_REMOVED => NotServing(WAS_REMOVED).into(),
        "" if status.code() == Code::Unimplemented => {
            anyhow::Error::msg("this manager runs an older program: update it first")
        }
        message => anyhow::Error::msg(message.to_owned()),
    }
}

/// Answer of a manager that takes no commands yet, or no more.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub struct NotServing(&'static str);
