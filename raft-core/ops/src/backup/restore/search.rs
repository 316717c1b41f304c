//! All that lies below a directory or prefix, and the backup there from which a moment is reached.
//!
//! Some backups lie outside the folders of histories: those of a plain schedule, and those made by
//! hand. A copy gives a file a new date, so only its head or its name says when it was made.

use std::mem;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use anyhow::{Context as _, Result, bail, ensure};
use raft_core::Position;
use raft_core::internal::contents::BackupOrigin;
use raft_core::internal::join::{Moment, Point};
use tokio::task::spawn_blocking;

use crate::backup::layout::choice::{
    Lineage, Reason, Span, cautions, choose, histories, objection_to,
};
use crate::backup::layout::history::{Chain, History};
use crate::backup::layout::listing::{Depth, Outline, list_certain_end, list_pieces, outline};
use crate::backup::layout::names::{BackupName, Inventory, NO_ID, is_mark, parse_time};
use crate::backup::layout::piece_names::{PieceName, is_piece};
use crate::backup::layout::refusal::Refusal;
use crate::backup::store::directory::is_backup;
use crate::backup::store::encryption::Identity;
use crate::backup::store::input::{Input, is_damage};
use crate::backup::store::{Store, is_url};
use crate::cli::output::warning;

/// Length of a time in a name.
const TIME_BYTES: usize = 16;

pub(crate) struct Shelf {
    location: PathBuf,
    store: Arc<Store>,
    identity: Option<Identity>,
    pub(crate) inventory: Inventory,
    /// Each has a backup or a piece, and its end is listed.
    pub(crate) histories: Vec<History>,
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
pub(super) async fn or_newest(
    source: &Path,
    moment: Option<Moment>,
    identity: Option<Identity>,
) -> Result<(PathBuf, Option<Moment>)> {
    if moment.is_some() || !is_location(source) {
        return Ok((source.into(), moment));
    }

    let shelf = Shelf::list(source, identity).await?;
    let loose = shelf.read_loose().await;
    let Some(newest) = shelf.newer_than_histories(&loose) else {
        // Nothing can be dated, and the restore of this file says why.
        if let (Some(first), []) = (loose.first(), &shelf.histories[..]) {
            ensure!(loose.len() == 1, "{}; name a file", undated(first));
            return Ok((first.file.clone(), None));
        }
        return Ok((source.into(), Some(Moment::Latest)));
    };

    shelf.check_unplaced(&loose, Moment::Latest)?;
    if let Some(copies) = shelf.copies_with(&loose) {
        choose(&copies, Moment::Latest).map_err(|doubt| Refusal::new(source, doubt))?;
    }
    Ok((newest.file.clone(), None))
}

/// Returns the reason to think that a backup, or the folder of a history, is the wrong one, in view
/// of the histories beside it.
pub(crate) async fn doubt(named: &Path, identity: Option<Identity>) -> Option<String> {
    let named = named.canonicalize().unwrap_or_else(|_| named.into());
    let is_file = BackupName::parse(named.to_str()?).is_some();
    let folder = if is_file { named.parent()? } else { &named };
    let is_loose = !is_mark(folder.file_name()?.to_str()?);
    // A pipe can be read only once.
    if is_loose && !(is_backup(&named) && (named.is_file() || is_url(&named))) {
        return None;
    }

    let shelf = Shelf::of(folder.parent()?, identity, Depth::Histories).await.ok()?;
    let copies =
        if is_loose { shelf.copies_with(&shelf.read_loose().await)? } else { shelf.copies() };
    if copies.is_empty() {
        return None;
    }
    if is_loose {
        // To go back to an earlier file is no mistake, and its content shows a reinstallation.
        let reason = choose(&copies, Moment::Latest).err()?.reason;
        if reason == Reason::Reinstallation || !copies.iter().any(|it| it.paths.contains(&named)) {
            return None;
        }
    }

    let (words, other) = objection_to(&copies, folder)?;
    let other = other.paths[0].display();
    Some(format!("{} is of ANOTHER HISTORY than {other}, which {words}.", named.display()))
}

fn undated(loose: &Loose) -> String {
    let why = loose.origin.as_ref().err().map(|it| format!("{it:#}")).unwrap_or_default();
    format!("the age of {} is unknown, because it was not read ({why})", loose.file.display())
}

impl Shelf {
    /// With `identity`, the heads of encrypted backups are read where the names say too little.
    pub(crate) async fn list(location: &Path, identity: Option<Identity>) -> Result<Shelf> {
        Shelf::of(location, identity, Depth::All).await
    }

    async fn of(location: &Path, identity: Option<Identity>, depth: Depth) -> Result<Shelf> {
        let store = Arc::new(Store::open(location)?);
        let whole = location.canonicalize().unwrap_or_else(|_| location.into());
        let name = whole.file_name().unwrap_or_default().to_string_lossy();
        let shown = || location.display().to_string();
        let Outline { inventory, histories: mut all } =
            outline(&store, &name, depth).await.with_context(shown)?;
        for history in &mut all {
            list_certain_end(&store, history).await.with_context(shown)?;
        }
        all.retain(|it| !it.backups.is_empty() || !it.pieces.is_empty());

        let mut shelf =
            Shelf { location: location.into(), store, identity, inventory, histories: all };
        if histories(&shelf.copies()).len() > 1 {
            shelf.read_lineages().await;
        }
        Ok(shelf)
    }

    /// Only the content of a folder from before 0.1.3 shows whether a restore has begun it.
    async fn read_lineages(&mut self) {
        let mut all = mem::take(&mut self.histories);
        for history in all.iter_mut().filter(|it| it.lineage.is_none()) {
            let Some(newest) = history.backups.last() else { continue };
            let input = self.open(history.name_of(newest)).await;
            let origin = origin_of(input, self.identity.clone()).await;
            history.lineage = origin.ok().as_ref().map(lineage_of);
        }
        self.histories = all;
    }

    /// Lists the pieces of all chains.
    pub(crate) async fn list_chains(&mut self) -> Result<()> {
        for history in &mut self.histories {
            let oldest = history.backups.first().cloned();
            list_pieces(&self.store, history, oldest.as_ref(), Moment::Latest).await?;
        }
        Ok(())
    }

    pub(crate) fn copies(&self) -> Vec<Span> {
        self.histories.iter().filter_map(|it| it.span(&self.location)).collect()
    }

    /// Returns all from which the newest state is chosen, which may be a plain backup.
    pub(crate) async fn copies_for_newest(&self) -> Vec<Span> {
        self.copies_with(&self.read_loose().await).unwrap_or_else(|| self.copies())
    }

    /// Returns `None` unless one of these backups is the newest of all, and was read.
    fn copies_with(&self, loose: &[Loose]) -> Option<Vec<Span>> {
        let lineage = lineage_of(self.newer_than_histories(loose)?.origin.as_ref().ok()?);
        // A file does not show which folder is of its cluster, but which are of other ones.
        let mut copies = self.copies();
        copies.retain(|it| it.lineage.as_ref().is_some_and(|it| it.id != lineage.id));
        copies.extend(spans(loose));
        Some(copies)
    }

    pub(crate) fn path(&self, name: &str) -> PathBuf {
        self.location.join(name)
    }

    pub(super) fn open(&self, name: String) -> impl Future<Output = Result<Input>> + use<> {
        let store = Arc::clone(&self.store);
        let file = self.path(&name);
        async move { Input::within(&store, &name, &file).await }
    }

    async fn read_loose(&self) -> Vec<Loose> {
        let in_history = |name: &str| {
            let mut files = self.histories.iter().filter_map(|it| name.strip_prefix(&it.folder));
            files.any(|file| BackupName::of_file(NO_ID, file).is_some())
        };

        let mut all = Vec::new();
        for name in self.inventory.0.keys() {
            if is_backup(name.as_ref()) && !in_history(name) {
                let origin = origin_of(self.open(name.clone()).await, self.identity.clone()).await;
                all.push(Loose { file: self.path(name), origin });
            }
        }
        all
    }

    /// Returns the newest of some backups, if it is newer than all in the folders of histories.
    fn newer_than_histories<'a>(&self, loose: &'a [Loose]) -> Option<&'a Loose> {
        let newest = loose.iter().max_by_key(|it| it.made_unix_ms())?;
        let time_unix_ms = newest.made_unix_ms()?;
        let mut ends = self.histories.iter().map(History::end_unix_ms);
        ends.all(|end| end / 1000 < time_unix_ms / 1000).then_some(newest)
    }

    /// Returns the files that end like pieces, and belong to no history.
    pub(crate) fn strays(&self) -> Vec<&String> {
        let outside = self.inventory.0.keys().filter(|name| is_piece(name));
        outside.chain(self.histories.iter().flat_map(|it| &it.strays)).collect()
    }

    /// Names the files that a restore cannot use. Fails if they seem to hold the latest state.
    fn check_unplaced(&self, loose: &[Loose], moment: Moment) -> Result<()> {
        for file in loose.iter().filter(|it| it.made_unix_ms().is_none()) {
            let is_damaged = file.origin.as_ref().is_err_and(is_damage);
            ensure!(!is_damaged || !self.histories.is_empty(), "{}; name a file", undated(file));
            warning(&format!("{}. It is left out.", undated(file)));
        }

        let end_of = |name: &str| {
            let file = name.rsplit('/').next().unwrap_or_default();
            PieceName::of_file(NO_ID, file).map_or(Position::default(), |it| it.last)
        };
        let strays = self.strays();
        let Some(last) = strays.iter().max_by_key(|name| end_of(name)) else { return Ok(()) };
        let found = format!(
            "{} is an archive segment that belongs to no history ({} in all)",
            self.path(last).display(),
            strays.len()
        );

        let copies = self.copies().into_iter().chain(spans(loose));
        let end = copies.map(|it| it.last).max().unwrap_or_default();
        ensure!(
            moment != Moment::Latest || end_of(last) <= end,
            "{found}, and it goes on to {}. Put such segments into a folder `log` beside their \
             backup. To do without them, name a backup or a moment",
            end_of(last)
        );
        warning(&format!("{found}. Such segments are left out."));
        Ok(())
    }

    /// Names the pieces that a restore from a named backup in this folder leaves out.
    async fn warn_of_strays(&mut self) {
        match outline(&self.store, NO_ID, Depth::All).await {
            Ok(all) => self.inventory = all.inventory,
            Err(error) => {
                warning(&format!("misplaced archive segments were not looked for: {error:#}."));
            }
        }
        if let Some(stray) = self.strays().last() {
            warning(&format!(
                "some archive segments belong to no history, and are left out, such as {}. Put \
                 them into the folder `log` beside their backup.",
                self.path(stray).display()
            ));
        }
    }

    /// Returns the copies of the history that has a moment, and keeps the other histories.
    async fn take_history(&mut self, moment: Moment) -> Result<Vec<History>> {
        let location = self.location.display();
        let loose = if moment == Moment::Latest { self.read_loose().await } else { Vec::new() };
        self.check_unplaced(&loose, moment)?;
        if let Some(newest) = self.newer_than_histories(&loose) {
            bail!(
                "the newest backup in {location} has no archived log. Name {} without --latest, or \
                 name the folder of a history",
                newest.file.display()
            );
        }

        let copies = self.copies();
        ensure!(
            !copies.is_empty(),
            "no backup of a history was found in {location}; check the path, or name a file"
        );
        let chosen = choose(&copies, moment).map_err(|it| Refusal::new(&self.location, it))?;
        cautions(&copies, &chosen, moment).iter().for_each(|it| warning(it));

        let is_chosen = |it: &mut History| chosen.paths.contains(&it.path(&self.location));
        Ok(self.histories.extract_if(.., is_chosen).collect())
    }

    /// Returns the copy of a history that serves best for a moment.
    async fn best_copy(&self, mut copies: Vec<History>, moment: Moment) -> Result<History> {
        for copy in &mut copies {
            let base = bases(copy, moment).into_iter().next();
            list_pieces(&self.store, copy, base.as_ref(), moment).await?;
        }

        let end = copies.iter().map(History::end).max().unwrap_or_default();
        let reach = |copy: &History| copy.chains().last().map(|it| it.last);
        let rank = |copy: &History| {
            let has_moment = copy.chains().iter().any(|it| covers(it, moment));
            (has_moment, copy.backups.iter().any(|it| precedes(it, moment)), reach(copy))
        };
        let best = copies.into_iter().max_by_key(rank).context("the history has no copy")?;
        // The latest state is never that of an older history, even if the newest has no backup.
        ensure!(
            !best.backups.is_empty(),
            "{} has archive segments, but no backup. To use an older history, name its folder",
            best.path(&self.location).display()
        );

        let last = reach(&best).unwrap_or_default();
        ensure!(
            moment != Moment::Latest || best.end() == end,
            "a copy in {} goes on to {end}, but a segment or its backup is missing. The last \
             position that can be restored is {last} (--until {last})",
            self.location.display()
        );
        Ok(best)
    }
}

impl Route {
    /// Returns `None` if `source` is a backup outside the folder of a history.
    pub(super) async fn find(
        source: &Path,
        moment: Moment,
        identity: Option<Identity>,
    ) -> Result<Option<Route>> {
        if is_location(source) {
            let mut shelf = Shelf::list(source, identity).await?;
            let copies = shelf.take_history(moment).await?;
            let history = shelf.best_copy(copies, moment).await?;
            let bases = bases(&history, moment);
            return Ok(Some(Route { shelf, history, bases }));
        }

        let source = source.canonicalize().unwrap_or_else(|_| source.into());
        let file = source.file_name().unwrap_or_default().to_string_lossy();
        let (Some(folder), Some(_)) = (source.parent(), BackupName::of_file(NO_ID, &file)) else {
            return Ok(None);
        };
        let mut shelf = Shelf::of(folder, identity, Depth::Histories).await?;
        ensure!(shelf.inventory.0.contains_key(&*file), "{} does not exist", source.display());

        // Any other folder may have much below it that is no concern of a restore.
        if shelf.histories.iter().any(|it| it.folder.is_empty()) {
            shelf.warn_of_strays().await;
        }
        let own = shelf.histories.extract_if(.., |it| it.folder.is_empty()).next();
        let Some(history) = own else { return Ok(None) };
        let bases = Vec::from_iter(BackupName::of_file(&history.id, &file));
        Ok(Some(Route { shelf, history, bases }))
    }

    /// Lists the pieces that lead from a backup to a moment.
    pub(super) async fn list_from(&mut self, base: &BackupName, moment: Moment) -> Result<()> {
        list_pieces(&self.shelf.store, &mut self.history, Some(base), moment).await
    }

    pub(super) async fn list_all(&mut self) -> Result<()> {
        list_pieces(&self.shelf.store, &mut self.history, None, Moment::Latest).await
    }

    /// Returns the path or URL of the history.
    pub(super) fn folder(&self) -> PathBuf {
        self.history.path(&self.shelf.location)
    }
}

/// Returns the backups to try, the newest first. The oldest is among them in any case, since its
/// state can be older than its name.
fn bases(history: &History, moment: Moment) -> Vec<BackupName> {
    let count = history.backups.iter().rposition(|it| precedes(it, moment)).unwrap_or(0) + 1;
    history.backups.iter().take(count).rev().cloned().collect()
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

struct Loose {
    file: PathBuf,
    origin: Result<BackupOrigin>,
}

/// Reads the head of a backup.
async fn origin_of(input: Result<Input>, identity: Option<Identity>) -> Result<BackupOrigin> {
    let input = input?;
    let reading = spawn_blocking(move || {
        let name = input.name.clone();
        Ok(BackupOrigin::of_stream(&mut input.decrypted(identity.as_ref())?, &name)?)
    });
    reading.await?
}

fn lineage_of(origin: &BackupOrigin) -> Lineage {
    let summary = origin.summary();
    let is_restored = summary.lineage_id != summary.cluster_id;
    Lineage { id: summary.lineage_id.to_string(), is_restored }
}

impl Loose {
    /// A scheduled backup that cannot be read counts by its name, so that it is not passed over.
    fn made_unix_ms(&self) -> Option<u64> {
        if let Ok(origin) = &self.origin {
            return Some(origin.time_unix_ms());
        }
        let name = self.file.file_name()?.to_str()?;
        name.split(['-', '.']).filter(|it| it.len() == TIME_BYTES).find_map(parse_time)
    }
}

/// Describes each backup that was read as a copy of its history.
fn spans(all: &[Loose]) -> Vec<Span> {
    let read = Vec::from_iter(all.iter().filter_map(|it| Some((it, it.origin.as_ref().ok()?))));
    let describe = |(loose, origin): &(&Loose, &BackupOrigin)| {
        let summary = origin.summary();
        // A list of members leads to the same cluster id each time it is installed.
        let first_of_cluster = read.iter().position(|(_, other)| {
            other.summary().cluster_id == summary.cluster_id && !other.is_foreign_to(origin)
        });
        Span {
            paths: vec![loose.file.clone()],
            marks: first_of_cluster.iter().map(usize::to_string).collect(),
            lineage: Some(lineage_of(origin)),
            first: summary.last,
            first_unix_ms: summary.time_unix_ms,
            last: summary.last,
            last_unix_ms: summary.time_unix_ms,
            ..Span::default()
        }
    };
    read.iter().map(describe).collect()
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
        let latest = async || {
            let route = Route::find(directory.path(), Moment::Latest, None).await;
            route.map(|it| it.unwrap().history)
        };

        add("broken", "T1-I20_T1-I30");
        add("whole", "T1-I5_T1-I15");
        let refusal = latest().await.unwrap_err().to_string();
        assert!(refusal.ends_with("(--until T1-I15)"), "{refusal}");

        add("whole", "T1-I15_T1-I30");
        assert!(latest().await.unwrap().folder.starts_with("whole/"));
    }

    #[tokio::test]
    async fn pieces_in_a_subfolder_of_the_log_are_not_passed_over() {
        let directory = tempfile::tempdir().unwrap();
        let folder = directory.path().join("00000000000000aa");
        fs::create_dir_all(folder.join("log/log")).unwrap();
        for name in [
            "20270101T000000Z-T1-I5.backup",
            "log/20270101T000001Z_T1-I5_T1-I9.piece",
            "log/log/20270101T000002Z_T1-I9_T1-I20.piece",
            "log/log/._20270101T000002Z_T1-I9_T1-I20.piece",
        ] {
            fs::write(folder.join(name), "x").unwrap();
        }
        let route = Route::find(directory.path(), Moment::Latest, None).await;
        let refusal = route.map(drop).unwrap_err().to_string();
        assert!(refusal.contains("(1 in all), and it goes on to T1-I20"), "{refusal}");
    }
}
