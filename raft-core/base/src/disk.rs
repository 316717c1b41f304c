//! Everything that a replicated service needs of a disk, as a trait that a test can replace.
//!
//! - [`Disk`] and [`DiskFile`] are the few operations, each of which can fail. `traits.rs` states
//!   what they guarantee, and what a power loss may leave.
//! - [`RealDisk`] is the machine's disk, [`ReadOnlyDisk`] the same without a way to change it.
//! - [`sim::SimDisk`] is a disk in memory. It loses what was not synced, tears writes, runs full
//!   and fails on demand, as determined by a seed.
//! - [`read`], [`replace`] and their like handle small files as a whole, [`FileReader`] and
//!   [`FileWriter`] large ones from the beginning to the end.
//! - [`Floor`] keeps a file from taking the last of the free space.
//! - [`Replacement`] replaces a file of any size, and keeps its owner, group, mode and links.
//! - [`text`] reads settings, passwords and certificates as editors save them.
//! - [`FileLock`] is an exclusive lock on a file.
//! - [`descriptors`] reserves file descriptors for files that must not fail to open.
//!
//! On Windows, files inherit the permissions of their directory: none are set, kept or checked.
//!
//! ```
//! use std::path::Path;
//!
//! use raft_core_base::disk::sim::{Crash, SimDisk};
//! use raft_core_base::disk::{Disk, read, replace};
//!
//! let disk = SimDisk::new(7);
//! let path = Path::new("data/identity");
//! replace(&disk, path, b"first")?;
//! disk.create(Path::new("data/other"))?.write_at(b"never synced", 0)?;
//! disk.crash(Crash::PowerNothing);
//! assert_eq!(read(&disk, path, 1024)?, b"first");
//! assert!(disk.open(Path::new("data/other")).is_err());
//! # Ok::<(), std::io::Error>(())
//! ```

mod attributes;
pub mod descriptors;
mod file_lock;
mod floor;
mod private;
mod read_only;
mod real;
mod replacement;
pub mod sim;
mod stream;
mod system;
pub mod text;
pub mod threads;
mod traits;
mod whole;

pub use file_lock::FileLock;
pub use floor::Floor;
pub use read_only::ReadOnlyDisk;
pub use real::RealDisk;
pub use replacement::Replacement;
pub use stream::{FileReader, FileWriter};
#[cfg(feature = "sysinfo")]
pub(crate) use system::data_limit;
pub use system::time_suspended;
pub use traits::{Contents, Disk, DiskEntry, DiskFile, DiskLock, Space, read_full};
pub use whole::{exists, read, remove, remove_unsynced, replace, replace_unsynced};
