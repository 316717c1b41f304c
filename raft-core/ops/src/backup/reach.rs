//! Whether the backups of a cluster reach further than the data that an operator is about to use.
//!
//! A backup lacks the archived log after it, and a survivor may have been cut off long before the
//! others were lost. The names alone show that, so no key is needed.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context as _, Result};
use raft_core::Position;
use raft_core::offline::contents::BackupOrigin;
use raft_core::offline::identity::DirectoryIdentity;
use tokio::time::timeout;

use crate::backup::history::History;
use crate::backup::inventory::{BackupName, NO_ID, marks_of};
use crate::backup::listing::{Depth, list_certain_end, outline};
use crate::backup::store::Store;

/// Maximum time to wait for a location, as for any answer of a store.
const TIMEOUT: Duration = Duration::from_secs(30);

/// What a data directory or a backup has of its cluster.
#[derive(Debug)]
pub struct Holding {
    marks: BTreeSet<String>,
    last: Position,
}

/// The end of the last unbroken chain of a history.
#[derive(Debug)]
pub struct Reach {
    folder: PathBuf,
    pub(crate) last: Position,
    /// Whether pieces follow after a gap, so that a restore must name `last`.
    has_gap: bool,
    is_encrypted: bool,
}

impl Holding {
    /// The term of `last` is 0 if it is not known.
    pub fn of_node(node: &DirectoryIdentity, last: Position) -> Holding {
        let incarnations = node.known_members.iter().map(|(_, it)| *it).chain([node.incarnation]);
        Holding { marks: marks_of(node.cluster_id, incarnations), last }
    }

    pub(crate) fn of_backup(origin: &BackupOrigin) -> Holding {
        let summary = origin.summary();
        Holding { marks: marks_of(summary.cluster_id, origin.incarnations()), last: summary.last }
    }

    /// Returns the history of the same cluster that goes furthest beyond this, if there is one.
    pub async fn exceeded_in(&self, locations: &[&Path]) -> Result<Option<Reach>> {
        let mut all = Vec::new();
        for location in locations {
            let listed = timeout(TIMEOUT, Box::pin(self.reaches_in(location))).await;
            let listed = listed.with_context(|| format!("no answer within {TIMEOUT:?}")).flatten();
            all.extend(listed.with_context(|| format!("{} was not read", location.display()))?);
        }

        // An archive has only committed entries. A longer log of an earlier term thus lacks some.
        let own = self.last;
        all.retain(|it| if own.term == 0 { it.last.index > own.index } else { it.last > own });
        Ok(all.into_iter().max_by_key(|it| it.last))
    }

    async fn reaches_in(&self, location: &Path) -> Result<Vec<Reach>> {
        let store = Store::open(location)?;
        let histories = outline(&store, "", Depth::Histories).await?.histories;

        let mut all = Vec::new();
        for mut history in histories.into_iter().filter(|it| it.is_current_for(&self.marks)) {
            list_certain_end(&store, &mut history).await?;
            all.extend(Reach::of(&history, location));
        }
        Ok(all)
    }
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
    let has_log = history.pieces.iter().any(|it| it.last.index > last.index);
    Ok(Reach::of(&history, folder).filter(|_| has_log).map(|reach| (last, reach)))
}

impl Reach {
    fn of(history: &History, location: &Path) -> Option<Reach> {
        let chain = history.chains().pop()?;
        let backup = history.backups.last()?;
        Some(Reach {
            folder: history.path(location),
            last: chain.last,
            has_gap: chain.last.index < history.end().index,
            is_encrypted: backup.is_encrypted
                || history.pieces_after(backup.last).any(|it| it.is_encrypted),
        })
    }

    /// Returns the arguments of the restore that gets there. `has_key` leaves out `--identity`.
    pub fn arguments(&self, has_key: bool) -> Vec<String> {
        let mut words = vec![self.folder.display().to_string()];
        if self.has_gap {
            words.extend(["--until".into(), self.last.to_string()]);
        } else {
            words.push("--latest".into());
        }
        if self.is_encrypted && !has_key {
            words.extend(["--identity".into(), "KEY_FILE".into()]);
        }
        words
    }
}
