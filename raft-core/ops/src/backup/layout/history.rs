//! The backups and pieces of one history, and how far they reach, by their names alone.
//!
//! Pieces may overlap, because several nodes store one around a change of leader. They hold only
//! committed entries, so they agree where they do, unless the folder has several pasts
//! (`pasts.rs`).

use std::cmp::Reverse;
use std::collections::BTreeSet;
use std::fmt::Display;
use std::path::{Path, PathBuf};

use raft_core::Position;

use crate::backup::layout::choice::{Lineage, Span};
use crate::backup::layout::names::{ABANDONED, BackupName, CLOSED, Inventory, NO_ID, RESTORED};
use crate::backup::layout::piece_names::{FOLDER, PieceName, is_piece};

/// One folder. Each node's directory can have its own copy of a history.
#[derive(Debug, Default)]
pub(crate) struct History {
    /// The name of the folder in its store, with a final slash. It is empty for the store itself.
    pub(crate) folder: String,
    pub(crate) id: String,
    /// Ordered by position.
    pub(crate) backups: Vec<BackupName>,
    /// Those that were listed, ordered by their beginnings, and then the longest first.
    pub(crate) pieces: Vec<PieceName>,
    /// Index of the backup from which on the pieces were listed; 0 if all were.
    pub(in crate::backup) listed_from: Option<u64>,
    /// The marks of `base_mark` that were listed.
    pub(in crate::backup) authors: BTreeSet<String>,
    /// Files that end like pieces, but whose names cannot be read.
    pub(in crate::backup) strays: Vec<String>,
    pub(in crate::backup) lineage: Option<Lineage>,
    marks: BTreeSet<String>,
    pub(in crate::backup) is_closed: bool,
    pub(in crate::backup) is_abandoned: bool,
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
    /// Returns a history without its pieces. One whose first upload is not complete has no backup.
    pub(in crate::backup) fn in_folder(inventory: &Inventory, folder: &str, id: &str) -> History {
        let mut history = History { folder: folder.into(), id: id.into(), ..History::default() };
        if id != NO_ID {
            history.marks.insert(id.into());
        }
        if !inventory.0.contains_key(&history.log_folder()) {
            history.listed_from = Some(0);
        }

        let names = inventory.0.range(folder.to_owned()..).map(|(name, _)| name);
        for name in names.map_while(|name| name.strip_prefix(folder)) {
            if let Some(mark) = name.strip_prefix("members/") {
                history.marks.insert(mark.into());
            } else if let Some(mark) = name.strip_prefix("lineage/") {
                let id = mark.trim_end_matches(RESTORED).into();
                history.lineage = Some(Lineage { id, is_restored: mark.ends_with(RESTORED) });
            }
            history.backups.extend(BackupName::of_file(id, name));
            history.is_closed |= name == CLOSED;
            history.is_abandoned |= name == ABANDONED;
        }
        history.backups.sort();
        history
    }

    /// Returns whether the cluster with these marks has made it.
    pub(in crate::backup) fn is_of(&self, marks: &BTreeSet<String>) -> bool {
        !self.marks.is_disjoint(marks)
    }

    pub(in crate::backup) fn log_folder(&self) -> String {
        format!("{}log/", self.folder)
    }

    /// Adds files of the folder `log`, with their sizes.
    pub(in crate::backup) fn add_files(&mut self, files: impl IntoIterator<Item = (String, u64)>) {
        let mut pieces = Vec::new();
        for (file, bytes) in files {
            if let Some(piece) = PieceName::of_file(&self.id, &file) {
                pieces.push(PieceName { bytes, ..piece });
            } else if is_piece(&file) {
                self.strays.push(format!("{}{file}", self.log_folder()));
            } else if file.ends_with(".base") {
                self.authors.insert(format!("{}{FOLDER}{file}", self.id));
            }
        }
        self.strays.sort();
        self.strays.dedup();
        self.add_pieces(pieces);
    }

    pub(in crate::backup) fn add_pieces(&mut self, pieces: Vec<PieceName>) {
        self.pieces.extend(pieces);
        self.pieces.sort_by_key(|it| {
            (it.after.index, Reverse(it.last.index), it.time_unix_ms, it.is_encrypted)
        });
        self.pieces.dedup();
    }

    /// Forgets all but one way from a backup.
    pub(in crate::backup) fn keep_only(&mut self, base: &BackupName, pieces: Vec<PieceName>) {
        self.backups = vec![base.clone()];
        self.pieces.clear();
        self.add_pieces(pieces);
    }

    /// Returns the name that a backup or a piece has in the store.
    pub(crate) fn name_of(&self, file: impl Display) -> String {
        format!("{}{}", self.folder, &file.to_string()[self.id.len() + 1..])
    }

    /// Returns the path or URL of the folder.
    pub(crate) fn path(&self, location: &Path) -> PathBuf {
        match self.folder.strip_suffix('/') {
            Some(folder) => location.join(folder),
            None => location.into(),
        }
    }

    /// Describes the history for a choice. It is `None` if there is neither backup nor piece.
    pub(crate) fn span(&self, location: &Path) -> Option<Span> {
        let of_backup = self.backups.first().map(|it| (it.last, it.time_unix_ms));
        let of_piece = self.pieces.first().map(|it| (it.last, it.time_unix_ms));
        let (first, first_unix_ms) = of_backup.or(of_piece)?;
        Some(Span {
            paths: vec![self.path(location)],
            marks: self.marks.clone(),
            lineage: self.lineage.clone(),
            first,
            first_unix_ms,
            last: self.end(),
            last_unix_ms: self.end_unix_ms(),
            closed_id: self.is_closed.then(|| self.id.clone()),
            is_abandoned: self.is_abandoned,
        })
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
        self.chains_from(self.backups.iter().map(|it| (it.last, it.time_unix_ms)))
    }

    /// Works like [`History::chains`], but takes the pieces that were not listed to have no gap.
    pub(in crate::backup) fn listed_chains(&self) -> Vec<Chain> {
        let (Some(1..), Some(piece), Some(oldest)) =
            (self.listed_from, self.pieces.first(), self.backups.first())
        else {
            return self.chains();
        };

        let newest = self.backups.last().unwrap_or(oldest);
        let start = piece.after.min(newest.last).max(oldest.last);
        let backups = self.backups.iter().map(|it| (it.last, it.time_unix_ms));
        let mut starts = Vec::from_iter(backups.filter(|(last, _)| *last >= start));
        if starts.first().is_none_or(|(last, _)| *last != start) {
            starts.insert(0, (start, 0));
        }
        self.chains_from(starts)
    }

    fn chains_from(&self, starts: impl IntoIterator<Item = (Position, u64)>) -> Vec<Chain> {
        let mut chains = Vec::<Chain>::new();
        for (first, first_unix_ms) in starts {
            if chains.last().is_some_and(|it| first.index <= it.last.index) {
                continue;
            }
            let end = self.pieces_after(first).last();
            chains.push(Chain {
                first,
                first_unix_ms,
                last: end.map_or(first, |it| it.last),
                last_unix_ms: end.map_or(0, |it| it.time_unix_ms).max(first_unix_ms),
            });
        }
        chains
    }

    /// Returns the last position in any name, also beyond a gap.
    pub(crate) fn end(&self) -> Position {
        let of_backups = self.backups.iter().map(|it| it.last);
        of_backups.chain(self.pieces.iter().map(|it| it.last)).max().unwrap_or_default()
    }

    /// Returns the time up to which the log is known to have been archived.
    pub(crate) fn archived_unix_ms(&self) -> Option<u64> {
        // An idle server stores its first piece up to an hour after its first backup. Later backups
        // do not count, because they are made whether or not the log is archived.
        let begun = self.backups.first().map(|it| it.time_unix_ms);
        self.pieces.iter().map(|it| it.time_unix_ms).max().or(begun)
    }

    /// Returns whether a backup is the newest. Its time may be finer than that in its name.
    pub(in crate::backup) fn ends_with(&self, backup: &BackupName) -> bool {
        self.backups.last().is_some_and(|it| it.to_string() == backup.to_string())
    }

    /// Returns the time of the newest data.
    pub(crate) fn end_unix_ms(&self) -> u64 {
        let of_piece = self.pieces.iter().max_by_key(|it| it.last).map(|it| it.time_unix_ms);
        self.backups.last().map(|it| it.time_unix_ms).max(of_piece).unwrap_or_default()
    }
}

#[cfg(any(test, feature = "fuzzing"))]
impl History {
    /// Returns a history from names that include those of its pieces.
    pub(in crate::backup) fn among(
        names: impl IntoIterator<Item: AsRef<str>>,
        folder: &str,
    ) -> History {
        let inventory = Inventory(names.into_iter().map(|it| (it.as_ref().into(), 1)).collect());
        let id = folder.rsplit('/').next().unwrap_or_default();
        let mut history = History::in_folder(&inventory, &format!("{folder}/"), id);

        let log = history.log_folder();
        let files = inventory.0.keys().filter_map(|name| name.strip_prefix(&log));
        history.add_files(files.filter(|it| !it.contains('/')).map(|it| (it.into(), 1)));
        history
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::backup::layout::piece_names::is_surplus;
    use crate::backup::store::directory::is_backup;

    const OURS: &str = "00000000000000aa";

    fn names() -> Vec<String> {
        let folder = OURS;
        let backups = [5, 12, 40].map(|at| format!("{folder}/20270101T000000Z-T1-I{at}.backup"));
        let pieces = [(5, 9), (5, 10), (9, 12), (10, 15), (15, 20), (21, 30), (35, 45)]
            .map(|(from, to)| format!("{folder}/log/20270101T000000Z_T1-I{from}_T1-I{to}.piece"));
        assert!(!pieces.iter().any(|it| is_backup(it.as_ref())));

        let foreign = "00000000000000bb/log/20270101T000000Z_T1-I20_T1-I40.piece".to_owned();
        [&backups[..], &pieces, &[foreign]].concat()
    }

    fn spans(names: &[String]) -> Vec<(u64, u64)> {
        History::among(names, OURS)
            .chains()
            .iter()
            .map(|it| (it.first.index, it.last.index))
            .collect()
    }

    #[test]
    fn a_chain_passes_overlaps_and_ends_at_one_missing_entry() {
        assert_eq!(spans(&names()), [(5, 20), (40, 45)]);
    }

    #[test]
    fn pieces_that_were_not_listed_are_no_gap() {
        let mut history = History::among(names(), OURS);
        history.pieces.retain(|it| it.after.index >= 15);
        history.listed_from = Some(40);
        let chains = history.listed_chains();
        let spans = Vec::from_iter(chains.iter().map(|it| (it.first.index, it.last.index)));
        assert_eq!(spans, [(15, 20), (40, 45)]);
    }

    #[test]
    fn a_new_backup_does_not_make_a_dead_archive_look_current() {
        let archived = |name: &str| {
            let all = [names(), vec![format!("00000000000000aa/{name}")]].concat();
            History::among(all, OURS).archived_unix_ms().unwrap()
        };
        let with_piece = archived("log/20270101T010000Z_T1-I45_T1-I50.piece");
        assert_eq!(archived("20270101T010000Z-T1-I50.backup"), with_piece - 3_600_000);

        let unarchived = History::among(&names()[..3], OURS);
        assert!(unarchived.pieces.is_empty() && unarchived.backups.len() > 1);
        assert_eq!(unarchived.archived_unix_ms(), Some(unarchived.backups[0].time_unix_ms));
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

    #[test]
    fn the_end_has_the_time_of_the_piece_that_reaches_furthest() {
        let overlapping = format!("{OURS}/log/20270101T010000Z_T1-I30_T2-I50.piece");
        let history = History::among([names(), vec![overlapping]].concat(), OURS);
        assert_eq!(history.end_unix_ms(), history.backups[0].time_unix_ms + 3_600_000);
    }

    #[test]
    fn a_node_recognises_its_backup_although_the_name_has_whole_seconds() {
        let history = History::among(names(), OURS);
        let mut stored = history.backups[2].clone();
        stored.time_unix_ms += 567;
        assert!(history.ends_with(&stored));
        assert!(!history.ends_with(&history.backups[1]));
    }
}
