//! Checks that ask the running node: leader, members, observations and clocks.

use std::path::Path;

use telegraph_proto::admin::{ClusterStatus, ManagerStatus};

use crate::admin::membership::name;
use crate::admin::observations::FENCE;
use crate::admin::overview;
use crate::admin::query::{ANSWER_TIMEOUT, LocalNode, NotServing};
use crate::admin::rivals::RIVAL;
use crate::admin::socket::{AdminError, was_removed};
use crate::doctor::finding::Finding::{self, Doubtful, Fine, Wrong};
use crate::program::Program;

/// Difference between clocks that shows the lack of a time server.
const CLOCK_OFFSET_MS: i64 = 1000;

/// State of the node of a data directory.
#[derive(Debug)]
pub enum State {
    Stopped,
    Removed,
    Running(ClusterStatus),
    /// The node may run, but gave no answer, for this reason.
    Unknown(anyhow::Error),
}

impl State {
    pub async fn of(program: Program, data_dir: &Path) -> Self {
        let node = LocalNode { program, data_dir: data_dir.into(), limit: ANSWER_TIMEOUT };
        match node.cluster().await {
            Ok(cluster) => Self::Running(cluster),
            Err(error) if error.downcast_ref().is_some_and(AdminError::is_absent) => {
                if was_removed(data_dir) { Self::Removed } else { Self::Stopped }
            }
            Err(error) if matches!(error.downcast_ref(), Some(NotServing::Removed { .. })) => {
                Self::Removed
            }
            Err(error) => Self::Unknown(error),
        }
    }

    /// Returns what the node has said about itself.
    pub fn own(&self) -> Option<&ManagerStatus> {
        let Self::Running(cluster) = self else { return None };
        overview::own_status(cluster)
    }

    pub(super) fn findings(&self, program: Program) -> Vec<(&str, Finding)> {
        let noun = program.noun;
        let node = match self {
            Self::Running(cluster) => return of_cluster(cluster, program),
            Self::Stopped => Fine("does not run, so leader and round trips are not checked".into()),
            Self::Removed => Wrong(format!(
                "An operator has removed this {noun}. It can join again as a new member, with an \
                 empty data directory"
            )),
            Self::Unknown(error) => match error.downcast_ref() {
                Some(NotServing::Starting { .. }) => Doubtful(error.to_string()),
                Some(NotServing::Silent { limit, .. }) => {
                    Wrong(format!("it runs, but does not answer within {limit:?}"))
                }
                _ => Wrong(error.to_string()),
            },
        };
        vec![(noun, node), ("clocks", Fine(format!("compared only while this {noun} answers")))]
    }
}

fn of_cluster(cluster: &ClusterStatus, program: Program) -> Vec<(&str, Finding)> {
    let mut findings = vec![("leader", leader(cluster, program.noun))];
    findings.extend(overview::without_quorum(program, cluster).map(|it| ("quorum", Wrong(it))));
    for member in &cluster.members {
        let who = name(member);
        let Some(status) = &member.status else {
            findings
                .push(("members", Doubtful(format!("{who} does not answer: {}", member.error))));
            continue;
        };
        for check in &status.observations {
            let said = format!("{who}: {}", check.detail);
            let unmet = if matches!(&*check.name, RIVAL | FENCE) { Wrong } else { Doubtful };
            findings.push((&check.name, if check.is_met { Fine(said) } else { unmet(said) }));
        }
    }
    findings.push(("clocks", clocks(cluster, program.noun)));
    findings
}

fn leader(cluster: &ClusterStatus, noun: &str) -> Finding {
    let own = overview::own_status(cluster);
    let unmet = own.and_then(|own| own.checks.iter().find(|it| !it.is_met));
    let voters = overview::voters(cluster);
    match unmet {
        Some(check) if cluster.cluster_id.is_empty() => {
            Wrong(format!("none yet: {}", check.detail))
        }
        _ if !overview::is_ready(cluster) => Wrong(format!("there is none; voters: {voters}")),
        Some(check) if check.name == "leader" => {
            Wrong(format!("serves others, but not this {noun}: {}", check.detail))
        }
        Some(check) => {
            Doubtful(format!("this {noun} is not ready; {}: {}", check.name, check.detail))
        }
        None => Fine(format!("serves this {noun}; voters: {voters}")),
    }
}

fn clocks(cluster: &ClusterStatus, noun: &str) -> Finding {
    let offsets = cluster.members.iter().filter(|member| member.status.is_some());
    let most = offsets.map(|member| member.clock_offset_ms).max_by_key(|offset| offset.abs());
    let most = most.unwrap_or_default();
    match most.abs() >= CLOCK_OFFSET_MS {
        true => Doubtful(format!("another {noun}'s clock differs by {most} ms: use a time server")),
        false => Fine(format!("the clocks of all {noun}s agree within {} ms", most.abs())),
    }
}
