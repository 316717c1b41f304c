//! Calls to a running node, through the socket in its data directory.

use std::path::PathBuf;
use std::time::Duration;

use telegraph_proto::admin::admin_service_client::AdminServiceClient;
use telegraph_proto::admin::{
    ClusterStatus, DescribeClusterRequest, DescribeManagerRequest, ManagerStatus,
};
use tokio::time::timeout;
use tonic::transport::Channel;
use tonic::{Code, Response, Status};

use crate::admin::socket::{AdminError, channel};
use crate::program::Program;

/// Time in which a node answers a question: more than it waits for the others.
pub const ANSWER_TIMEOUT: Duration = Duration::from_secs(15);

/// The node that runs with a data directory.
#[derive(Debug)]
pub struct LocalNode {
    pub program: Program,
    pub data_dir: PathBuf,
    /// Maximum time for a call.
    pub limit: Duration,
}

impl LocalNode {
    pub async fn call<T>(
        &self,
        call: impl AsyncFnOnce(Channel) -> Result<Response<T>, Status>,
    ) -> anyhow::Result<T> {
        let calling = async {
            let answer = call(channel(&self.data_dir, self.program).await?).await;
            answer.map(Response::into_inner).map_err(|status| refusal(self.program, &status))
        };
        let silent = NotServing::Silent { noun: self.program.noun, limit: self.limit };
        timeout(self.limit, Box::pin(calling)).await.map_err(|_| silent)?
    }

    /// Returns the state of this node.
    pub async fn status(&self) -> anyhow::Result<ManagerStatus> {
        let request = DescribeManagerRequest { caller: None };
        self.call(async |to| AdminServiceClient::new(to).describe_manager(request).await).await
    }

    /// Returns the state of all nodes, as this one sees them.
    pub async fn cluster(&self) -> anyhow::Result<ClusterStatus> {
        let request = DescribeClusterRequest {};
        self.call(async |to| AdminServiceClient::new(to).describe_cluster(request).await).await
    }
}

/// Error of a node that runs on this machine, but takes no commands.
#[derive(Debug, thiserror::Error)]
pub enum NotServing {
    #[error(
        "the {noun} does not answer within {limit:.1?}. Check its log, or allow more time if the \
         command has --timeout"
    )]
    Silent { noun: &'static str, limit: Duration },
    #[error("the {noun} is starting, and answers once it has read its data")]
    Starting { noun: &'static str },
    #[error("this {noun} was removed from the cluster: ask another one")]
    Removed { noun: &'static str },
}

/// Returns `true` if a command has failed because no node has answered it.
pub(crate) fn is_unreachable(error: &anyhow::Error) -> bool {
    error.is::<AdminError>() || error.is::<NotServing>()
}

/// Converts the answer of a node that did not do what it was asked for.
pub fn refusal(Program { noun, .. }: Program, status: &Status) -> anyhow::Error {
    // Released nodes tell these states only by their sentences.
    let states = [NotServing::Starting { noun }, NotServing::Removed { noun }];
    match states.into_iter().find(|it| it.to_string() == status.message()) {
        Some(state) => state.into(),
        None if status.code() == Code::Unimplemented && status.message().is_empty() => {
            anyhow::anyhow!("this {noun} runs an older program: update it first")
        }
        None => anyhow::Error::msg(status.message().to_owned()),
    }
}
