//! Table of the callers that may make each call. A caller that claims to be a node has shown a
//! member's certificate before.

use telegraph_proto::raft::Caller;

use crate::error::CallerRejected;
use crate::membership::registry::MemberRegistry;
use crate::membership::registry::admitted::{AdmittedCaller, identified};
use crate::telemetry::metrics::Rpc;

/// Kind of a caller.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum CallerKind {
    /// Member that this node knows from its log, its configuration or an earlier call.
    Member,
    /// Node of this cluster that this node does not know yet. An example is the leader from which
    /// this node has yet to receive the membership. In a hello, it has to describe itself.
    UnlistedMember,
    /// Node that belongs to no cluster yet.
    NewNode,
    /// Client of the application, which has no node id.
    Client,
}

/// Returns the kinds of callers that may make a call.
pub(crate) const fn allowed_callers(rpc: Rpc) -> &'static [CallerKind] {
    use CallerKind::{Client, Member, NewNode, UnlistedMember};
    match rpc {
        Rpc::Vote | Rpc::Append | Rpc::Snapshot | Rpc::Transfer => &[Member],
        Rpc::Propose | Rpc::ReadIndex => &[Member, Client],
        Rpc::Hello => &[Member, UnlistedMember, NewNode, Client],
        Rpc::Promise => &[NewNode],
        Rpc::Join => &[Member, UnlistedMember, NewNode],
    }
}

impl MemberRegistry {
    /// Checks whether a caller may make a call. Blocks at the first contact with each start of a
    /// member, to record it; see [`MemberRegistry::remembers`].
    pub(crate) fn admit(
        &self,
        rpc: Rpc,
        caller: Option<&Caller>,
    ) -> Result<AdmittedCaller, CallerRejected> {
        let caller = identified(caller)?;
        let allowed = allowed_callers(rpc);
        // Only a hello may reach a node that the caller does not know yet.
        let is_addressed = rpc != Rpc::Hello;
        match kind(caller) {
            CallerKind::Client if !allowed.contains(&CallerKind::Client) => {
                Err(CallerRejected::Anonymous("no node id"))
            }
            CallerKind::NewNode if !allowed.contains(&CallerKind::NewNode) => {
                Err(CallerRejected::Anonymous("no cluster id"))
            }
            CallerKind::Client => self.admit_client(caller, is_addressed),
            CallerKind::NewNode => self.admit_new_node(caller, is_addressed),
            _ if !allowed.contains(&CallerKind::Member) => Err(CallerRejected::Cluster),
            _ => self.admit_member(caller, allowed.contains(&CallerKind::UnlistedMember)),
        }
    }

    /// Returns true if checking the caller does not block, because it is recorded already or is no
    /// member.
    pub(crate) fn is_quick_to_admit(&self, caller: Option<&Caller>) -> bool {
        caller.is_none_or(|caller| kind(caller) != CallerKind::Member || self.remembers(caller))
    }

    /// Returns true if the caller claims to be a member that this node does not know.
    pub(crate) fn is_unlisted(&self, caller: &Caller) -> bool {
        let (id, members) = (caller.from_node_id, self.known_members());
        kind(caller) == CallerKind::Member && !members.knows(id) && !members.removed.contains(&id)
    }

    fn admit_client(
        &self,
        caller: &Caller,
        is_addressed: bool,
    ) -> Result<AdmittedCaller, CallerRejected> {
        let names_cluster = !caller.cluster_id.is_empty() || is_addressed;
        if names_cluster && (!self.belongs() || *caller.cluster_id != self.identity().cluster_id) {
            return Err(CallerRejected::Cluster);
        }
        let here = self.identity.node_id;
        let names_node = caller.to_node_id != 0 || is_addressed;
        if names_node && caller.to_node_id != here {
            return Err(CallerRejected::Addressee { wanted: caller.to_node_id, here });
        }
        Ok(AdmittedCaller { id: 0, incarnation: [0; 16], is_member: false })
    }

    fn admit_new_node(
        &self,
        caller: &Caller,
        is_addressed: bool,
    ) -> Result<AdmittedCaller, CallerRejected> {
        let incarnation = caller.from_incarnation.as_ref().try_into();
        let incarnation = incarnation.map_err(|_| CallerRejected::Anonymous("no incarnation"))?;
        let here = self.identity.node_id;
        if caller.to_node_id != if is_addressed { here } else { 0 } {
            return Err(CallerRejected::Addressee { wanted: caller.to_node_id, here });
        }
        Ok(AdmittedCaller { id: caller.from_node_id, incarnation, is_member: false })
    }
}

/// Returns what a caller claims to be. A member may turn out to be unlisted.
fn kind(caller: &Caller) -> CallerKind {
    match (caller.from_node_id, caller.cluster_id.is_empty()) {
        (0, _) => CallerKind::Client,
        (_, true) => CallerKind::NewNode,
        (_, false) => CallerKind::Member,
    }
}
