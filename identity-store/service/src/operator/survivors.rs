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
use raft_core_ops::admin::query::ANSWER_TIMEOUT;

use crate::operator::query::describe_manager;

/// State of a manager that is ready, and so has a leader.
const SERVING: &str = "serving";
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
        // Its log is locked, and may have further entries.
        let status = describe_manager(data_dir, ANSWER_TIMEOUT).await?;
        let state = if status.checks.iter().all(|it| it.is_met) { SERVING } else { "running" };
        (state, Position { term: status.term, index: status.committed_index })
    } else {
        ("stopped", verify_log(data_dir)?.last.unwrap_or_default())
    };
    let state = if found.is_fenced { FENCED } else { state };
    Ok((last.index > 0).then(|| format!("{state} {last} {}", found.cluster_id)))
}

struct Survivor<'a> {
    line: &'a str,
    state: &'a str,
    last: Position,
    cluster: &'a str,
}

impl<'a> Survivor<'a> {
    fn parse(line: &'a str) -> Option<Self> {
        let mut words = line.split_whitespace().rev();
        let cluster = words.next()?;
        let last = words.next()?.parse().ok()?;
        Some(Survivor { line, state: words.next()?, last, cluster })
    }
}

/// Returns the line of the directory with the newest data. Lines that describe none are skipped.
pub fn choose(lines: &str, is_for_recovery: bool) -> Result<&str> {
    let all = Vec::from_iter(lines.lines().filter_map(Survivor::parse));
    let sound = all.iter().filter(|it| it.state != FENCED);
    let best = sound.max_by_key(|it| (it.state == SERVING, it.last));
    let best = best.context("no manager has usable data: restore a backup")?;
    ensure!(
        all.iter().all(|it| it.cluster == best.cluster),
        "these managers belong to several clusters: name the one to use with --from"
    );
    ensure!(
        !is_for_recovery || best.state != SERVING,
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
            ("b fenced T6-I50 c1", "a stopped"),
            ("b UNUSABLE: the log is damaged", "a stopped"),
            ("b serving T5-I40 c1", "has a leader"),
            ("b stopped T1-I1 c2", "several clusters"),
        ] {
            let lines = format!("a stopped T5-I41 c1\n{other}\n");
            let said = choose(&lines, true).map_or_else(|it| it.to_string(), String::from);
            assert!(said.contains(outcome), "{other}: {said}");
        }
        assert!(choose("a serving T5-I41 c1", false).is_ok());
        assert!(choose("a fenced T5-I41 c1", false).is_err());
    }
}
