//! Asks the other members what their releases support.

use futures_util::future::try_join_all;
use raft_core_rpc::propose::RETRY_PAUSE;
use raft_core_types::member::NodeId;
use telegraph_proto::raft::HelloReply;
use tokio::time::{Instant, sleep};

use crate::consensus::Engine;
use crate::membership::client::MemberClient;

/// Fails unless every other member, learners included, says that it `supports` the entry.
pub(super) async fn check_all_support<E>(
    engine: &Engine,
    client: &MemberClient,
    supports: fn(&HelloReply) -> bool,
    [outdated, unreachable]: [fn(NodeId) -> E; 2],
    deadline: Instant,
) -> Result<(), E> {
    let check = |id| async move {
        while Instant::now() < deadline {
            match client.hello(id, deadline - Instant::now()).await {
                Ok(reply) if supports(&reply) => return Ok(()),
                Ok(_) => return Err(outdated(id)),
                Err(_) => sleep(RETRY_PAUSE).await,
            }
        }
        Err(unreachable(id))
    };
    try_join_all(engine.other_members().into_iter().map(check)).await.map(drop)
}
