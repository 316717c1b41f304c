//! State of the simulated disk, and the fault to inject.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::path::{Path, PathBuf};
use std::sync::{Mutex, MutexGuard, PoisonError};

use crate::disk::sim::inode::Inode;
use crate::disk::sim::random::Random;

/// A successful operation that changed the disk. Failed operations are not recorded.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum DiskOp {
    /// A file was created.
    Create(PathBuf),
    /// Bytes were written, not durably.
    Write {
        /// Path of the file.
        path: PathBuf,
        /// Offset of the first byte.
        offset: u64,
        /// Number of bytes.
        bytes: usize,
    },
    /// All writes to a file became durable.
    Sync(PathBuf),
    /// A file was shortened, durably.
    Cut(PathBuf),
    /// A file was removed.
    Remove(PathBuf),
    /// A file was renamed.
    Rename {
        /// Former path.
        from: PathBuf,
        /// Path from now on.
        to: PathBuf,
    },
    /// The names in a directory became durable.
    SyncDir,
}

/// Kind of an injected failure.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Fault {
    /// The operation reports an I/O error. A failed write writes only a part of its bytes. A failed
    /// sync marks the pages clean, so that they never reach the disk.
    Io,
    /// The machine loses power during the operation: it and all later ones fail until `crash` is
    /// called.
    PowerOff,
}

/// An atomic change of names: each path with its file, or `None` if the path ceases to exist.
pub(crate) type NameChange = Vec<(PathBuf, Option<u64>)>;

/// A broken promise of a disk, or of the program that uses it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Flaw {
    /// Syncs of files succeed and make nothing durable.
    IgnoredSyncs,
    /// Syncs of directories succeed and make nothing durable.
    IgnoredDirectorySyncs,
    /// A sync that fails is reported as a success.
    HiddenSyncErrors,
    /// A write that a full disk cuts short is reported as a success.
    HiddenShortWrites,
    /// Files are renamed by writing their content again, which a power loss interrupts.
    CopiedRenames,
}

/// Content of the disk, its counters and its faults.
#[derive(Debug)]
pub(crate) struct State {
    pub(crate) random: Random,
    pub(crate) inodes: BTreeMap<u64, Inode>,
    /// Names as seen now; `durable_names` are those that a power loss leaves.
    pub(crate) names: BTreeMap<PathBuf, u64>,
    pub(crate) durable_names: BTreeMap<PathBuf, u64>,
    /// Changes of names between the two. Each survives a power loss as a whole or not at all.
    pub(crate) pending_names: Vec<NameChange>,
    pub(crate) locks: BTreeMap<PathBuf, u64>,
    pub(crate) next_id: u64,
    /// Number of the current boot. Handles and locks of earlier boots are invalid.
    pub(crate) boot: u64,
    pub(crate) capacity_bytes: u64,
    pub(crate) ops: Vec<DiskOp>,
    pub(crate) op_count: u64,
    pub(crate) fault: Option<(u64, Fault)>,
    pub(crate) off: bool,
    pub(crate) flaw: Option<Flaw>,
}

/// Outcome that the fault injection decided for an operation.
pub(crate) enum Fate {
    Succeed,
    FailHalfway(io::Error),
    PowerOff(io::Error),
}

impl State {
    /// Creates an empty disk, powered on.
    pub(crate) fn new(seed: u64) -> State {
        State {
            random: Random::new(seed),
            inodes: BTreeMap::new(),
            names: BTreeMap::new(),
            durable_names: BTreeMap::new(),
            pending_names: Vec::new(),
            locks: BTreeMap::new(),
            next_id: 1,
            boot: 1,
            capacity_bytes: u64::MAX,
            ops: Vec::new(),
            op_count: 0,
            fault: None,
            off: false,
            flaw: None,
        }
    }

    /// Sum of all file lengths, in bytes.
    pub(crate) fn used_bytes(&self) -> u64 {
        let live = self.names.values().filter_map(|id| self.inodes.get(id));
        live.map(|inode| inode.seen().len() as u64).sum()
    }

    /// Changes names, not durably.
    pub(crate) fn change_names(&mut self, change: NameChange) {
        apply_names(&mut self.names, &change);
        self.pending_names.push(change);
    }

    /// Makes the current names in a directory durable.
    pub(crate) fn sync_names(&mut self, dir: &Path) {
        let is_inside = |change: &mut NameChange| {
            change.iter().any(|(path, _)| path.parent().unwrap_or(Path::new("")) == dir)
        };
        for change in self.pending_names.extract_if(.., is_inside) {
            apply_names(&mut self.durable_names, &change);
        }
        self.free_unnamed();
    }

    /// Frees files that have no name, no longer come back after a power loss, and are not open.
    fn free_unnamed(&mut self) {
        let pending = self.pending_names.iter().flatten().filter_map(|(_, id)| *id);
        let named = self.names.values().chain(self.durable_names.values()).copied();
        let named: BTreeSet<u64> = named.chain(pending).collect();
        self.inodes.retain(|id, inode| inode.is_open() || named.contains(id));
    }

    /// Changes the file at `path`, durably, regardless of earlier changes.
    pub(crate) fn set_name(&mut self, path: &Path, id: Option<u64>) {
        let change = vec![(path.to_owned(), id)];
        apply_names(&mut self.names, &change);
        apply_names(&mut self.durable_names, &change);
        for pending in &mut self.pending_names {
            pending.retain(|(changed, _)| changed != path);
        }
    }

    /// Counts a changing operation and decides its outcome.
    pub(crate) fn begin(&mut self) -> io::Result<Fate> {
        self.alive()?;
        let number = self.op_count;
        self.op_count += 1;
        Ok(match self.fault {
            Some((at, Fault::Io)) if at == number => Fate::FailHalfway(io_error()),
            Some((at, Fault::PowerOff)) if at == number => {
                self.off = true;
                Fate::PowerOff(power_off())
            }
            _ => Fate::Succeed,
        })
    }

    /// Fails while the machine has no power.
    pub(crate) fn alive(&self) -> io::Result<()> {
        if self.off { Err(power_off()) } else { Ok(()) }
    }
}

/// Applies an atomic change to a set of names.
pub(crate) fn apply_names(names: &mut BTreeMap<PathBuf, u64>, change: &NameChange) {
    for (path, id) in change {
        match id {
            Some(id) => names.insert(path.clone(), *id),
            None => names.remove(path),
        };
    }
}

fn io_error() -> io::Error {
    io::Error::other("simulated I/O error")
}

/// Error of every operation while the machine has no power.
pub(crate) fn power_off() -> io::Error {
    io::Error::other("simulated power loss")
}

/// Error for a missing file.
pub(crate) fn not_found(path: &Path) -> io::Error {
    io::Error::new(io::ErrorKind::NotFound, format!("{} does not exist", path.display()))
}

/// Locks the state. It is consistent even after a test thread has panicked.
pub(crate) fn lock_state(state: &Mutex<State>) -> MutexGuard<'_, State> {
    state.lock().unwrap_or_else(PoisonError::into_inner)
}
