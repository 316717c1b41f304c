//! Leaf: storage errors. A command that the rules refuse is a reply, never one of these.

use std::io;
use std::path::PathBuf;

/// Error of reading or changing the accounts.
#[derive(Debug, thiserror::Error)]
pub enum StoreError {
    /// Another process, or another store in this process, has the directory open. Stop it first.
    #[error(
        "the accounts in {} are open already: stop the other process or store that uses this \
         directory",
        .0.display()
    )]
    InUse(PathBuf),
    /// The directory cannot be created, locked or cleaned up.
    #[error(
        "failed to access the account database's directory (`view` in a manager's data \
         directory): {0}; check its permissions and free space"
    )]
    Directory(#[source] io::Error),
    /// The view cannot be read or written. The next start sets it aside and rebuilds it.
    #[error(
        "failed to read or write the account database, which is rebuilt at startup: {0}; check the \
         disk if this repeats"
    )]
    View(#[source] Box<dyn std::error::Error + Send + Sync>),
    /// The view is inconsistent. The next start sets it aside and rebuilds it.
    #[error(
        "the account database is damaged: {0}. Starting the manager rebuilds the database; check \
         the disk if this repeats"
    )]
    Damaged(&'static str),
    /// A snapshot was rejected. The state is unchanged.
    #[error("the account snapshot is refused: {0}")]
    Snapshot(#[from] SnapshotError),
    /// A command of a later version. Skipping it would make this replica differ from those that
    /// support it: upgrade this program.
    #[error(
        "a command has format {found}; this program reads formats up to {known}, so upgrade the \
         program to apply the Raft log"
    )]
    NewerCommand {
        /// Version of the command.
        found: u32,
        /// Highest version that this program supports.
        known: u32,
    },
    /// Another snapshot was started before this one was written.
    #[error("the account snapshot was superseded by a newer one; no action is needed")]
    Superseded,
    /// The store was closed, and with it its readers.
    #[error(
        "the account database is closed, because the manager is stopping or has stopped; try again \
         once it is running"
    )]
    Closed,
}

impl StoreError {
    /// Returns `true` if the view itself is at fault, so that the next start should rebuild it.
    pub(crate) fn is_view_fault(&self) -> bool {
        matches!(self, StoreError::View(_) | StoreError::Damaged(_))
    }
}

/// Error of a snapshot of the accounts.
#[derive(Debug, thiserror::Error)]
pub enum SnapshotError {
    /// Reading or writing failed. Includes a snapshot that ends too early.
    #[error(transparent)]
    Io(#[from] io::Error),
    /// The data is not a snapshot, or is inconsistent.
    #[error("{0}; follow \"A snapshot is refused\" in the runbook")]
    Malformed(&'static str),
    /// Written by a later version of this program.
    #[error(
        "it has format {found}; this program reads format {known}, so upgrade the program to load \
         this snapshot"
    )]
    NewerFormat {
        /// Format of the snapshot.
        found: u32,
        /// Format that this program supports.
        known: u32,
    },
    /// Contains the accounts of another cluster.
    #[error("it belongs to another cluster; use a snapshot or backup of this cluster")]
    OtherCluster,
    /// The contents do not match the digest at the end.
    #[error("its checksum does not match; follow \"A snapshot is refused\" in the runbook")]
    Checksum,
}
