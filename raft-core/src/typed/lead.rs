//! Tasks on the leader, with typed commands and state.

use std::fmt;
use std::time::Duration;

use raft_core_wire::answer::Answer;
use raft_core_wire::error::CommandError;
use raft_core_wire::position::Position;
use raft_core_wire::stop_reason::StopReason;

use crate::error::ReadError;
#[cfg(doc)]
use crate::node::leading::lead::Lead;
use crate::node::leading::task::LeaderTask;
use crate::typed::TypedNode;
use crate::typed::lead_handle::LeadHandle;
use crate::typed::shared::Shared;
use crate::typed::state_machine::StateMachine;

/// A [`Lead`] with typed commands and state. Cheap to clone; does not keep the node alive.
#[derive(Clone)]
pub struct TypedLead<M> {
    lead: LeadHandle<M>,
    state: Shared<M>,
}

impl<M: StateMachine> TypedNode<M> {
    /// Runs a task whenever this member leads; see
    /// [`Node::while_leading`](crate::Node::while_leading).
    pub fn while_leading<F: Future<Output = ()> + Send + 'static>(
        &self,
        mut run: impl FnMut(TypedLead<M>) -> F + Send + 'static,
    ) -> LeaderTask {
        let state = self.state.clone();
        self.handle.while_leading(move |lead| run(TypedLead { lead, state: state.clone() }))
    }
}

impl<M: StateMachine> TypedLead<M> {
    /// Returns the fencing token; see [`Lead::token`].
    #[must_use]
    pub fn token(&self) -> Position {
        self.lead.token()
    }

    /// Proposes a command in the term of this run; see [`Lead::propose`].
    pub async fn propose(
        &self,
        command: &M::Command,
        timeout: Duration,
    ) -> Result<Answer<M::Reply>, CommandError> {
        self.lead.propose(command, timeout).await
    }

    /// Reads the state linearizably; see [`TypedNode::read`].
    pub async fn read<T>(
        &self,
        timeout: Duration,
        look: impl FnOnce(&M) -> T,
    ) -> Result<Answer<T>, ReadError> {
        let at_least = self.lead.wait_for_read(timeout).await?;
        let seen = self.state.look_when_free(look).await.ok_or(StopReason::Halted)?;
        Ok(Answer { position: at_least.max(seen.position), value: seen.value })
    }

    /// Waits until the run has ended; see [`Lead::lost`].
    pub async fn lost(&self) {
        self.lead.lost().await;
    }
}

impl<M> fmt::Debug for TypedLead<M> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("TypedLead").field(&self.lead).finish()
    }
}
