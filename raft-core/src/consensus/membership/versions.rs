//! Coordinates command versions with membership changes. The log must never contain a command that
//! a voter cannot read, whether the command or the voter came first.
//!
//! A leader knows all command versions in its log. It applies the entries of its predecessors
//! before it changes the membership, and reserves the versions of its own proposals here first.
//! Proposals and membership changes are checked under the same lock, and each records here what the
//! other has to consider.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use raft_core_wire::member::NodeId;

use crate::types::membership::ChangeError;

/// Versions that this node has reserved as leader. Clones share the same state.
#[derive(Clone, Debug, Default)]
pub(crate) struct Versions(Arc<Mutex<Claims>>);

#[derive(Debug, Default)]
struct Claims {
    /// Highest version of a command submitted to consensus on this node. The command may not have
    /// reached the log, but all voters could read it.
    proposed: u32,
    /// Versions read by the voters that the current membership change adds or updates.
    entering: Vec<Reader>,
}

/// Member with the highest command version that it has reported to read.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Reader {
    /// Id of the member.
    pub(crate) id: NodeId,
    /// Highest command version that it reads; 0 if it has not reported one.
    pub(crate) readable: u32,
}

impl Reader {
    /// Returns whether the member reads this version. A member that has not reported a version
    /// reads version 1.
    fn reads(self, version: u32) -> bool {
        self.readable.max(1) >= version
    }
}

/// Guard of a membership change in progress. Until it is dropped, no command can be proposed that
/// the new voters cannot read.
#[derive(Debug)]
pub(crate) struct JoiningGuard(Versions);

impl Drop for JoiningGuard {
    fn drop(&mut self) {
        self.0.claims().entering.clear();
    }
}

impl Versions {
    /// Reserves a version for a command that is about to be proposed. Fails with the ids of the
    /// members that cannot read it: voters, as returned by `unready`, and members that are becoming
    /// voters.
    pub(crate) fn claim(
        &self,
        version: u32,
        unready: impl FnOnce() -> Vec<NodeId>,
    ) -> Result<(), Vec<NodeId>> {
        let mut claims = self.claims();
        let mut by = unready();
        let entering = claims.entering.iter().filter(|reader| !reader.reads(version));
        by.extend(entering.map(|reader| reader.id));
        by.sort_unstable();
        by.dedup();
        if !by.is_empty() {
            return Err(by);
        }
        claims.proposed = claims.proposed.max(version);
        Ok(())
    }

    /// Begins a membership change that makes `newcomers` voters or learners. Fails if one of them
    /// cannot read a version in use, which is any version up to `applied` or up to the highest
    /// reserved one. `restated` contains existing voters with updated records; they are never
    /// rejected.
    pub(crate) fn enter(
        &self,
        applied: u32,
        newcomers: &[Reader],
        restated: &[Reader],
    ) -> Result<JoiningGuard, ChangeError> {
        let mut claims = self.claims();
        let needed = applied.max(claims.proposed);
        if let Some(reader) = newcomers.iter().find(|reader| !reader.reads(needed)) {
            return Err(ChangeError::Outdated { id: reader.id, reads: reader.readable, needed });
        }
        claims.entering = newcomers.iter().chain(restated).copied().collect();
        Ok(JoiningGuard(self.clone()))
    }

    fn claims(&self) -> MutexGuard<'_, Claims> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn reader(id: NodeId, readable: u32) -> Reader {
        Reader { id, readable }
    }

    #[test]
    fn whoever_cannot_read_what_is_in_use_becomes_no_voter() {
        let versions = Versions::default();
        let refused = |id, readable, applied| {
            let entered = versions.enter(applied, &[reader(id, readable)], &[]);
            matches!(entered, Err(ChangeError::Outdated { id: who, .. }) if who == id)
        };
        assert!(!refused(4, 0, 0) && !refused(4, 0, 1) && !refused(4, 2, 2));
        assert!(refused(4, 0, 2) && refused(4, 1, 2));
        // The command is proposed but not applied yet.
        versions.claim(3, Vec::new).unwrap();
        assert!(refused(4, 2, 2) && !refused(4, 3, 2));
        // Existing voters can be updated regardless of the versions that they read.
        assert!(versions.enter(3, &[], &[reader(1, 1)]).is_ok());
    }

    #[test]
    fn a_command_that_a_voter_to_be_does_not_read_is_held_back_until_the_change_is_over() {
        let versions = Versions::default();
        assert_eq!(versions.claim(2, || vec![3]), Err(vec![3]));
        let entering = versions.enter(1, &[reader(4, 1)], &[reader(3, 1)]).unwrap();
        assert_eq!(versions.claim(2, || vec![3]), Err(vec![3, 4]));
        assert_eq!(versions.claim(1, Vec::new), Ok(()));
        drop(entering);
        assert_eq!(versions.claim(2, Vec::new), Ok(()));
    }
}
