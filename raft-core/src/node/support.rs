//! Checks before an entry of the engine that older releases cannot apply.

use std::time::Duration;

use futures_util::future::try_join_all;
use raft_core_rpc::propose::RETRY_PAUSE;
use raft_core_types::member::NodeId;
use telegraph_proto::raft::HelloReply;
use tokio::time::{Instant, sleep};

use crate::error::{ProposeError, ReadError};
use crate::node::Node;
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
        [outdated, unreachable]: [fn(NodeId) -> E; 2],
        deadline: Instant,
    ) -> Result<(), E> {
        let members = self.running.engine.all_members().0;
        let mut others: Vec<NodeId> = members.iter().map(|record| record.member.id).collect();
        others.retain(|id| *id != self.running.config.node_id);
        let check = |id| async move {
            while Instant::now() < deadline {
                match self.running.members.hello(id, deadline - Instant::now()).await {
                    Ok(reply) if supports(&reply) => return Ok(()),
                    Ok(_) => return Err(outdated(id)),
                    Err(_) => sleep(RETRY_PAUSE).await,
                }
            }
            Err(unreachable(id))
        };
        try_join_all(others.into_iter().map(check)).await.map(drop)
    }
}

fn not_proposed(error: ReadError) -> ProposeError {
    match error {
        ReadError::Stopped(reason) => ProposeError::Stopped { reason, proposed: false },
        other => ProposeError::NoLeader { detail: other.to_string() },
    }
}
