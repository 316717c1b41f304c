//! Chooses the data directory to back up or recover, among those of several machines.
//!
//! Each machine describes its directories as lines of text. Whoever collects the lines may put
//! words in front of them, such as the machine's name.

use std::path::Path;

use anyhow::{Context as _, Result, ensure};
use raft_core::Position;
use raft_core::membership::ClusterId;
use raft_core::offline::identity::identity;
use raft_core::offline::log::verify_log;
use raft_core_ops::internal::admin::query::ANSWER_TIMEOUT;
use raft_core_ops::internal::backup::restore::reach::Holding;

use crate::operator::particulars::node_at;

/// State of a manager that is ready, and so has a leader.
pub(super) const SERVING: &str = "serving";
const FENCED: &str = "fenced";

/// Returns `STATE POSITION CLUSTER`, or `None` if the directory has no data of a cluster. Blocks.
pub async fn describe(data_dir: &Path) -> Result<Option<String>> {
    if !data_dir.join("identity").try_exists()? {
        return Ok(None);
    }
    let found = identity(data_dir)?;
    if found.cluster_id == ClusterId::default() {
        return Ok(None);
    }
    let (state, last) = if found.in_use {
        // Its log is locked.
        let status = node_at(data_dir, ANSWER_TIMEOUT).status().await?;
        let state = if status.checks.iter().all(|it| it.is_met) { SERVING } else { "running" };
        (state, Position { term: status.last_log_term, index: status.last_log_index })
    } else {
        ("stopped", verify_log(data_dir)?.last.unwrap_or_default())
    };
    let state = if found.is_fenced { FENCED } else { state };
    Ok((last.index > 0).then(|| format!("{state} {last} {}", found.cluster_id)))
}

/// Returns the arguments of a restore from `location` that reaches further than a data directory.
pub async fn better_restore(data_dir: &Path, location: &Path) -> Result<Option<String>> {
    let described = describe(data_dir).await?;
    let own = described.as_deref().and_then(Survivor::parse).context("there is no data")?.last;

    let reach = Holding::of_node(&identity(data_dir)?, own).exceeded_in(&[location]).await?;
    Ok(reach.map(|it| it.arguments(false).join(" ")))
}

pub(super) struct Survivor<'a> {
    pub(super) line: &'a str,
    pub(super) state: &'a str,
    pub(super) last: Position,
    pub(super) cluster: &'a str,
}

impl<'a> Survivor<'a> {
    pub(super) fn parse(line: &'a str) -> Option<Self> {
        let mut words = line.split_whitespace().rev();
        let cluster = words.next()?;
        let last = words.next()?.parse().ok()?;
        Some(Survivor { line, state: words.next()?, last, cluster })
    }
}

/// Returns the line of the directory with the newest data. Lines that describe none are skipped.
/// `from` limits the choice to the lines that have this word.
pub fn choose<'a>(lines: &'a str, from: Option<&str>, is_for_recovery: bool) -> Result<&'a str> {
    let all = Vec::from_iter(lines.lines().filter_map(Survivor::parse));
    let is_named =
        |it: &&Survivor<'_>| from.is_none_or(|from| it.line.split(' ').any(|word| word == from));
    let named = Vec::from_iter(all.iter().filter(is_named));
    if let Some(from) = from {
        ensure!(!named.is_empty(), "no data belongs to {from}");
    }
    let has_terms = named.iter().all(|it| it.last.term > 0);
    let sound = named.iter().filter(|it| it.state != FENCED);
    let best = sound
        .max_by_key(|it| (it.state == SERVING, has_terms.then_some(it.last.term), it.last.index));
    let best = best.context("no manager has usable data: restore a backup")?;
    ensure!(
        named.iter().all(|it| it.cluster == best.cluster),
        "these managers belong to several clusters: name the one to use with --from"
    );
    // A recovery replaces the data of all managers. Only by naming a cluster does the operator give
    // up the others.
    let mut wanted =
        all.iter().filter(|it| it.cluster == best.cluster || from != Some(best.cluster));
    ensure!(
        !is_for_recovery || wanted.all(|it| it.state != SERVING),
        "the cluster has a leader, so nothing needs to be recovered"
    );
    Ok(best.line)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_newest_sound_log_of_one_cluster_without_a_leader_is_recovered() {
        for (other, outcome) in [
            ("b stopped T6-I12 c1", "b stopped"),
            ("b stopped T5-I9 c1", "a stopped"),
            ("b running T0-I50 c1", "b running"),
            ("b running T0-I9 c1", "a stopped"),
            ("b fenced T6-I50 c1", "a stopped"),
            ("b UNUSABLE: the log is damaged", "a stopped"),
            ("b serving T5-I40 c1", "has a leader"),
            ("b stopped T1-I1 c2", "several clusters"),
        ] {
            let lines = format!("a stopped T5-I41 c1\n{other}\n");
            let said = choose(&lines, None, true).map_or_else(|it| it.to_string(), String::from);
            assert!(said.contains(outcome), "{other}: {said}");
        }
        assert!(choose("a serving T5-I41 c1", None, false).is_ok());
        assert!(choose("a fenced T5-I41 c1", None, false).is_err());
    }

    #[test]
    fn naming_a_stale_manager_does_not_hide_a_leader() {
        let lines = "a stopped T5-I9 c1\nb serving T5-I41 c1\nc stopped T2-I7 c2";
        for from in ["a", "c", "c1"] {
            let refusal = choose(lines, Some(from), true).unwrap_err().to_string();
            assert!(refusal.contains("has a leader"), "{from}: {refusal}");
        }
        assert_eq!(choose(lines, Some("c2"), true).unwrap(), "c stopped T2-I7 c2");
        assert_eq!(choose(lines, Some("a"), false).unwrap(), "a stopped T5-I9 c1");
        assert!(choose(lines, Some("d"), false).is_err());
    }
}
