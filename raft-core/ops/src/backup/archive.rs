//! Keeps a backup of each period in a store, by the names of `inventory.rs`.
//!
//! Periods are counted from 1970, so all nodes agree on them. The nodes that share a bucket need no
//! other agreement: each looks whether the period has its backup. The leader then makes one at
//! once, and a follower later, in case the leader cannot reach the store.

use std::io;
use std::path::PathBuf;
use std::sync::MutexGuard;
use std::time::Duration;

use anyhow::{Context as _, Result, bail, ensure};
use futures_util::future::try_join_all;
use raft_core::Node;
use raft_core::command::support::program_checksum;
use raft_core::membership::Role;
use raft_core::offline::contents::BackupOrigin;
use raft_core_disk::{Disk as _, RealDisk, Replacement};
use sha2::{Digest as _, Sha256};
use tokio::time::{Instant, sleep, timeout};

use crate::backup::encryption::Recipients;
use crate::backup::findings::{Findings, OF_BUCKET, OF_DIRECTORY, Requests, Shared, Tasks};
use crate::backup::history::History;
use crate::backup::inventory::{BackupName, Inventory, lineage_mark, marks};
use crate::backup::location::{backups_beside, is_backup};
use crate::backup::piece::{self, PieceName, base_mark, is_surplus};
use crate::backup::schedule::{BackupSchedule, Notice, RETRY_PAUSE, begin};
use crate::backup::store::{Store, is_url};
use crate::clock::{stamp, unix_ms};

/// Pause between two looks at the store while the node has no cluster.
const FORMATION_PAUSE: Duration = Duration::from_secs(3);

/// Pause between two looks at the clock, the members and this node's role.
pub(super) const TICK: Duration = Duration::from_secs(1);

/// Pause between two looks at a store that works, but has a problem which an operator may mend.
const PROBLEM_PAUSE: Duration = Duration::from_mins(10);

/// Number of pieces that are deleted at once. A day can have thousands.
const DELETIONS: usize = 8;

/// Space that pieces leave on a large disk: twice that below which a node refuses writes.
const SPARE_BYTES: u64 = 2 << 30;

pub(super) type Report<'a> = &'a (dyn Fn(Notice<'_>) + Send + Sync);

#[derive(Debug)]
pub(super) struct Archive {
    /// Its `directory` may be a URL.
    pub(super) schedule: BackupSchedule,
    pub(super) recipients: Recipients,
    /// Time between two pieces, if the log is archived.
    pub(super) log_every: Option<Duration>,
    pub(super) shared: Shared,
}

impl Archive {
    pub(super) fn findings(&self) -> MutexGuard<'_, Findings> {
        self.shared.findings()
    }

    pub(super) fn is_bucket(&self) -> bool {
        is_url(&self.schedule.directory)
    }

    pub(super) fn tasks(&self) -> Tasks {
        if self.is_bucket() { OF_BUCKET } else { OF_DIRECTORY }
    }

    /// Returns whether this node acts first. A bucket is shared, and a directory is its own.
    pub(super) fn is_in_charge(&self, node: &Node) -> bool {
        !self.is_bucket() || node.status().role == Role::Leader
    }

    pub(super) fn describe_newest(&self) -> String {
        let location = self.schedule.directory.display();
        match self.findings().newest_unix_ms {
            Some(time) => {
                format!("the newest backup in {location} is from {}", stamp(time / 1000 * 1000))
            }
            None => format!("no backup of this cluster was found in {location} yet"),
        }
    }

    /// Records that backups fail, for this reason.
    pub(super) fn fail(&self, node: &Node, error: &str, report: Report<'_>) {
        let task = self.tasks().backups;
        let directory = &self.schedule.directory;
        let said = format!("{task}s fail ({error}); {}", self.describe_newest());
        if !node.task_errors().fail(task, said) {
            return;
        }
        if self.is_bucket() {
            report(Notice::UploadFailed { url: directory, error });
        } else {
            report(Notice::Failed { directory, error });
        }
    }

    /// Returns whether a backup has been due, or a round has hung, for a whole period.
    pub(super) fn is_late(&self) -> bool {
        let findings = self.findings();
        let mut waits = findings.due_since.iter().chain(&findings.busy_since);
        waits.any(|since| since.elapsed() > self.schedule.every)
    }

    fn period_ms(&self) -> u64 {
        self.schedule.every.as_millis() as u64
    }

    /// Never returns. It may block, so it needs a thread of its own.
    pub(super) async fn run(&self, node: &Node, report: Report<'_>) {
        let circumstances = || Circumstances {
            period: unix_ms() / self.period_ms(),
            leads: node.status().role == Role::Leader,
            marks: has_cluster(node).then(|| marks(node)),
        };
        let mut checked_term = None;
        loop {
            let before = circumstances();
            let mut requests = self.shared.begin_round();
            let outcome = self.round(node, report, &mut requests, &mut checked_term).await;
            self.findings().busy_since = None;
            if let Err(error) = &outcome {
                let error = format!("{error:#}");
                self.fail(node, &error, report);
                self.findings().has_backups = Some(Err(error.clone()));
                requests.answer(&Err(error));
            } else if !self.is_late() {
                node.task_errors().clear(self.tasks().backups);
            }

            let pause = match outcome {
                _ if before.marks.is_none() => FORMATION_PAUSE,
                Ok(pause) => pause,
                Err(_) => self.retry_pause(),
            };
            let changed = async {
                while circumstances() == before {
                    sleep(TICK).await;
                }
            };
            tokio::select! {
                _ = timeout(pause, changed) => {}
                () = self.shared.wake.notified() => {}
            }
        }
    }

    pub(super) fn retry_pause(&self) -> Duration {
        RETRY_PAUSE.min(self.schedule.every / 12)
    }

    /// Does the next thing that the store needs, and returns the time until the next round.
    async fn round(
        &self,
        node: &Node,
        report: Report<'_>,
        requests: &mut Requests,
        checked_term: &mut Option<u64>,
    ) -> Result<Duration> {
        let store = Store::open(&self.schedule.directory)?;
        let _lock = store.lock(".lock")?;
        let inventory = Inventory(store.list().await?);
        self.findings().largest_bytes = inventory.0.values().copied().max().unwrap_or(0);
        let has_lost_encryption = self.has_lost_encryption(&inventory);
        self.findings().has_lost_encryption = has_lost_encryption;
        self.findings().has_backups = Some(Ok(inventory.0.keys().any(|it| is_backup(it.as_ref()))));
        if !has_cluster(node) {
            return Ok(FORMATION_PAUSE);
        }

        let period = unix_ms() / self.period_ms();
        let term = node.status().term;
        let history = inventory.history_of(&marks(node));
        let newest = history.and_then(|it| inventory.newest(it, (period + 1) * self.period_ms()));
        self.findings().newest_unix_ms = newest;
        let covered = newest.map(|time| time / self.period_ms());
        let lacks_base = self.lacks_base(&inventory, node, *checked_term != Some(term));
        let is_urgent = lacks_base || !requests.is_empty();
        if let Some(history) = history {
            mark(&store, &inventory, history, node).await?;
            if let Some(covered) = covered {
                let pruned = self.prune(&store, &inventory, history, covered).await;
                // A store that refuses to delete still gets the next backup.
                self.note_pruning(node, pruned, report);
            }
        }

        if !is_urgent && covered == Some(period) {
            self.findings().due_since = None;
            let has_problem =
                has_lost_encryption || node.task_errors().is_failing(self.tasks().retention);
            return Ok(if has_problem { PROBLEM_PAUSE } else { self.schedule.every });
        }

        let waited = self.findings().due_since.get_or_insert_with(Instant::now).elapsed();
        let stored_unix_ms = self.findings().stored.as_ref().map(|it| it.time_unix_ms);
        // Neither a backup that somebody deletes nor a chain that keeps breaking causes a flood.
        let is_served = stored_unix_ms.is_some_and(|time| {
            if lacks_base {
                Duration::from_millis(unix_ms().abs_diff(time)) < self.retry_pause()
            } else {
                time / self.period_ms() == period
            }
        });
        if requests.is_empty() && (is_served || waited < self.patience(node)) {
            return Ok(self.retry_pause());
        }

        let file = Box::pin(self.back_up(&store, &inventory, node, report)).await?;
        *checked_term = Some(term);
        requests.answer(&Ok(file));
        Ok(Duration::ZERO)
    }

    /// Returns whether the archived log needs a new backup: because this node cannot continue it,
    /// or has another build or other recipients. Two builds that share a directory would take
    /// turns for ever, so the caller lets each make only one such backup in a term.
    fn lacks_base(&self, inventory: &Inventory, node: &Node, checks_author: bool) -> bool {
        if self.log_every.is_none() || !self.is_in_charge(node) || self.check_room().is_err() {
            return false;
        }
        let history = History::within(inventory, inventory.history_of(&marks(node)).unwrap_or(""));
        let (Some(newest), Some(chain)) = (history.backups.last(), history.chains().pop()) else {
            return true;
        };
        let is_own = self.is_author(inventory, newest);
        node.applied_bytes_after(chain.last).is_none() || (checks_author && !is_own)
    }

    /// Fails if a directory has no room for pieces. It may share its disk with the data, and only a
    /// further backup lets retention free any space. Blocks.
    pub(super) fn check_room(&self) -> Result<()> {
        let Ok(space) = RealDisk.space(&self.schedule.directory) else { return Ok(()) };
        let needed = SPARE_BYTES.min(space.total_bytes / 10) + 2 * self.findings().largest_bytes;
        ensure!(
            self.is_bucket() || space.free_bytes >= needed,
            "its disk must keep {needed} bytes free; enlarge it, or lower --backup-keep"
        );
        Ok(())
    }

    /// Returns whether a backup was made with the build and the recipients of this node.
    pub(super) fn is_author(&self, inventory: &Inventory, backup: &BackupName) -> bool {
        inventory.0.contains_key(&base_mark(backup, &self.author()))
    }

    fn author(&self) -> String {
        let build = Sha256::new_with_prefix(program_checksum().to_be_bytes());
        hex::encode(&build.chain_update(self.recipients.canonical()).finalize()[..8])
    }

    /// Returns whether plain backups follow encrypted ones, or will. Blocks.
    fn has_lost_encryption(&self, inventory: &Inventory) -> bool {
        let backups = inventory.backups();
        let newest = |is_encrypted: bool| {
            let of_kind = backups.iter().filter(|it| it.is_encrypted == is_encrypted);
            of_kind.map(|it| it.time_unix_ms).max()
        };
        let Some(encrypted) = newest(true) else { return false };

        // The plain schedule of a directory has no folder for its history.
        let loose = backups_beside(&self.schedule.directory.join("any"));
        let loose = loose.iter().filter_map(|it| Some(BackupOrigin::of(it).ok()?.time_unix_ms()));
        let pieces = inventory.0.keys().filter_map(|it| PieceName::parse(it));
        let pieces = pieces.filter(|it| !it.is_encrypted).map(|it| it.time_unix_ms);
        self.recipients.is_empty()
            || loose.chain(pieces).chain(newest(false)).any(|it| it / 1000 > encrypted / 1000)
    }

    fn note_pruning(&self, node: &Node, mut pruned: Result<()>, report: Report<'_>) {
        let cause = pruned.as_ref().err().and_then(|it| it.downcast_ref::<io::Error>());
        let may_not_delete = self.is_bucket()
            && cause.is_some_and(|it| it.kind() == io::ErrorKind::PermissionDenied);
        self.findings().may_not_delete = may_not_delete;
        if may_not_delete {
            pruned = Ok(());
        }

        let task = self.tasks().retention;
        if let Some(error) = node.task_errors().record(task, "remove old backups", &pruned) {
            report(Notice::TaskFailed { task, error: &format!("{error:#}") });
        }
    }

    /// Returns for how long this node leaves a backup to others: less than half of a period.
    fn patience(&self, node: &Node) -> Duration {
        let status = node.status();
        if self.is_in_charge(node) {
            return Duration::ZERO;
        }
        let members = node.members();
        let rank = members.iter().filter(|it| it.member.id < status.node_id).count();
        let share = rank as f64 / members.iter().count().max(1) as f64;
        self.schedule.every.mul_f64((1.0 + share) / 4.0)
    }

    async fn back_up(
        &self,
        store: &Store,
        inventory: &Inventory,
        node: &Node,
        report: Report<'_>,
    ) -> Result<PathBuf> {
        let backup = match begin(node, report).await {
            Ok(backup) => backup,
            Err(why) => bail!("no current backup can be made: {why}"),
        };
        // Only now are the members current, so two nodes that begin a history give it one id.
        let marks = marks(node);
        let history = inventory.history_of(&marks).or(marks.first().map(String::as_str));
        let history = history.context("the cluster has no members")?;
        mark(store, inventory, history, node).await?;
        let lineage = lineage_mark(history, node);
        if !inventory.0.contains_key(&lineage) {
            store.put(&lineage, 0, |_| Ok(())).await?;
        }

        let name = BackupName {
            history: history.into(),
            last: backup.last(),
            time_unix_ms: unix_ms(),
            is_encrypted: !self.recipients.is_empty(),
        };
        // A crash leaves such a file in a directory, and its space may be needed now.
        for unfinished in inventory.0.keys().filter(|it| it.starts_with(&format!("{history}/"))) {
            if unfinished.ends_with(Replacement::EXTENSION) && !unfinished.contains(piece::FOLDER) {
                store.delete(unfinished).await?;
            }
        }

        self.findings().begun = Some(name.clone());
        let recipients = self.recipients.clone();
        let file = name.to_string();
        let storing = store.put(&file, backup.estimated_bytes(), move |to| {
            recipients.encrypt(to, |to| Ok(backup.write_to(to)?))
        });
        storing.await?;
        if self.log_every.is_some() {
            store.put(&base_mark(&name, &self.author()), 0, |_| Ok(())).await?;
        }

        let path = self.schedule.directory.join(file);
        report(Notice::Made { path: &path, last: name.last });
        self.findings().stored = Some(name);
        Ok(path)
    }

    /// Deletes what newer, complete backups have replaced. Those of `period` stay in any case.
    async fn prune(
        &self,
        store: &Store,
        inventory: &Inventory,
        history: &str,
        period: u64,
    ) -> Result<()> {
        let mut kept = inventory.backups();
        kept.retain(|it| it.history == history);
        for old in inventory.surplus(history, self.period_ms(), self.schedule.keep) {
            if old.time_unix_ms / self.period_ms() != period {
                store.delete(&old.to_string()).await?;
                kept.remove(&old);
            }
        }

        // The pieces go last, so that a backup which could not be deleted keeps its chain.
        let Some(oldest) = kept.first() else { return Ok(()) };
        let pieces = Vec::from_iter(inventory.0.keys().filter(|it| is_surplus(it, oldest)));
        for some in pieces.chunks(DELETIONS) {
            try_join_all(some.iter().map(|name| store.delete(name))).await?;
        }
        Ok(())
    }
}

/// What calls for another round when it changes.
#[derive(PartialEq)]
struct Circumstances {
    period: u64,
    leads: bool,
    marks: Option<std::collections::BTreeSet<String>>,
}

/// A restored cluster counts only after its hold. It has nothing new until then, and the restore
/// may yet be repeated.
pub(super) fn has_cluster(node: &Node) -> bool {
    node.status().applied.index > 0 && node.awaited_voters().is_none()
}

/// Adds new members to a history, so that it outlasts the replacement of all who began it.
async fn mark(store: &Store, inventory: &Inventory, history: &str, node: &Node) -> Result<()> {
    for name in inventory.missing_marks(history, &marks(node)) {
        store.put(&name, 0, |_| Ok(())).await?;
    }
    Ok(())
}
