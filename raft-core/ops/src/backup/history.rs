//! The backups and pieces of one history, and how far they reach, by their names alone.
//!
//! Pieces may overlap, because several nodes store one around a change of leader. They hold only
//! committed entries, so they agree where they do.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::fmt::Display;
use std::path::PathBuf;

use raft_core::Position;

use crate::backup::inventory::{BackupName, Inventory};
use crate::backup::piece::PieceName;

#[derive(Debug, Default)]
pub(crate) struct History {
    /// What precedes the id in the paths. Each node's directory can have its own copy of a history.
    pub(crate) parent: String,
    pub(crate) id: String,
    /// Ordered by position.
    pub(crate) backups: Vec<BackupName>,
    /// Ordered by their beginnings, and then the longest first.
    pub(crate) pieces: Vec<PieceName>,
}

/// A backup and the pieces that follow it without a gap. All of its positions can be restored.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Chain {
    pub(crate) first: Position,
    pub(crate) first_unix_ms: u64,
    pub(crate) last: Position,
    pub(crate) last_unix_ms: u64,
}

impl History {
    /// Sorts paths into their histories. One whose first upload is not complete has no backup.
    pub(crate) fn group(paths: impl IntoIterator<Item: AsRef<str>>) -> Vec<History> {
        let mut all = BTreeMap::<_, History>::new();
        for path in paths {
            let path = path.as_ref();
            let parent =
                |name: &dyn Display| path[..path.len() - name.to_string().len()].to_owned();
            if let Some(name) = PieceName::parse(path) {
                all.entry((parent(&name), name.history.clone())).or_default().pieces.push(name);
            } else if let Some(name) = BackupName::parse(path) {
                all.entry((parent(&name), name.history.clone())).or_default().backups.push(name);
            }
        }

        let sorted = all.into_iter().map(|((parent, id), mut history)| {
            history.backups.sort();
            history.pieces.sort_by_key(|it| (it.after.index, Reverse(it.last.index)));
            History { parent, id, ..history }
        });
        sorted.collect()
    }

    /// Returns a history of a node's own location. It is empty if it has no files.
    pub(crate) fn within(inventory: &Inventory, id: &str) -> History {
        let names = inventory.0.iter().filter(|(_, size)| **size > 0).map(|(name, _)| name);
        let mut all = History::group(names).into_iter();
        all.find(|it| it.parent.is_empty() && it.id == id).unwrap_or_default()
    }

    pub(crate) fn path(&self, name: impl Display) -> PathBuf {
        format!("{}{name}", self.parent).into()
    }

    /// Returns the pieces that continue a position, up to the first gap.
    pub(crate) fn pieces_after(&self, mut end: Position) -> impl Iterator<Item = &PieceName> {
        self.pieces.iter().filter(move |piece| {
            let continues = (piece.after.index..piece.last.index).contains(&end.index);
            if continues {
                end = piece.last;
            }
            continues
        })
    }

    /// Returns the chains, the oldest first. There is a gap between each two.
    pub(crate) fn chains(&self) -> Vec<Chain> {
        let mut chains = Vec::<Chain>::new();
        for backup in &self.backups {
            if chains.last().is_some_and(|it| backup.last.index <= it.last.index) {
                continue;
            }
            let end = self.pieces_after(backup.last).last();
            chains.push(Chain {
                first: backup.last,
                first_unix_ms: backup.time_unix_ms,
                last: end.map_or(backup.last, |it| it.last),
                last_unix_ms: end.map_or(0, |it| it.time_unix_ms).max(backup.time_unix_ms),
            });
        }
        chains
    }

    /// Returns the last position in any name, also beyond a gap.
    pub(crate) fn end(&self) -> Position {
        let of_backups = self.backups.iter().map(|it| it.last);
        of_backups.chain(self.pieces.iter().map(|it| it.last)).max().unwrap_or_default()
    }

    /// Returns the time up to which the log is known to have been archived. Backups do not count,
    /// because they are made whether or not that works.
    pub(crate) fn archived_unix_ms(&self) -> Option<u64> {
        self.pieces.iter().map(|it| it.time_unix_ms).max()
    }

    /// Returns the time of the newest data.
    pub(crate) fn end_unix_ms(&self) -> u64 {
        let of_piece = self.pieces.last().map(|it| it.time_unix_ms);
        self.backups.last().map(|it| it.time_unix_ms).max(of_piece).unwrap_or_default()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::backup::location::is_backup;
    use crate::backup::piece::is_surplus;

    fn names() -> Vec<String> {
        let folder = "00000000000000aa";
        let backups = [5, 12, 40].map(|at| format!("{folder}/20270101T000000Z-T1-I{at}.backup"));
        let pieces = [(5, 9), (5, 10), (9, 12), (10, 15), (15, 20), (21, 30), (35, 45)]
            .map(|(from, to)| format!("{folder}/log/20270101T000000Z_T1-I{from}_T1-I{to}.piece"));
        assert!(!pieces.iter().any(|it| is_backup(it.as_ref())));

        let foreign = "00000000000000bb/log/20270101T000000Z_T1-I20_T1-I40.piece".to_owned();
        [&backups[..], &pieces, &[foreign]].concat()
    }

    fn spans(names: &[String]) -> Vec<(u64, u64)> {
        History::group(names)[0].chains().iter().map(|it| (it.first.index, it.last.index)).collect()
    }

    #[test]
    fn a_chain_passes_overlaps_and_ends_at_one_missing_entry() {
        assert_eq!(spans(&names()), [(5, 20), (40, 45)]);
    }

    #[test]
    fn a_new_backup_does_not_make_a_dead_archive_look_current() {
        let archived = |name: &str| {
            let all = [names(), vec![format!("00000000000000aa/{name}")]].concat();
            History::group(all)[0].archived_unix_ms().unwrap()
        };
        let with_piece = archived("log/20270101T010000Z_T1-I45_T1-I50.piece");
        assert_eq!(archived("20270101T010000Z-T1-I50.backup"), with_piece - 3_600_000);
        assert_eq!(History::group(&names()[..3])[0].archived_unix_ms(), None);
    }

    #[test]
    fn retention_leaves_the_chains_of_the_kept_backups_and_other_histories() {
        for (oldest, left, expected) in [(1, 7, &[(12, 20), (40, 45)][..]), (2, 3, &[(40, 45)])] {
            let mut names = names().split_off(oldest);
            let oldest = BackupName::parse(&names[0]).unwrap();
            names.retain(|name| !is_surplus(name, &oldest));
            assert_eq!((names.len(), &spans(&names)[..]), (left, expected));
        }
    }
}
