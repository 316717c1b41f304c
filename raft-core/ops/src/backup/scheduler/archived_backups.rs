//! Keeps a backup of each period in a store, by the names of `names.rs`.
//!
//! Periods are counted from 1970, so all nodes agree on them. The nodes that share a bucket need no
//! other agreement: each looks whether the period has its backup. The leader then makes one at
//! once, and a follower later, in case the leader cannot reach the store.

use std::path::PathBuf;
use std::sync::MutexGuard;
use std::time::Duration;

use anyhow::{Context as _, Result, anyhow, bail, ensure};
use raft_core::Node;
use raft_core::internal::program_checksum;
use raft_core::membership::Role;
use raft_core_base::disk::{Disk as _, RealDisk, Replacement};
use rustix::fs::statvfs;
use sha2::{Digest as _, Sha256};
use tokio::time::{Instant, sleep, timeout};

use crate::backup::layout::history::History;
use crate::backup::layout::listing::{Depth, list_authors, outline};
use crate::backup::layout::names::{BackupName, Inventory, lineage_mark, marks};
use crate::backup::layout::piece_names::base_mark;
use crate::backup::layout::plaintext;
use crate::backup::scheduler::continuity::own_history;
use crate::backup::scheduler::findings::{
    Findings, OF_BUCKET, OF_DIRECTORY, Requests, Shared, Tasks,
};
use crate::backup::scheduler::plain_backups::{
    BackupSchedule, RETRY_PAUSE, begin, log_failure, log_made,
};
use crate::backup::store::directory::is_backup;
use crate::backup::store::encryption::Recipients;
use crate::backup::store::{Store, is_url};
use crate::clock::{stamp, unix_ms};

/// Pause between two looks at the store while the node has no cluster.
const FORMATION_PAUSE: Duration = Duration::from_secs(3);

/// Pause between two looks at the clock, the members and this node's role.
pub(super) const TICK: Duration = Duration::from_secs(1);

/// Pause between two looks at a store that works, but has a problem which an operator may mend.
pub(super) const PROBLEM_PAUSE: Duration = Duration::from_mins(10);

/// Space that pieces leave on a large disk: twice that below which a node refuses writes.
const SPARE_BYTES: u64 = 2 << 30;

/// Inodes that pieces leave: a tenth, but enough for a start, and no more than any node needs.
const SPARE_INODES: [u64; 2] = [100, 100_000];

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
    pub(super) fn fail(&self, node: &Node, error: &str) {
        let task = self.tasks().backups;
        let directory = &self.schedule.directory;
        let said = format!("{task}s fail ({error}); {}", self.describe_newest());
        if !node.task_errors().fail(task, said) {
            return;
        }
        if self.is_bucket() {
            tracing::error!(
                url = %directory.display(),
                error,
                "uploads of backups fail, and are retried. Check the store and the AWS variables"
            );
        } else {
            log_failure(directory, error);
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
    pub(super) async fn run(&self, node: &Node) {
        let circumstances = || Circumstances {
            period: unix_ms() / self.period_ms(),
            leads: node.status().role == Role::Leader,
            marks: has_cluster(node).then(|| marks(node)),
        };
        let mut checked_term = None;
        loop {
            let before = circumstances();
            let mut requests = self.shared.begin_round();
            let outcome = self.round(node, &mut requests, &mut checked_term).await;
            self.findings().busy_since = None;
            if let Err(error) = &outcome {
                let error = format!("{error:#}");
                self.fail(node, &error);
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

    /// Returns the pause until the next listing of a node that has waited so long for a quorum.
    /// It doubles for a bucket, whose requests are billed, and which a new leader lists at once.
    pub(super) fn quorum_pause(&self, waited: Duration) -> Duration {
        if self.is_bucket() { waited.min(self.retry_pause()).max(TICK) } else { TICK }
    }

    /// Lists all but the pieces, and notes what [`Archive::check_encryption`] needs. Other
    /// subdirectories of a directory may be unreadable.
    pub(super) async fn inventory(&self, store: &Store) -> Result<Inventory> {
        let depth = if self.is_bucket() { Depth::All } else { Depth::Histories };
        let inventory = outline(store, "", depth).await?.inventory;
        let refusal = plaintext::refusal(&self.recipients, &inventory, self.is_bucket());
        self.findings().plain_refusal = refusal;
        Ok(inventory)
    }

    /// Fails if this node needs keys to store anything here. Every write follows a listing.
    pub(super) fn check_encryption(&self) -> Result<()> {
        let refusal = self.findings().plain_refusal;
        refusal.map_or(Ok(()), |why| Err(anyhow!(why)))
    }

    /// Does the next thing that the store needs, and returns the time until the next round.
    async fn round(
        &self,
        node: &Node,
        requests: &mut Requests,
        checked_term: &mut Option<u64>,
    ) -> Result<Duration> {
        let store = Store::open(&self.schedule.directory)?;
        let _lock = store.lock(".lock")?;
        let mut inventory = self.inventory(&store).await?;
        self.findings().largest_bytes = inventory.0.values().copied().max().unwrap_or(0);
        self.findings().has_backups = Some(Ok(inventory.0.keys().any(|it| is_backup(it.as_ref()))));
        if !has_cluster(node) {
            return Ok(FORMATION_PAUSE);
        }

        let period = unix_ms() / self.period_ms();
        let term = node.status().term;
        let history = own_history(&store, &mut inventory, &self.shared, node, false).await?;
        let id = inventory.history_of(&marks(node));
        let newest = id.and_then(|it| inventory.newest(it, (period + 1) * self.period_ms()));
        self.findings().newest_unix_ms = newest;
        // This precedes the retention too, which must not delete what is not being replaced.
        self.check_encryption()?;
        let Some(mut history) = history else {
            let waited = self.findings().due_since.get_or_insert_with(Instant::now).elapsed();
            let why =
                if node.internal().is_fenced() { "by a fenced node" } else { "without a quorum" };
            ensure!(requests.is_empty(), "no current backup can be made {why}");
            return Ok(self.quorum_pause(waited).max(FORMATION_PAUSE));
        };

        let covered = newest.map(|time| time / self.period_ms());
        let checks_author = *checked_term != Some(term);
        let lacks_base = self.lacks_base(&store, &mut history, node, checks_author).await?;
        let is_urgent = lacks_base || !requests.is_empty();
        if id == Some(history.id.as_str()) {
            mark(&store, &inventory, &history.id, node).await?;
            if let Some(covered) = covered {
                // A store that refuses to delete still gets the next backup.
                let pruned = self.prune(&store, &inventory, &history, covered, node).await;
                self.findings().pruned = Some(pruned);
                self.shared.has_pruned.notify_one();
            }
        }

        if !is_urgent && covered == Some(period) {
            self.findings().due_since = None;
            let has_problem = self.findings().undecided.is_some();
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

        let file = Box::pin(self.back_up(&store, &inventory, node)).await?;
        *checked_term = Some(term);
        requests.answer(&Ok(file));
        Ok(Duration::ZERO)
    }

    /// Returns whether the archived log needs a new backup: because this node cannot continue it,
    /// or has another build or other recipients. Two builds that share a directory would take
    /// turns for ever, so the caller lets each make only one such backup in a term.
    async fn lacks_base(
        &self,
        store: &Store,
        history: &mut History,
        node: &Node,
        checks_author: bool,
    ) -> Result<bool> {
        if self.log_every.is_none() || !self.is_in_charge(node) || self.check_room().is_err() {
            return Ok(false);
        }
        if history.backups.is_empty() || self.findings().is_chain_broken {
            return Ok(true);
        }
        if !checks_author {
            return Ok(false);
        }

        let authors = list_authors(store, &history.log_folder()).await?;
        history.add_files(authors);
        Ok(!self.is_author(history))
    }

    /// Fails if a directory has no room for pieces. It may share its disk with the data, and only a
    /// further backup lets retention free any space. Blocks.
    pub(super) fn check_room(&self) -> Result<()> {
        if self.is_bucket() {
            return Ok(());
        }

        let Ok(space) = RealDisk.space(&self.schedule.directory) else { return Ok(()) };
        let needed = SPARE_BYTES.min(space.total_bytes / 10) + 2 * self.findings().largest_bytes;
        ensure!(
            space.free_bytes >= needed,
            "its disk must keep {needed} bytes free; enlarge it, or lower --backup-keep"
        );

        let Ok(disk) = statvfs(&self.schedule.directory) else { return Ok(()) };
        check_inodes(disk.f_favail, disk.f_files)
    }

    /// Returns whether the newest backup was made with the build and the recipients of this node.
    pub(super) fn is_author(&self, history: &History) -> bool {
        let mark = history.backups.last().map(|newest| base_mark(newest, &self.author()));
        mark.is_some_and(|it| history.authors.contains(&it))
    }

    fn author(&self) -> String {
        let build = Sha256::new_with_prefix(program_checksum().to_be_bytes());
        hex::encode(&build.chain_update(self.recipients.canonical()).finalize()[..8])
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

    async fn back_up(&self, store: &Store, inventory: &Inventory, node: &Node) -> Result<PathBuf> {
        let backup = match begin(node).await {
            Ok(backup) => backup,
            Err(why) => bail!("no current backup can be made: {why}"),
        };
        // Only now are the members current, so two nodes that begin a history give it one id.
        let marks = marks(node);
        let first_mark = marks.first().context("the cluster has no members")?;
        let new = inventory.new_history(first_mark, &self.findings().closed);
        let history = inventory.history_of(&marks).unwrap_or(&new);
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
        let mut unfinished = Vec::from_iter(inventory.0.keys().cloned());
        unfinished.retain(|it| it.starts_with(history) && it.ends_with(Replacement::EXTENSION));
        store.delete(&unfinished).await?;

        self.findings().begun = Some(name.clone());
        let recipients = self.recipients.clone();
        let file = name.to_string();
        let floor = node.internal().backup_floor(&self.schedule.directory).await;
        let storing = store.put_above(floor, &file, backup.estimated_bytes(), move |to| {
            recipients.encrypt(to, |to| Ok(backup.write_to(to)?))
        });
        storing.await?;
        if self.log_every.is_some() {
            store.put(&base_mark(&name, &self.author()), 0, |_| Ok(())).await?;
        }

        let path = self.schedule.directory.join(file);
        log_made(&path, name.last);
        let mut findings = self.findings();
        findings.stored = Some(name);
        findings.is_chain_broken = false;
        Ok(path)
    }

    /// Deletes the backups that newer, complete ones have replaced. Those of `period` stay in any
    /// case. Returns the oldest that is left, if this node has to delete the pieces before it.
    async fn prune(
        &self,
        store: &Store,
        inventory: &Inventory,
        history: &History,
        period: u64,
        node: &Node,
    ) -> Result<Option<BackupName>> {
        let mut surplus = inventory.surplus(&history.id, self.period_ms(), self.schedule.keep);
        surplus.retain(|old| old.time_unix_ms / self.period_ms() != period);
        store.delete(&Vec::from_iter(surplus.iter().map(BackupName::to_string))).await?;

        // A follower has made the backup if the leader cannot reach the store.
        let has_made_newest =
            self.findings().stored.as_ref().is_some_and(|it| history.ends_with(it));
        if !self.is_in_charge(node) && !has_made_newest {
            return Ok(None);
        }
        Ok(history.backups.iter().find(|it| !surplus.contains(it)).cloned())
    }
}

/// File systems that do not count their inodes report 0 for one of these numbers.
fn check_inodes(free: u64, all: u64) -> Result<()> {
    let needed = (all / 10).clamp(SPARE_INODES[0], SPARE_INODES[1]);
    ensure!(
        free == 0 || all == 0 || free >= needed,
        "its disk must keep {needed} inodes free; enlarge it, lower --backup-keep, or raise \
         --backup-log-every"
    );
    Ok(())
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pieces_leave_a_tenth_of_the_inodes_where_those_are_counted() {
        for (free, all) in [(6_553, 65_536), (100_000, 1 << 30), (0, 0), (0, 1000), (5, 0)] {
            assert!(check_inodes(free, all).is_ok(), "{free} of {all}");
        }
        for (free, all) in [(6_552, 65_536), (99_999, 1 << 30), (20, 50)] {
            assert!(check_inodes(free, all).is_err(), "{free} of {all}");
        }
    }

    #[test]
    fn a_bucket_is_listed_ever_more_seldom_without_a_quorum() {
        let every = Duration::from_hours(24);
        let archive = Archive {
            schedule: BackupSchedule { directory: "s3://bucket".into(), every, keep: 1 },
            recipients: Recipients::parse(&[]).unwrap(),
            log_every: None,
            shared: Shared::default(),
        };
        let pauses = [Duration::ZERO, TICK * 8, every].map(|it| archive.quorum_pause(it));
        assert_eq!(pauses, [TICK, TICK * 8, RETRY_PAUSE]);
    }
}
