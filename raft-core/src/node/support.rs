//! Checks before an entry of the engine that older releases cannot apply.

use std::time::Duration;

use raft_core_types::member::NodeId;
use telegraph_proto::raft::HelloReply;
use tokio::time::Instant;

use crate::error::{ProposeError, ReadError};
use crate::node::Node;
use crate::node::capabilities::check_all_support;
use crate::types::read_level::ReadLevel;

impl Node {
    /// Waits until this node's state and members are current.
    pub(super) async fn read_before_proposing(&self, limit: Duration) -> Result<(), ProposeError> {
        self.wait_for_read(ReadLevel::Linearizable, limit).await.map(drop).map_err(not_proposed)
    }

    /// Fails unless every other member, learners included, says that it `supports` the entry.
    pub(super) async fn check_all_support<E>(
        &self,
        supports: fn(&HelloReply) -> bool,
        errors: [fn(NodeId) -> E; 2],
        deadline: Instant,
    ) -> Result<(), E> {
        let running = &self.running;
        check_all_support(&running.engine, &running.members, supports, errors, deadline).await
    }
}

fn not_proposed(error: ReadError) -> ProposeError {
    match error {
        ReadError::Stopped(reason) => ProposeError::Stopped { reason, proposed: false },
        other => ProposeError::NoLeader { detail: other.to_string() },
    }
}
