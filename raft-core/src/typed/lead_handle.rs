//! Tasks on the leader, with typed commands.

use std::fmt;
use std::marker::PhantomData;
use std::ops::Deref;
use std::time::Duration;

use raft_core_wire::answer::Answer;
use raft_core_wire::error::CommandError;

use crate::node::leading::lead::Lead;
use crate::typed::preparer::Preparer;
use crate::typed::protocol::Protocol;

/// A [`Lead`] with typed commands, from
/// [`Handle::while_leading`](crate::command::Handle::while_leading). Cheap to clone; does not keep
/// the node alive.
pub struct LeadHandle<P> {
    lead: Lead,
    preparer: Preparer,
    protocol: PhantomData<fn() -> P>,
}

impl<P> LeadHandle<P> {
    pub(super) fn new(lead: Lead, preparer: Preparer) -> LeadHandle<P> {
        LeadHandle { lead, preparer, protocol: PhantomData }
    }
}

impl<P: Protocol> LeadHandle<P> {
    /// Proposes a command in the term of this run; see [`Lead::propose`].
    pub async fn propose(
        &self,
        command: &P::Command,
        timeout: Duration,
    ) -> Result<Answer<P::Reply>, CommandError> {
        let (command, left) = self.preparer.prepare::<P>(command, timeout).await?;
        Ok(self.lead.propose(command, left).await?.answer()?)
    }
}

impl<P> Deref for LeadHandle<P> {
    type Target = Lead;

    fn deref(&self) -> &Lead {
        &self.lead
    }
}

impl<P> Clone for LeadHandle<P> {
    fn clone(&self) -> LeadHandle<P> {
        LeadHandle::new(self.lead.clone(), self.preparer.clone())
    }
}

impl<P> fmt::Debug for LeadHandle<P> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.lead.fmt(f)
    }
}
