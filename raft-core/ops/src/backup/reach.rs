//! How far the backups of a data directory's own cluster can be restored.
//!
//! A survivor may have been cut off long before the others were lost, and their archive then has
//! writes that a recovery would drop. The names alone show that, so no key is needed.

use std::path::{Path, PathBuf};

use anyhow::Result;
use raft_core::Position;
use raft_core::offline::identity::DirectoryIdentity;

use crate::backup::inventory::marks_of;
use crate::backup::listing::{Depth, list_certain_end, outline};
use crate::backup::store::Store;

/// The end of the last unbroken chain of a history.
#[derive(Debug)]
pub struct Reach {
    pub folder: PathBuf,
    pub last: Position,
    /// Whether pieces follow after a gap, so that a restore must name `last`.
    pub has_gap: bool,
    pub is_encrypted: bool,
}

/// Returns `None` if a location has no backup of this directory's cluster.
pub async fn reach(location: &Path, of: &DirectoryIdentity) -> Result<Option<Reach>> {
    let incarnations = of.known_members.iter().map(|(_, it)| *it).chain([of.incarnation]);
    let marks = marks_of(of.cluster_id, incarnations);
    let store = Store::open(location)?;
    let histories = outline(&store, "", Depth::Histories).await?.histories;

    let mut all = Vec::new();
    for mut history in histories.into_iter().filter(|it| it.is_current_for(&marks)) {
        list_certain_end(&store, &mut history).await?;
        let (Some(chain), Some(backup)) = (history.chains().pop(), history.backups.last()) else {
            continue;
        };

        all.push(Reach {
            folder: history.path(location),
            last: chain.last,
            has_gap: chain.last.index < history.end().index,
            is_encrypted: backup.is_encrypted
                || history.pieces_after(backup.last).any(|it| it.is_encrypted),
        });
    }
    Ok(all.into_iter().max_by_key(|it| it.last))
}
