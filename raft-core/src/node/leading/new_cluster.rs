//! Enables strict mode before the first command of a new cluster.

use std::sync::atomic::Ordering;
use std::time::Duration;

use futures_util::future::join_all;
use raft_core_wire::member::NodeId;
use raft_core_wire::rpc::propose::{RETRY_PAUSE, deadline};

use crate::membership::client::MemberClient;
use crate::node::leading::lead::Lead;
use crate::node::leading::task::{Leading, PATIENCE};
use crate::types::entry_kind::EngineEntry;

/// Time for which the first command waits for a member to say that it keeps no tables.
const MEMBERS_WAIT: Duration = Duration::from_secs(1);

/// Runs until the node stops.
pub(crate) async fn run(leading: Leading, members: MemberClient) {
    leading.run_each_time(Box::new(move |lead| Box::pin(prepare(lead, members.clone())))).await;
}

async fn prepare(lead: Lead, members: MemberClient) {
    let engine = &lead.forward.engine;
    while engine.has_no_history() {
        if let Some(member) = member_without_tables(&lead, &members).await {
            tracing::warn!(
                member,
                "the new cluster starts without strict mode, because a member keeps no tables; \
                 the leader switches it once all members run one build"
            );
            break;
        }
        // A node whose disk is low lets commands pass meanwhile.
        if !engine.has_no_history() {
            break;
        }

        let entry = EngineEntry::StrictMode.command();
        if lead.forward.propose_in_term(lead.token.term, entry, deadline(PATIENCE)).await.is_ok() {
            break;
        }
        tokio::time::sleep(RETRY_PAUSE).await;
    }
    lead.forward.proposer.awaits_strict_mode.store(false, Ordering::Relaxed);
}

/// Finds a member that still keeps its state in memory. One that is away holds nothing back.
async fn member_without_tables(lead: &Lead, members: &MemberClient) -> Option<NodeId> {
    let ask = async |id| {
        let reply = members.hello(id, MEMBERS_WAIT).await.ok()?;
        (!reply.has_strict_mode).then_some(id)
    };
    let others = lead.forward.engine.other_members();
    join_all(others.into_iter().map(ask)).await.into_iter().flatten().next()
}
