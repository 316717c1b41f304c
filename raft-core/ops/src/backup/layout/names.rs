//! What the names in a store say about its backups, which a node may be unable to read.
//!
//! ```text
//! HISTORY/20270101T120000Z-T5-I77.backup.age    time and last position; `.age` if encrypted
//! HISTORY/members/MARK                          empty; one for each data directory that took part
//! HISTORY/lineage/ID[.restored]                 empty; the installation, and how the history began
//! HISTORY/closed                                empty; its cluster was set back, and has left it
//! HISTORY/abandoned                             empty; the operator does not want it chosen
//! ```
//!
//! Invariant: a cluster counts and deletes only in a history that has the mark of one of its
//! members, and is not closed. A mark derives from the random id of a data directory, so neither a
//! reinstallation nor a restored cluster has one, even under the same cluster id.

use std::collections::{BTreeMap, BTreeSet};

use jiff::civil::DateTime;
use jiff::tz::TimeZone;
use raft_core::membership::ClusterId;
use raft_core::{Node, Position};
use sha2::{Digest as _, Sha256};

use crate::clock::utc;

pub(in crate::backup) const TIME_FORMAT: &str = "%Y%m%dT%H%M%SZ";
const LINEAGE: &str = "/lineage/";
pub(in crate::backup) const RESTORED: &str = ".restored";
const MEMBERS: &str = "/members/";
pub(in crate::backup) const CLOSED: &str = "closed";
pub(in crate::backup) const ABANDONED: &str = "abandoned";

/// Stands for the id of a history whose folder has another name, or is not known.
pub(in crate::backup) const NO_ID: &str = "0000000000000000";

/// Length of a mark, and of the id of a history, which is its first mark.
const MARK_BYTES: usize = 8;

/// The parts of a backup's name. Within a history, newer data is greater, whatever the clocks said.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct BackupName {
    pub(crate) history: String,
    pub(crate) last: Position,
    pub(crate) time_unix_ms: u64,
    pub(crate) is_encrypted: bool,
}

impl BackupName {
    /// Reads the last two parts of a path or URL.
    pub(crate) fn parse(path: &str) -> Option<BackupName> {
        let mut parts = path.rsplit('/');
        let (stem, extension) = parts.next()?.split_once('.')?;
        let (time, last) = stem.split_once('-')?;
        let name = BackupName {
            history: parts.next().filter(|it| is_mark(it))?.into(),
            last: last.parse().ok()?,
            time_unix_ms: parse_time(time)?,
            is_encrypted: extension == "backup.age",
        };
        path.ends_with(&name.to_string()).then_some(name)
    }

    /// Reads the name of a file, whatever its folder is called.
    pub(in crate::backup) fn of_file(history: &str, file: &str) -> Option<BackupName> {
        BackupName::parse(&format!("{history}/{file}")).filter(|_| !file.contains('/'))
    }
}

impl std::fmt::Display for BackupName {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let time = utc(self.time_unix_ms).strftime(TIME_FORMAT);
        let extension = if self.is_encrypted { "backup.age" } else { "backup" };
        write!(f, "{}/{time}-{}.{extension}", self.history, self.last)
    }
}

pub(in crate::backup) fn parse_time(text: &str) -> Option<u64> {
    let time = DateTime::strptime(TIME_FORMAT, text).ok()?;
    TimeZone::UTC.to_timestamp(time).ok()?.as_millisecond().try_into().ok()
}

/// Returns the name that records where the history of this node's cluster comes from.
pub(in crate::backup) fn lineage_mark(history: &str, node: &Node) -> String {
    let beginning = if node.lineage_id() == node.cluster_id() { "" } else { RESTORED };
    format!("{history}{LINEAGE}{}{beginning}", node.lineage_id())
}

pub(in crate::backup) fn is_mark(text: &str) -> bool {
    hex::decode(text).is_ok_and(|bytes| bytes.len() == MARK_BYTES)
}

/// Returns the marks of this node and the other members.
pub(crate) fn marks(node: &Node) -> BTreeSet<String> {
    let members = node.members();
    let incarnations =
        members.iter().filter_map(|it| it.incarnation).chain([node.internal().incarnation()]);
    marks_of(node.cluster_id(), incarnations)
}

/// Returns the marks of the data directories of a cluster that have these random ids.
pub(in crate::backup) fn marks_of(
    cluster_id: ClusterId,
    incarnations: impl Iterator<Item = [u8; 16]>,
) -> BTreeSet<String> {
    let cluster = Sha256::new_with_prefix(cluster_id.as_bytes());
    let hashes = incarnations.map(|it| cluster.clone().chain_update(it).finalize());
    hashes.map(|hash| hex::encode(&hash[..MARK_BYTES])).collect()
}

/// The sizes of the files in a store, by name. `HISTORY/log/` stands for all in that folder.
#[derive(Default)]
pub(crate) struct Inventory(pub(crate) BTreeMap<String, u64>);

impl Inventory {
    /// Returns the history to which a cluster with these marks adds.
    pub(crate) fn history_of(&self, marks: &BTreeSet<String>) -> Option<&str> {
        self.histories_of(marks).into_iter().find(|history| !self.has(history, CLOSED))
    }

    /// Returns all histories that have one of these marks, also those that are closed.
    pub(in crate::backup) fn histories_of(&self, marks: &BTreeSet<String>) -> BTreeSet<&str> {
        let all = self.0.keys().filter_map(|name| name.split_once(MEMBERS));
        let own = all.filter(|(history, mark)| is_mark(history) && marks.contains(*mark));
        own.map(|(history, _)| history).collect()
    }

    /// Returns the id with which a cluster begins a history. All its nodes come to the same one.
    pub(in crate::backup) fn new_history(
        &self,
        first_mark: &str,
        closed: &BTreeSet<String>,
    ) -> String {
        let mut id = first_mark.to_owned();
        while closed.contains(&id) || self.has(&id, CLOSED) {
            id = hex::encode(&Sha256::digest(&id)[..MARK_BYTES]);
        }
        id
    }

    pub(in crate::backup) fn has(&self, history: &str, file: &str) -> bool {
        self.0.contains_key(&format!("{history}/{file}"))
    }

    /// Returns the names of the marks that a history lacks.
    pub(crate) fn missing_marks(&self, history: &str, marks: &BTreeSet<String>) -> Vec<String> {
        let names = marks.iter().map(|mark| format!("{history}{MEMBERS}{mark}"));
        names.filter(|name| !self.0.contains_key(name)).collect()
    }

    /// Returns the backups of all histories directly below the location.
    pub(crate) fn backups(&self) -> BTreeSet<BackupName> {
        let direct =
            self.0.iter().filter(|(name, size)| name.matches('/').count() == 1 && **size > 0);
        direct.filter_map(|(name, _)| BackupName::parse(name)).collect()
    }

    /// Returns the time of the newest data in a history. A backup from `end_unix_ms` on was made
    /// while a clock was ahead. When its time comes, it counts only if nothing was written since.
    pub(crate) fn newest(&self, history: &str, end_unix_ms: u64) -> Option<u64> {
        let own = self.backups().into_iter().filter(|it| it.history == history);
        own.map(|it| it.time_unix_ms).rfind(|time| *time < end_unix_ms)
    }

    /// Returns the backups of a history that are older than those of `keep` periods. Duplicates
    /// within a period thus displace nothing.
    pub(crate) fn surplus(&self, history: &str, period_ms: u64, keep: usize) -> Vec<BackupName> {
        let newest_first = self.backups().into_iter().rev().filter(|it| it.history == history);
        beyond_periods(newest_first, |it| it.time_unix_ms / period_ms, keep)
    }
}

/// Returns the backups that follow those of the first `keep` periods.
pub(in crate::backup) fn beyond_periods<T>(
    newest_first: impl Iterator<Item = T>,
    period_of: impl Fn(&T) -> u64,
    keep: usize,
) -> Vec<T> {
    let mut periods = BTreeSet::new();
    let surplus = newest_first.skip_while(|it| {
        periods.insert(period_of(it));
        periods.len() <= keep
    });
    surplus.collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    const OURS: &str = "00000000000000aa";

    fn inventory() -> Inventory {
        let names = [
            "00000000000000aa/members/one",
            // The clock was ahead.
            "00000000000000aa/20990101T000000Z-T1-I5.backup",
            "00000000000000aa/20270101T000000Z-T1-I9.backup.age",
            "00000000000000aa/20270102T000000Z-T1-I10.backup.age",
            "00000000000000aa/20270102T060000Z-T2-I11.backup.age",
            "00000000000000aa/20270103T000000Z-T2-I12.backup.age.unfinished-write",
            "00000000000000aa/before-the-upgrade.backup",
            "00000000000000bb/members/two",
            "00000000000000bb/20260101T000000Z-T1-I900.backup",
            "copy/00000000000000aa/members/three",
            "copy/00000000000000aa/20200101T000000Z-T1-I1.backup",
        ];
        Inventory(names.map(|name| (name.to_owned(), 1)).into())
    }

    #[test]
    fn retention_deletes_only_the_oldest_data_of_its_own_history() {
        for (keep, expected) in [(1, &[9, 5][..]), (2, &[5]), (3, &[])] {
            let surplus = inventory().surplus(OURS, 86_400_000, keep);
            assert_eq!(Vec::from_iter(surplus.iter().map(|it| it.last.index)), expected);
        }
    }

    #[test]
    fn old_data_with_a_late_date_is_never_the_newest() {
        let newest = inventory().newest(OURS, u64::MAX).unwrap();
        assert_eq!(utc(newest).strftime(TIME_FORMAT).to_string(), "20270102T060000Z");
    }

    #[test]
    fn a_history_belongs_to_those_who_share_a_member_with_it() {
        assert_eq!(inventory().history_of(&["new".into(), "one".into()].into()), Some(OURS));
        assert_eq!(inventory().history_of(&["new".into(), "three".into()].into()), None);
    }

    #[test]
    fn a_closed_history_is_never_continued_or_begun_again() {
        let mut inventory = inventory();
        inventory.0.insert(format!("{OURS}/{CLOSED}"), 0);
        assert_eq!(inventory.history_of(&["one".into()].into()), None);

        let second = inventory.new_history(OURS, &BTreeSet::new());
        let third = inventory.new_history(OURS, &[second.clone()].into());
        assert!(is_mark(&second) && second != OURS && third != second && third != OURS);
    }
}
