//! Reads the names in a store, and no more of them than a task needs.
//!
//! A month of pieces takes hundreds of pages, and a bucket with versioning also walks over all that
//! were deleted. So the pieces are listed apart from all else, from shortly before a backup on.

use std::mem;
use std::time::Duration;

use anyhow::Result;
use futures_util::future::try_join_all;
use raft_core::internal::join::Moment;
use tokio::task::spawn_blocking;

use crate::backup::layout::history::History;
use crate::backup::layout::names::{BackupName, Inventory, NO_ID, TIME_FORMAT, is_mark};
use crate::backup::layout::piece_names::PieceName;
use crate::backup::store::{Files, Store};
use crate::clock::utc;

/// Number of folders that are listed at once. Most are small, so round trips take the time.
const AT_ONCE: usize = 8;

/// How long before a backup the search for its pieces begins, in turn. Their names have log time,
/// which can be behind the clock, and an idle cluster has only one piece an hour.
const MARGINS: [Duration; 4] = [
    Duration::from_mins(10),
    Duration::from_hours(2),
    Duration::from_hours(25),
    Duration::from_hours(8 * 24),
];

/// Number of pieces that are read beyond those that a task needs. Pieces overlap and can share a
/// second, so their names are only nearly in the order of the log.
const OVERSHOOT: usize = 100;

/// Which subfolders are listed.
#[derive(Clone, Copy, PartialEq)]
pub(in crate::backup) enum Depth {
    /// Only those that are named like a history.
    Histories,
    All,
}

/// All in a store but the content of the folders `log`.
#[derive(Default)]
pub(in crate::backup) struct Outline {
    pub(in crate::backup) inventory: Inventory,
    pub(in crate::backup) histories: Vec<History>,
}

/// `name` is that of the store's own folder, which may be a history.
pub(in crate::backup) async fn outline(store: &Store, name: &str, depth: Depth) -> Result<Outline> {
    let mut inventory = Inventory::default();
    let mut histories = Vec::new();
    let mut waiting = vec![String::new()];
    while !waiting.is_empty() {
        let batch = waiting.split_off(waiting.len().saturating_sub(AT_ONCE));
        let mut requests = Vec::new();
        for folder in &batch {
            requests.push(store.children(folder));
        }
        let answers = try_join_all(requests).await?;

        for (folder, (files, subfolders)) in batch.into_iter().zip(answers) {
            let id = history_id(folder.rsplit('/').nth(1).unwrap_or(name), &files, &subfolders);
            for subfolder in subfolders {
                let path = format!("{folder}{subfolder}/");
                let has_marks = id.is_some() && matches!(&*subfolder, "members" | "lineage");
                let is_wanted = depth == Depth::All && subfolder != "lost+found";
                if id.is_some() && subfolder == "log" {
                    inventory.0.insert(path, 0);
                } else if is_wanted || has_marks || is_mark(&subfolder) {
                    waiting.push(path);
                }
            }

            inventory.0.extend(files.iter().map(|(file, size)| (format!("{folder}{file}"), *size)));
            histories.extend(id.map(|id| (folder, id)));
        }
    }

    histories.sort();
    let histories = histories.iter().map(|(folder, id)| History::in_folder(&inventory, folder, id));
    Ok(Outline { histories: histories.collect(), inventory })
}

/// Recognises the folder of a history by its name, or else by its content.
fn history_id(name: &str, files: &[(String, u64)], subfolders: &[String]) -> Option<String> {
    if is_mark(name) {
        return Some(name.into());
    }
    let has_backup = files.iter().any(|(file, _)| BackupName::of_file(NO_ID, file).is_some());
    let has_layout = subfolders.iter().any(|it| it == "log" || it == "members");
    (has_backup && has_layout).then(|| NO_ID.into())
}

/// Returns the marks of authors in a folder `log`. Their names follow those of all pieces.
pub(in crate::backup) async fn list_authors(store: &Store, log_folder: &str) -> Result<Files> {
    store.files_after(log_folder, "S", |_| true).await
}

/// Returns a test for names that fails soon after the pieces have begun to be `beyond` something.
pub(in crate::backup) fn until_beyond(
    is_beyond: impl Fn(&PieceName) -> bool + Send + 'static,
) -> impl FnMut(&str) -> bool + Send + 'static {
    let mut beyond = 0;
    move |file| {
        beyond += usize::from(PieceName::of_file(NO_ID, file).is_some_and(|it| is_beyond(&it)));
        beyond <= OVERSHOOT
    }
}

/// Lists the pieces from the newest backup on, which show where a history ends.
pub(in crate::backup) async fn list_end(store: &Store, history: &mut History) -> Result<()> {
    let newest = history.backups.last().cloned();
    list_pieces(store, history, newest.as_ref(), Moment::Latest).await
}

/// Works like [`list_end`], but lists all if a restore could otherwise end too early. 0.1.3 gave
/// pieces without commands the time of a backup, which may be gone. If log time is far behind, only
/// such pieces are listed. They share their time, or do not reach the newest backup.
pub(in crate::backup) async fn list_certain_end(
    store: &Store,
    history: &mut History,
) -> Result<()> {
    list_end(store, history).await?;
    let newest = history.backups.last().map_or(0, |it| it.last.index);
    let reaches_backup = history.pieces.iter().any(|it| it.last.index >= newest);
    let time_passes = history.pieces.windows(2).any(|it| it[0].time_unix_ms != it[1].time_unix_ms);
    if reaches_backup && time_passes {
        return Ok(());
    }
    list_pieces(store, history, None, Moment::Latest).await
}

/// Lists the pieces that lead from a backup to a moment, and at least one before that backup.
pub(in crate::backup) async fn list_pieces(
    store: &Store,
    history: &mut History,
    base: Option<&BackupName>,
    moment: Moment,
) -> Result<()> {
    let from = base.map_or(0, |it| it.last.index);
    if history.listed_from.is_some_and(|listed| listed <= from) {
        return Ok(());
    }

    // The name from which on the pieces are known already.
    let mut known: Option<String> = None;
    for margin in MARGINS {
        let Some(base) = base else { break };
        let time = base.time_unix_ms.saturating_sub(margin.as_millis() as u64);
        let after = utc(time).strftime(TIME_FORMAT).to_string();
        let end = known.replace(after.clone());
        let mut is_needed = until_beyond(move |piece| is_beyond(piece, moment));
        let is_wanted = move |file: &str| is_before(file, end.as_deref()) && is_needed(file);
        let files = store.files_after(&history.log_folder(), &after, is_wanted).await?;
        add(history, files).await?;

        match progress(history, base, moment) {
            Progress::BeginsTooLate => {}
            Progress::HasGap => break,
            Progress::Enough => {
                history.listed_from = Some(from);
                return Ok(());
            }
        }
    }

    let end = known.filter(|_| moment == Moment::Latest);
    let is_wanted = move |file: &str| is_before(file, end.as_deref());
    let files = store.files_after(&history.log_folder(), "", is_wanted).await?;
    add(history, files).await?;
    history.listed_from = Some(0);
    Ok(())
}

fn is_before(file: &str, end: Option<&str>) -> bool {
    end.is_none_or(|end| file < end)
}

fn is_beyond(piece: &PieceName, moment: Moment) -> bool {
    !moment.includes(piece.last.index, piece.time_unix_ms)
}

/// To read many names takes long, and the thread of the caller may have pieces to store.
async fn add(history: &mut History, files: Files) -> Result<()> {
    let mut taken = mem::take(history);
    let adding = spawn_blocking(move || {
        taken.add_files(files);
        taken
    });
    *history = adding.await?;
    Ok(())
}

enum Progress {
    BeginsTooLate,
    HasGap,
    Enough,
}

/// Log time never goes back. So once a piece is listed, all that follow it in the log are too.
fn progress(history: &History, base: &BackupName, moment: Moment) -> Progress {
    // A piece without commands can have the time of a backup, which is not log time.
    let has_log_time =
        |piece: &&PieceName| history.backups.iter().all(|it| it.time_unix_ms != piece.time_unix_ms);
    let chain = Vec::from_iter(history.pieces_after(base.last));

    // Retention deletes the pieces before the oldest backup.
    let is_oldest = history.backups.first().is_some_and(|it| it.last == base.last);
    let mut earlier = history.pieces.iter().take_while(|it| it.after.index < base.last.index);
    let begins_in_time =
        earlier.any(|it| has_log_time(&it)) || (is_oldest && chain.iter().any(has_log_time));
    if !begins_in_time {
        return Progress::BeginsTooLate;
    }

    let reach = chain.last().map_or(base.last, |it| it.last);
    let has_moment = chain.iter().any(|it| is_beyond(it, moment) && has_log_time(it));
    if has_moment || reach.index >= history.end().index {
        return Progress::Enough;
    }
    Progress::HasGap
}

#[cfg(test)]
mod tests {
    use std::fs;

    use raft_core::Position;
    use raft_core::internal::join::Point;
    use tempfile::TempDir;

    use super::*;

    const ID: &str = "00000000000000aa";

    /// Creates a piece for each of 1,000 minutes and entries, and backups at three of them. The
    /// clock of the backups is `ahead` of log time by so many minutes.
    fn archive(ahead: i64) -> TempDir {
        let directory = tempfile::tempdir().unwrap();
        fs::create_dir_all(directory.path().join(ID).join("log")).unwrap();
        for at in 1..=1000 {
            create(&directory, &format!("log/{}_T1-I{at}_T1-I{}.piece", time(at), at + 1));
        }
        for at in [1, 300, 900] {
            create(&directory, &format!("{}-T1-I{at}.backup", time(at + ahead)));
        }
        directory
    }

    fn time(minute: i64) -> impl std::fmt::Display {
        utc((1_800_000_000_000 + minute * 60_000) as u64).strftime(TIME_FORMAT)
    }

    fn create(directory: &TempDir, name: &str) {
        fs::write(directory.path().join(ID).join(name), "x").unwrap();
    }

    async fn end_of(directory: &TempDir) -> (Store, History) {
        let store = Store::open(directory.path()).unwrap();
        let mut history = outline(&store, "", Depth::Histories).await.unwrap().histories.remove(0);
        list_end(&store, &mut history).await.unwrap();
        (store, history)
    }

    #[tokio::test]
    async fn only_the_pieces_from_a_backup_to_a_moment_are_listed() {
        let directory = archive(0);
        let (store, mut history) = end_of(&directory).await;
        assert_eq!((history.end().index, history.pieces.len()), (1001, 111));

        let base = history.backups[1].clone();
        let moment = Moment::Until(Point::Position(Position { term: 1, index: 350 }));
        list_pieces(&store, &mut history, Some(&base), moment).await.unwrap();
        assert_eq!(history.pieces_after(base.last).last().unwrap().last.index, 450);
        assert_eq!(history.pieces.len(), 111 + 160);
    }

    #[tokio::test]
    async fn the_end_is_found_however_far_log_time_is_from_the_clock() {
        for ahead in [-100_000, -30, 30, 200, 100_000] {
            let directory = archive(ahead);
            // It has no command, and so the time of its backup.
            create(&directory, &format!("log/{}_T1-I899_T1-I901.piece", time(900 + ahead)));
            let (_, history) = end_of(&directory).await;
            assert_eq!(history.chains().last().unwrap().last.index, 1001, "{ahead}");
        }
    }

    #[tokio::test]
    async fn a_piece_with_the_time_of_a_deleted_backup_does_not_hide_the_end() {
        for range in ["T1-I400_T1-I401", "T1-I899_T1-I900"] {
            let directory = archive(300_000);
            create(&directory, &format!("log/{}_{range}.piece", time(299_000)));
            let (store, mut history) = end_of(&directory).await;
            list_certain_end(&store, &mut history).await.unwrap();
            assert_eq!(history.chains().last().unwrap().last.index, 1001, "{range}");
        }

        let directory = archive(0);
        let (store, mut history) = end_of(&directory).await;
        list_certain_end(&store, &mut history).await.unwrap();
        assert_eq!(history.pieces.len(), 111);
    }
}
