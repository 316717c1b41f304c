//! Switches the tables of a cluster that began without strict mode.
//!
//! An attempt makes all writes wait for a copy of the tables, and its refusal depends only on the
//! rows and on the `Ord` of their keys. So each build makes one. The leader that has made it keeps
//! the reason, and later leaders hear it from that member.

use std::time::Duration;

use futures_util::future::try_join_all;
use raft_core_wire::member::NodeId;
use raft_core_wire::rpc::propose::deadline;
use telegraph_proto::raft as proto;
use tokio::time::sleep;

use crate::consensus::lax_tables::LaxTables;
use crate::membership::client::MemberClient;
use crate::node::leading::lead::Lead;
use crate::node::leading::task::{Leading, PATIENCE};
use crate::types::entry_kind::EngineEntry;

/// Time between two rounds of questions. A rollout takes much longer.
const PAUSE: Duration = Duration::from_secs(2);

/// Time for a member's answer. One that is later is asked again in the next round.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(10);

/// Runs until the node stops.
pub(crate) async fn run(leading: Leading, members: MemberClient, tables: LaxTables) {
    let run = move |lead| Box::pin(switch(lead, members.clone(), tables.clone())) as _;
    leading.run_each_time(Box::new(run)).await;
}

async fn switch(lead: Lead, members: MemberClient, tables: LaxTables) {
    let engine = &lead.forward.engine;
    let error = engine.observer().task_errors.scoped("strict-mode");

    // A new cluster whose first leader has met a member without tables becomes lax only later.
    let mut applied = engine.applied();
    let _ = applied.wait_for(|_| !engine.has_no_history()).await;

    // Kept here too, in case the disk does not take the record.
    let mut own_refusal = None;
    while tables.exist() {
        let all = describe_all(&lead, &members, &tables).await;
        let refusal = all.iter().flatten().find_map(|(_, it)| it.refusal.clone());
        let without_room = all.iter().flatten().find(|(_, it)| !it.has_room);

        if let Some(why) = own_refusal.clone().or(refusal) {
            error.fail(format_args!(
                "the tables cannot be switched to strict mode, so keys may sort wrongly: {why}. \
                 Then run `upgrade strict`, or call `Node::enable_strict_mode`"
            ));
        } else if let Some((member, _)) = without_room {
            error.fail(format_args!(
                "the tables cannot be switched to strict mode, so keys may sort wrongly: member \
                 {member} lacks the disk space for a copy of them. Give it more"
            ));
        } else if all.is_some() && !engine.guards().refuse_commands() {
            error.clear();
            own_refusal = attempt(&lead, &tables).await;
        }
        sleep(PAUSE).await;
    }
}

/// Returns `None` unless every member answers, has lax tables, and runs this build. Another build
/// might sort the keys differently.
async fn describe_all(
    lead: &Lead,
    members: &MemberClient,
    tables: &LaxTables,
) -> Option<Vec<(NodeId, proto::LaxTables)>> {
    let own = tables.describe().await?;
    let build = own.build;
    let ask = async |id| {
        let reply = members.hello(id, ANSWER_TIMEOUT).await.map_err(drop)?;
        reply.lax_tables.filter(|it| it.build == build).map(|it| (id, it)).ok_or(())
    };

    let others = lead.forward.engine.other_members();
    let mut all = try_join_all(others.into_iter().map(ask)).await.ok()?;
    all.push((lead.forward.proposer.node_id(), own));
    Some(all)
}

/// Returns the reason if the rows do not suit strict mode.
async fn attempt(lead: &Lead, tables: &LaxTables) -> Option<String> {
    tracing::info!("switching the tables to strict mode; writes wait while they are sorted");
    let entry = EngineEntry::StrictMode.command();
    let applied = lead.forward.propose_in_term(lead.token.term, entry, deadline(PATIENCE)).await;
    let reply = applied.ok().map(|it| it.reply).filter(|reply| !reply.is_empty())?;

    let why = String::from_utf8_lossy(&reply).into_owned();
    if let Err(error) = tables.record_refusal(why.clone()).await {
        tracing::warn!(%error, "failed to record the refusal of strict mode; check the disk");
    }
    Some(why)
}
