//! One simulated file: its visible content, its durable content, and the writes between them.

use std::collections::BTreeSet;
use std::sync::Arc;

use crate::disk::sim::random::Random;

/// Unit that a disk writes as a whole, in bytes.
const SECTOR_BYTES: usize = 512;

/// Maximum number of unsynced sectors for which every subset is tried. Above it, a sample is drawn.
const SECTORS_MAX: usize = 6;

/// Number of subsets in such a sample, besides the empty and the full one.
const DRAWN_SUBSETS: usize = 48;

/// Unsynced writes that survive a power loss.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Survival {
    /// No unsynced writes.
    Synced,
    /// Random sectors and a random length.
    Torn,
}

/// A change that is not durable yet.
#[derive(Clone, Debug)]
enum UnsyncedChange {
    /// Bytes at an offset. `extends` is set if they made the file longer.
    Write { at: usize, bytes: Vec<u8>, extends: bool },
    /// Another length, at which a power loss leaves the file or not, but at none between.
    Resize(usize),
}

/// Invariants:
/// - `seen` is `durable` with `pending` applied in order, unless a sync failed in between.
#[derive(Clone, Debug)]
pub(crate) struct Inode {
    seen: Vec<u8>,
    durable: Vec<u8>,
    pending: Vec<UnsyncedChange>,
    /// Shared by all open handles.
    open: Arc<()>,
}

impl Inode {
    /// Creates a file whose content is durable.
    pub(crate) fn durable(bytes: Vec<u8>) -> Inode {
        Inode { seen: bytes.clone(), durable: bytes, pending: Vec::new(), open: Arc::default() }
    }

    /// Returns a value that marks the file as open until it is dropped.
    pub(crate) fn open_marker(&self) -> Arc<()> {
        Arc::clone(&self.open)
    }

    /// Returns whether the file is open.
    pub(crate) fn is_open(&self) -> bool {
        Arc::strong_count(&self.open) > 1
    }

    /// Returns the content that a reader sees.
    pub(crate) fn seen(&self) -> &[u8] {
        &self.seen
    }

    /// Writes without making the bytes durable.
    pub(crate) fn write(&mut self, at: usize, bytes: &[u8]) {
        let extends = at + bytes.len() > self.seen.len();
        overlay(&mut self.seen, at, bytes);
        self.pending.push(UnsyncedChange::Write { at, bytes: bytes.to_vec(), extends });
    }

    /// Changes the length without making that durable. New bytes are zero.
    pub(crate) fn resize(&mut self, bytes: usize) {
        self.seen.resize(bytes, 0);
        self.pending.push(UnsyncedChange::Resize(bytes));
    }

    /// Makes the pending writes durable.
    pub(crate) fn sync(&mut self) {
        for change in self.pending.drain(..) {
            match change {
                UnsyncedChange::Write { at, bytes, .. } => overlay(&mut self.durable, at, &bytes),
                UnsyncedChange::Resize(length) => self.durable.resize(length, 0),
            }
        }
    }

    /// Drops the pending writes, as a failed sync does: the pages count as clean and are never
    /// written.
    pub(crate) fn forget_pending(&mut self) {
        self.pending.clear();
    }

    /// Shortens the file, durably.
    pub(crate) fn cut(&mut self, bytes: usize) {
        self.sync();
        self.seen.truncate(bytes);
        self.durable.truncate(bytes);
    }

    /// Reduces the file to the content that survives a power loss.
    pub(crate) fn crash(&mut self, survival: Survival, random: &mut Random) {
        let pending = std::mem::take(&mut self.pending);
        if survival == Survival::Torn {
            for change in pending {
                match change {
                    UnsyncedChange::Write { at, bytes, extends } => {
                        self.tear(at, &bytes, extends, random)
                    }
                    UnsyncedChange::Resize(length) if random.coin() => {
                        self.durable.resize(length, 0)
                    }
                    UnsyncedChange::Resize(_) => {}
                }
            }
        }
        self.seen = self.durable.clone();
    }

    /// Returns every content that a power loss may leave, without duplicates: each subset of the
    /// unsynced sectors (or a sample, if there are many), at each length that makes a difference.
    /// Changes of the length alone are left out.
    pub(crate) fn survivors(&self, random: &mut Random) -> Vec<Vec<u8>> {
        let mut sectors = Vec::new();
        for change in &self.pending {
            let UnsyncedChange::Write { at, bytes, .. } = change else { continue };
            let (mut from, end) = (*at, at + bytes.len());
            while from < end {
                let to = end.min((from / SECTOR_BYTES + 1) * SECTOR_BYTES);
                sectors.push((from, &bytes[from - at..to - at]));
                from = to;
            }
        }
        let (old, new) = (self.durable.len(), self.seen.len());
        let mut lengths = BTreeSet::from([old]);
        if new > old {
            lengths.extend([old + 1, old + (new - old) / 2, new - 1, new]);
            lengths.extend((old..new).filter(|at| at % SECTOR_BYTES == 0));
        }
        let mut found = BTreeSet::new();
        for mask in subsets(sectors.len(), random) {
            for length in &lengths {
                let mut bytes = self.durable.clone();
                bytes.resize(*length.max(&old), 0);
                let kept = sectors.iter().enumerate().filter(|(n, _)| mask >> n & 1 == 1);
                for (from, part) in kept.map(|(_, sector)| *sector) {
                    let to = bytes.len().min(from + part.len());
                    if from < to {
                        bytes[from..to].copy_from_slice(&part[..to - from]);
                    }
                }
                found.insert(bytes);
            }
        }
        found.into_iter().collect()
    }

    /// Makes a random subset of the sectors of one write durable. The length is separate metadata:
    /// it may cover sectors that were not written, which then read as zeros, or be too short, at
    /// any byte.
    fn tear(&mut self, at: usize, bytes: &[u8], extends: bool, random: &mut Random) {
        let end = at + bytes.len();
        let old_length = self.durable.len();
        let new_length = match random.below(4) {
            _ if !extends => old_length,
            0 => old_length,
            1 => old_length.max(end),
            _ => old_length + random.below(end.saturating_sub(old_length) as u64 + 1) as usize,
        };
        if new_length > old_length {
            self.durable.resize(new_length, 0);
        }
        let everything = random.below(4) == 0;
        let mut from = at;
        while from < end {
            let to = end.min((from / SECTOR_BYTES + 1) * SECTOR_BYTES);
            let fits = to.min(self.durable.len());
            if from < fits && (everything || random.coin()) {
                self.durable[from..fits].copy_from_slice(&bytes[from - at..fits - at]);
            }
            from = to;
        }
    }
}

fn overlay(file: &mut Vec<u8>, at: usize, bytes: &[u8]) {
    let end = at + bytes.len();
    if file.len() < end {
        file.resize(end, 0);
    }
    file[at..end].copy_from_slice(bytes);
}

/// Returns subsets of `count` items as bit masks: all of them, or a random sample.
fn subsets(count: usize, random: &mut Random) -> Vec<u64> {
    if count <= SECTORS_MAX {
        return (0..1 << count).collect();
    }
    let all = if count >= 64 { u64::MAX } else { (1 << count) - 1 };
    let mut masks = vec![0, all];
    masks.extend((0..DRAWN_SUBSETS).map(|_| random.number() & all));
    masks
}
