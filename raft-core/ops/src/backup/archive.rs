//! Keeps a backup of each period in a store, by the names of `inventory.rs`.
//!
//! Periods are counted from 1970, so all nodes agree on them. The nodes that share a bucket need no
//! other agreement: each looks whether the period has its backup. The leader then makes one at
//! once, and a follower later, in case the leader cannot reach the store.

use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use anyhow::{Context as _, Result, bail};
use raft_core::Node;
use raft_core::membership::Role;
use raft_core_disk::Replacement;
use tokio::time::{Instant, sleep, timeout};

use crate::backup::encryption::Recipients;
use crate::backup::inventory::{BackupName, Inventory, marks};
use crate::backup::location::is_backup;
use crate::backup::schedule::{BackupSchedule, Notice, RETRY_PAUSE, begin};
use crate::backup::store::{Store, is_url};
use crate::clock::unix_ms;

/// Pause between two looks at the store while the node has no cluster.
const FORMATION_PAUSE: Duration = Duration::from_secs(3);

/// Pause between two looks at the clock, the members and this node's role.
const TICK: Duration = Duration::from_secs(1);

pub(super) type Report<'a> = &'a (dyn Fn(Notice<'_>) + Send + Sync);

#[derive(Debug)]
pub(super) struct Archive {
    /// Its `directory` may be a URL.
    pub(super) schedule: BackupSchedule,
    recipients: Recipients,
    findings: Mutex<Findings>,
}

#[derive(Debug, Default)]
pub(super) struct Findings {
    /// Whether the store has a backup of any history; `None` until it has been listed.
    pub(super) has_backups: Option<bool>,
    /// Time of the newest backup of this history.
    pub(super) newest_unix_ms: Option<u64>,
    /// Reason why the last round has failed.
    pub(super) error: Option<String>,
    /// Since when this node has been missing a current backup.
    pub(super) due_since: Option<Instant>,
    /// Period of this node's last backup. It makes no second one, even if the first is deleted.
    served_period: Option<u64>,
}

impl Archive {
    pub(super) fn new(schedule: BackupSchedule, recipients: Recipients) -> Archive {
        Archive { schedule, recipients, findings: Mutex::default() }
    }

    pub(super) fn findings(&self) -> MutexGuard<'_, Findings> {
        self.findings.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn period_ms(&self) -> u64 {
        self.schedule.every.as_millis() as u64
    }

    /// Never returns. It may block, so it needs a thread of its own.
    pub(super) async fn run(&self, node: &Node, report: Report<'_>) {
        let directory = &self.schedule.directory;
        let circumstances = || Circumstances {
            period: unix_ms() / self.period_ms(),
            leads: node.status().role == Role::Leader,
            marks: has_cluster(node).then(|| marks(node)),
        };
        loop {
            let before = circumstances();
            let outcome = self.round(node, report).await;
            let error = outcome.as_ref().err().map(|error| format!("{error:#}"));
            let earlier = std::mem::replace(&mut self.findings().error, error.clone());
            if let Some(error) = error.as_ref().filter(|_| earlier.is_none()) {
                report(match is_url(directory) {
                    true => Notice::UploadFailed { url: directory, error },
                    false => Notice::Failed { directory, error },
                });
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
            let _ = timeout(pause, changed).await;
        }
    }

    fn retry_pause(&self) -> Duration {
        RETRY_PAUSE.min(self.schedule.every / 12)
    }

    /// Does the next thing that the store needs, and returns the time until the next round.
    async fn round(&self, node: &Node, report: Report<'_>) -> Result<Duration> {
        let store = Store::open(&self.schedule.directory)?;
        let _lock = store.lock()?;
        let inventory = Inventory(store.list().await?);
        self.findings().has_backups = Some(inventory.0.keys().any(|it| is_backup(it.as_ref())));
        if !has_cluster(node) {
            return Ok(FORMATION_PAUSE);
        }
        let period = unix_ms() / self.period_ms();
        let history = inventory.history_of(&marks(node));
        let newest = history.and_then(|it| inventory.newest(it, (period + 1) * self.period_ms()));
        self.findings().newest_unix_ms = newest;
        let covered = newest.map(|time| time / self.period_ms());
        if let Some(history) = history {
            mark(&store, &inventory, history, node).await?;
            if let Some(covered) = covered {
                let pruned = self.prune(&store, &inventory, history, covered).await;
                // A store that refuses to delete still gets the next backup.
                if covered == period {
                    self.findings().due_since = None;
                    return pruned.and(Ok(self.schedule.every));
                }
            }
        }
        let waited = self.findings().due_since.get_or_insert_with(Instant::now).elapsed();
        if waited < self.patience(node) || self.findings().served_period == Some(period) {
            return Ok(self.retry_pause());
        }
        Box::pin(self.back_up(&store, &inventory, node, report)).await?;
        Ok(Duration::ZERO)
    }

    /// Returns for how long this node leaves a backup to others: less than half of a period.
    fn patience(&self, node: &Node) -> Duration {
        let status = node.status();
        if status.role == Role::Leader || !is_url(&self.schedule.directory) {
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
    ) -> Result<()> {
        let backup = match begin(node, report).await {
            Ok(backup) => backup,
            Err(why) => bail!("no current backup can be made: {why}"),
        };
        // Only now are the members current, so two nodes that begin a history give it one id.
        let marks = marks(node);
        let history = inventory.history_of(&marks).or(marks.first().map(String::as_str));
        let history = history.context("the cluster has no members")?;
        mark(store, inventory, history, node).await?;
        let name = BackupName {
            history: history.into(),
            last: backup.last(),
            time_unix_ms: unix_ms(),
            is_encrypted: !self.recipients.is_empty(),
        };
        // A crash leaves such a file in a directory, and its space may be needed now.
        for unfinished in inventory.0.keys().filter(|it| it.starts_with(&format!("{history}/"))) {
            if unfinished.ends_with(Replacement::EXTENSION) {
                store.delete(unfinished).await?;
            }
        }
        let recipients = self.recipients.clone();
        let file = name.to_string();
        let storing = store.put(&file, backup.estimated_bytes(), move |to| {
            recipients.encrypt(to, |to| Ok(backup.write_to(to)?))
        });
        storing.await?;
        self.findings().served_period = Some(name.time_unix_ms / self.period_ms());
        report(Notice::Made { path: &self.schedule.directory.join(file), last: name.last });
        Ok(())
    }

    /// Deletes what newer, complete backups have replaced. Those of `period` stay in any case.
    async fn prune(
        &self,
        store: &Store,
        inventory: &Inventory,
        history: &str,
        period: u64,
    ) -> Result<()> {
        for old in inventory.surplus(history, self.period_ms(), self.schedule.keep) {
            if old.time_unix_ms / self.period_ms() != period {
                store.delete(&old.to_string()).await?;
            }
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

fn has_cluster(node: &Node) -> bool {
    node.applied().index > 0
}

/// Adds new members to a history, so that it outlasts the replacement of all who began it.
async fn mark(store: &Store, inventory: &Inventory, history: &str, node: &Node) -> Result<()> {
    for name in inventory.missing_marks(history, &marks(node)) {
        store.put(&name, 0, |_| Ok(())).await?;
    }
    Ok(())
}
