//! Conclusions from the state of all managers: their roles, and their keys on the roster.

pub use raft_core_ops::internal::admin::overview::{is_ready, own_status, problems, role, voters};
use serde_json::{Value, json};
use telegraph_proto::admin::{ClusterStatus, Member};

use crate::admin::name;

/// Returns `true` if a manager has an unmet observation of this name.
pub(crate) fn asks_for(cluster: &ClusterStatus, name: &str) -> bool {
    let all = cluster.members.iter().flat_map(|it| &it.status);
    all.flat_map(|it| &it.observations).any(|it| it.name == name && !it.is_met)
}

/// Numbers of managers on the roster.
#[derive(Debug, Clone, Copy)]
#[non_exhaustive]
pub struct Confirmation {
    pub managers: u32,
    /// Managers that answer, and sign the key log.
    pub confirming: u32,
    pub needed: u32,
}

impl std::fmt::Display for Confirmation {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let Self { managers, confirming, needed } = self;
        let verdict = if confirming < needed { ", too few" } else { "" };
        write!(
            f,
            "{confirming} of its {managers} managers confirm keys{verdict}; clients need {needed}"
        )
    }
}

/// Counts the managers on the roster. Returns `None` without one.
pub fn confirmation(cluster: &ClusterStatus) -> Option<Confirmation> {
    let all = || cluster.members.iter().flat_map(|it| &it.status);
    let managers = all().max_by_key(|it| it.applied_index)?.roster_size;
    let confirming = all().filter(|it| it.confirms_keys).count() as u32;
    (managers > 0).then_some(Confirmation { managers, confirming, needed: managers / 2 + 1 })
}

/// Returns the key of each manager that names one, with a description of that manager.
pub fn keys(cluster: &ClusterStatus) -> Vec<(String, String)> {
    let describe = |member: &Member| {
        let status = member.status.as_ref().filter(|it| !it.signing_key.is_empty())?;
        let own = if member.round_trip_us == 0 { " (this one)" } else { "" };
        let is_missed = member.is_voter && status.roster_size > 0 && !status.confirms_keys;
        let missed = if is_missed { ", does not confirm" } else { "" };
        Some((hex::encode(&status.signing_key), format!("{}{own}{missed}", name(member))))
    };
    cluster.members.iter().filter_map(describe).collect()
}

/// Returns the lines of `status` about accounts, roster and keys.
pub(crate) fn lines(cluster: &ClusterStatus) -> Vec<String> {
    let mut lines = Vec::new();
    if let Some(status) = cluster.members.iter().find_map(|member| member.status.as_ref()) {
        lines.push(format!("accounts  {}, {} online", status.accounts, status.accounts_online));
    }
    if let Some(count) = confirmation(cluster) {
        let wait =
            ". After a start or `roster renew`, wait some seconds; if it lasts, run `doctor`";
        let may_pass = is_ready(cluster) && !asks_for(cluster, "roster");
        let hint = if may_pass && count.confirming < count.needed { wait } else { "" };
        lines.push(format!("roster    {count}{hint}"));
    }
    let keys = keys(cluster).into_iter();
    lines.extend(keys.map(|(key, manager)| format!("key       {key}  {manager}")));
    lines
}

/// Adds the same to the object of `status --json`, and lists its members as `managers` too.
pub(crate) fn add_to_json(cluster: &ClusterStatus, all: &mut Value) {
    for (nth, member) in cluster.members.iter().enumerate() {
        let Some(status) = &member.status else { continue };
        let described = &mut all["members"][nth]["status"];
        described["accounts"] = status.accounts.into();
        described["accounts_online"] = status.accounts_online.into();
        described["signing_key"] = hex::encode(&status.signing_key).into();
        described["confirms_keys"] = status.confirms_keys.into();
    }
    all["managers"] = all["members"].clone();
    all["roster"] = confirmation(cluster).map_or(
        Value::Null,
        |it| json!({ "managers": it.managers, "confirming": it.confirming, "needed": it.needed }),
    );
}
