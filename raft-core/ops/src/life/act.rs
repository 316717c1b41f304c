//! The acts of an operator. Each is recorded before it begins, and again with its outcome.

use std::panic::catch_unwind;
use std::path::{Path, PathBuf};

use raft_core_base::disk::{Disk as _, RealDisk};
use serde::Serialize;
use tokio::runtime::Handle;
use tokio::task::spawn_blocking;
use tonic::{Code, Response, Status};

use crate::life::system;

/// Target of a service's lines about the acts of its operator.
pub const ADMIN_TARGET: &str = "raft_core_host::admin";

/// The outcome in the first line of an act.
pub const BEGUN: &str = "begun";

/// Writes a line about an act, and may block. If that fails for [`BEGUN`], the act is refused.
pub type Record = fn(&Act, data_dir: &Path, outcome: &str) -> Result<(), Status>;

/// An act, and the process that asked for it.
#[derive(Clone, Debug, Serialize)]
pub struct Act {
    /// Joins the two lines of an act.
    pub id: String,
    pub act: &'static str,
    pub subject: String,
    pub reason: String,
    pub uid: Option<u32>,
    /// User who logged in, which `sudo` does not change.
    pub login_uid: Option<u32>,
}

impl Act {
    /// Describes an act of the process `pid`, which runs as the user `uid`.
    pub fn new(act: &'static str, subject: String, uid: Option<u32>, pid: Option<u32>) -> Act {
        let id = format!("{:016x}", RealDisk.nonce());
        let login_uid = pid.and_then(system::login_uid);
        Act { id, act, subject, reason: String::new(), uid, login_uid }
    }
}

/// The [`Record`] of a service without an audit log. It never fails, so that a repair does not
/// depend on the log.
pub(crate) fn log(act: &Act, _: &Path, outcome: &str) -> Result<(), Status> {
    let Act { id, act: command, subject, uid, login_uid: login, .. } = act;
    let text =
        if outcome == BEGUN { "an operator requests a change" } else { "the request has ended" };
    // An application's subscriber may panic when the reader of its log has gone.
    let _ = catch_unwind(|| {
        tracing::info!(target: ADMIN_TARGET, command, subject, id, uid, login, outcome, "{text}");
    });
    Ok(())
}

/// An act at a running node, with the means to record it.
#[derive(Clone, Debug)]
pub struct Recorded {
    pub(super) act: Act,
    pub(super) data_dir: PathBuf,
    pub(super) record: Record,
}

impl Recorded {
    /// Adds the operator's reason.
    #[must_use]
    pub fn because(mut self, reason: &str) -> Recorded {
        self.act.reason = reason.into();
        self
    }

    /// Carries the act out between its two lines.
    pub async fn run<T>(
        self,
        work: impl Future<Output = Result<T, Status>>,
    ) -> Result<Response<T>, Status> {
        let done = self.clone().begin(Box::pin(work)).await?;
        self.finish("done".into()).await;
        Ok(Response::new(done))
    }

    /// Works like [`Recorded::run`], but leaves out the second line if `work` succeeds.
    pub(super) async fn begin<T>(
        self,
        work: impl Future<Output = Result<T, Status>>,
    ) -> Result<T, Status> {
        self.clone().write(BEGUN.into()).await?;

        let mut unfinished = Unfinished(Some(self));
        let done = work.await;
        if let (Some(act), Some(status)) = (unfinished.0.take(), done.as_ref().err()) {
            let word = if status.code() == Code::Unknown { "unknown" } else { "failed" };
            act.finish(format!("{word}: {}", status.message())).await;
        }
        done
    }

    /// Writes the second line. The act has happened, so a failure changes nothing.
    pub(super) async fn finish(self, outcome: String) {
        let _ = self.write(outcome).await;
    }

    async fn write(self, outcome: String) -> Result<(), Status> {
        let writing = spawn_blocking(move || (self.record)(&self.act, &self.data_dir, &outcome));
        writing.await.map_err(|error| Status::internal(error.to_string()))?
    }
}

/// Guard that records the end of an act whose request is dropped.
struct Unfinished(Option<Recorded>);

impl Drop for Unfinished {
    fn drop(&mut self) {
        if let (Some(act), Ok(runtime)) = (self.0.take(), Handle::try_current()) {
            runtime.spawn(act.finish("unknown: the caller left".into()));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn an_interrupted_act_says_so() {
        let directory = tempfile::tempdir().unwrap();
        let record: Record =
            |_, directory, outcome| Ok(std::fs::write(directory.join(outcome), "")?);
        let act = Act::new("compact", String::new(), None, None);
        let act = Recorded { act, data_dir: directory.path().into(), record };

        let (begun, has_begun) = tokio::sync::oneshot::channel();
        let work = async {
            begun.send(()).unwrap();
            std::future::pending::<Result<(), Status>>().await
        };
        tokio::select! {
            _ = act.run(work) => {}
            _ = has_begun => {}
        }
        while !directory.path().join("unknown: the caller left").exists() {
            tokio::task::yield_now().await;
        }
        assert_eq!(directory.path().read_dir().unwrap().count(), 2);
    }
}
