//! Finds the members that may still run a release before 0.2.0.

use std::time::Duration;

use futures_util::future::join_all;
use raft_core_wire::member::NodeId;

use crate::membership::client::MemberClient;
use crate::node::leading::lead::Lead;

/// First `HelloReply.release` of 0.2.0.
const RELEASE_0_2: u32 = 1;

/// Time for a member's answer at the default round trip, including a new connection.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(1);

/// Returns the other members, learners too, that are not known to run 0.2.0 or later. Each is asked
/// now. One that does not answer is judged by its last hello to or from this process.
pub(crate) async fn outdated(lead: &Lead, members: &MemberClient) -> Vec<NodeId> {
    let engine = &lead.forward.engine;
    let timeout = members.channels.scaled(ANSWER_TIMEOUT);
    // The registry records the answers.
    join_all(engine.other_members().into_iter().map(|id| members.hello(id, timeout))).await;

    // The members are listed again, because one may have been added meanwhile.
    last_known_outdated(lead, members)
}

/// Works like [`outdated`], but asks nobody.
pub(crate) fn last_known_outdated(lead: &Lead, members: &MemberClient) -> Vec<NodeId> {
    let mut others = lead.forward.engine.other_members();
    others.retain(|id| members.registry.reported_release(*id).is_none_or(|it| it < RELEASE_0_2));
    others
}
