//! Vetoes against a new cluster. A node tells its own in each hello reply, so that the others give
//! no promise either: a promise would keep them from joining a restored cluster.

use raft_core_wire::member::NodeId;
use telegraph_proto::raft::HelloReply;

use crate::consensus::Engine;
use crate::consensus::start::kept_store;
use crate::runtime::blocking::spawn_blocking;
use crate::types::waiting::BlockReason;

/// Returns this node's veto. A node with entries has none.
pub(crate) async fn own(engine: &Engine) -> Option<String> {
    if engine.kept_store().is_some() {
        return Some(kept_store::VETO.into());
    }
    let veto = engine.guards().formation_veto.clone().filter(|_| engine.is_fresh())?;
    spawn_blocking(move || (veto.0)()).await.unwrap_or_else(|error| Some(error.to_string()))
}

/// Returns the veto of the node `id`, which has sent `reply`.
pub(crate) fn in_reply(id: NodeId, reply: &HelloReply) -> Option<String> {
    let why = reply.formation_veto.as_ref()?;
    Some(match reply.member.as_ref().filter(|it| !it.name.is_empty()) {
        Some(member) => format!("{} reports: {why}", member.name),
        None => format!("node {id} reports: {why}"),
    })
}

/// Returns this node's veto, or else the one that it has `heard`.
pub(crate) async fn in_force(engine: &Engine, heard: Option<String>) -> Option<BlockReason> {
    own(engine).await.or(heard).map(BlockReason::Vetoed)
}
