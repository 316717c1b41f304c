//! Audit log: the file `audit.log` in the data directory, with one JSON object per line.
//!
//! An act is written and synced before it begins, and again with its outcome. An act that cannot be
//! written is refused. The file is opened for each line, so that it can be rotated by renaming.

use std::fs::File;
use std::io::{self, Write as _};
use std::os::unix::fs::{FileExt as _, OpenOptionsExt as _};
use std::path::{Path, PathBuf};

use raft_core_disk::{Disk as _, RealDisk};
use serde::Serialize;
use tokio::runtime::Handle;
use tokio::task::spawn_blocking;
use tonic::{Code, Status};

use crate::api::token;
use crate::clock;
use crate::limits::system;
use crate::telemetry::AUDIT_TARGET;

const LOG: &str = "telegraph_manager::admin::audit_log";

/// An administrative act, and the process that asked for it.
#[derive(Debug, Clone, Serialize)]
pub struct Act {
    /// Joins the two lines of an act.
    pub(super) id: String,
    act: &'static str,
    subject: String,
    reason: String,
    uid: Option<u32>,
    /// User who logged in, which `sudo` does not change.
    login_uid: Option<u32>,
}

#[derive(Serialize)]
struct Line<'a> {
    time: String,
    #[serde(flatten)]
    act: &'a Act,
    outcome: &'a str,
}

impl Act {
    /// Describes an act of the process `pid`, which runs as the user `uid`.
    pub fn new(act: &'static str, subject: String, uid: Option<u32>, pid: Option<u32>) -> Self {
        let login_uid = pid.and_then(system::login_uid);
        let id = token::random::<8>().map(hex::encode).unwrap_or_default();
        Self { id, act, subject, reason: String::new(), uid, login_uid }
    }

    /// Adds the operator's reason.
    pub(super) fn because(self, reason: &str) -> Self {
        Self { reason: reason.to_owned(), ..self }
    }

    /// Appends a line to the audit log of a data directory, durably. Blocks, and fails on I/O
    /// errors.
    pub fn record(&self, data_dir: &Path, outcome: &str) -> io::Result<()> {
        let line = Line { time: clock::rfc3339(clock::unix_ms()), act: self, outcome };
        let mut options = File::options();
        options.create(true).read(true).append(true).mode(0o600);
        let mut file = options.open(data_dir.join("audit.log"))?;
        // A full disk or a crash may have left half a line, which must not swallow this one.
        let mut last = [b'\n'];
        file.read_at(&mut last, file.metadata()?.len().saturating_sub(1))?;
        let start = if last == [b'\n'] { "" } else { "\n" };
        file.write_all(format!("{start}{}\n", serde_json::to_string(&line)?).as_bytes())?;
        file.sync_data()?;
        RealDisk.sync_dir(data_dir)
    }

    /// Carries the act out between its two lines.
    pub(super) async fn run<T>(
        self,
        data_dir: &Path,
        work: impl Future<Output = Result<T, Status>>,
    ) -> Result<T, Status> {
        let done = Box::pin(self.clone().begin(data_dir, work)).await?;
        self.finish(data_dir.into(), "done".into()).await;
        Ok(done)
    }

    /// Works like [`Act::run`], but leaves the second line to [`Act::finish`] if `work` succeeds.
    pub(super) async fn begin<T>(
        self,
        data_dir: &Path,
        work: impl Future<Output = Result<T, Status>>,
    ) -> Result<T, Status> {
        self.clone().write(data_dir.into(), "begun".into()).await.map_err(|error| {
            Status::failed_precondition(format!(
                "nothing was done: audit.log cannot be written: {error}; check the data \
                 directory's free space and permissions"
            ))
        })?;
        let mut unfinished = Unfinished(Some((self, data_dir.into())));
        let done = work.await;
        if let (Some((act, data_dir)), Some(status)) = (unfinished.0.take(), done.as_ref().err()) {
            let word = if status.code() == Code::Unknown { "unknown" } else { "failed" };
            let outcome = format!("{word}: {}", status.message());
            act.finish(data_dir, outcome).await;
        }
        done
    }

    /// Writes the second line.
    pub(super) async fn finish(self, data_dir: PathBuf, outcome: String) {
        let Self { act, subject, reason, uid, login_uid: login, .. } = &self;
        tracing::info!(target: AUDIT_TARGET, act, subject, reason, uid, login, outcome, "audit");
        if let Err(error) = self.write(data_dir, outcome).await {
            tracing::error!(
                target: LOG, %error,
                "failed to write a command's outcome to audit.log, so that entry is missing; \
                 check the data directory's free space and permissions"
            );
        }
    }

    async fn write(self, data_dir: PathBuf, outcome: String) -> io::Result<()> {
        spawn_blocking(move || self.record(&data_dir, &outcome)).await?
    }
}

/// Guard that records the end of an act whose request is dropped.
struct Unfinished(Option<(Act, PathBuf)>);

impl Drop for Unfinished {
    fn drop(&mut self) {
        if let (Some((act, data_dir)), Ok(runtime)) = (self.0.take(), Handle::try_current()) {
            runtime.spawn(act.finish(data_dir, "unknown: the caller left".into()));
        }
    }
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;

    #[tokio::test]
    async fn an_interrupted_act_says_so_and_half_a_line_swallows_no_other() {
        let directory = tempfile::tempdir().unwrap();
        let file = directory.path().join("audit.log");
        fs::write(&file, "{\"half").unwrap();
        let (begun, has_begun) = tokio::sync::oneshot::channel();
        let work = async {
            begun.send(()).unwrap();
            std::future::pending::<Result<(), Status>>().await
        };
        tokio::select! {
            _ = Act::new("compact", String::new(), None, None).run(directory.path(), work) => {}
            _ = has_begun => {}
        }
        while !fs::read_to_string(&file).unwrap().contains("unknown: the caller left") {
            tokio::task::yield_now().await;
        }
        assert_eq!(fs::read_to_string(&file).unwrap().lines().count(), 3);
    }
}
