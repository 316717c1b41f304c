//! The known incarnations: the identity that each member had at its last contact.
//!
//! ```text
//! ID INCARNATION                       a member that does not count its starts
//! ID INCARNATION START_NUMBER NONCE    a member and its last known start
//! ```

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Mutex, MutexGuard, PoisonError};

use raft_core_wire::member::NodeId;

use crate::error::{CallerRejected, StartError};
use crate::identity::starts::{Start, StartHistory};
use crate::identity::text_file::{TextFile, read_id};

/// Maximum number of remembered members: more than any cluster has in its lifetime, and few enough
/// that the file is quick to write. Further members are rejected.
const MEMBERS_MAX: usize = 4096;

/// Identity that a member states for its data directory.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct StatedIdentity {
    /// Random id created with the directory.
    pub(crate) incarnation: [u8; 16],
    /// Start of the process that uses it; `None` if the member does not count its starts.
    pub(crate) start: Option<Start>,
}

/// The known incarnation of each member. A member with another incarnation under the same id has
/// lost or copied its data, and may break promises that it made to this node. The same holds for a
/// start that does not remember the last known one.
#[derive(Debug)]
pub(crate) struct KnownIncarnations {
    file: TextFile,
    known: Mutex<BTreeMap<NodeId, StatedIdentity>>,
    /// Whether the last write has failed. A refused member calls again at once, so only the first
    /// failure is logged.
    has_failed: AtomicBool,
}

impl KnownIncarnations {
    /// Reads the known incarnations; there are none if the file does not exist.
    pub(crate) fn open(file: TextFile) -> Result<KnownIncarnations, StartError> {
        let mut known = BTreeMap::new();
        for line in file.read()?.unwrap_or_default() {
            let (id, stated) = parse(&line).ok_or_else(|| file.garbled())?;
            known.insert(id, stated);
        }
        Ok(KnownIncarnations { file, known: Mutex::new(known), has_failed: AtomicBool::new(false) })
    }

    /// Returns the last known identity of a member, if any.
    pub(crate) fn get(&self, id: NodeId) -> Option<StatedIdentity> {
        self.known().get(&id).copied()
    }

    /// Returns whether this identity is known already, so that [`KnownIncarnations::check`] has
    /// nothing to store.
    pub(crate) fn remembers(&self, id: NodeId, stated: StatedIdentity) -> bool {
        self.known().get(&id).is_some_and(|known| *known == stated || stated.start.is_none())
    }

    /// Compares a member and the starts that it remembers with its known identity. New information
    /// is made durable before it is trusted, so this blocks once for each start of a member.
    pub(crate) fn check(
        &self,
        id: NodeId,
        incarnation: [u8; 16],
        starts: Option<&StartHistory>,
    ) -> Result<(), CallerRejected> {
        let stated = StatedIdentity { incarnation, start: starts.map(|starts| starts.last) };
        let mut known = self.known();
        if let Some(last) = known.get(&id) {
            if last.incarnation != incarnation {
                return Err(CallerRejected::Incarnation(id));
            }
            match (last.start, starts) {
                (Some(last), Some(now)) if now.last == last => return Ok(()),
                (Some(last), Some(now)) if now.contains(last) == Some(false) => {
                    return Err(CallerRejected::Copy {
                        id,
                        start: now.last.number,
                        last: last.number,
                    });
                }
                (_, None) => return Ok(()),
                _ => {}
            }
        } else if known.len() >= MEMBERS_MAX {
            return Err(CallerRejected::Unremembered);
        }
        let mut grown = known.clone();
        grown.insert(id, stated);
        let lines: Vec<String> = grown.iter().map(|(id, stated)| line(*id, stated)).collect();
        self.file.write(&lines).map_err(|error| {
            if !self.has_failed.swap(true, Ordering::Relaxed) {
                tracing::error!(
                    %error,
                    "failed to persist a member's incarnation; refusing that member until the disk \
                     accepts the write, so check this node's disk"
                );
            }
            CallerRejected::Unremembered
        })?;
        self.has_failed.store(false, Ordering::Relaxed);
        *known = grown;
        Ok(())
    }

    /// Forgets members that were removed permanently, since they are always rejected. The file
    /// changes only when the next member is remembered, which may be after a restart.
    pub(crate) fn forget(&self, gone: &[NodeId]) {
        self.known().retain(|id, _| !gone.contains(id));
    }

    /// Returns all known members.
    pub(crate) fn all(&self) -> BTreeMap<NodeId, StatedIdentity> {
        self.known().clone()
    }

    fn known(&self) -> MutexGuard<'_, BTreeMap<NodeId, StatedIdentity>> {
        self.known.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

fn line(id: NodeId, stated: &StatedIdentity) -> String {
    let incarnation = hex::encode(stated.incarnation);
    match stated.start {
        None => format!("{id} {incarnation}"),
        Some(Start { number, nonce }) => {
            format!("{id} {incarnation} {number} {}", hex::encode(nonce))
        }
    }
}

fn parse(line: &str) -> Option<(NodeId, StatedIdentity)> {
    let mut parts = line.split(' ');
    let (id, incarnation) = (parts.next()?.parse().ok()?, read_id(parts.next()?)?);
    let start = match parts.next() {
        None => None,
        Some(number) => {
            Some(Start { number: number.parse().ok()?, nonce: read_id(parts.next()?)? })
        }
    };
    parts.next().is_none().then_some((id, StatedIdentity { incarnation, start }))
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;

    use super::*;
    use crate::identity::text_file::DataFiles;

    const US: [u8; 16] = [5; 16];

    /// Returns the history of a node whose starts had these nonces, beginning with start 1.
    fn starts(nonces: &[u8]) -> StartHistory {
        let starts = (1..).zip(nonces).map(|(number, nonce)| Start { number, nonce: [*nonce; 16] });
        let mut starts: Vec<Start> = starts.collect();
        let last = starts.pop().unwrap();
        StartHistory::next(starts, last).0
    }

    fn copy(start: u64, last: u64) -> Result<(), CallerRejected> {
        Err(CallerRejected::Copy { id: 2, start, last })
    }

    #[test]
    fn a_member_is_known_by_its_first_incarnation_also_after_a_restart() {
        let keep = tempfile::tempdir().unwrap();
        let file = DataFiles::real(keep.path()).file("peers");
        let incarnations = KnownIncarnations::open(file.clone()).unwrap();
        let (first, stated) =
            (starts(&[1]), |start| StatedIdentity { incarnation: US, start: Some(start) });
        assert_eq!(incarnations.get(2), None);
        assert!(!incarnations.remembers(2, stated(first.last)));
        assert_eq!(incarnations.check(2, US, Some(&first)), Ok(()));
        assert_eq!(incarnations.check(2, US, Some(&first)), Ok(()));
        assert!(incarnations.remembers(2, stated(first.last)));
        let other = Err(CallerRejected::Incarnation(2));
        assert_eq!(incarnations.check(2, [6; 16], Some(&starts(&[1, 2]))), other);
        let incarnations = KnownIncarnations::open(file).unwrap();
        assert_eq!(incarnations.get(2), Some(stated(first.last)));
        assert_eq!(incarnations.check(2, [6; 16], Some(&starts(&[1, 2]))), other);
    }

    #[test]
    fn a_copied_directory_is_not_believed_however_often_it_is_started() {
        let keep = tempfile::tempdir().unwrap();
        let file = DataFiles::real(keep.path()).file("peers");
        let incarnations = KnownIncarnations::open(file.clone()).unwrap();
        assert_eq!(incarnations.check(2, US, Some(&starts(&[1, 2]))), Ok(()));
        // This directory was copied after the first start.
        assert_eq!(incarnations.check(2, US, Some(&starts(&[1]))), copy(1, 2));
        assert_eq!(incarnations.check(2, US, Some(&starts(&[1, 9]))), copy(2, 2));
        assert_eq!(incarnations.check(2, US, Some(&starts(&[1, 9, 9]))), copy(3, 2));
        assert_eq!(incarnations.check(2, US, Some(&starts(&[1, 9, 9, 9, 9, 9]))), copy(6, 2));
        assert_eq!(
            incarnations.check(2, US, Some(&starts(&[1, 2, 3, 4, 5]))),
            Ok(()),
            "a later one"
        );
        let incarnations = KnownIncarnations::open(file).unwrap();
        assert_eq!(
            incarnations.check(2, US, Some(&starts(&[1, 2]))),
            copy(2, 5),
            "after a restart"
        );
    }

    #[test]
    fn a_member_that_remembers_too_little_is_believed_by_the_number_of_its_start() {
        let keep = tempfile::tempdir().unwrap();
        let incarnations =
            KnownIncarnations::open(DataFiles::real(keep.path()).file("peers")).unwrap();
        assert_eq!(incarnations.check(2, US, Some(&starts(&[1, 2, 3]))), Ok(()));
        assert_eq!(incarnations.check(2, US, None), Ok(()), "a program that counts no starts");
        let last = Start { number: 5, nonce: [5; 16] };
        let forgetful = StartHistory { last, earlier: Bytes::from(vec![4; 16]) };
        assert_eq!(incarnations.check(2, US, Some(&forgetful)), Ok(()));
        assert_eq!(incarnations.check(2, US, Some(&starts(&[1, 2, 3]))), copy(3, 5));
    }

    #[test]
    fn nobody_fills_the_disk_with_names() {
        let keep = tempfile::tempdir().unwrap();
        let incarnations =
            KnownIncarnations::open(DataFiles::real(keep.path()).file("peers")).unwrap();
        let stated = StatedIdentity { incarnation: US, start: Some(starts(&[1]).last) };
        *incarnations.known() = (1..=MEMBERS_MAX as u64).map(|id| (id, stated)).collect();
        let check = |id, nonces: &[u8]| incarnations.check(id, US, Some(&starts(nonces)));
        assert_eq!(check(1_000_000, &[1]), Err(CallerRejected::Unremembered));
        assert_eq!(check(7, &[1, 2]), Ok(()));
        // Removed members make room.
        incarnations.forget(&[8, 9]);
        assert_eq!(check(1_000_000, &[1]), Ok(()));
        let incarnations =
            KnownIncarnations::open(DataFiles::real(keep.path()).file("peers")).unwrap();
        assert!(incarnations.get(8).is_none() && incarnations.get(7).is_some());
    }
}
