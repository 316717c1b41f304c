//! Runs the audit while this node leads, and acts on its own fence (`identity/fence.rs`).

use std::time::Duration;

use tokio::time::timeout;

use crate::consensus::Engine;
use crate::error::ReadError;
use crate::identity::fence;
use crate::identity::text_file::DataFiles;
use crate::runtime::tasks::blocking;
use crate::types::status::Role;

/// Time between two steps of the audit. A difference is found within about two of them.
const STEP: Duration = Duration::from_secs(1);

/// Runs until the node has stopped.
pub(super) async fn run(engine: Engine, files: DataFiles) {
    let observer = engine.observer();
    let summary = engine.summary();
    let mut is_saved = fence::is_saved(&files);
    // While the fence is up, other members can catch up only from this node's log.
    let mut pin = None;
    loop {
        let leads = summary.borrow().role == Role::Leader;
        if leads {
            engine.audit();
        }
        let reason = engine.guards().fence.reason();
        let is_up = reason.is_some();
        if is_up != is_saved {
            let files = files.clone();
            let reason = reason.clone();
            match blocking(move || fence::save(&files, reason)).await {
                Ok(()) => is_saved = is_up,
                Err(error) => {
                    let said = format!("failed to update the file `fenced`: {error}");
                    if observer.task_errors.fail("fence-file", said) {
                        tracing::warn!(
                            %error,
                            "failed to update the file `fenced`; will retry, check the disk if \
                             this repeats"
                        );
                    }
                }
            }
        }
        if is_up == is_saved {
            observer.task_errors.clear("fence-file");
        }
        observer.metrics.replica_fenced.set(is_up.into());
        let was_up = pin.is_some();
        pin = is_up.then(|| engine.offers().pin_log());
        match (was_up, is_up) {
            (false, true) => tracing::error!(reason, "{}", ReadError::Fenced),
            (true, false) => tracing::warn!(
                "the fence is lifted, because most voters had one. This replica may still be \
                 wrong; see Diverged replicas in the operations guide"
            ),
            _ => {}
        }
        if leads
            && is_up
            && let Some(&to) = engine.successors().first()
        {
            tracing::info!(to, "this replica is fenced: transferring leadership");
            engine.transfer_leadership(to).await;
        }
        let _ = timeout(STEP, engine.guards().fence.changed()).await;
    }
}
