//! State of this manager, and of all others that answer it.

use std::time::Duration;

use futures_util::future::join_all;
use raft_core::Node;
use telegraph_proto::admin::admin_service_client::AdminServiceClient;
use telegraph_proto::admin::{
    Caller, Check, ClusterStatus, DescribeManagerRequest, ManagerStatus, Member, Quorum, Timing,
};
use tokio::time::{Instant, timeout};

use crate::admin::observations;
use crate::clock::unix_ms;
use crate::edge::operations::checks;
use crate::edge::state::Edge;

/// Shortest time to wait for another manager, which may be busy or farther than configured.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(2);

/// Describes this manager.
pub(super) fn describe(edge: &Edge) -> ManagerStatus {
    let (node, status) = (&edge.api.node, edge.api.node.status());
    let until = node.certificate_expiry();
    // The view cannot be read while it is replaced by a snapshot.
    let counts = edge.api.reader.counts().unwrap_or_default();
    let (count, seconds) = edge.metrics.all_requests();
    let (health, roster) = (node.storage_health(), edge.api.roster_health());
    ManagerStatus {
        node_id: status.node_id,
        name: node.own_member().name,
        version: raft_core::metric::build().into(),
        cluster_id: id_of_cluster(node),
        term: status.term,
        leader_node_id: status.leader.unwrap_or(0),
        committed_index: status.committed.index,
        applied_index: status.applied.index,
        free_bytes: node.free_bytes(),
        clock_unix_ms: unix_ms(),
        certificate_until_unix_s: until.map_or(0, |until| until.as_secs()),
        accounts: counts.accounts,
        accounts_online: counts.online,
        checks: checks(edge)
            .into_iter()
            .map(|check| Check {
                name: check.name.into(),
                is_met: check.is_met,
                detail: check.detail,
            })
            .collect(),
        stop_requested: edge.is_stop_requested(),
        requests: Some(timing(count, seconds)),
        syncs: Some(timing(health.syncs, health.sync_time.as_secs_f64())),
        observations: observations::of(&edge.api, health, &roster),
        signing_key: node.signing_key().into(),
        roster_size: roster.size as u32,
        confirms_keys: roster.confirms,
        lacks_discovery: edge.discovery_addr.is_none(),
    }
}

fn timing(count: u64, seconds: f64) -> Timing {
    Timing { count, total_us: (seconds * 1e6) as u64 }
}

/// Describes all members of the cluster, or only this manager while it belongs to none.
pub(crate) async fn describe_all(edge: &Edge) -> ClusterStatus {
    let node = &edge.api.node;
    let members = node.members();
    let described = members.iter().map(|record| async {
        let member = member_of(&record.member, members.is_voter(record.member.id));
        describe_member(edge, member).await
    });
    let mut described = join_all(described).await;
    described.sort_by(|one, other| (&one.name, one.node_id).cmp(&(&other.name, other.node_id)));
    if described.is_empty() {
        let status = describe(edge);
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

/// Returns the id of the cluster; empty while this manager belongs to none.
fn id_of_cluster(node: &Node) -> Vec<u8> {
    match node.status().voters.is_empty() {
        true => Vec::new(),
        false => node.cluster_id().as_bytes().to_vec(),
    }
}

/// Identity of this manager, for calls to others.
pub(super) fn own_identity(edge: &Edge) -> Caller {
    let node = &edge.api.node;
    Caller {
        cluster_id: node.cluster_id().as_bytes().to_vec(),
        node_id: node.status().node_id,
        incarnation: node.incarnation().to_vec(),
    }
}

pub(super) fn member_of(member: &raft_core::membership::Member, is_voter: bool) -> Member {
    Member {
        node_id: member.id,
        name: member.name.clone(),
        address: member.address.clone(),
        service_address: member.service_address.clone(),
        is_voter,
        ..Member::default()
    }
}

async fn describe_member(edge: &Edge, member: Member) -> Member {
    let Some(channel) = edge.api.node.channel(member.node_id) else {
        return Member { status: Some(describe(edge)), ..member };
    };
    let request = DescribeManagerRequest { caller: Some(own_identity(edge)) };
    let (began, began_unix_ms) = (Instant::now(), unix_ms());
    let mut client = AdminServiceClient::new(channel);
    // A call on a new connection takes three round trips.
    let limit = ANSWER_TIMEOUT.max(edge.api.node.max_round_trip() * 4);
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
        Err(_) => format!("no answer within {limit:?}"),
    };
    Member { error, ..member }
}
