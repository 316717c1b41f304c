//! Overview of all managers of a cluster, for people and as JSON.

use std::time::{SystemTime, UNIX_EPOCH};

use serde_json::{Value, json};
use telegraph_manager::admin::name;
use telegraph_proto::admin::{ClusterStatus, ManagerStatus, Member};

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
    let head = ["MANAGER", "ROLE", "BEHIND", "VERSION", "FREE", "CLOCK", "CERTIFICATE", "REST"];
    let mut rows = vec![head.map(String::from).to_vec()];
    rows.extend(cluster.members.iter().map(|member| row(cluster, member)));
    print::table(&rows);
    match cluster.cluster_id.is_empty() {
        true => print::line("cluster   none yet"),
        false => print::line(&format!("cluster   {}", hex::encode(&cluster.cluster_id))),
    }
    print::line(&format!("voters    {}", in_words(quorum)));
    if let Some(status) = asked {
        let (all, online) = (status.accounts, status.accounts_online);
        print::line(&format!("accounts  {all}, {online} online"));
    }
    problems(cluster).iter().for_each(|line| print::line(line));
    is_ready
}

/// Returns `true` if the cluster serves its clients.
pub(super) fn is_ready(cluster: &ClusterStatus) -> bool {
    leader_of(cluster).is_some() && spare(cluster.quorum.unwrap_or_default()).is_some()
}

/// Describes the unmet checks, and the managers that do not answer.
pub(super) fn problems(cluster: &ClusterStatus) -> Vec<String> {
    let mut lines = Vec::new();
    for member in &cluster.members {
        let status = member.status.as_ref();
        let unmet = status.into_iter().flat_map(|status| &status.checks).filter(|it| !it.is_met);
        for check in unmet {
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
    let line = |check: &telegraph_proto::admin::Check| {
        format!("[{}]{} {}", if check.is_met { '+' } else { '-' }, check.name, check.detail)
    };
    status.checks.iter().map(line).collect()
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
    row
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
            });
        }
    }
    value
}
