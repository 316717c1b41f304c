//! Questions to a running manager, through the socket in its data directory.

use std::path::Path;
use std::time::Duration;

use raft_core_ops::admin::query::{self, LocalNode};
use tonic::Status;

use crate::config::program::PROGRAM;

/// Returns the manager that runs with a data directory. Each call may take `limit`.
pub fn node_at(data_dir: &Path, limit: Duration) -> LocalNode {
    LocalNode { program: PROGRAM, data_dir: data_dir.into(), limit }
}

/// Converts the answer of a manager that did not do what it was asked for.
pub fn refusal(status: Status) -> anyhow::Error {
    query::refusal(PROGRAM, &status)
}
