//! Checks that reject invalid membership changes.

use raft_core_wire::member::NodeId;

use crate::config::MEMBERS_MAX;
use crate::types::membership::{ChangeError, MemberRecord, Members, UniqueField, Unsuitable};

/// Rejects a new member that is invalid or was removed earlier, or whose id, address or name
/// belongs to another member.
pub(crate) fn check_new(members: &Members, record: &MemberRecord) -> Result<(), ChangeError> {
    let id = record.member.id;
    if id == 0 {
        return Err(ChangeError::Unsuitable { id, why: Unsuitable::ZeroId });
    }
    if members.removed.contains(&id) {
        return Err(ChangeError::Removed(id));
    }
    if members.get(id).is_some() {
        return Err(ChangeError::Taken { what: UniqueField::Id, by: id });
    }
    if members.iter().count() >= MEMBERS_MAX {
        return Err(ChangeError::Full { most: MEMBERS_MAX });
    }
    if record.member.address.is_empty() {
        return Err(ChangeError::Unsuitable { id, why: Unsuitable::NoAddress });
    }
    check_taken(members, record, None)
}

/// Returns `true` if an operator describes a learner anew that has never answered. A node that has
/// answered announces its addresses itself.
pub(crate) fn is_correction(members: &Members, record: &MemberRecord) -> bool {
    let new = &record.member;
    let known = members.learners.iter().find(|known| known.member.id == new.id);
    known.is_some_and(|known| known.incarnation.is_none() && known.member != *new)
        && record.incarnation.is_none()
        && !new.address.is_empty()
}

/// Rejects an address or name that another member already has. `was` is the previous state of the
/// member. It may keep its address and name even if its successor has the same ones.
pub(crate) fn check_taken(
    members: &Members,
    record: &MemberRecord,
    was: Option<&MemberRecord>,
) -> Result<(), ChangeError> {
    let (here, was) = (&record.member, was.map(|was| &was.member));
    for other in members.iter().map(|record| &record.member).filter(|other| other.id != here.id) {
        let taken = |what| Err(ChangeError::Taken { what, by: other.id });
        let keeps = was.is_some_and(|was| was.address == here.address);
        if !keeps && other.address == here.address {
            return taken(UniqueField::Address);
        }
        let keeps = was.is_some_and(|was| was.name == here.name);
        if !keeps && !here.name.is_empty() && other.name == here.name {
            return taken(UniqueField::Name);
        }
    }
    Ok(())
}

/// Rejects a node that is not a member or was removed.
pub(crate) fn check_member(members: &Members, id: NodeId) -> Result<(), ChangeError> {
    if members.removed.contains(&id) {
        return Err(ChangeError::Removed(id));
    }
    match members.get(id) {
        Some(_) => Ok(()),
        None => Err(ChangeError::Unsuitable { id, why: Unsuitable::NotMember }),
    }
}

/// Rejects a node that is not a voter.
pub(crate) fn check_voter(members: &Members, id: NodeId) -> Result<(), ChangeError> {
    check_member(members, id)?;
    match members.is_voter(id) {
        true => Ok(()),
        false => Err(ChangeError::Unsuitable { id, why: Unsuitable::IsLearner }),
    }
}

/// Rejects a node that is not a learner.
pub(crate) fn check_learner(members: &Members, id: NodeId) -> Result<(), ChangeError> {
    check_member(members, id)?;
    match members.is_voter(id) {
        true => Err(ChangeError::Unsuitable { id, why: Unsuitable::IsVoter }),
        false => Ok(()),
    }
}
