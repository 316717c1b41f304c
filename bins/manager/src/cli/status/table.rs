//! Overview of all managers of a cluster, for people and as JSON.

use std::time::{SystemTime, UNIX_EPOCH};

use serde_json::{Value, json};
use telegraph_proto::admin::{Check, ClusterStatus, ManagerStatus, Member};
use telegraph_service::admin::name;

use crate::cli::member::{in_words, member_as_json, quorum_as_json, spare};
use crate::cli::print;

const SECONDS_PER_DAY: u64 = 86_400;

/// Prints the state of all managers. Returns whether the cluster serves its clients.
pub(crate) fn print(cluster: &ClusterStatus, as_json: bool) -> bool {
    let quorum = cluster.quorum.unwrap_or_default();
    let asked = cluster.members.iter().find_map(|member| member.status.as_ref());
    let is_ready = is_ready(cluster);
    if as_json {
        let managers: Vec<Value> = cluster.members.iter().map(|it| as_value(cluster, it)).collect();
        let all = json!({
            "ready": is_ready,
            "cluster_id": hex::encode(&cluster.cluster_id),
            "voters": quorum_as_json(quorum),
            "managers": managers,
        });
        print::line(&all.to_string());
        return is_ready;
    }
    let head = [
        "MANAGER",
        "ROLE",
        "BEHIND",
        "VERSION",
        "FREE",
        "CLOCK",
        "CERTIFICATE",
        "REST",
        "ROUND TRIP",
        "SYNC",
    ];
    let mut rows = vec![head.map(String::from).to_vec()];
    rows.extend(cluster.members.iter().map(|member| row(cluster, member)));
    print::table(&rows);
    match cluster.cluster_id.is_empty() {
        true => print::line("cluster   none yet"),
        false => print::line(&format!("cluster   {}", hex::encode(&cluster.cluster_id))),
    }
    print::line(&format!("voters    {}", voters(cluster)));
    if let Some(status) = asked {
        let (all, online) = (status.accounts, status.accounts_online);
        print::line(&format!("accounts  {all}, {online} online"));
    }
    let observed = own_status(cluster).into_iter().flat_map(|status| &status.observations);
    for fine in observed.filter(|it| it.is_met) {
        print::line(&format!("{:9} {}", fine.name, fine.detail));
    }
    problems(cluster).iter().for_each(|line| print::line(line));
    is_ready
}

/// Returns `true` if the cluster serves its clients.
pub(super) fn is_ready(cluster: &ClusterStatus) -> bool {
    let mut checks = cluster.members.iter().flat_map(|it| &it.status).flat_map(|it| &it.checks);
    // A manager also names a leader that it has lost.
    checks.any(|it| it.name == "leader" && it.is_met)
        && spare(cluster.quorum.unwrap_or_default()).is_some()
}

/// Describes the voters. None of them can be spared while they elect no leader.
pub(super) fn voters(cluster: &ClusterStatus) -> String {
    let quorum = cluster.quorum.unwrap_or_default();
    match (is_ready(cluster), spare(quorum)) {
        (false, Some(_)) => {
            format!("{}, {} answer, but none leads", quorum.voters, quorum.answering)
        }
        _ => in_words(quorum),
    }
}

/// Returns the state of the manager that was asked.
pub(super) fn own_status(cluster: &ClusterStatus) -> Option<&ManagerStatus> {
    cluster.members.iter().filter(|it| it.round_trip_us == 0).find_map(|it| it.status.as_ref())
}

/// Describes the unmet checks, and the managers that do not answer.
pub(super) fn problems(cluster: &ClusterStatus) -> Vec<String> {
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

/// Returns the checks of a manager, one line each.
pub(crate) fn checks(status: &ManagerStatus) -> Vec<String> {
    status.checks.iter().map(check_line).collect()
}

fn check_line(check: &Check) -> String {
    format!("[{}]{} {}", if check.is_met { '+' } else { '-' }, check.name, check.detail)
}

/// Returns the id of the leader that most recent terms name, if any manager knows one.
fn leader_of(cluster: &ClusterStatus) -> Option<u64> {
    let known = cluster.members.iter().filter_map(|member| member.status.as_ref());
    let newest = known.filter(|status| status.leader_node_id != 0).max_by_key(|it| it.term);
    newest.map(|status| status.leader_node_id)
}

pub(super) fn role(cluster: &ClusterStatus, member: &Member) -> &'static str {
    match &member.status {
        None => "away",
        Some(_) if leader_of(cluster) == Some(member.node_id) => "leader",
        Some(_) if member.is_voter => "follower",
        Some(_) if cluster.cluster_id.is_empty() => "waiting",
        Some(_) => "standby",
    }
}

/// Returns how many committed entries a manager has not applied.
fn behind(cluster: &ClusterStatus, status: &ManagerStatus) -> u64 {
    let known = cluster.members.iter().filter_map(|member| member.status.as_ref());
    let newest = known.map(|status| status.committed_index).max().unwrap_or_default();
    newest.saturating_sub(status.applied_index)
}

fn certificate_days(status: &ManagerStatus) -> u64 {
    let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default().as_secs();
    status.certificate_until_unix_s.saturating_sub(now) / SECONDS_PER_DAY
}

pub(super) fn row(cluster: &ClusterStatus, member: &Member) -> Vec<String> {
    let mut row = vec![name(member), role(cluster, member).to_owned()];
    match &member.status {
        None => row.extend(std::iter::repeat_n("-".to_owned(), 5)),
        Some(status) => row.extend([
            behind(cluster, status).to_string(),
            status.version.clone(),
            format!("{:.1} GB", status.free_bytes as f64 / 1e9),
            format!("{:+} ms", member.clock_offset_ms),
            format!("{} days", certificate_days(status)),
        ]),
    }
    row.push(member.service_address.clone());
    let times = [Some(member.round_trip_us).filter(|it| *it > 0), mean_sync_us(member)];
    row.extend(times.map(|it| it.map_or("-".into(), |us| format!("{:.1} ms", us as f64 / 1e3))));
    row
}

fn mean_sync_us(member: &Member) -> Option<u64> {
    let syncs = member.status.as_ref()?.syncs?;
    syncs.total_us.checked_div(syncs.count)
}

fn as_value(cluster: &ClusterStatus, member: &Member) -> Value {
    let mut value = member_as_json(member);
    value["role"] = role(cluster, member).into();
    match &member.status {
        None => value["error"] = member.error.as_str().into(),
        Some(status) => {
            value["status"] = json!({
                "version": status.version,
                "term": status.term,
                "committed_index": status.committed_index,
                "applied_index": status.applied_index,
                "free_bytes": status.free_bytes,
                "clock_offset_ms": member.clock_offset_ms,
                "certificate_until_unix_s": status.certificate_until_unix_s,
                "accounts": status.accounts,
                "accounts_online": status.accounts_online,
                "checks": checks(status),
                "observations": status.observations.iter().map(check_line).collect::<Vec<_>>(),
                "round_trip_us": member.round_trip_us,
                "mean_sync_us": mean_sync_us(member),
            });
        }
    }
    value
}

#[cfg(test)]
mod tests {
    use telegraph_proto::admin::Quorum;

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
}
