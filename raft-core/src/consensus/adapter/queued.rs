//! What the queue of `rounds.rs` holds.

use openraft::errors::{ClientWriteError, ForwardToLeader};
use openraft::raft::ClientWriteResult;
use openraft::raft::responder::Responder;

use crate::consensus::adapter::responder::Timed;
use crate::consensus::adapter::types::{Proposal, TypeConfig};

/// A command that waits for its round.
pub(crate) struct Queued {
    pub(crate) proposal: Proposal,
    pub(crate) term: Option<u64>,
    pub(crate) responder: Timed<ClientWriteResult<TypeConfig>>,
}

impl Queued {
    /// Tells the caller that the command was not proposed. Dropping it would leave that open.
    pub(crate) fn refuse(self) {
        let refusal = ClientWriteError::ForwardToLeader(ForwardToLeader::empty());
        Responder::<TypeConfig, _>::on_complete(self.responder, Err(refusal));
    }

    pub(crate) fn into_write(self) -> (Proposal, Option<Timed<ClientWriteResult<TypeConfig>>>) {
        (self.proposal, Some(self.responder))
    }
}
