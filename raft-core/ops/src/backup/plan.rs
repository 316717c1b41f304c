//! All scheduled backups of a node, and what it reports about them.

use std::sync::Arc;
use std::time::Duration;

use raft_core::{Node, NodeBuilder};
use raft_core_metrics::Page;
use telegraph_proto::admin::Check;
use tokio::task::JoinSet;

use crate::backup::archive::Archive;
use crate::backup::encryption::Recipients;
use crate::backup::location::{backups_below, veto};
use crate::backup::schedule::{self, BackupSchedule, Notice};
use crate::backup::store::{Store, bucket_of};
use crate::clock::utc;
use crate::http::client_threads::ClientThreads;
use crate::program::Program;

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
    local: Option<BackupSchedule>,
    /// Keeps the `local` backups, if they are encrypted.
    encrypted: Option<Arc<Archive>>,
    uploads: Option<Arc<Archive>>,
}

impl BackupPlan {
    /// The `directory` of `uploads` is a URL.
    pub fn new(
        local: Option<BackupSchedule>,
        uploads: Option<BackupSchedule>,
        recipients: &[String],
    ) -> Result<BackupPlan, WrongPlan> {
        let require = |holds: bool, flag, why: &str| {
            holds.then_some(()).ok_or_else(|| WrongPlan { flag, why: why.into() })
        };
        let recipients = Recipients::parse(recipients).map_err(wrong("backup-recipients"))?;
        let is_directory = local.iter().all(|it| !it.directory.to_string_lossy().contains("://"));
        require(
            is_directory,
            "backup-dir",
            "it must be a local path; a bucket belongs in --backup-url",
        )?;
        if let Some(BackupSchedule { directory: url, every, keep }) = &uploads {
            bucket_of(url).map_err(wrong("backup-url"))?;
            require(every.as_secs() >= 60, "backup-every", "must be at least a minute")?;
            require(*keep > 0, "backup-keep", "must be at least 1")?;
        }
        let archive = |schedule| Arc::new(Archive::new(schedule, recipients.clone()));
        let encrypted = local.clone().filter(|_| !recipients.is_empty()).map(archive);
        Ok(BackupPlan { local, encrypted, uploads: uploads.map(archive) })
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

    /// Implements `--wait-for-restore`: the node forms no cluster while a location holds backups.
    /// Damaged ones count too, because they also show that the service has existed.
    pub fn wait_for_restore(&self, node: NodeBuilder, program: Program) -> NodeBuilder {
        let plan = self.clone();
        node.veto_formation(move || plan.local_veto(program).or_else(|| plan.bucket_veto(program)))
    }

    fn local_veto(&self, program: Program) -> Option<String> {
        let directory = &self.local.as_ref()?.directory;
        let found = backups_below(directory).map_err(|error| format!("{error:#}"));
        veto(program, "the backup directory", directory, found.map(|all| !all.is_empty()))
    }

    /// Other nodes wait for the answer, so it comes from the last listing.
    fn bucket_veto(&self, program: Program) -> Option<String> {
        let archive = self.uploads.as_ref()?;
        let findings = archive.findings();
        let listed = findings.has_backups.ok_or_else(|| "it has not answered yet".into());
        let found = findings.error.clone().map_or(listed, Err);
        veto(program, "the bucket", &archive.schedule.directory, found)
    }

    /// Makes backups until it is dropped. The names of plain files begin with `name`.
    pub async fn run(
        self,
        node: Node,
        name: &str,
        report: impl Fn(Notice<'_>) + Clone + Send + Sync + 'static,
    ) {
        let mut threads = Vec::new();
        let mut tasks = JoinSet::new();
        // Hashing, TLS and a hanging disk must delay neither consensus nor the other location.
        for archive in self.encrypted.iter().chain(&self.uploads) {
            match ClientThreads::single("backups") {
                Ok(thread) => {
                    let archive = Arc::clone(archive);
                    let node = node.clone();
                    let report = report.clone();
                    tasks
                        .spawn_on(async move { archive.run(&node, &report).await }, &thread.handle);
                    threads.push(thread);
                }
                Err(error) => archive.findings().error = Some(error.to_string()),
            }
        }
        if let Some(plain) = self.local.filter(|_| self.encrypted.is_none()) {
            schedule::run(plain, node, name, report).await;
        }
        tasks.join_all().await;
    }

    /// Returns the time of the newest upload or encrypted backup, since 1970.
    pub fn newest(&self) -> Option<Duration> {
        let archives = self.encrypted.iter().chain(&self.uploads);
        archives.filter_map(|it| it.findings().newest_unix_ms).max().map(Duration::from_millis)
    }

    /// Describes the uploads for `status`.
    pub fn observation(&self) -> Option<Check> {
        let archive = self.uploads.as_ref()?;
        let findings = archive.findings();
        let url = archive.schedule.directory.display();
        let is_late = findings.due_since.is_some_and(|it| it.elapsed() > archive.schedule.every);
        let problem =
            findings.error.as_deref().or(is_late.then_some("they take longer than --backup-every"));
        let newest = match findings.newest_unix_ms {
            Some(time) => {
                format!("the newest backup in {url} is from {}", utc(time).format("%FT%TZ"))
            }
            None => format!("no backup of this cluster was found in {url} yet"),
        };
        let detail =
            problem.map_or(newest.clone(), |why| format!("uploads fail ({why}); {newest}"));
        Some(Check { name: "upload".into(), is_met: problem.is_none(), detail })
    }

    /// Writes the metrics of the uploads, if there are any.
    pub fn expose(&self, page: &mut Page) {
        let Some(archive) = &self.uploads else { return };
        let newest_ms = archive.findings().newest_unix_ms.unwrap_or(0);
        let help = "Unix time of this cluster's newest backup in the bucket; 0 if none is known.";
        page.gauge("last_upload_timestamp_seconds", "", help, newest_ms / 1000);
        let is_failing = self.observation().is_some_and(|it| !it.is_met);
        let help = "1 while uploads of backups fail here, or take longer than their period.";
        page.gauge("upload_failing", "", help, u8::from(is_failing));
    }
}
