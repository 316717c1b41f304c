//! Check for an existing cluster before a new one is formed.
//!
//! Any member may be asked to form the cluster, even one that lost its data and no longer knows
//! that it belongs to one. Two such members would be a majority of three, with an empty log.
//! Therefore a node asks all other members before it forms a cluster. A member of an existing
//! cluster says so; a member that is away might belong to one, so the node waits for it.

use std::time::Duration;

use futures_util::future::join_all;
use raft_core_wire::member::{Member, NodeId};

use crate::consensus::Engine;
use crate::formation::veto;
use crate::membership::client::MemberClient;
use crate::runtime::planted::PlantedBug;
use crate::telemetry::event::Event;
use crate::types::membership::MemberRecord;

/// Pause between two rounds of questions: short compared with an election, long compared with a
/// call.
const ROUND_PAUSE: Duration = Duration::from_millis(200);

/// Rounds between two log messages that name the missing members: about ten seconds.
const ROUNDS_PER_NOTICE: u32 = 50;

/// Answer of another member.
#[derive(Clone, Debug, PartialEq, Eq)]
enum BootstrapReply {
    /// The member belongs to the cluster to be formed and has no entry yet.
    Fresh,
    /// The member has no entry either, but vetoes a new cluster for this reason.
    Vetoes(String),
    /// The member has entries: the cluster exists, and its leader will contact this node.
    Formed,
    /// No valid answer, or a refusal. The member is asked again, because the cause may be corrected
    /// meanwhile.
    Away,
}

/// Waits until it is certain whether this node may form the cluster. Returns true if this node has
/// no entry and all other members answered in the same round that they have none either, and false
/// if the cluster exists. Each member has `timeout` to answer in a round; the number of rounds is
/// unlimited.
pub(crate) async fn may_form(members: &MemberClient, engine: &Engine, timeout: Duration) -> bool {
    let mut round = 0_u32;
    loop {
        if !engine.is_fresh() {
            return false;
        }
        if PlantedBug::SecondBootstrap.is_planted() {
            return true;
        }
        let answers = ask_others(members, timeout).await;
        engine.observer().metrics.bootstrap_rounds.one();
        if answers.iter().any(|(_, answer)| *answer == BootstrapReply::Formed) {
            return false;
        }
        let away = answers.iter().filter(|(_, answer)| *answer == BootstrapReply::Away);
        let away: Vec<NodeId> = away.map(|(id, _)| *id).collect();
        let silent = away.iter().filter_map(|id| members.registry.member(*id));
        engine.observer().events.awaited.set_silent(silent.map(|it| it.address).collect());
        let heard = answers.into_iter().find_map(|(_, answer)| match answer {
            BootstrapReply::Vetoes(why) => Some(why),
            _ => None,
        });
        if let Some(why) = veto::in_force(engine, heard).await {
            engine.observer().events.emit_lasting(Event::Blocked { why });
        } else if away.is_empty() {
            return true;
        } else if round.is_multiple_of(ROUNDS_PER_NOTICE) {
            engine.observer().events.awaited.forget_reason();
            tracing::info!(?away, "waiting for all members to answer before forming the cluster");
        }
        round = round.wrapping_add(1);
        tokio::time::sleep(ROUND_PAUSE).await;
    }
}

/// Returns the records for the first entry, each with the incarnation that has answered. Two
/// members may never have met each other; without it, one would take the other's vote after a wipe.
pub(crate) fn founders(members: &MemberClient, listed: &[Member]) -> Vec<MemberRecord> {
    let (registry, us) = (&members.registry, members.registry.identity());
    let incarnation = |id| match id == us.node_id {
        true => Some(us.incarnation),
        false => registry.identity_of(id).map(|met| met.incarnation),
    };
    let record = |it: &Member| MemberRecord { incarnation: incarnation(it.id), ..it.into() };
    listed.iter().map(record).collect()
}

async fn ask_others(members: &MemberClient, timeout: Duration) -> Vec<(NodeId, BootstrapReply)> {
    let us = members.registry.identity().node_id;
    let others = members.registry.members().into_keys().filter(|id| *id != us);
    join_all(others.map(|id| async move {
        // An answer only counts if it comes from that member of this cluster.
        let reply = match members.hello(id, timeout).await {
            Ok(reply) if reply.fresh => {
                veto::in_reply(id, &reply).map_or(BootstrapReply::Fresh, BootstrapReply::Vetoes)
            }
            Ok(_) => BootstrapReply::Formed,
            Err(_) => BootstrapReply::Away,
        };
        (id, reply)
    }))
    .await
}
