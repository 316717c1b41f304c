//! Conclusions from the state of all nodes: readiness, roles and spare voters.

use telegraph_proto::admin::{ClusterStatus, ManagerStatus, Member, Quorum};

use crate::admin::membership::name;
use crate::program::{Program, Task};

/// Returns `true` if the cluster serves its clients.
pub fn is_ready(cluster: &ClusterStatus) -> bool {
    let mut checks = cluster.members.iter().flat_map(|it| &it.status).flat_map(|it| &it.checks);
    // A node also names a leader that it has lost.
    checks.any(|it| it.name == "leader" && it.is_met)
        && spare(cluster.quorum.unwrap_or_default()).is_some()
}

/// Describes the voters. None of them can be spared while they elect no leader.
pub fn voters(cluster: &ClusterStatus) -> String {
    let quorum = cluster.quorum.unwrap_or_default();
    match (is_ready(cluster), spare(quorum)) {
        (false, Some(_)) => {
            format!("{}, {} answer, but none leads", quorum.voters, quorum.answering)
        }
        _ => in_words_with(quorum, unready_voters(cluster)),
    }
}

/// Names the missing voters and the operator's next step, if too few answer.
pub(crate) fn without_quorum(program: Program, cluster: &ClusterStatus) -> Option<String> {
    cluster.quorum.filter(|it| it.voters > 0 && spare(*it).is_none())?;
    let missing = cluster.members.iter().filter(|it| it.is_voter && it.status.is_none());
    let missing = Vec::from_iter(missing.map(name)).join(", ");
    let Program { command, noun, .. } = program;
    let by_hand = format!(
        "Stop all {noun}s and run `{command} recover` on each survivor: follow \
         docs/operating/runbook.md#too-few-managers-are-left"
    );
    Some(format!(
        "Missing voters: {missing}. If they are only cut off from this {noun}, they may serve \
         without it, so ask one of them. Otherwise bring them back with their data, which loses \
         nothing. Recover only if they are lost for good and no newer cluster has replaced this \
         one. {}",
        program.steps(Task::Recover, &by_hand)
    ))
}

/// Returns the state of the node that was asked.
pub fn own_status(cluster: &ClusterStatus) -> Option<&ManagerStatus> {
    cluster.members.iter().filter(|it| it.round_trip_us == 0).find_map(|it| it.status.as_ref())
}

/// Describes the unmet checks, and the nodes that do not answer.
pub fn problems(cluster: &ClusterStatus) -> Vec<String> {
    let mut lines = Vec::new();
    for member in &cluster.members {
        let status = member.status.as_ref();
        let all = status.into_iter().flat_map(|it| it.checks.iter().chain(&it.observations));
        for check in all.filter(|it| !it.is_met) {
            lines.push(format!("{}  {}: {}", name(member), check.name, check.detail));
        }
        if !member.error.is_empty() {
            lines.push(format!("{}  does not answer: {}", name(member), member.error));
        }
    }
    lines
}

/// Returns the id of the leader that most recent terms name, if any node knows one.
fn leader_of(cluster: &ClusterStatus) -> Option<u64> {
    let known = cluster.members.iter().filter_map(|member| member.status.as_ref());
    let newest = known.filter(|status| status.leader_node_id != 0).max_by_key(|it| it.term);
    newest.map(|status| status.leader_node_id)
}

pub fn role(cluster: &ClusterStatus, member: &Member) -> &'static str {
    match &member.status {
        None => "away",
        Some(_) if leader_of(cluster) == Some(member.node_id) => "leader",
        Some(_) if member.is_voter => "follower",
        Some(_) if cluster.cluster_id.is_empty() => "waiting",
        Some(_) => "standby",
    }
}

/// Returns how many committed entries a node has not applied.
pub fn behind(cluster: &ClusterStatus, status: &ManagerStatus) -> u64 {
    let known = cluster.members.iter().filter_map(|member| member.status.as_ref());
    let newest = known.map(|status| status.committed_index).max().unwrap_or_default();
    newest.saturating_sub(status.applied_index)
}

/// Returns how many of the voters that answer may fail; `None` if there is no majority.
pub fn spare(quorum: Quorum) -> Option<u32> {
    quorum.answering.checked_sub(quorum.voters / 2 + 1)
}

/// Works like [`spare`], but a voter that is not ready stands in for no other.
pub(crate) fn spare_voters(cluster: &ClusterStatus) -> Option<u32> {
    Some(spare(cluster.quorum?)?.saturating_sub(unready_voters(cluster)))
}

/// Counts the voters that answer, but fail a check.
fn unready_voters(cluster: &ClusterStatus) -> u32 {
    let voters = cluster.members.iter().filter(|it| it.is_voter);
    let statuses = voters.filter_map(|it| it.status.as_ref());
    statuses.map(|status| u32::from(status.checks.iter().any(|it| !it.is_met))).sum()
}

/// Describes the voters: `3, all answer, 1 of them may fail`.
pub fn in_words(quorum: Quorum) -> String {
    in_words_with(quorum, 0)
}

fn in_words_with(quorum: Quorum, unready: u32) -> String {
    let Quorum { voters, answering } = quorum;
    let answers = match answering {
        _ if answering == voters => "all answer".to_owned(),
        _ => format!("{answering} answer"),
    };
    let ready = match unready {
        0 => String::new(),
        _ => format!(", {} ready", answering.saturating_sub(unready)),
    };
    match spare(quorum).map(|spare| spare.saturating_sub(unready)) {
        _ if voters == 0 => "none yet: no cluster was formed".to_owned(),
        None => format!("{voters}, {answers}, too few: no quorum"),
        Some(0) => format!("{voters}, {answers}{ready}, none of them may fail"),
        Some(spare) => format!("{voters}, {answers}{ready}, {spare} of them may fail"),
    }
}

#[cfg(test)]
mod tests {
    use telegraph_proto::admin::Check;

    use super::*;

    #[test]
    fn a_leader_that_is_remembered_but_serves_nobody_does_not_count() {
        for (is_met, words) in [(true, "1 of them may fail"), (false, "but none leads")] {
            let checks = vec![Check { name: "leader".into(), is_met, detail: String::new() }];
            let status = Some(ManagerStatus { leader_node_id: 2, checks, ..Default::default() });
            let members = vec![Member { status, ..Member::default() }];
            let quorum = Some(Quorum { voters: 3, answering: 3 });
            let cluster = ClusterStatus { members, quorum, ..ClusterStatus::default() };
            assert_eq!(is_ready(&cluster), is_met);
            assert!(voters(&cluster).ends_with(words));
        }
    }

    #[test]
    fn a_voter_that_is_not_ready_spares_no_other() {
        let member = |is_met| {
            let leader = Check { name: "leader".into(), is_met: true, detail: String::new() };
            let applied = Check { name: "applied".into(), is_met, detail: String::new() };
            let status = ManagerStatus { checks: vec![leader, applied], ..Default::default() };
            Member { is_voter: true, status: Some(status), ..Member::default() }
        };
        let members = [true, true, false].map(member).into();
        let quorum = Some(Quorum { voters: 3, answering: 3 });
        let cluster = ClusterStatus { members, quorum, ..ClusterStatus::default() };

        assert!(is_ready(&cluster));
        assert_eq!(voters(&cluster), "3, all answer, 2 ready, none of them may fail");
        assert_eq!(spare_voters(&cluster), Some(0));
    }

    #[test]
    fn voters_are_described_by_what_they_can_lose() {
        for (voters, answering, words) in [
            (3, 3, "3, all answer, 1 of them may fail"),
            (3, 2, "3, 2 answer, none of them may fail"),
            (2, 1, "2, 1 answer, too few: no quorum"),
            (5, 5, "5, all answer, 2 of them may fail"),
        ] {
            assert_eq!(in_words(Quorum { voters, answering }), words);
        }
    }
}
