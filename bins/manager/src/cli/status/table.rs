//! Overview of all managers of a cluster, for people and as JSON.

use raft_core_ops::cli::output::{check_line, member_as_json, print_observations, voters_as_json};
use serde_json::{Value, json};
use telegraph_proto::admin::{ClusterStatus, ManagerStatus, Member};
use telegraph_service::admin::name;
use telegraph_service::operator::overview::{
    asks_for, behind, confirmation, is_ready, keys, role, voters,
};
use telegraph_service::operator::particulars::MANAGER;
use telegraph_service::unix_ms;

use crate::print;

const SECONDS_PER_DAY: u64 = 86_400;

/// Prints the state of all managers. Returns whether the cluster serves its clients.
pub(crate) fn print(cluster: &ClusterStatus, as_json: bool) -> bool {
    let asked = cluster.members.iter().find_map(|member| member.status.as_ref());
    let is_ready = is_ready(cluster);
    if as_json {
        let managers: Vec<Value> = cluster.members.iter().map(|it| as_value(cluster, it)).collect();
        let all = json!({
            "ready": is_ready,
            "cluster_id": hex::encode(&cluster.cluster_id),
            "voters": voters_as_json(cluster),
            "managers": managers,
            "roster": confirmation(cluster).map(|it| {
                json!({ "managers": it.managers, "confirming": it.confirming, "needed": it.needed })
            }),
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
    note_sole_voter(cluster.quorum.unwrap_or_default().voters);
    if let Some(status) = asked {
        let (all, online) = (status.accounts, status.accounts_online);
        print::line(&format!("accounts  {all}, {online} online"));
    }
    print_roster(cluster);
    print_observations(MANAGER.program, cluster);
    is_ready
}

/// Prints a note if there is one voter. That is no fault, because it may be intended.
pub(super) fn note_sole_voter(count: u32) {
    if count == 1 {
        print::line(
            "note      no redundancy: only one manager votes. Keep backups, or let others join",
        );
    }
}

fn print_roster(cluster: &ClusterStatus) {
    if let Some(count) = confirmation(cluster) {
        let wait =
            ". After a start or `roster renew`, wait some seconds; if it lasts, run `doctor`";
        let may_pass = is_ready(cluster) && !asks_for(cluster, "roster");
        let hint = if may_pass && count.confirming < count.needed { wait } else { "" };
        print::line(&format!("roster    {count}{hint}"));
    }
    for (key, manager) in keys(cluster) {
        print::line(&format!("key       {key}  {manager}"));
    }
}

/// Returns the checks of a manager, one line each.
pub(crate) fn checks(status: &ManagerStatus) -> Vec<String> {
    status.checks.iter().map(check_line).collect()
}

fn certificate_days(status: &ManagerStatus) -> u64 {
    status.certificate_until_unix_s.saturating_sub(unix_ms() / 1000) / SECONDS_PER_DAY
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
                "signing_key": hex::encode(&status.signing_key),
                "confirms_keys": status.confirms_keys,
                "checks": checks(status),
                "observations": status.observations.iter().map(check_line).collect::<Vec<_>>(),
                "round_trip_us": member.round_trip_us,
                "mean_sync_us": mean_sync_us(member),
            });
        }
    }
    value
}
