//! Deletes the pieces that no backup needs any more. To find them can take minutes in a bucket with
//! versioning, so no backup waits for it.

use std::io;

use anyhow::Result;
use raft_core::Node;
use tokio::time::timeout;

use crate::backup::layout::listing::{list_authors, until_beyond};
use crate::backup::layout::names::BackupName;
use crate::backup::layout::piece_names::{FOLDER, is_surplus};
use crate::backup::scheduler::archived_backups::{Archive, PROBLEM_PAUSE};
use crate::backup::scheduler::plain_backups::log_problem;
use crate::backup::store::Store;

/// How far the pieces were deleted since the start.
struct Swept {
    oldest: BackupName,
    /// No file is left up to this name, so the next listing need not walk over the deleted ones.
    until: String,
}

/// Never returns.
pub(super) async fn run(archive: &Archive, node: &Node) {
    let task = archive.tasks().retention;
    let mut swept = None;
    loop {
        if timeout(PROBLEM_PAUSE, archive.shared.has_pruned.notified()).await.is_err() {
            if node.task_errors().is_failing(task) {
                archive.shared.wake.notify_one();
            }
            continue;
        }

        // The pieces go last, so that a backup which could not be deleted keeps its chain.
        let Some(pruned) = archive.findings().pruned.take() else { continue };
        let mut outcome = match pruned {
            Ok(Some(oldest)) => sweep(archive, oldest, &mut swept).await,
            other => other.map(drop),
        };

        let cause = outcome.as_ref().err().and_then(|it| it.downcast_ref::<io::Error>());
        let may_not_delete = archive.is_bucket()
            && cause.is_some_and(|it| it.kind() == io::ErrorKind::PermissionDenied);
        archive.findings().may_not_delete = may_not_delete;
        if may_not_delete {
            outcome = Ok(());
        }
        if let Some(error) = node.task_errors().record(task, "remove old backups", &outcome) {
            log_problem(task, &format!("{error:#}"));
        }
    }
}

/// Deletes the part of the archived log that no backup from `oldest` on needs.
async fn sweep(archive: &Archive, oldest: BackupName, swept: &mut Option<Swept>) -> Result<()> {
    let earlier = swept.as_ref().filter(|it| it.oldest.history == oldest.history);
    if earlier.is_some_and(|it| it.oldest == oldest) {
        return Ok(());
    }
    let after = earlier.map(|it| it.until.clone()).unwrap_or_default();

    // The quick listing comes first, because only a store that has answered is waited for.
    let store = Store::open(&archive.schedule.directory)?;
    let folder = format!("{}{FOLDER}", oldest.history);
    let authors = list_authors(&store, &folder).await?;
    let end = oldest.last.index;
    let is_wanted = until_beyond(move |piece| piece.last.index > end);
    let mut pieces = store.files_after(&folder, &after, is_wanted).await?;
    pieces.retain(|(file, _)| !file.ends_with(".base"));

    let is_unneeded = |file: &&String| is_surplus(&format!("{folder}{file}"), &oldest);
    let until = pieces.iter().map(|it| &it.0).take_while(is_unneeded).last().cloned();
    let files = pieces.iter().chain(&authors).map(|it| &it.0).filter(is_unneeded);
    let names = Vec::from_iter(files.map(|file| format!("{folder}{file}")));
    store.delete(&names).await?;

    *swept = Some(Swept { oldest, until: until.unwrap_or(after) });
    Ok(())
}
