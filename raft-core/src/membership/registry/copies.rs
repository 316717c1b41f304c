//! Detection of nodes that run from a copied data directory.
//!
//! Each side of a call sends the last start of the other side that it has seen. A copy is therefore
//! exposed by the first member that has seen the original, no matter which side calls.

use raft_core_wire::member::NodeId;
use telegraph_proto::raft::Caller;

use crate::error::CallerRejected;
use crate::identity::known_incarnations::StatedIdentity;
use crate::identity::starts::Start;
use crate::membership::registry::MemberRegistry;

impl MemberRegistry {
    /// Fails, and stops this node forever, if a member has seen a start of this node's data
    /// directory that the node does not remember. Blocks in that case.
    pub(crate) fn check_own_start(
        &self,
        id: NodeId,
        caller: &Caller,
    ) -> Result<(), CallerRejected> {
        let Some(known) = known_start(caller) else { return Ok(()) };
        if known == self.starts.last {
            self.known_members().introduced_to.insert(id);
        }
        if self.agrees_on_own_start(caller) {
            return Ok(());
        }
        let (ours, theirs) = (self.starts.last.number, known.number);
        let why = match caller.to_start_runs {
            true => format!(
                "its data directory is a copy: start {theirs} of the original still runs, as node \
                 {id} says. Nothing is lost by removing this copy"
            ),
            false => format!(
                "its data directory is a copy, or was put back from one: its start number {ours} \
                 does not follow {theirs}, which node {id} has seen. Acknowledged writes may be \
                 missing here. Replace it with a new node that has an empty directory"
            ),
        };
        self.retirement.retire(&why);
        Err(CallerRejected::MyCopy)
    }

    /// Returns `true` if the caller knows of no start that would require this node to stop.
    pub(crate) fn agrees_on_own_start(&self, caller: &Caller) -> bool {
        known_start(caller).is_none_or(|known| {
            let is_other = caller.to_start_runs && known != self.starts.last;
            !is_other && self.starts.contains(known) != Some(false)
        })
    }

    /// Members that may not have seen this start of this node.
    pub(crate) fn strangers_to_this_start(&self) -> Vec<NodeId> {
        let mut others = self.others();
        let known = self.known_members();
        others.retain(|id| !known.introduced_to.contains(id));
        others
    }

    /// Returns `true` if this node has ever been in contact with another member.
    pub(crate) fn has_met_others(&self) -> bool {
        !self.incarnations.all().is_empty()
    }

    /// Last known incarnation and start of a member.
    pub(crate) fn identity_of(&self, id: NodeId) -> Option<StatedIdentity> {
        self.incarnations.get(id)
    }

    /// Evaluates the `Caller` in a member's refusal, which may prove that this node is a copy.
    /// Blocks.
    pub(crate) fn hear_refusal(&self, caller: &Caller) {
        if let Err(rejection) = self.admit_member(caller, true) {
            tracing::debug!(stranger = %rejection, "ignoring a refusal from a non-member");
        }
    }
}

/// Last start of this node that the caller has seen.
fn known_start(caller: &Caller) -> Option<Start> {
    let nonce = caller.to_start_nonce.as_ref().try_into().ok()?;
    Some(Start { number: caller.to_start_number, nonce })
}
