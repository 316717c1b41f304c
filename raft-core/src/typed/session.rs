//! Sessions with typed commands.

use std::fmt;
use std::marker::PhantomData;
use std::time::Duration;

use raft_core_wire::answer::Answer;
use raft_core_wire::error::CommandError;

use crate::node::session::Session;
use crate::typed::preparer::Preparer;
use crate::typed::protocol::Protocol;

/// Client session that applies each command exactly once, regardless of retries, and returns its
/// first reply. Like [`Session`], but with typed commands; cheap to clone.
pub struct TypedSession<M> {
    session: Session,
    preparer: Preparer,
    machine: PhantomData<fn() -> M>,
}

impl<M: Protocol> TypedSession<M> {
    pub(super) fn new(session: Session, preparer: Preparer) -> TypedSession<M> {
        TypedSession { session, preparer, machine: PhantomData }
    }

    /// Proposes a command and retries until it has a reply or `timeout` has passed; see
    /// [`Session::propose`].
    pub async fn propose(
        &self,
        command: &M::Command,
        timeout: Duration,
    ) -> Result<Answer<M::Reply>, CommandError> {
        let (command, left) = self.preparer.prepare::<M>(command, timeout).await?;
        Ok(self.session.propose(command, left).await?.answer()?)
    }

    /// Returns the underlying session, with its id and the sequence number of its next command.
    #[must_use]
    pub fn session(&self) -> &Session {
        &self.session
    }
}

impl<M> Clone for TypedSession<M> {
    fn clone(&self) -> TypedSession<M> {
        TypedSession {
            session: self.session.clone(),
            preparer: self.preparer.clone(),
            machine: PhantomData,
        }
    }
}

impl<M> fmt::Debug for TypedSession<M> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("TypedSession").field(&self.session).finish()
    }
}
