//! A simulated disk in memory that fails in every way that a real one may, and in no other.
//!
//! Every file keeps the content that a reader sees, the content that would survive a power loss,
//! and the writes between the two. The same holds for file names. [`SimDisk::crash`] decides which
//! of the unsynced writes survive. All choices are derived from the seed, so that a failing test
//! can be replayed.

mod file;
mod inode;
mod random;
pub(crate) mod state;
mod survivors;

#[cfg(test)]
mod tests;

use std::io;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard};

use crate::disk::sim::file::{SimFile, SimLock};
use crate::disk::sim::inode::{Inode, Survival};
use crate::disk::sim::state::{Fate, State, apply_names, lock_state, not_found};
use crate::disk::traits::{Disk, DiskEntry, DiskFile, DiskLock, Space};

pub use crate::disk::sim::random::Random;
pub use crate::disk::sim::state::{DiskOp, Fault, Flaw};

/// Kind of crash, which determines the unsynced writes that survive.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Crash {
    /// The process dies, but the machine keeps running: everything written survives.
    Process,
    /// Power loss before any unsynced write reached the disk.
    PowerNothing,
    /// Power loss after a part of the unsynced writes reached the disk: of each write a random
    /// subset of its sectors and a random length, and a random subset of the names.
    PowerTorn,
}

/// A handle to the simulated disk; clones share it.
#[derive(Clone, Debug)]
pub struct SimDisk {
    shared: Arc<Mutex<State>>,
}

impl SimDisk {
    /// Creates an empty disk; all its random choices follow from `seed`.
    pub fn new(seed: u64) -> SimDisk {
        SimDisk { shared: Arc::new(Mutex::new(State::new(seed))) }
    }

    /// Crashes and restarts the machine; earlier handles and locks become invalid.
    pub fn crash(&self, crash: Crash) {
        let mut guard = self.state();
        let state = &mut *guard;
        state.boot += 1;
        state.locks.clear();
        state.fault = None;
        state.off = false;
        if crash == Crash::Process {
            return;
        }
        let torn = crash == Crash::PowerTorn;
        let mut left = std::mem::take(&mut state.durable_names);
        for change in std::mem::take(&mut state.pending_names) {
            if torn && state.random.coin() {
                apply_names(&mut left, &change);
            }
        }
        state.inodes.retain(|id, _| left.values().any(|kept| kept == id));
        let survival = if torn { Survival::Torn } else { Survival::Synced };
        for inode in state.inodes.values_mut() {
            inode.crash(survival, &mut state.random);
        }
        state.names = left.clone();
        state.durable_names = left;
    }

    /// Cuts the power: every operation fails until [`SimDisk::crash`] starts the machine again.
    pub fn power_off(&self) {
        self.state().off = true;
    }

    /// Returns `false` from a power loss until [`SimDisk::crash`].
    pub fn has_power(&self) -> bool {
        !self.state().off
    }

    /// Makes a changing operation fail: the one after the next `skip`.
    pub fn fail_after(&self, skip: u64, fault: Fault) {
        let mut state = self.state();
        state.fault = Some((state.op_count + skip, fault));
    }

    /// Removes the limit of the capacity, and an injected failure that has not occurred yet.
    pub fn repair(&self) {
        let mut state = self.state();
        (state.fault, state.capacity_bytes) = (None, u64::MAX);
    }

    /// Limits the sum of all file lengths. A write beyond it is cut short and fails with a full
    /// disk.
    pub fn set_capacity(&self, bytes: u64) {
        self.state().capacity_bytes = bytes;
    }

    /// Makes the disk break a promise from now on. No store survives that, so a test of durability
    /// must then fail.
    pub fn set_flaw(&self, flaw: Flaw) {
        self.state().flaw = Some(flaw);
    }

    /// Returns the operations that changed the disk since the last call.
    pub fn take_ops(&self) -> Vec<DiskOp> {
        std::mem::take(&mut self.state().ops)
    }

    /// Number of changing operations so far, including failed ones.
    pub fn op_count(&self) -> u64 {
        self.state().op_count
    }

    /// Sum of all file lengths, in bytes.
    pub fn used_bytes(&self) -> u64 {
        self.state().used_bytes()
    }

    /// Paths of all files, sorted.
    pub fn paths(&self) -> Vec<PathBuf> {
        self.state().names.keys().cloned().collect()
    }

    /// Returns the number of the file at `path`, which it keeps when it is renamed. Files are
    /// numbered from 1, and no number is used twice.
    pub fn inode_number(&self, path: &Path) -> Option<u64> {
        self.state().names.get(path).copied()
    }

    /// Returns the content of `path` as a reader sees it; `None` if there is no such file.
    pub fn bytes(&self, path: &Path) -> Option<Vec<u8>> {
        let state = self.state();
        let id = state.names.get(path)?;
        state.inodes.get(id).map(|inode| inode.seen().to_vec())
    }

    /// Replaces the content of `path`, durably, to damage a file or to bring one back.
    pub fn put(&self, path: &Path, bytes: Vec<u8>) {
        let mut state = self.state();
        let id = state.next_id;
        state.next_id += 1;
        state.inodes.insert(id, Inode::durable(bytes));
        state.set_name(path, Some(id));
    }

    /// Changes the length of `path`, not durably. After a power loss, it is the old or the new one.
    pub fn resize(&self, path: &Path, bytes: u64) -> io::Result<()> {
        let mut guard = self.state();
        let state = &mut *guard;
        let fate = state.begin()?;
        let id = *state.names.get(path).ok_or_else(|| not_found(path))?;
        let inode = state.inodes.get_mut(&id).ok_or_else(|| not_found(path))?;
        match fate {
            Fate::Succeed => inode.resize(usize::try_from(bytes).map_err(io::Error::other)?),
            Fate::FailHalfway(error) | Fate::PowerOff(error) => return Err(error),
        }
        Ok(())
    }

    /// Removes `path`, durably.
    pub fn lose(&self, path: &Path) {
        self.state().set_name(path, None);
    }

    /// Removes all files, durably.
    pub fn clear(&self) {
        let mut state = self.state();
        state.names.clear();
        state.durable_names.clear();
        state.pending_names.clear();
        state.inodes.clear();
    }

    /// Creates an independent disk with the same content and no faults, to try several outcomes.
    pub fn fork(&self, seed: u64) -> SimDisk {
        let fork = SimDisk::new(seed);
        let state = self.state();
        let mut copy = fork.state();
        copy.inodes = state.inodes.clone();
        copy.names = state.names.clone();
        copy.durable_names = state.durable_names.clone();
        copy.pending_names = state.pending_names.clone();
        copy.next_id = state.next_id;
        drop(copy);
        fork
    }

    fn state(&self) -> MutexGuard<'_, State> {
        lock_state(&self.shared)
    }

    fn open_as(&self, path: &Path, writable: bool) -> io::Result<Arc<dyn DiskFile>> {
        let state = self.state();
        state.alive()?;
        let id = *state.names.get(path).ok_or_else(|| not_found(path))?;
        self.handle(&state, path, id, writable)
    }

    /// Opens the file with this id, which exists as `path`.
    fn handle(
        &self,
        state: &State,
        path: &Path,
        id: u64,
        writable: bool,
    ) -> io::Result<Arc<dyn DiskFile>> {
        let inode = state.inodes.get(&id).ok_or_else(|| not_found(path))?;
        let (shared, open) = (Arc::clone(&self.shared), inode.open_marker());
        Ok(Arc::new(SimFile::new(shared, path, id, state.boot, open, writable)))
    }
}

impl Disk for SimDisk {
    fn create_dir(&self, _dir: &Path) -> io::Result<()> {
        self.state().alive()
    }

    /// Directories are not stored: one exists as long as it contains a file.
    fn is_dir(&self, dir: &Path) -> bool {
        self.state().names.keys().any(|path| path.starts_with(dir))
    }

    fn list(&self, dir: &Path) -> io::Result<Vec<DiskEntry>> {
        let state = self.state();
        state.alive()?;
        let mut found = Vec::new();
        for (path, id) in &state.names {
            let name = path.file_name().and_then(|name| name.to_str());
            if let (true, Some(name)) = (path.parent() == Some(dir), name) {
                let bytes = state.inodes.get(id).map_or(0, |inode| inode.seen().len() as u64);
                found.push(DiskEntry { name: name.to_owned(), bytes });
            }
        }
        Ok(found)
    }

    fn create(&self, path: &Path) -> io::Result<Arc<dyn DiskFile>> {
        let mut state = self.state();
        if state.names.contains_key(path) {
            return Err(io::Error::new(io::ErrorKind::AlreadyExists, "it exists"));
        }
        let fate = state.begin()?;
        if let Fate::FailHalfway(error) = fate {
            return Err(error);
        }
        let id = state.next_id;
        state.next_id += 1;
        state.inodes.insert(id, Inode::durable(Vec::new()));
        state.change_names(vec![(path.to_owned(), Some(id))]);
        if let Fate::PowerOff(error) = fate {
            return Err(error);
        }
        state.ops.push(DiskOp::Create(path.to_owned()));
        self.handle(&state, path, id, true)
    }

    fn open(&self, path: &Path) -> io::Result<Arc<dyn DiskFile>> {
        self.open_as(path, false)
    }

    fn open_writable(&self, path: &Path) -> io::Result<Arc<dyn DiskFile>> {
        self.open_as(path, true)
    }

    fn remove(&self, path: &Path) -> io::Result<()> {
        let mut state = self.state();
        let fate = state.begin()?;
        if let Fate::FailHalfway(error) = fate {
            return Err(error);
        }
        if !state.names.contains_key(path) {
            return Err(not_found(path));
        }
        state.change_names(vec![(path.to_owned(), None)]);
        if let Fate::PowerOff(error) = fate {
            return Err(error);
        }
        state.ops.push(DiskOp::Remove(path.to_owned()));
        Ok(())
    }

    fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        let mut state = self.state();
        let fate = state.begin()?;
        if let Fate::FailHalfway(error) = fate {
            return Err(error);
        }
        let mut id = *state.names.get(from).ok_or_else(|| not_found(from))?;
        if state.flaw == Some(Flaw::CopiedRenames) {
            let (old, mut copy) = (id, Inode::durable(Vec::new()));
            copy.write(0, state.inodes.get(&old).map_or(&[], Inode::seen));
            id = state.next_id;
            state.next_id += 1;
            state.inodes.insert(id, copy);
        }
        state.change_names(vec![(from.to_owned(), None), (to.to_owned(), Some(id))]);
        if let Fate::PowerOff(error) = fate {
            return Err(error);
        }
        state.ops.push(DiskOp::Rename { from: from.to_owned(), to: to.to_owned() });
        Ok(())
    }

    fn sync_dir(&self, dir: &Path) -> io::Result<()> {
        let mut state = self.state();
        match state.begin()? {
            Fate::Succeed => {
                if state.flaw != Some(Flaw::IgnoredDirectorySyncs) {
                    state.sync_names(dir);
                }
                state.ops.push(DiskOp::SyncDir);
                Ok(())
            }
            Fate::FailHalfway(error) | Fate::PowerOff(error) => Err(error),
        }
    }

    fn lock(&self, path: &Path) -> io::Result<Option<DiskLock>> {
        let mut state = self.state();
        state.alive()?;
        if state.locks.contains_key(path) {
            return Ok(None);
        }
        let boot = state.boot;
        state.locks.insert(path.to_owned(), boot);
        Ok(Some(DiskLock::new(SimLock::new(Arc::clone(&self.shared), path, boot))))
    }

    fn space(&self, _dir: &Path) -> io::Result<Space> {
        let state = self.state();
        state.alive()?;
        let total_bytes = state.capacity_bytes;
        Ok(Space { free_bytes: total_bytes.saturating_sub(state.used_bytes()), total_bytes })
    }

    fn nonce(&self) -> u64 {
        self.state().random.number()
    }
}
