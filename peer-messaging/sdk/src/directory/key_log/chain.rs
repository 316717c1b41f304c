//! Entries of the key log, and the signatures that vouch for them.

use std::collections::BTreeMap;

use telegraph_proto::account::Username;
use telegraph_proto::key_log::{Checkpoint, Entry, Head, PAGE};
use telegraph_proto::roster::Roster;

use crate::directory::clock::{TOLERANCE_MS, unix_ms};

/// Checkpoint, with the contact who has passed it on.
pub(crate) type Witnessed = (Checkpoint, Option<Username>);

/// This client's copy of the log. Callers pass only checkpoints that the roster covers.
///
/// - The entries end with the head of a checkpoint in `signed`.
/// - All checkpoints in `signed` are heads of these entries.
#[derive(Default)]
pub(crate) struct Chain {
    entries: Vec<Entry>,
    /// Head after each whole page.
    marks: Vec<Head>,
    /// Newest checkpoint of each manager.
    signed: BTreeMap<[u8; 32], Checkpoint>,
    /// For each manager, the nearest checkpoint that the entries are yet to reach.
    ahead: BTreeMap<[u8; 32], Witnessed>,
    /// First checkpoint that was no head of these entries.
    pub(crate) contradiction: Option<Witnessed>,
    /// Number of entries that the profile has.
    pub(super) written: u64,
}

impl Chain {
    pub(crate) fn entries(&self) -> &[Entry] {
        &self.entries
    }

    pub(crate) fn size(&self) -> u64 {
        self.entries.len() as u64
    }

    pub(crate) fn signed(&self) -> impl Iterator<Item = &Checkpoint> {
        self.signed.values()
    }

    pub(crate) fn ahead(&self) -> impl Iterator<Item = &Checkpoint> {
        self.ahead.values().map(|it| &it.0)
    }

    /// Compares a checkpoint with the entries, now or once they reach it. Returns `true` if it is
    /// one of their heads.
    pub(crate) fn compare(&mut self, new: Checkpoint, witness: Option<Username>) -> bool {
        if new.head.size > self.size() {
            if self.ahead.get(&new.signer).is_none_or(|it| new.head.size < it.0.head.size) {
                self.ahead.insert(new.signer, (new, witness));
            }
            return false;
        }
        if !self.signed().any(|it| it.head == new.head) && self.head_at(new.head.size) != new.head {
            self.contradiction.get_or_insert((new, witness));
            return false;
        }
        let held = self.signed.entry(new.signer).or_insert(new);
        // A signature by a clock that was ahead would otherwise look fresh until its date.
        let rank =
            |it: &Checkpoint| (it.head.size, it.unix_ms < unix_ms() + TOLERANCE_MS, it.unix_ms);
        if rank(&new) > rank(held) {
            *held = new;
        }
        true
    }

    /// Appends entries if they lead to the checkpoint. Returns whether they do.
    pub(crate) fn extend(&mut self, entries: &[Entry], to: Checkpoint) -> bool {
        let before = self.size();
        self.entries.extend(entries);
        for page in self.entries.chunks_exact(PAGE).skip(self.marks.len()) {
            self.marks.push(self.marks.last().copied().unwrap_or_default().after(page));
        }
        if self.head_at(self.size()) != to.head {
            self.truncate(before);
            return false;
        }
        self.signed.insert(to.signer, to);
        for (waiting, witness) in std::mem::take(&mut self.ahead).into_values() {
            self.compare(waiting, witness);
        }
        true
    }

    /// Takes the whole log up to a checkpoint. If it contradicts only entries that no majority has
    /// signed, it replaces them, so that one manager cannot cut this client off from the others.
    pub(crate) fn adopt(&mut self, entries: &[Entry], to: Checkpoint, roster: &Roster) {
        let common =
            self.entries.iter().zip(entries).take_while(|(own, new)| own == new).count() as u64;
        if common < self.confirmed(roster) {
            self.contradiction.get_or_insert((to, None));
            return;
        }
        let odd = self.signed().find(|it| it.head.size > common).copied();
        if let Some(odd) = odd {
            self.contradiction = Some((odd, self.contradiction.take().and_then(|it| it.1)));
            self.signed.retain(|_, it| it.head.size <= common);
            self.truncate(common);
        }
        self.extend(&entries[common as usize..], to);
    }

    /// Forgets all that only managers outside of the roster have signed.
    pub(crate) fn restrict_to(&mut self, roster: &Roster) {
        self.signed.retain(|_, it| roster.covers(it));
        self.ahead.retain(|_, it| roster.covers(&it.0));
        self.truncate(self.signed().map(|it| it.head.size).max().unwrap_or(0));
    }

    /// Returns the number of entries that a majority has signed.
    pub(crate) fn confirmed(&self, roster: &Roster) -> u64 {
        self.of_majority(roster, |it| it.head.size)
    }

    /// Returns the time since which a majority has signed; 0 if none has.
    pub(crate) fn signed_unix_ms(&self, roster: &Roster) -> u64 {
        self.of_majority(roster, |it| it.unix_ms)
    }

    fn of_majority(&self, roster: &Roster, value: fn(&Checkpoint) -> u64) -> u64 {
        let mut values = Vec::from_iter(self.signed().map(value));
        values.sort_unstable();
        values.into_iter().nth_back(roster.majority() - 1).unwrap_or(0)
    }

    fn head_at(&self, size: u64) -> Head {
        let mark = self.marks[..size as usize / PAGE].last().copied().unwrap_or_default();
        mark.after(&self.entries[mark.size as usize..size as usize])
    }

    fn truncate(&mut self, size: u64) {
        self.entries.truncate(size as usize);
        self.written = self.written.min(size);
        self.marks.truncate(size as usize / PAGE);
    }
}
