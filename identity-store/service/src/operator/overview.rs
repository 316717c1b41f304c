//! Conclusions from the state of all managers: their roles, and their keys on the roster.

pub use raft_core_ops::admin::overview::{
    behind, in_words, is_ready, own_status, problems, role, spare, voters,
};
use telegraph_proto::admin::{ClusterStatus, Member};

use crate::admin::name;

/// Returns `true` if a manager has an unmet observation of this name.
pub fn asks_for(cluster: &ClusterStatus, name: &str) -> bool {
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
