//! Reports a difference between the members configured at start and those of the cluster. The
//! configured list only forms a cluster; it never changes one.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use raft_core_wire::member::{Member, NodeId};
use tokio::time::{Instant, sleep, timeout};

use crate::consensus::Engine;
use crate::membership::registry::MemberRegistry;
use crate::reads::Reads;
use crate::telemetry::event::Event;
use crate::telemetry::events::Events;

/// Timeout of a read from the cluster, and pause before the next one. Only a warning waits for it.
const READ_TIMEOUT: Duration = Duration::from_secs(5);

/// Maximum time until the membership lists this node as configured. A leader corrects the entry
/// within a second or two.
const CORRECTION_TIMEOUT: Duration = Duration::from_secs(10);

/// Compares the `given` members with the current ones once a quorum has confirmed these, and
/// reports the difference.
pub(crate) async fn compare(
    given: Vec<Member>,
    engine: Engine,
    registry: Arc<MemberRegistry>,
    reads: Reads,
    events: Events,
) {
    while reads.linearizable(Instant::now() + READ_TIMEOUT).await.is_err() {
        sleep(READ_TIMEOUT).await;
    }
    let us = registry.identity().node_id;
    let corrected = async {
        let mut changed = registry.changed();
        while registry.is_listed_wrongly(us) && changed.changed().await.is_ok() {}
    };
    let _ = timeout(CORRECTION_TIMEOUT, corrected).await;
    let members = engine.members();
    let in_force = members.voters.into_iter().chain(members.learners).map(|it| it.member);
    let mut members: Vec<Member> = in_force.collect();
    members.sort_by_key(|member| member.id);
    let why = differences(&given, &members);
    if !why.is_empty() {
        events.emit(Event::ListDiffers { why: why.join("; "), members });
    }
}

/// Lists the differences between configured and current members, in both directions. An omitted
/// service address is no difference.
fn differences(given: &[Member], in_force: &[Member]) -> Vec<String> {
    let mut in_force: BTreeMap<NodeId, &Member> = in_force.iter().map(|it| (it.id, it)).collect();
    let mut all = Vec::new();
    for listed in given {
        let (id, address) = (listed.id, &listed.address);
        let Some(member) = in_force.remove(&id) else {
            all.push(format!("{id} at {address} is listed but is not a member"));
            continue;
        };
        if member.address != *address {
            all.push(format!("{id} is at {}, not at {address}", member.address));
        }
        let (serves, listed) = (&member.service_address, &listed.service_address);
        if !listed.is_empty() && serves != listed {
            all.push(format!("{id} serves clients at {serves}, not at {listed}"));
        }
    }
    all.extend(
        in_force
            .values()
            .map(|it| format!("{} at {} is a member but is not listed", it.id, it.address)),
    );
    all
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn whoever_is_missing_additional_or_elsewhere_is_named() {
        let member = |id, at: &str, serves: &str| Member {
            service_address: serves.into(),
            ..Member::new(id, at)
        };
        let in_force = [member(1, "a:1", "a:8"), member(2, "b:1", "b:8"), member(3, "c:1", "c:8")];
        assert!(differences(&in_force, &in_force).is_empty());
        let without_service = in_force.clone().map(|it| Member::new(it.id, it.address));
        assert!(differences(&without_service, &in_force).is_empty());
        let given = [member(1, "a:1", "a:9"), member(2, "x:1", "b:8"), member(4, "d:1", "d:8")];
        let expected = [
            "1 serves clients at a:8, not at a:9",
            "2 is at b:1, not at x:1",
            "4 at d:1 is listed but is not a member",
            "3 at c:1 is a member but is not listed",
        ];
        assert_eq!(differences(&given, &in_force), expected);
    }
}
