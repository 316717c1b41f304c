//! Sessions with typed commands.

use std::fmt;
use std::marker::PhantomData;
use std::sync::Arc;
use std::time::Duration;

use raft_core_wire::answer::Answer;
use raft_core_wire::error::CommandError;

use crate::node::Node;
use crate::node::session::Session;
use crate::typed::protocol::{Protocol, checked};
use crate::types::checked_types::CheckedTypes;

/// Client session that applies each command exactly once, regardless of retries, and returns its
/// first reply. Like [`Session`], but with typed commands; cheap to clone.
pub struct TypedSession<M> {
    session: Session,
    types: Option<Arc<CheckedTypes>>,
    machine: PhantomData<fn() -> M>,
}

impl<M: Protocol> TypedSession<M> {
    pub(super) fn new(session: Session, node: &Node) -> TypedSession<M> {
        TypedSession { session, types: node.types().cloned(), machine: PhantomData }
    }

    /// Proposes a command and retries until it has a reply or `timeout` has passed; see
    /// [`Session::propose`].
    pub async fn propose(
        &self,
        command: &M::Command,
        timeout: Duration,
    ) -> Result<Answer<M::Reply>, CommandError> {
        let command = checked::<M>(self.types.as_deref(), command)?;
        Ok(self.session.propose(command, timeout).await?.answer()?)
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
            types: self.types.clone(),
            machine: PhantomData,
        }
    }
}

impl<M> fmt::Debug for TypedSession<M> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("TypedSession").field(&self.session).finish()
    }
}
