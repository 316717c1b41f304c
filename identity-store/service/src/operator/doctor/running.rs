//! Checks that ask the running manager: leader, members, distance, disks, roster and clocks.

use std::path::Path;
use std::time::Duration;

use raft_core_ops::admin::rivals::RIVAL;
use telegraph_proto::admin::{ClusterStatus, ManagerStatus};

use crate::admin::{AdminError, name};
use crate::operator::doctor::finding::Finding::{self, Doubtful, Fine, Wrong};
use crate::operator::{overview, query};
use crate::telemetry::troubleshooting::{REMOVED, STARTING, WAS_REMOVED};

/// Maximum time for the manager's answer: more than it waits for the others.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(15);
/// Difference between clocks that shows the lack of a time server.
const CLOCK_OFFSET_MS: i64 = 1000;

/// State of the manager of a data directory.
pub(super) enum State {
    Stopped,
    Removed,
    Running(ClusterStatus),
    /// The manager may run, but gave no answer, for this reason.
    Unknown(String),
}

impl State {
    pub(super) async fn of(data_dir: &Path) -> Self {
        match query::describe_cluster(data_dir, ANSWER_TIMEOUT).await {
            Ok(cluster) => Self::Running(cluster),
            Err(error) if error.to_string().starts_with(WAS_REMOVED) => Self::Removed,
            Err(error) if error.downcast_ref().is_some_and(AdminError::is_absent) => Self::Stopped,
            Err(error) if error.is::<query::NoAnswer>() => {
                Self::Unknown(format!("it runs, but does not answer within {ANSWER_TIMEOUT:?}"))
            }
            Err(error) => Self::Unknown(error.to_string()),
        }
    }

    /// Returns what the manager has said about itself.
    pub(super) fn own(&self) -> Option<&ManagerStatus> {
        let Self::Running(cluster) = self else { return None };
        overview::own_status(cluster)
    }

    pub(super) fn findings(&self) -> Vec<(&str, Finding)> {
        let manager = match self {
            Self::Running(cluster) => return of_cluster(cluster),
            Self::Stopped => Fine("does not run, so leader and round trips are not checked".into()),
            Self::Removed => Wrong(REMOVED.into()),
            Self::Unknown(why) if why == STARTING => Doubtful(why.clone()),
            Self::Unknown(why) => Wrong(why.clone()),
        };
        vec![
            ("manager", manager),
            ("clocks", Fine("compared only while this manager answers".into())),
        ]
    }
}

fn of_cluster(cluster: &ClusterStatus) -> Vec<(&str, Finding)> {
    let mut findings = vec![("leader", leader(cluster))];
    for member in &cluster.members {
        let who = name(member);
        let Some(status) = &member.status else {
            findings
                .push(("members", Doubtful(format!("{who} does not answer: {}", member.error))));
            continue;
        };
        for check in &status.observations {
            let said = format!("{who}: {}", check.detail);
            let unmet = if check.name == RIVAL { Wrong } else { Doubtful };
            findings.push((&check.name, if check.is_met { Fine(said) } else { unmet(said) }));
        }
    }
    let keys = overview::keys(cluster).into_iter();
    findings.extend(keys.map(|(key, manager)| ("key", Fine(format!("{key}  {manager}")))));
    findings.extend(roster(cluster).map(|it| ("roster", it)));
    findings.push(("clocks", clocks(cluster)));
    findings
}

fn leader(cluster: &ClusterStatus) -> Finding {
    let own = overview::own_status(cluster);
    let unmet = own.and_then(|own| own.checks.iter().find(|it| !it.is_met));
    let voters = overview::voters(cluster);
    match unmet {
        Some(check) if cluster.cluster_id.is_empty() => {
            Wrong(format!("none yet: {}", check.detail))
        }
        _ if !overview::is_ready(cluster) => Wrong(format!("there is none; voters: {voters}")),
        Some(check) if check.name == "leader" => {
            Wrong(format!("serves others, but not this manager: {}", check.detail))
        }
        Some(check) => {
            Doubtful(format!("this manager is not ready; {}: {}", check.name, check.detail))
        }
        None => Fine(format!("serves this manager; voters: {voters}")),
    }
}

fn roster(cluster: &ClusterStatus) -> Option<Finding> {
    let count = overview::confirmation(cluster)?;
    // Without a cause, managers may only be starting.
    let has_cause = ["roster", "key-log"].iter().any(|it| overview::asks_for(cluster, it));
    Some(match count.to_string() {
        said if count.confirming < count.needed && has_cause => Wrong(said),
        said if count.confirming < count.managers => Doubtful(said),
        said => Fine(said),
    })
}

fn clocks(cluster: &ClusterStatus) -> Finding {
    let offsets = cluster.members.iter().filter(|member| member.status.is_some());
    let most = offsets.map(|member| member.clock_offset_ms).max_by_key(|offset| offset.abs());
    let most = most.unwrap_or_default();
    match most.abs() >= CLOCK_OFFSET_MS {
        true => {
            Doubtful(format!("another manager's clock differs by {most} ms: use a time server"))
        }
        false => Fine(format!("the clocks of all managers agree within {} ms", most.abs())),
    }
}
