//! Judges the data directories of a machine that returns, before its managers start.
//!
//! Each line is `MACHINE_ID MACHINE MANAGER`, followed by what [`describe`] returns.

use std::fmt;
use std::path::Path;

use anyhow::Result;
use raft_core::offline::identity::identity;
use raft_core_ops::internal::admin::query::ANSWER_TIMEOUT;

use crate::operator::particulars::node_at;
use crate::operator::survivors::{self, SERVING, Survivor};

/// Beginning of the word that lists the members of a serving manager's cluster.
const MEMBERS: &str = "members=";

/// Word that says that a serving manager's cluster comes from a restore or a recovery.
const RESTORED: &str = "origin=restored";

/// What is known of a directory whose manager would not join the serving cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Verdict {
    /// The serving cluster proves that its data is no longer wanted.
    Abandoned,
    /// Its data may be the better one, so only the operator can give it up.
    Foreign,
    /// There is no cluster to compare it with.
    Unknown,
}

/// Works like [`survivors::describe`], and puts the members and the origin in front if the manager
/// serves.
pub async fn describe(data_dir: &Path) -> Result<Option<String>> {
    let found = survivors::describe(data_dir).await?;
    let Some(serving) = found.as_ref().filter(|it| it.starts_with(SERVING)) else {
        return Ok(found);
    };

    let cluster = node_at(data_dir, ANSWER_TIMEOUT).cluster().await?;
    let names = Vec::from_iter(cluster.members.into_iter().map(|it| it.name));
    let ids = identity(data_dir)?;
    let origin = if ids.lineage_id == ids.cluster_id { "origin=new" } else { RESTORED };
    Ok(Some(format!("{MEMBERS}{} {origin} {serving}", names.join(","))))
}

/// Returns `VERDICT MANAGER REASON` for each directory of a machine that would not join the cluster
/// which serves on the other machines, or on this one if no other has data.
#[must_use]
pub fn judge(lines: &str, machine_id: &str) -> Vec<String> {
    let (own, others): (Vec<&str>, Vec<&str>) =
        lines.lines().partition(|line| line.split(' ').next() == Some(machine_id));
    let all = others.iter().copied().filter_map(Survivor::parse);
    let mut serving = Vec::from_iter(all.filter(|it| it.state == SERVING));

    // On a single host, the other managers are the witnesses, unless they are of two clusters.
    if others.is_empty() {
        let all = own.iter().copied().filter_map(Survivor::parse);
        serving.extend(all.filter(|it| it.state == SERVING));
        if serving.iter().any(|it| it.cluster != serving[0].cluster) {
            serving.clear();
        }
    }

    let mut findings = Vec::new();
    for line in own {
        let Some(name) = line.split(' ').nth(2) else { continue };
        let data = Survivor::parse(line);
        let witness = witness(&serving, data.as_ref().map(|it| it.cluster));
        if let Some((verdict, reason)) = objection(name, data, witness) {
            findings.push(format!("{verdict} {name} {reason}"));
        }
    }
    findings
}

/// Returns the newest manager of the one cluster with which data is compared. An old cluster may
/// serve on several machines, so the data's own cluster counts only if there is no other.
fn witness<'a>(serving: &'a [Survivor<'a>], own: Option<&str>) -> Option<&'a Survivor<'a>> {
    let mut candidates = Vec::from_iter(serving.iter().filter(|it| Some(it.cluster) != own));
    if candidates.is_empty() {
        candidates.extend(serving);
    }

    let newest = *candidates.iter().max_by_key(|it| it.last)?;
    candidates.iter().all(|it| it.cluster == newest.cluster).then_some(newest)
}

fn objection(
    name: &str,
    data: Option<Survivor<'_>>,
    witness: Option<&Survivor<'_>>,
) -> Option<(Verdict, String)> {
    let Some(witness) = witness else {
        let reason = "has data, and no single cluster serves on other hosts to compare it with";
        return Some((Verdict::Unknown, reason.into()));
    };
    let Some(Survivor { cluster, last, .. }) = data else {
        return Some((Verdict::Foreign, "has data that cannot be read".into()));
    };

    if cluster == witness.cluster {
        // If another member has taken its name, a manager sets its data aside by itself.
        let members = witness.line.split(' ').find_map(|word| word.strip_prefix(MEMBERS))?;
        let is_member = members.split(',').any(|member| member == name);
        return (!is_member).then(|| (Verdict::Abandoned, "was removed from the cluster".into()));
    }

    // A restore or a recovery takes a term from the clock, and gives up all older data. A
    // cluster that has begun empty proves nothing, because this may be the data that it lacks.
    let found = format!("has data of cluster {cluster} up to {last}");
    let serving = witness.cluster;
    let is_restored = witness.line.split(' ').any(|word| word == RESTORED);
    if is_restored && witness.last.term > last.term {
        return Some((Verdict::Abandoned, format!("{found}, which {serving} has replaced")));
    }
    Some((Verdict::Foreign, format!("{found}, while {serving} serves on other hosts")))
}

impl fmt::Display for Verdict {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Verdict::Abandoned => "abandoned",
            Verdict::Foreign => "foreign",
            Verdict::Unknown => "unknown",
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const RECOVERED: &str = "2 b m-2 members=m-3 origin=restored serving T1800000000002-I50 new";

    fn verdict(own: &str, others: &str) -> String {
        let findings = judge(&format!("1 a {own}\n{others}\n"), "1");
        findings.iter().filter_map(|it| it.split(' ').next()).collect()
    }

    #[test]
    fn only_a_later_restore_or_a_removal_proves_that_data_is_abandoned() {
        for (own, expected) in [
            ("m-1 stopped T5-I900 old", "abandoned"),
            ("m-2 members=m-2 serving T1700000000005-I900 old", "abandoned"),
            ("m-1 stopped T1800000000001-I40 new", "abandoned"),
            ("m-3 stopped T1800000000001-I40 new", ""),
            ("m-1 stopped T1900000000000-I9 later", "foreign"),
            ("m-1 the log is damaged: it is UNUSABLE", "foreign"),
        ] {
            assert_eq!(verdict(own, RECOVERED), expected, "{own}");
        }
        assert!(judge(RECOVERED, "1").is_empty());
    }

    #[test]
    fn the_managers_of_a_single_host_witness_a_removal_unless_they_are_of_two_clusters() {
        let lines = "1 a m-1 members=m-1 serving T5-I9 c1\n1 a m-2 stopped T5-I7 c1";
        assert_eq!(judge(lines, "1"), ["abandoned m-2 was removed from the cluster"]);

        let findings = judge(&format!("{lines}\n1 a m-3 members=m-3 serving T9-I9 c2"), "1");
        assert!(findings.iter().all(|it| it.starts_with("unknown")), "{findings:?}");
    }

    #[test]
    fn a_cluster_proves_nothing_if_it_began_empty_does_not_serve_or_has_another_rival() {
        let beside = |cluster| format!("{RECOVERED}\n3 c m-4 members=m-4 serving T5-I9 {cluster}");
        for (others, expected) in [
            ("2 b m-2 members=m-2 origin=new serving T1800000000002-I50 empty", "foreign"),
            ("2 b m-2 running T1800000000002-I50 new", "unknown"),
            (&beside("third"), "unknown"),
            (&beside("old"), "abandoned"),
            ("", "unknown"),
        ] {
            assert_eq!(verdict("m-1 stopped T5-I900 old", others), expected, "{others}");
        }
    }
}
