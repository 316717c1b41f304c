//! Tasks of a node while it leads, and its wish to lead.

use crate::node::Node;
use crate::node::leading::lead::Lead;
use crate::node::leading::task::LeaderTask;

impl Node {
    /// Runs a task whenever this member leads. Call it on every member.
    ///
    /// - A run begins once the state contains all commands of earlier leaders.
    /// - Its future is dropped when the member stops, loses its quorum or hears of a later term,
    ///   and before the next run begins. One that returns is not repeated until then.
    /// - **Runs on two members can overlap**, because a leader that is cut off or paused does not
    ///   know it at once. [`Lead::propose`] is safe; outside resources must check [`Lead::token`].
    /// - It runs on the node's runtime, and must not block. A panic stops the node.
    /// - The task keeps the node alive only if `run` captures a handle of it.
    /// - To shut the node down from a run, spawn that call: its first step ends the run.
    #[doc(alias("leader_ch"))]
    pub fn while_leading<F: Future<Output = ()> + Send + 'static>(
        &self,
        mut run: impl FnMut(Lead) -> F + Send + 'static,
    ) -> LeaderTask {
        self.running.leading.spawn(Box::new(move |lead| Box::pin(run(lead))))
    }

    /// Changes the [priority](crate::NodeBuilder::leader_priority) of this member until it stops.
    pub fn set_leader_priority(&self, priority: u8) {
        self.running.observer.set_leader_priority(priority);
    }
}
