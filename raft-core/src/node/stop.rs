//! Requests for an orderly end of a node.

use std::io;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use raft_core_wire::stop_reason::StopReason;
use tokio::time::{sleep, timeout};

use crate::node::Node;
use crate::node::shutdown::StopRequest;
use crate::types::read_level::ReadLevel;
use crate::types::status::Role;

/// Time in which a leader notices a follower's report.
const PARTING_PAUSE: Duration = Duration::from_millis(20);

/// Longest time for which a stop waits for the entries that the leader has already logged.
const PARTING_LIMIT: Duration = Duration::from_secs(2);

impl Node {
    /// Shuts the node down: transfers leadership if this node leads, flushes the log, stops all
    /// tasks and releases the data directory. Fails with the stop reason if the node had already
    /// stopped, and with [`StopReason::Failed`] if a part fails to close. Waits for a hanging disk,
    /// unlike [`Node::shutdown_within`].
    ///
    /// Stop services that depend on the node first: have them take no new requests, wait for those
    /// in progress, which cannot complete without the node, and then shut the node down.
    ///
    /// # Examples
    /// ```no_run
    /// # async fn run(node: raft_core::Node) -> Result<(), Box<dyn std::error::Error>> {
    /// if let Err(reason) = node.shutdown().await {
    ///     eprintln!("the node did not shut down cleanly: {reason}");
    /// }
    /// # Ok(())
    /// # }
    /// ```
    #[doc(alias("stop", "close"))]
    pub async fn shutdown(&self) -> Result<(), StopReason> {
        self.leave().await;
        self.close().await
    }

    /// Shuts the node down like [`Node::shutdown`], but returns after `limit` at the latest. The
    /// transfer of leadership gets half of it.
    ///
    /// At the limit, the node closes its connections and gives up its log as in a crash, which
    /// loses no acknowledged write. The error is then [`StopReason::Failed`] with an [`io::Error`]
    /// of kind `TimedOut`. A thread that hangs cannot be ended: the data directory stays locked
    /// until [`Node::stopped`] returns, and dropping the runtime waits as well. End the program
    /// with [`std::process::exit`].
    pub async fn shutdown_within(&self, limit: Duration) -> Result<(), StopReason> {
        let in_order = async {
            let _ = timeout(limit / 2, self.leave()).await;
            self.close().await
        };
        timeout(limit, in_order).await.unwrap_or_else(|_| {
            let _ = self.running.stop_requests.try_send(StopRequest::Halt);
            self.running.log.abandon();
            self.running.end_of_tasks.cancel();
            let mut why =
                format!("the node did not stop within {limit:?}: its disk or state machine hangs");
            if let Some(commands) = self.running.observer.running_commands.get() {
                why += &format!(" on {commands} (see \"The state machine hangs\" in the runbook)");
            }
            Err(StopReason::Failed(Arc::new(io::Error::new(io::ErrorKind::TimedOut, why))))
        })
    }

    async fn leave(&self) {
        self.leave_leadership().await;
        let _ = timeout(PARTING_LIMIT, Box::pin(self.apply_commands_for_this_build())).await;
    }

    /// Tells the leader that this member may come back with another build, and applies what it has
    /// logged before. Such commands may compare results that only equal builds have alike.
    async fn apply_commands_for_this_build(&self) {
        let Some(store) = self.running.observer.store.get() else { return };
        let is_alone = self.running.engine.other_members().is_empty();
        if store.room().is_none() || is_alone || self.status().leader.is_none() {
            return;
        }

        store.is_leaving.store(true, Ordering::Relaxed);
        // After the first round the leader knows, and after the second its older entries are here.
        for _ in 0..2 {
            sleep(PARTING_PAUSE).await;
            let _ = self.wait_for_read(ReadLevel::Linearizable, PARTING_LIMIT).await;
        }
    }

    async fn leave_leadership(&self) {
        if self.status().role == Role::Leader
            && let Err(error) = self.transfer_leadership(None).await
        {
            let _in_node = self.running.span.enter();
            tracing::info!(
                %error,
                "failed to transfer leadership at shutdown; an election will follow"
            );
        }
    }

    async fn close(&self) -> Result<(), StopReason> {
        match self.ordered(StopRequest::Shutdown).await {
            StopReason::Shutdown => Ok(()),
            other => Err(other),
        }
    }
}
