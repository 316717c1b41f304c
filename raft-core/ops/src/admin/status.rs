//! State of this node, and of all others that answer it.

use std::time::Duration;

use futures_util::future::join_all;
use raft_core::Node;
use telegraph_proto::admin::admin_service_client::AdminServiceClient;
use telegraph_proto::admin::{
    Caller, Check, ClusterStatus, DescribeManagerRequest, ManagerStatus, Member, Quorum, Timing,
};
use tokio::time::{Instant, timeout};

use crate::admin::observations::hold;
use crate::admin::rivals::{Neighbourhood, RIVAL, rivals_of};
use crate::clock::unix_ms;
use crate::program::{Program, Task};

/// What a node without a cluster answers when a member asks for its status.
pub(crate) const HAS_NO_CLUSTER: &str =
    "it runs, but has joined no cluster; run `health` there for the reason";

/// Shortest time to wait for another node, which may be busy or farther than configured.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(2);

/// Name of the check that a node fails while it is about to become the third voter.
pub const AWAITS_VOTE: &str = "ready";

/// Returns the whole status of this node.
pub type Describe<'a> = &'a (dyn Fn() -> ManagerStatus + Sync);

/// Returns what keeps callers from a node that passes its checks. Only `/readyz` waits for it.
pub fn wait_after_start(node: &Node, program: Program) -> Option<Check> {
    let readiness = node.readiness();
    if let Some(hold) = hold(node, program) {
        return Some(hold);
    }
    if readiness.is_ready() || !readiness.has_started() {
        return None;
    }
    Some(Check { name: AWAITS_VOTE.into(), is_met: false, detail: readiness.reasons().join("; ") })
}

/// Returns the part of the status that every service has.
pub fn describe(node: &Node, checks: [Check; 4], stop_requested: bool) -> ManagerStatus {
    let (status, until) = (node.status(), node.internal().certificate_expiry());
    let health = node.storage_health();
    let syncs = Timing { count: health.syncs, total_us: health.sync_time.as_micros() as u64 };
    ManagerStatus {
        syncs: Some(syncs),
        node_id: status.node_id,
        name: node.internal().own_member().name,
        version: raft_core::metric::build().into(),
        cluster_id: id_of_cluster(node),
        term: status.term,
        leader_node_id: status.leader.unwrap_or(0),
        committed_index: status.committed.index,
        applied_index: status.applied.index,
        last_log_term: status.last_log.term,
        last_log_index: status.last_log.index,
        free_bytes: node.internal().free_bytes(),
        clock_unix_ms: unix_ms(),
        certificate_until_unix_s: until.map_or(0, |until| until.as_secs()),
        checks: checks.into(),
        stop_requested,
        accepts_vote: node.internal().accepts_vote(),
        has_caught_up: Some(node.readiness().has_caught_up()),
        ..ManagerStatus::default()
    }
}

/// Describes all members of the cluster, or only this node while it belongs to none.
pub async fn describe_all(node: &Node, describe: Describe<'_>) -> ClusterStatus {
    let members = node.members();
    let described = members.iter().map(|record| async {
        let member = member_of(&record.member, members.is_voter(record.member.id));
        describe_member(node, describe, member).await
    });
    let mut described = join_all(described).await;
    described.sort_by(|one, other| (&one.name, one.node_id).cmp(&(&other.name, other.node_id)));
    if described.is_empty() {
        let status = describe();
        let (node_id, name) = (status.node_id, status.name.clone());
        described.push(Member { node_id, name, status: Some(status), ..Member::default() });
    }
    let count = |of: fn(&&Member) -> bool| described.iter().filter(of).count() as u32;
    let quorum = Quorum {
        voters: count(|member| member.is_voter),
        answering: count(|member| member.is_voter && member.status.is_some()),
    };
    ClusterStatus { cluster_id: id_of_cluster(node), members: described, quorum: Some(quorum) }
}

/// Works like [`describe_all`] for an operator, and adds the rivals to this node's observations.
pub(crate) async fn describe_with_rivals(
    node: &Node,
    describe: Describe<'_>,
    neighbourhood: &Neighbourhood,
    program: Program,
) -> ClusterStatus {
    let limit = answer_timeout(node);
    let surveying = async { rivals_of(node, &neighbourhood.nearby(limit).await, limit).await };
    let (mut cluster, found) = tokio::join!(describe_all(node, describe), surveying);
    let by_hand = "Compare `status` on both, decide which to keep, then stop the other and move \
                   its data directories aside. Follow \
                   docs/operating/runbook.md#two-clusters-answer";
    let steps = program.steps(Task::DropRival, by_hand);
    let rivals = Vec::from_iter(found.iter().map(|rival| {
        let detail = format!("another {rival}. Two clusters may both take writes. {steps}");
        Check { name: RIVAL.into(), is_met: false, detail }
    }));
    let own = cluster.members.iter_mut().find(|it| it.node_id == node.status().node_id);
    if let Some(status) = own.and_then(|it| it.status.as_mut()) {
        status.observations.extend(rivals);
    }
    cluster
}

/// A call on a new connection takes three round trips.
pub(crate) fn answer_timeout(node: &Node) -> Duration {
    ANSWER_TIMEOUT.max(node.internal().max_round_trip() * 4)
}

/// Returns the id of the cluster; empty while this node belongs to none.
fn id_of_cluster(node: &Node) -> Vec<u8> {
    match node.status().voters.is_empty() {
        true => Vec::new(),
        false => node.cluster_id().as_bytes().to_vec(),
    }
}

/// Identity of this node, for calls to others.
pub fn own_identity(node: &Node) -> Caller {
    Caller {
        cluster_id: node.cluster_id().as_bytes().to_vec(),
        node_id: node.status().node_id,
        incarnation: node.internal().incarnation().to_vec(),
    }
}

pub fn member_of(member: &raft_core::membership::Member, is_voter: bool) -> Member {
    Member {
        node_id: member.id,
        name: member.name.clone(),
        address: member.address.clone(),
        service_address: member.service_address.clone(),
        is_voter,
        ..Member::default()
    }
}

async fn describe_member(node: &Node, describe: Describe<'_>, member: Member) -> Member {
    let Some(channel) = node.channel(member.node_id) else {
        return Member { status: Some(describe()), ..member };
    };
    let request = DescribeManagerRequest { caller: Some(own_identity(node)) };
    let (began, began_unix_ms) = (Instant::now(), unix_ms());
    let mut client = AdminServiceClient::new(channel);
    let limit = answer_timeout(node);
    let error = match timeout(limit, client.describe_manager(request)).await {
        // Its successor, for example, which has an empty disk and is no voter yet.
        Ok(Ok(reply)) if reply.get_ref().node_id != member.node_id => {
            format!("node {} answers in its place", reply.get_ref().node_id)
        }
        Ok(Ok(reply)) => {
            let status = reply.into_inner();
            // The clock was read in the middle of the call, more or less.
            let round_trip_us = u64::try_from(began.elapsed().as_micros()).unwrap_or_default();
            let own = began_unix_ms.saturating_add(round_trip_us / 2000);
            let clock_offset_ms = status.clock_unix_ms.wrapping_sub(own).cast_signed();
            return Member { status: Some(status), clock_offset_ms, round_trip_us, ..member };
        }
        Ok(Err(status)) => status.message().to_owned(),
        Err(_) => format!("timed out after {limit:?}; check that it is running and reachable"),
    };
    Member { error, ..member }
}
