//! What the tasks of one location of backups share with each other, and with `status`.

use std::collections::BTreeSet;
use std::path::PathBuf;
use std::sync::{Mutex, MutexGuard, PoisonError};

use tokio::sync::{Notify, oneshot};
use tokio::time::Instant;

use crate::backup::layout::names::BackupName;

/// The names under which the tasks of a location report their errors.
#[derive(Debug)]
pub(super) struct Tasks {
    pub(super) backups: &'static str,
    pub(super) log: &'static str,
    pub(super) retention: &'static str,
    pub(super) history: &'static str,
}

pub(super) const OF_DIRECTORY: Tasks = Tasks {
    backups: "backup",
    log: "backup-log",
    retention: "backup-retention",
    history: "backup-history",
};

pub(super) const OF_BUCKET: Tasks = Tasks {
    backups: "upload",
    log: "upload-log",
    retention: "upload-retention",
    history: "upload-history",
};

#[derive(Debug, Default)]
pub(super) struct Findings {
    /// Whether the store has a backup of any history; `None` until it has answered.
    pub(super) has_backups: Option<Result<bool, String>>,
    /// Time of the newest backup of this history.
    pub(super) newest_unix_ms: Option<u64>,
    /// Size of the largest file in the location.
    pub(super) largest_bytes: u64,
    /// Since when this node has been missing a current backup.
    pub(super) due_since: Option<Instant>,
    /// Since when the present round has been running.
    pub(super) busy_since: Option<Instant>,
    /// Why this node may store nothing here without keys, according to the last listing.
    pub(super) plain_refusal: Option<&'static str>,
    /// Whether this node's log continues no chain, so that the pieces need a new backup.
    pub(super) is_chain_broken: bool,
    /// Index at which the log has ended at the start, if this node was the only member then.
    pub(super) sole_start: Option<u64>,
    /// Whether the location was compared with the log. Until then, nothing is stored or deleted.
    pub(super) is_checked: bool,
    /// The history that has passed the last comparison.
    pub(super) history: Option<String>,
    /// The histories of this cluster that hold another past than its log.
    pub(super) closed: BTreeSet<String>,
    /// One of them about which the operator has yet to decide.
    pub(super) undecided: Option<String>,
    /// What the last round has left to `retention.rs`.
    pub(super) pruned: Option<anyhow::Result<Option<BackupName>>>,
    /// Whether the keys lack the right to delete, which may be meant to protect the backups.
    pub(super) may_not_delete: bool,
    /// The last backup that this node has begun. Pieces can follow it while it is being stored.
    pub(super) begun: Option<BackupName>,
    /// The last backup that this node has stored.
    pub(super) stored: Option<BackupName>,
    /// Present while this node has to archive the log.
    pub(super) archived: Option<Archived>,
    /// Index up to which this node has last completed the archived log, in any role.
    pub(super) logged_index: u64,
    /// Whether the log was this node's job at the last look, which a hand-over does not end at
    /// once.
    pub(super) owes_log: bool,
    /// Whether the node is stopping, so that a piece is always due.
    pub(super) is_stopping: bool,
    /// Operators who wait for a backup.
    pub(super) requests: Requests,
}

/// How much of the log can be restored from a location.
#[derive(Clone, Copy, Debug)]
pub(super) struct Archived {
    pub(super) index: u64,
    /// When this node had applied nothing beyond that index.
    pub(super) was_current: Instant,
    /// If not, the location may lack much more than the writes since `was_current`.
    pub(super) is_known: bool,
}

impl Archived {
    pub(super) fn unknown() -> Archived {
        Archived { index: 0, was_current: Instant::now(), is_known: false }
    }

    /// The time stays, because the metric and its alert must not start anew within an outage.
    pub(super) fn doubt_beyond(&mut self, index: u64) {
        if self.index > index {
            self.index = 0;
            self.is_known = false;
        }
    }
}

#[derive(Debug, Default)]
pub(super) struct Requests(Vec<oneshot::Sender<Result<PathBuf, String>>>);

impl Requests {
    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(super) fn answer(&mut self, outcome: &Result<PathBuf, String>) {
        for request in self.0.drain(..) {
            // This fails if the command has ended.
            let _ = request.send(outcome.clone());
        }
    }
}

#[derive(Debug, Default)]
pub(super) struct Shared {
    findings: Mutex<Findings>,
    /// Ends the pause between two rounds of backups.
    pub(super) wake: Notify,
    /// Says that `pruned` is set.
    pub(super) has_pruned: Notify,
}

impl Shared {
    pub(super) fn findings(&self) -> MutexGuard<'_, Findings> {
        self.findings.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Begins a round, and returns the requests that it must answer. Later ones wait for the next
    /// round, so that their backup has all writes before them.
    pub(super) fn begin_round(&self) -> Requests {
        let mut findings = self.findings();
        findings.busy_since = Some(Instant::now());
        std::mem::take(&mut findings.requests)
    }

    /// Asks for a backup now, and waits until it is stored.
    pub(super) async fn request(&self) -> Result<PathBuf, String> {
        let (request, answer) = oneshot::channel();
        self.findings().requests.0.push(request);
        self.wake.notify_one();
        answer.await.unwrap_or_else(|_| Err("the schedule has stopped".into()))
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_doubt_does_not_shorten_the_time_that_the_archive_lacks() {
        let mut archived = Archived { index: 7, was_current: Instant::now(), is_known: true };
        tokio::time::advance(Duration::from_hours(3)).await;
        archived.doubt_beyond(7);
        assert!(archived.is_known);

        archived.doubt_beyond(0);
        assert_eq!((archived.index, archived.is_known), (0, false));
        assert_eq!(archived.was_current.elapsed(), Duration::from_hours(3));
    }
}
