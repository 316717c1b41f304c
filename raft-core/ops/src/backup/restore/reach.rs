//! Whether the backups of a cluster reach further than the data that an operator is about to use.
//!
//! A backup lacks the archived log after it, and a survivor may have been cut off long before the
//! others were lost. A node's directory of backups also lacks what the other nodes have stored
//! beside it. Names and plain heads show all that, so no key is needed.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context as _, Result};
use raft_core::Position;
use raft_core::internal::contents::BackupOrigin;
use raft_core::offline::identity::DirectoryIdentity;
use tokio::time::timeout;

use crate::backup::layout::history::History;
use crate::backup::layout::listing::{Depth, list_certain_end, outline};
use crate::backup::layout::names::{BackupName, NO_ID, is_mark, marks_of};
use crate::backup::restore::search::is_location;
use crate::backup::store::Store;
use crate::backup::store::directory::{backups_within, neighbours};
use crate::cli::output::warning;

/// Maximum time to wait for a location, as for any answer of a store.
const TIMEOUT: Duration = Duration::from_secs(30);

/// The places of a node's scheduled backups.
#[derive(Debug)]
pub struct Locations {
    pub backup_dir: Option<PathBuf>,
    pub backup_url: Option<PathBuf>,
    /// Whether the node has `--backup-log-every`.
    pub archives_log: bool,
}

/// What a data directory or a backup has of its cluster.
#[derive(Debug)]
pub struct Holding {
    marks: BTreeSet<String>,
    last: Position,
    /// Present for a backup.
    time_unix_ms: Option<u64>,
}

/// The end of the last unbroken chain of a history, or of a backup outside any history.
#[derive(Debug, Default)]
pub struct Reach {
    /// The history's folder, or that backup.
    folder: PathBuf,
    is_file: bool,
    pub(crate) last: Position,
    last_unix_ms: u64,
    /// The end of the pieces, without the backups.
    archived: Position,
    /// Whether pieces follow after a gap, so that a restore must name `last`.
    has_gap: bool,
    is_encrypted: bool,
    is_closed: bool,
}

impl Locations {
    pub(crate) fn all(&self) -> Vec<&Path> {
        self.backup_dir.iter().chain(&self.backup_url).map(PathBuf::as_path).collect()
    }
}

impl Holding {
    /// The term of `last` is 0 if it is not known.
    pub fn of_node(node: &DirectoryIdentity, last: Position) -> Holding {
        let incarnations = node.known_members.iter().map(|(_, it)| *it).chain([node.incarnation]);
        Holding { marks: marks_of(node.cluster_id, incarnations), last, time_unix_ms: None }
    }

    pub(crate) fn of_backup(origin: &BackupOrigin) -> Holding {
        let summary = origin.summary();
        let marks = marks_of(summary.cluster_id, origin.incarnations());
        Holding { marks, last: summary.last, time_unix_ms: Some(summary.time_unix_ms) }
    }

    /// Returns the history of the same cluster that goes furthest beyond this, if there is one.
    pub async fn exceeded_in(&self, locations: &[&Path]) -> Result<Option<Reach>> {
        let mut all = Vec::new();
        for location in locations {
            // Of equal ones, the last is chosen.
            all.extend(self.reaches_beside(location).await);
            all.extend(self.reaches_in(location).await?);
        }
        all.retain(|it| self.is_exceeded_by(it));
        Ok(all.into_iter().max_by_key(|it| it.last))
    }

    /// Works like [`Holding::exceeded_in`] for a state that was read from `source`, and is to be
    /// restored at a node. `is_joined` says that it includes the archived log of that source.
    pub(crate) async fn exceeded_at(
        &self,
        node: &Locations,
        source: &Path,
        is_joined: bool,
    ) -> Result<Option<Reach>> {
        // A copy has lost its folder, and a file that was made by hand never had one.
        let mut all = Vec::new();
        for location in node.all() {
            match self.reaches_in(location).await {
                Ok(found) => all.extend(found),
                Err(error) if node.archives_log => return Err(error),
                Err(error) => warning(&format!("{error:#}. It may have later writes.")),
            }
        }

        // Whoever takes the end of a closed history wants its writes in place of the later ones.
        let wants_closed = all.iter().any(|it| it.is_closed && self.is_end_of(it));
        if wants_closed {
            all.clear();
        }
        all.retain(|it| self.is_exceeded_by(it) && (node.archives_log || it.archived > self.last));

        // A location stands for the newest state. Whoever names a file has seen the later files.
        let mut beside = Vec::new();
        let own = node.backup_dir.as_deref().into_iter().chain(directory_of(source));
        for location in own.filter(|_| !wants_closed) {
            beside.extend(self.reaches_beside(location).await);
        }
        let wants_newest = is_location(source);
        beside.retain(|it| self.is_exceeded_by(it) && (wants_newest || it.archived > self.last));
        // Of equal ones, the last is chosen.
        all.splice(..0, beside);

        if is_joined {
            // A cluster that still runs has added to the source meanwhile.
            all.retain(|it| !is_nested(source, &it.folder));
        } else if is_location(source) {
            all.extend(self.exceeded_in(&[source]).await?);
        } else {
            all.extend(log_after(source).await?.map(|(_, reach)| reach));
        }
        Ok(all.into_iter().max_by_key(|it| it.last))
    }

    /// Works like [`Holding::exceeded_in`] for the neighbours of a directory alone.
    pub(super) async fn exceeded_beside(&self, directory: &Path) -> Option<Reach> {
        let all = Box::pin(self.reaches_beside(directory_of(directory)?)).await;
        all.into_iter().filter(|it| self.is_exceeded_by(it)).max_by_key(|it| it.last)
    }

    fn is_exceeded_by(&self, reach: &Reach) -> bool {
        // An archive has only committed entries. A longer log of an earlier term thus lacks some.
        let own = self.last;
        let is_later = if own.term == 0 { reach.last.index > own.index } else { reach.last > own };
        is_later && !reach.is_closed
    }

    /// A cluster that was set back comes to the same position again, but at a later time.
    fn is_end_of(&self, reach: &Reach) -> bool {
        self.last == reach.last
            && self.time_unix_ms.is_some_and(|it| it / 1000 <= reach.last_unix_ms / 1000)
    }

    /// Returns the current and the closed histories of the same cluster.
    async fn reaches_in(&self, location: &Path) -> Result<Vec<Reach>> {
        let listed = timeout(TIMEOUT, Box::pin(self.list(location, Depth::All))).await;
        let listed = listed.with_context(|| format!("no answer within {TIMEOUT:?}")).flatten();
        listed.with_context(|| format!("{} was not read", location.display()))
    }

    /// Returns what the same cluster has in the directories beside a location. Those may belong to
    /// anybody, so they are not searched deeply, and one that cannot be read is passed over.
    async fn reaches_beside(&self, location: &Path) -> Vec<Reach> {
        let mut all = Vec::new();
        for neighbour in neighbours(location) {
            let histories = Box::pin(self.list(&neighbour, Depth::Histories)).await;
            all.extend(histories.unwrap_or_default());
            all.extend(backups_within(&neighbour).into_iter().filter_map(|it| self.reach_of(it)));
        }
        all
    }

    /// Returns `None` unless a file is a plain backup of the same cluster, and fit to be restored.
    fn reach_of(&self, file: PathBuf) -> Option<Reach> {
        let origin = file.is_file().then(|| BackupOrigin::of(&file))?.ok()?;
        let Holding { marks, last, .. } = Holding::of_backup(&origin);
        let is_usable = !marks.is_disjoint(&self.marks) && !origin.summary().is_fenced;
        is_usable.then(|| Reach { folder: file, is_file: true, last, ..Reach::default() })
    }

    async fn list(&self, location: &Path, depth: Depth) -> Result<Vec<Reach>> {
        let store = Store::open(location)?;
        let mut histories = outline(&store, "", depth).await?.histories;
        histories.retain(|it| it.is_of(&self.marks) && (it.is_closed || !it.is_abandoned));

        let mut all = Vec::new();
        for mut history in histories {
            list_certain_end(&store, &mut history).await?;
            all.extend(Reach::of(&history, location));
        }
        Ok(all)
    }
}

/// Returns the directory of backups that has a file, or the folder of a history.
fn directory_of(source: &Path) -> Option<&Path> {
    let is_history =
        |folder: &Path| folder.file_name().is_some_and(|it| is_mark(&it.to_string_lossy()));
    source.ancestors().find(|it| it.is_dir() && !is_history(it))
}

/// Returns whether one of two paths or URLs lies within the other.
fn is_nested(one: &Path, other: &Path) -> bool {
    let [one, other] = [one, other].map(|it| it.canonicalize().unwrap_or_else(|_| it.into()));
    one.starts_with(&other) || other.starts_with(&one)
}

/// Returns the position of a backup and the reach of its folder, if the log there goes beyond it.
pub(crate) async fn log_after(file: &Path) -> Result<Option<(Position, Reach)>> {
    let file = file.canonicalize().unwrap_or_else(|_| file.into());
    let name = file.file_name().and_then(|it| BackupName::of_file(NO_ID, it.to_str()?));
    let (Some(folder), Some(BackupName { last, .. })) = (file.parent(), name) else {
        return Ok(None);
    };

    let store = Store::open(folder)?;
    let id = folder.file_name().unwrap_or_default().to_string_lossy();
    let histories = outline(&store, &id, Depth::Histories).await?.histories;
    let Some(mut history) = histories.into_iter().find(|it| it.folder.is_empty()) else {
        return Ok(None);
    };
    list_certain_end(&store, &mut history).await?;

    // Whoever names one of several full backups has seen the later ones.
    let reach = Reach::of(&history, folder).filter(|it| it.archived.index > last.index);
    Ok(reach.map(|reach| (last, reach)))
}

impl Reach {
    fn of(history: &History, location: &Path) -> Option<Reach> {
        let chain = history.chains().pop()?;
        let backup = history.backups.last()?;
        Some(Reach {
            folder: history.path(location),
            is_file: false,
            last: chain.last,
            last_unix_ms: chain.last_unix_ms,
            archived: history.pieces.iter().map(|it| it.last).max().unwrap_or_default(),
            has_gap: chain.last.index < history.end().index,
            is_encrypted: backup.is_encrypted
                || history.pieces_after(backup.last).any(|it| it.is_encrypted),
            is_closed: history.is_closed,
        })
    }

    /// Says what goes on, in a refusal.
    pub(crate) fn subject(&self) -> &'static str {
        if self.is_file { "another node's backup" } else { "the archived log" }
    }

    /// Returns the arguments of the restore that gets there. `has_key` leaves out `--identity`.
    pub fn arguments(&self, has_key: bool) -> Vec<String> {
        let mut words = vec![self.folder.display().to_string()];
        if self.has_gap {
            words.extend(["--until".into(), self.last.to_string()]);
        } else if !self.is_file {
            words.push("--latest".into());
        }
        if self.is_encrypted && !has_key {
            words.extend(["--identity".into(), "KEY_FILE".into()]);
        }
        words
    }
}
