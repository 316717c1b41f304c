//! Member registry. It checks the caller of every call between members before anything else.
//!
//! TLS proves that a caller is a member. The `Caller` in its first message contains its id, its
//! cluster and its incarnation, which must be the one first seen under that id.

pub(crate) mod access;
pub(crate) mod admitted;
mod caller;
mod claims;
mod copies;
pub(crate) mod known;
mod removal;
pub(crate) mod starts;

#[cfg(test)]
pub(crate) mod tests;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Mutex, MutexGuard, OnceLock, PoisonError};

use raft_core_wire::member::{ClusterId, Member, NodeId};
use telegraph_proto::raft::Caller;
use tokio::sync::watch;
use tokio::task::JoinHandle;

use crate::error::CallerRejected;
use crate::identity::Identity;
use crate::identity::cluster_line::NO_CLUSTER;
use crate::identity::known_incarnations::KnownIncarnations;
use crate::identity::lineage::Lineage;
use crate::identity::retired::Retirement;
use crate::identity::starts::StartHistory;
use crate::membership::registry::admitted::{AdmittedCaller, identified};
use crate::membership::registry::claims::settle;
use crate::membership::registry::known::{KnownMembers, StoredIdentity};
use crate::membership::registry::starts::{starts_of, stated_identity};
use crate::runtime::planted::PlantedBug;
use crate::telemetry::events::MemberNames;
use crate::types::level::Level;
use crate::types::membership::MemberRecord;

/// Version of the member protocol that this crate implements.
pub(crate) const PROTOCOL_VERSION: u32 = 1;

/// Maximum number of remembered nodes that are not members, as far as this node knows. No cluster
/// adds more at a time. Further ones are only remembered once others have become members.
const NEWCOMERS_MAX: usize = 64;

/// Members of the cluster, as known to this node.
///
/// - A removed node is refused, regardless of anything else known about it.
/// - The incarnation of a member never changes: neither the one in the membership nor the one first
///   seen by this node.
#[derive(Debug)]
pub(crate) struct MemberRegistry {
    identity: Identity,
    starts: StartHistory,
    /// Stops this node forever if it turns out to run from a copied directory.
    retirement: Retirement,
    /// Cluster that this node has joined since it was started.
    adopted: OnceLock<ClusterId>,
    lineage: Lineage,
    own: MemberRecord,
    incarnations: KnownIncarnations,
    members: Mutex<KnownMembers>,
    changed: watch::Sender<()>,
}

impl MemberRegistry {
    /// Creates a registry with the configured members. `own` describes this node itself.
    pub(crate) fn new(
        kept: StoredIdentity,
        own: MemberRecord,
        members: &[Member],
        retirement: Retirement,
    ) -> MemberRegistry {
        let configured = members.iter().map(|member| (member.id, member.clone())).collect();
        let members = Mutex::new(KnownMembers { configured, ..KnownMembers::default() });
        let StoredIdentity { identity, starts, incarnations, lineage } = kept;
        let adopted = OnceLock::new();
        MemberRegistry {
            identity,
            starts,
            retirement,
            adopted,
            lineage,
            own,
            incarnations,
            members,
            changed: watch::Sender::default(),
        }
    }

    /// Returns a receiver that is notified when a member is added, removed, met for the first time,
    /// or says something new about itself.
    pub(crate) fn changed(&self) -> watch::Receiver<()> {
        self.changed.subscribe()
    }

    /// Runs work that may write to the data directory. The node's end waits for it.
    pub(crate) fn spawn_blocking<T: Send + 'static>(
        &self,
        work: impl FnOnce() -> T + Send + 'static,
    ) -> JoinHandle<T> {
        self.retirement.tasks().spawn_blocking(work)
    }

    /// Identity of this node.
    pub(crate) fn identity(&self) -> Identity {
        let cluster_id = self.adopted.get().copied().unwrap_or(self.identity.cluster_id);
        Identity { cluster_id, restored: self.lineage.restored(), ..self.identity }
    }

    /// Returns `true` if this node belongs to a cluster.
    pub(crate) fn belongs(&self) -> bool {
        self.identity().cluster_id != NO_CLUSTER
    }

    /// Records the cluster that this node has joined. The identity on disk must already contain it.
    pub(crate) fn adopt(&self, cluster_id: ClusterId) {
        let before = *self.adopted.get_or_init(|| cluster_id);
        assert!(before == cluster_id, "a node belongs to one cluster for ever");
    }

    /// Description of this node for the other members.
    pub(crate) fn own(&self) -> &MemberRecord {
        &self.own
    }

    /// All members including this node; the configured ones until there is a membership.
    pub(crate) fn members(&self) -> BTreeMap<NodeId, Member> {
        let members = self.known_members();
        if members.listed.is_empty() {
            return members.configured.clone();
        }
        members.listed.iter().map(|(id, record)| (*id, record.member.clone())).collect()
    }

    /// A listed or configured member.
    pub(crate) fn member(&self, id: NodeId) -> Option<Member> {
        let members = self.known_members();
        let listed = members.listed.get(&id).map(|record| record.member.clone());
        listed.or_else(|| members.configured.get(&id).cloned())
    }

    /// Ids of all other nodes with a known address.
    pub(crate) fn others(&self) -> Vec<NodeId> {
        let ids: BTreeSet<NodeId> = {
            let members = self.known_members();
            let known = members
                .configured
                .keys()
                .chain(members.listed.keys())
                .chain(members.self_reported.keys());
            known.copied().collect()
        };
        ids.into_iter().filter(|id| !self.addresses(*id).is_empty()).collect()
    }

    /// Returns `true` if the node was removed from the cluster.
    pub(crate) fn is_removed(&self, id: NodeId) -> bool {
        self.known_members().removed.contains(&id)
    }

    /// Returns `true` if the membership has an outdated record of the member, as far as this node
    /// knows. Its level does not count.
    pub(crate) fn is_listed_wrongly(&self, id: NodeId) -> bool {
        let right = self.corrections().into_iter().find(|record| record.member.id == id);
        let both = right.zip(self.listed(id));
        both.is_some_and(|(right, listed)| listed != MemberRecord { level: listed.level, ..right })
    }

    /// Returns `true` if the membership has another level for this node, and a leader would correct
    /// that. One of 0.2.0 would not.
    pub(crate) fn awaits_level_from(&self, leader: NodeId) -> bool {
        let level_of = |id| self.listed(id).map(|record| record.level);
        let is_outdated = level_of(self.identity.node_id).is_some_and(|it| it != self.own.level);
        is_outdated && level_of(leader) > Some(Level::FIRST)
    }

    /// Record of the node in the membership.
    pub(crate) fn listed(&self, id: NodeId) -> Option<MemberRecord> {
        self.known_members().listed.get(&id).cloned()
    }

    /// Returns `true` if `id` is a member and `incarnation` is the one in its record or the one
    /// first seen.
    pub(crate) fn is_listed_as(&self, id: NodeId, incarnation: &[u8]) -> bool {
        let Some(listed) = self.listed(id) else { return false };
        let known = || self.incarnations.get(id).map(|known| known.incarnation);
        listed.incarnation.or_else(known).is_some_and(|known| known == incarnation)
    }

    /// Possible addresses of another node, the most likely first: the one it announced, then those
    /// from the membership, from the configuration and from other members. Empty for an unknown
    /// node and for this node itself.
    pub(crate) fn addresses(&self, id: NodeId) -> Vec<String> {
        let members = self.known_members();
        if id == self.identity.node_id || members.removed.contains(&id) {
            return Vec::new();
        }
        let said = members.self_reported.get(&id).map(|record| &record.member);
        let listed = members.listed.get(&id).map(|record| &record.member);
        let known = [said, listed, members.configured.get(&id)].into_iter().flatten();
        let known = known.map(|member| &member.address).chain(members.hinted.get(&id));
        let mut addresses: Vec<String> = Vec::new();
        for known_address in known {
            if !known_address.is_empty() && !addresses.contains(known_address) {
                addresses.push(known_address.clone());
            }
        }
        addresses
    }

    /// Updates the registry with the nodes of the newest and of the last committed membership, and
    /// with the removed nodes. Returns the nodes that were not known to be removed before.
    pub(crate) fn follow(
        &self,
        listed: impl IntoIterator<Item = MemberRecord>,
        removed: &BTreeSet<NodeId>,
    ) -> Vec<NodeId> {
        let mut members = self.known_members();
        members.listed = listed.into_iter().map(|record| (record.member.id, record)).collect();
        let gone: Vec<NodeId> = removed.difference(&members.removed).copied().collect();
        members.removed.extend(removed);
        for id in &gone {
            members.self_reported.remove(id);
            members.hinted.remove(id);
        }
        drop(members);
        self.incarnations.forget(&gone);
        self.changed.send_replace(());
        gone
    }

    /// Adds a member that consensus is about to call before [`MemberRegistry::follow`] does.
    pub(crate) fn list(&self, record: MemberRecord) {
        self.known_members().listed.entry(record.member.id).or_insert(record);
    }

    /// Records what a node says about itself. The node must have been admitted or recognised as
    /// `caller`.
    pub(crate) fn record(&self, caller: &Caller, said: MemberRecord) {
        let id = caller.from_node_id;
        if said.member.id != id || said.member.address.is_empty() {
            return;
        }
        let incarnation = caller.from_incarnation.as_ref().try_into().ok();
        let record = MemberRecord { incarnation, ..said };
        let mut members = self.known_members();
        let member = members.listed.contains_key(&id) || members.configured.contains_key(&id);
        let newcomers = members.self_reported.len().saturating_sub(members.listed.len());
        let has_room =
            member || members.self_reported.contains_key(&id) || newcomers < NEWCOMERS_MAX;
        if has_room
            && !members.removed.contains(&id)
            && members.self_reported.get(&id) != Some(&record)
        {
            members.self_reported.insert(id, record);
            drop(members);
            self.changed.send_replace(());
        }
    }

    /// Records the address of a member as reported by another member. The node at that address must
    /// still prove its identity.
    pub(crate) fn add_hint(&self, id: NodeId, address: &str) {
        let mut members = self.known_members();
        if members.knows(id) && !address.is_empty() {
            members.hinted.insert(id, address.to_owned());
        }
    }

    /// Returns the corrected records of all members whose record in the membership is outdated,
    /// according to what the members say about themselves.
    pub(crate) fn corrections(&self) -> Vec<MemberRecord> {
        let members = self.known_members();
        let claims = members.listed.values().map(|listed| {
            let id = listed.member.id;
            let said = if id == self.identity.node_id {
                Some(&self.own)
            } else {
                members.self_reported.get(&id)
            };
            let mut right = listed.clone();
            right.incarnation = listed.incarnation.or_else(|| match said {
                Some(said) => said.incarnation,
                None => self.incarnations.get(id).map(|known| known.incarnation),
            });
            if let Some(said) = said.filter(|said| said.incarnation == right.incarnation) {
                // The signing key is created once, together with the incarnation.
                right.signing_key = listed.signing_key.or(said.signing_key);
                right.readable_version = said.readable_version;
                right.level = said.level;
                right.member = said.member.clone();
            }
            (id, right)
        });
        let mut claims = claims.collect();
        settle(&members.listed, &mut claims);
        claims.retain(|id, claim| members.listed.get(id) != Some(claim));
        claims.into_values().collect()
    }

    /// Returns the highest command version that a member has told this process it reads.
    pub(crate) fn reported_version(&self, id: NodeId) -> Option<u32> {
        let own = (id == self.identity.node_id).then_some(self.own.readable_version);
        own.or_else(|| Some(self.known_members().self_reported.get(&id)?.readable_version))
    }

    /// Returns the level that a member has told this process it has.
    pub(crate) fn reported_level(&self, id: NodeId) -> Option<Level> {
        let own = (id == self.identity.node_id).then_some(self.own.level);
        own.or_else(|| Some(self.known_members().self_reported.get(&id)?.level))
    }

    /// Returns `true` if the caller is already recorded, so that admitting it does not block.
    pub(crate) fn remembers(&self, caller: &Caller) -> bool {
        self.lineage.knows(&caller.lineage_id)
            && self.agrees_on_own_start(caller)
            && stated_identity(caller)
                .is_some_and(|stated| self.incarnations.remembers(caller.from_node_id, stated))
    }

    /// Checks that a caller is a member of this cluster. With `accepts_unlisted`, it may be one
    /// that this node does not know yet.
    fn admit_member(
        &self,
        caller: &Caller,
        accepts_unlisted: bool,
    ) -> Result<AdmittedCaller, CallerRejected> {
        if caller.cluster_id.len() != 16 || *caller.cluster_id == NO_CLUSTER {
            return Err(CallerRejected::Anonymous("no cluster id"));
        }
        let stated = stated_identity(caller).ok_or(CallerRejected::Anonymous("no incarnation"))?;
        let incarnation = stated.incarnation;
        if *caller.cluster_id != self.identity().cluster_id {
            return Err(if self.belongs() {
                CallerRejected::Cluster
            } else {
                CallerRejected::Homeless
            });
        }
        let (id, here) = (caller.from_node_id, self.identity.node_id);
        if id == here && incarnation == self.identity.incarnation {
            return Err(match stated.start {
                Some(start) if start != self.starts.last => {
                    CallerRejected::Copy { id, start: start.number, last: self.starts.last.number }
                }
                _ => CallerRejected::Itself { wanted: caller.to_node_id, here },
            });
        }
        if caller.to_node_id != here {
            return Err(CallerRejected::Addressee { wanted: caller.to_node_id, here });
        }
        if id == here {
            return Err(CallerRejected::Myself);
        }
        let checked = self.known_members().check(id, incarnation, accepts_unlisted);
        if PlantedBug::FatalRefusals.is_planted() && checked == Err(CallerRejected::Incarnation(id))
        {
            self.retirement.retire("a member has another incarnation");
        }
        checked?;
        let known_as = &caller.to_incarnation;
        if !known_as.is_empty() && **known_as != self.identity.incarnation {
            return Err(CallerRejected::MyIncarnation);
        }
        let is_known = self.incarnations.get(id).is_some();
        self.incarnations.check(id, incarnation, starts_of(caller)?.as_ref())?;
        if !is_known {
            self.changed.send_replace(());
        }
        self.check_own_start(id, caller)?;
        self.lineage.learn(&caller.lineage_id)?;
        Ok(AdmittedCaller { id, incarnation, is_member: true })
    }

    /// Checks that `answer` comes from the member `id`, with its known incarnation.
    pub(crate) fn recognise(
        &self,
        id: NodeId,
        answer: Option<&Caller>,
    ) -> Result<(), CallerRejected> {
        let found = self.admit_member(identified(answer)?, false)?.id;
        if found == id {
            Ok(())
        } else {
            Err(CallerRejected::Addressee { wanted: id, here: found })
        }
    }

    fn known_members(&self) -> MutexGuard<'_, KnownMembers> {
        self.members.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl MemberNames for MemberRegistry {
    fn member(&self, id: NodeId) -> Option<Member> {
        MemberRegistry::member(self, id)
    }
}
