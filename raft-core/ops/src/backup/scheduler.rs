//! All scheduled backups of a node, and what it reports about them.
//!
//! Plain files are kept by `plain_backups.rs`, which reads them. Uploads and encrypted files are
//! kept by `archived_backups.rs`, which has only their names, and `archived_log.rs` adds pieces of
//! the log between them. Those two write only to a history that `continuity.rs` has checked, and
//! `retention.rs` deletes the old pieces. The tasks share their state in `findings.rs`.

mod archived_backups;
mod archived_log;
mod continuity;
mod findings;
pub mod plain_backups;
mod retention;

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::{BoxFuture, join, join_all};
use raft_core::{Node, NodeBuilder};
use raft_core_base::metrics::Page;
use telegraph_proto::admin::{Check, ScheduledBackupReply};
use tokio::time::{sleep, timeout};
use tonic::Status;

use crate::backup::scheduler::archived_backups::{Archive, TICK, has_cluster};
use crate::backup::scheduler::archived_log::{KEEP_LOG_BYTES, LogArchive, reach_backup, reach_end};
use crate::backup::scheduler::continuity::{advice, note_start};
use crate::backup::scheduler::findings::Shared;
use crate::backup::scheduler::plain_backups::{BackupSchedule, log_problem};
use crate::backup::store::directory::{backups_below, veto};
use crate::backup::store::encryption::Recipients;
use crate::backup::store::{Store, bucket_of};
use crate::http::client_threads::ClientThreads;
use crate::program::Program;
use crate::tasks::Tasks;

/// Name of the task that runs [`BackupPlan::run`].
pub(crate) const WATCH: &str = "backup-watch";

/// Name of the observation about encryption.
const ENCRYPTION: &str = "encryption";

/// Time beyond its period after which the archived log counts as failing: enough for an election
/// and a retry.
const LOG_GRACE: Duration = Duration::from_mins(2);

/// Time for the last piece of a stopping node. Docker kills it after 10 s by default.
const LAST_PIECE_TIMEOUT: Duration = Duration::from_secs(5);

/// A setting that cannot be used.
#[derive(Debug, thiserror::Error)]
#[error("--{flag}: {why}")]
pub struct WrongPlan {
    pub flag: &'static str,
    pub why: String,
}

fn wrong(flag: &'static str) -> impl Fn(anyhow::Error) -> WrongPlan {
    move |error| WrongPlan { flag, why: format!("{error:#}") }
}

/// Clones share what the node has found.
#[derive(Clone, Debug, Default)]
pub struct BackupPlan {
    local: Option<Arc<Archive>>,
    uploads: Option<Arc<Archive>>,
    recipients: Recipients,
}

impl BackupPlan {
    /// The `directory` of `uploads` is a URL.
    pub fn new(
        local: Option<BackupSchedule>,
        uploads: Option<BackupSchedule>,
        recipients: &[String],
        log_every: Option<Duration>,
    ) -> Result<BackupPlan, WrongPlan> {
        let require =
            |holds: bool, flag, why: &str| holds.ok_or_else(|| WrongPlan { flag, why: why.into() });
        let recipients = Recipients::parse(recipients).map_err(wrong("backup-recipients"))?;
        let is_directory = local.iter().all(|it| !it.directory.to_string_lossy().contains("://"));
        require(
            is_directory,
            "backup-dir",
            "it must be a local path; a bucket belongs in --backup-url",
        )?;
        if let Some(BackupSchedule { directory: url, .. }) = &uploads {
            bucket_of(url).map_err(wrong("backup-url"))?;
        }
        for BackupSchedule { every, keep, .. } in local.iter().chain(&uploads) {
            require(every.as_secs() >= 60, "backup-every", "must be at least a minute")?;
            require(*keep > 0, "backup-keep", "must be at least 1")?;
        }
        if let Some(every) = log_every {
            let flag = "backup-log-every";
            require(
                local.is_some() || uploads.is_some(),
                flag,
                "needs --backup-dir or --backup-url",
            )?;
            let is_usable = (Duration::from_secs(1)..=Duration::from_hours(24)).contains(&every);
            require(is_usable, flag, "must be between a second and a day")?;
        }

        let archive = |schedule| {
            let recipients = recipients.clone();
            Arc::new(Archive { schedule, recipients, log_every, shared: Shared::default() })
        };
        let local = local.map(archive);
        let uploads = uploads.map(archive);
        Ok(BackupPlan { local, uploads, recipients })
    }

    /// Checks the AWS variables and files. The store is not called, because it may be away.
    pub fn with_credentials(self) -> Result<BackupPlan, WrongPlan> {
        if let Some(archive) = &self.uploads {
            Store::open(&archive.schedule.directory).map_err(wrong("backup-url"))?;
        }
        Ok(self)
    }

    pub fn is_empty(&self) -> bool {
        self.local.is_none() && self.uploads.is_none()
    }

    /// Returns the public keys for this node's backups, also if it has no schedule.
    pub(crate) fn public_keys(&self) -> &[String] {
        self.recipients.keys()
    }

    fn locations(&self) -> impl Iterator<Item = &Arc<Archive>> {
        self.local.iter().chain(&self.uploads)
    }

    /// Returns how much log the node must keep behind its snapshot.
    pub fn keep_log_bytes(&self) -> u64 {
        if self.locations().any(|it| it.log_every.is_some()) { KEEP_LOG_BYTES } else { 0 }
    }

    /// Implements `--wait-for-restore`: the node forms no cluster while a location holds backups.
    /// Damaged ones count too, because they also show that the service has existed.
    pub(crate) fn wait_for_restore(&self, node: NodeBuilder, program: Program) -> NodeBuilder {
        if self.is_empty() {
            return node;
        }
        let plan = self.clone();
        node.veto_formation(move || plan.local_veto(program).or_else(|| plan.bucket_veto(program)))
    }

    fn local_veto(&self, program: Program) -> Option<String> {
        let directory = &self.local.as_ref()?.schedule.directory;
        let found = backups_below(directory).map_err(|error| format!("{error:#}"));
        veto(program, "the backup directory", directory, found.map(|all| !all.is_empty()))
    }

    /// Other nodes wait for the answer, so it comes from the last listing.
    fn bucket_veto(&self, program: Program) -> Option<String> {
        let archive = self.uploads.as_ref()?;
        let found = archive.findings().has_backups.clone();
        let found = found.unwrap_or_else(|| Err("it has not answered yet".into()));
        veto(program, "the bucket", &archive.schedule.directory, found)
    }

    /// Makes backups until it is dropped. The names of plain files begin with `name`.
    pub async fn run(self, node: Node, tasks: Tasks, name: &str) {
        let mut threads = Vec::new();
        // Hashing, TLS and a hanging disk must delay neither consensus nor another of these tasks.
        let mut spawn = |task: &'static str, work: BoxFuture<'static, ()>| {
            let started = ClientThreads::single("backups");
            node.task_errors().record(task, "start a thread", &started);
            if let Ok(thread) = started {
                let on_thread = thread.handle.enter();
                tasks.spawn(task, work);
                drop(on_thread);
                threads.push(thread);
            }
        };

        for archive in self.locations() {
            note_start(&archive.shared, &node);
            let work = make_backups(Arc::clone(archive), node.clone(), name.into());
            spawn(archive.tasks().backups, Box::pin(work));

            let Some(every) = archive.log_every else { continue };
            let task = archive.tasks().log;
            let log = LogArchive::new(Arc::clone(archive), node.clone(), every);
            spawn(task, Box::pin(log.run()));
        }

        loop {
            sleep(TICK).await;
            self.watch(&node);
        }
    }

    /// Records the failures that no task can report itself, because it hangs or seems to succeed.
    fn watch(&self, node: &Node) {
        let errors = node.task_errors();
        let fail = |task, error: &str| {
            if errors.fail(task, error) {
                log_problem(task, error);
            }
        };

        for archive in self.locations() {
            let tasks = archive.tasks();
            if archive.is_late() && !errors.is_failing(tasks.backups) {
                archive.fail(node, "they take longer than --backup-every");
            }
            let lags =
                archive.log_every.is_some_and(|it| unarchived(archive, node) > it + LOG_GRACE);
            if lags && !errors.is_failing(tasks.log) {
                fail(tasks.log, "the archived log is behind: the store is slow, or lacks a backup");
            }

            let undecided = archive.findings().undecided.clone();
            if let Some(closed) = undecided {
                fail(tasks.history, &advice(&archive.schedule.directory.join(closed)));
            } else {
                errors.clear(tasks.history);
            }
        }
    }

    /// Makes a backup in each location now, and waits until all are stored.
    pub(crate) async fn back_up_now(
        &self,
        node: &Node,
        tasks: &Tasks,
    ) -> Result<ScheduledBackupReply, Status> {
        let refuse = |why: &str| Err(Status::failed_precondition(why));
        if self.is_empty() {
            return refuse("this member has neither --backup-dir nor --backup-url; name a file");
        }
        if !has_cluster(node) {
            return refuse("the cluster takes no writes yet, so it makes no backups; see `status`");
        }

        let requests = self.locations().map(|archive| async {
            // The watch owns the threads of the other tasks, so they end with it.
            let needed = [archive.tasks().backups, WATCH];
            tokio::select! {
                outcome = archive.shared.request() => outcome,
                why = tasks.end_of(|it| needed.contains(&it.task)) => Err(why),
            }
        });
        let outcomes = join_all(requests).await;
        let mut files = Vec::new();
        let mut failures = Vec::new();
        for (archive, outcome) in self.locations().zip(outcomes) {
            let location = archive.schedule.directory.display();
            match outcome {
                Ok(file) => {
                    files.push(file.display().to_string());
                    if archive.log_every.is_some() {
                        reach_backup(archive, node).await;
                    }
                }
                Err(why) => failures.push(format!("no backup was made in {location}: {why}")),
            }
        }
        if failures.is_empty() {
            return Ok(ScheduledBackupReply { files });
        }
        failures.extend(files.iter().map(|file| format!("{file} was made")));
        refuse(&failures.join("; "))
    }

    /// Archives the last writes of a node that is about to stop. Its tasks must still run.
    pub(crate) async fn archive_last_writes(&self, node: &Node) {
        if !has_cluster(node) || node.internal().is_fenced() {
            return;
        }
        let archives = self.locations().filter(|it| it.log_every.is_some());
        let waits = archives.map(|archive| async {
            if timeout(LAST_PIECE_TIMEOUT, reach_end(archive, node)).await.is_err() {
                tracing::warn!(
                    location = %archive.schedule.directory.display(),
                    "the archived log may lack the last writes before this stop; keep the data \
                     directory, or run `backup FILE` on it"
                );
            }
        });
        join_all(waits).await;
    }

    /// Returns the time of the newest scheduled backup, since 1970.
    pub fn newest(&self) -> Option<Duration> {
        self.locations()
            .filter_map(|it| it.findings().newest_unix_ms)
            .max()
            .map(Duration::from_millis)
    }

    /// Describes for `status` what is in order. Failures are among the errors of the node's tasks.
    pub fn observations(&self, node: &Node) -> Vec<Check> {
        let mut all = Vec::new();
        let mut add = |task: &str, detail: String| {
            if !node.task_errors().is_failing(task) {
                all.push(Check { name: task.into(), is_met: true, detail });
            }
        };

        for archive in self.locations() {
            let tasks = archive.tasks();
            add(tasks.backups, archive.describe_newest());
            if let Some(every) = archive.log_every {
                let state = describe_loss(archive, node);
                add(tasks.log, format!("the log is archived every {every:?}; {state}"));
            }
            if archive.findings().may_not_delete {
                let detail =
                    "the keys may not delete, so only a lifecycle rule removes old backups";
                add(tasks.retention, detail.into());
            }
        }
        if !self.is_empty() {
            let state = if self.recipients.is_empty() { "not encrypted" } else { "encrypted" };
            add(ENCRYPTION, format!("backups are {state}"));
        }
        all
    }

    /// Writes the metrics of the uploads and of the archived log, if there are any.
    pub fn expose(&self, node: &Node, page: &mut Page) {
        if let Some(every) = self.locations().find_map(|it| it.log_every) {
            let help = "Time between two archive segments.";
            page.gauge("log_archive_period_seconds", "", help, every.as_secs_f64());
            for archive in self.locations() {
                let kind = if archive.is_bucket() { "bucket" } else { "directory" };
                let help = "Span of the latest writes that the archived log lacks.";
                let seconds = unarchived(archive, node).as_secs();
                page.gauge("unarchived_seconds", &format!(r#"location="{kind}""#), help, seconds);
            }
        }

        let Some(archive) = &self.uploads else { return };
        let newest_ms = archive.findings().newest_unix_ms.unwrap_or(0);
        let help = "Unix time of this cluster's newest backup in the bucket; 0 if none is known.";
        page.gauge("last_upload_timestamp_seconds", "", help, newest_ms / 1000);
        let is_failing = node.task_errors().is_failing(archive.tasks().backups);
        let help = "1 while uploads of backups fail here, or take longer than their period.";
        page.gauge("upload_failing", "", help, u8::from(is_failing));
    }
}

async fn make_backups(archive: Arc<Archive>, node: Node, name: String) {
    // Pieces need the folder of a history, so a directory with them is kept by names too.
    if archive.is_bucket() || !archive.recipients.is_empty() || archive.log_every.is_some() {
        let backups = Box::pin(archive.run(&node));
        join(backups, Box::pin(retention::run(&archive, &node))).await;
    } else {
        plain_backups::run(&archive.shared, archive.schedule.clone(), node, &name).await;
    }
}

/// Says how much a restore from a location would lack now, and never less than that.
fn describe_loss(archive: &Archive, node: &Node) -> String {
    if !archive.is_in_charge(node) {
        return "the leader does that".into();
    }

    // A node that is cut off or far behind does not know what the cluster has acknowledged.
    let is_known = archive.findings().archived.is_some_and(|it| it.is_known);
    if !is_known || !node.readiness().is_ready() {
        return "how much it lacks is not known yet".into();
    }
    format!("it lacks the last {} s", unarchived(archive, node).as_millis().div_ceil(1000))
}

/// Returns the span of the writes that a restore from a location would lack now. It is zero at a
/// node that leaves the location to the leader.
fn unarchived(archive: &Archive, node: &Node) -> Duration {
    let behind = archive.findings().archived.filter(|it| it.index < node.status().applied.index);
    behind.map_or(Duration::ZERO, |it| it.was_current.elapsed())
}
