//! All that lies below a directory or prefix, and the backup there from which a moment is reached.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::UNIX_EPOCH;

use anyhow::{Context as _, Result, bail, ensure};
use raft_core::offline::contents::BackupOrigin;
use raft_core::offline::join::{Moment, Point};

use crate::backup::history::{Chain, History};
use crate::backup::inventory::BackupName;
use crate::backup::location::{files_below, is_backup};
use crate::backup::source::Input;
use crate::backup::store::{Store, is_url};

pub(crate) struct Shelf {
    location: PathBuf,
    store: Arc<Store>,
    /// The size of each file, by its whole path or URL.
    pub(crate) files: BTreeMap<PathBuf, u64>,
}

/// The way to a moment.
pub(super) struct Route {
    pub(super) shelf: Shelf,
    pub(super) history: History,
    /// The backups to try in turn. Their names have the time of a clock, which is not log time.
    pub(super) bases: Vec<BackupName>,
}

/// Returns whether a path or URL names a place with backups, rather than one of them.
pub(crate) fn is_location(source: &Path) -> bool {
    source.is_dir() || (is_url(source) && !is_backup(source))
}

/// Returns the source and moment to restore. A location without a moment stands for its newest
/// state, whether or not that has an archived log.
pub(crate) async fn or_newest(
    source: &Path,
    moment: Option<Moment>,
) -> Result<(PathBuf, Option<Moment>)> {
    if moment.is_some() || !is_location(source) {
        return Ok((source.into(), moment));
    }
    match Shelf::list(source).await?.newer_loose_backup() {
        Some(file) => Ok((file.clone(), None)),
        None => Ok((source.into(), Some(Moment::Latest))),
    }
}

impl Shelf {
    /// May block.
    pub(crate) async fn list(location: &Path) -> Result<Shelf> {
        let store = Store::open(location)?;
        let files = if is_url(location) {
            let all = store.list().await.with_context(|| location.display().to_string())?;
            all.into_iter().map(|(name, bytes)| (location.join(name), bytes)).collect()
        } else {
            let size = |file: &Path| file.metadata().map_or(0, |it| it.len());
            files_below(location)?.iter().map(|it| (it.clone(), size(it))).collect()
        };
        Ok(Shelf { location: location.into(), store: store.into(), files })
    }

    pub(crate) fn histories(&self) -> Vec<History> {
        History::group(self.files.keys().filter_map(|it| it.to_str()))
    }

    pub(super) fn open(&self, file: PathBuf) -> impl Future<Output = Result<Input>> + use<> {
        let store = Arc::clone(&self.store);
        let name = file.strip_prefix(&self.location).unwrap_or(&file).display().to_string();
        async move { Input::within(&store, &name, &file).await }
    }

    /// Returns the newest backup outside the folders of histories, if it is newer than all in them.
    /// A plain schedule without the log makes such files. Blocks.
    pub(crate) fn newer_loose_backup(&self) -> Option<&PathBuf> {
        let loose = self
            .files
            .keys()
            .filter(|it| is_backup(it) && BackupName::parse(&it.to_string_lossy()).is_none());
        let (time_unix_ms, newest) = loose.filter_map(|it| Some((made_unix_ms(it)?, it))).max()?;
        let histories = self.histories();
        histories.iter().all(|it| it.end_unix_ms() / 1000 < time_unix_ms / 1000).then_some(newest)
    }

    fn history_for(&self, moment: Moment) -> Result<History> {
        let location = self.location.display();
        if moment == Moment::Latest
            && let Some(loose) = self.newer_loose_backup()
        {
            bail!(
                "the newest backup in {location} has no archived log. Name {} without --latest, or \
                 name the folder of a history",
                loose.display()
            );
        }

        let mut all = self.histories();
        let has_moment = |history: &History| history.chains().iter().any(|it| covers(it, moment));
        if all.iter().any(has_moment) {
            all.retain(has_moment);
            let folders =
                Vec::from_iter(all.iter().map(|it| it.path(&it.id).display().to_string()));
            ensure!(
                all.iter().all(|it| it.id == all[0].id),
                "several histories have this moment; name one of {}",
                folders.join(", ")
            );
        }

        // The latest state is never that of an older history, even if the newest has no backup.
        let has_begun = |history: &History| {
            moment == Moment::Latest || history.backups.iter().any(|it| precedes(it, moment))
        };
        let newest = all.iter().max_by_key(|it| (has_begun(it), it.end_unix_ms(), it.end()));
        let id = newest.map(|it| it.id.clone());
        // Each node's directory may have a copy of that history.
        all.retain(|it| Some(&it.id) == id.as_ref());
        let end = all.iter().map(History::end).max().unwrap_or_default();
        let reach = |history: &History| history.chains().last().map(|it| it.last);
        let Some(best) = all.into_iter().max_by_key(|it| (has_begun(it), reach(it))) else {
            bail!("no backup of a history was found in {location}; check the path, or name a file");
        };
        ensure!(
            !best.backups.is_empty(),
            "{} has pieces of the log, but no backup. To use an older history, name its folder",
            best.path(&best.id).display()
        );

        let last = reach(&best).unwrap_or_default();
        ensure!(
            moment != Moment::Latest || best.end() == end,
            "a copy in {location} goes on to {end}, but a piece or its backup is missing. The last \
             position that can be restored is {last} (--until {last})"
        );
        Ok(best)
    }
}

impl Route {
    /// Returns `None` if `source` is a backup outside the folder of a history.
    pub(super) async fn find(source: &Path, moment: Moment) -> Result<Option<Route>> {
        let source = source.canonicalize().unwrap_or_else(|_| source.into());
        if is_location(&source) {
            let shelf = Shelf::list(&source).await?;
            let history = shelf.history_for(moment)?;
            // The oldest is tried in any case, since its state can be older than its name.
            let count =
                history.backups.iter().rposition(|it| precedes(it, moment)).unwrap_or(0) + 1;
            let bases = history.backups[..count].iter().rev().cloned().collect();
            return Ok(Some(Route { shelf, history, bases }));
        }

        let Some(base) = source.to_str().and_then(BackupName::parse) else { return Ok(None) };
        let shelf = Shelf::list(source.parent().unwrap_or(&source)).await?;
        let history = shelf.histories().into_iter().find(|it| it.path(&base) == source);
        let history = history.with_context(|| format!("{} does not exist", source.display()))?;
        Ok(Some(Route { shelf, history, bases: vec![base] }))
    }
}

fn precedes(backup: &BackupName, moment: Moment) -> bool {
    let has_later_term =
        matches!(moment.point(), Some(Point::Position(at)) if backup.last.term > at.term);
    !has_later_term && moment.includes(backup.last.index, backup.time_unix_ms)
}

fn covers(chain: &Chain, moment: Moment) -> bool {
    match moment.point() {
        Some(Point::Position(at)) => {
            (chain.first.index..=chain.last.index).contains(&at.index)
                && (chain.first.term..=chain.last.term).contains(&at.term)
        }
        Some(Point::Time(time)) => (chain.first_unix_ms..chain.last_unix_ms + 1000).contains(&time),
        None => false,
    }
}

/// A file that cannot be read counts by its last change, so that it is not passed over.
fn made_unix_ms(file: &Path) -> Option<u64> {
    if let Ok(origin) = BackupOrigin::of(file) {
        return Some(origin.time_unix_ms());
    }
    let changed = file.metadata().ok()?.modified().ok()?;
    Some(changed.duration_since(UNIX_EPOCH).ok()?.as_millis() as u64)
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;

    #[tokio::test]
    async fn the_latest_state_is_not_that_of_a_whole_copy_that_ends_early() {
        let directory = tempfile::tempdir().unwrap();
        let add = |node: &str, name: &str| {
            let folder = directory.path().join(node).join("00000000000000aa");
            fs::create_dir_all(folder.join("log")).unwrap();
            fs::write(folder.join("20270101T000000Z-T1-I5.backup"), "b").unwrap();
            fs::write(folder.join(format!("log/20270101T000000Z_{name}.piece")), "p").unwrap();
        };
        let latest = async || Shelf::list(directory.path()).await?.history_for(Moment::Latest);

        add("broken", "T1-I20_T1-I30");
        add("whole", "T1-I5_T1-I15");
        let refusal = latest().await.unwrap_err().to_string();
        assert!(refusal.ends_with("(--until T1-I15)"), "{refusal}");

        add("whole", "T1-I15_T1-I30");
        assert!(latest().await.unwrap().parent.ends_with("whole/"));
    }
}
