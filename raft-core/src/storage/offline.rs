//! Tools for operators: inspect, back up and restore the files of a node that is not running.
//!
//! The `raft-core` program (feature `tools`) offers these functions on the command line. All except
//! [`backup`](backup::backup), [`restore`](restore::restore), [`recover`](recover::recover) and
//! [`rejoin`] are read-only: they change no byte
//! and work on a disk mounted read-only. They fail while a node has the files open
//! ([`OfflineError::InUse`](error::OfflineError::InUse)), and no node can start while they run. All
//! of them block.
//!
//! # Disaster recovery
//!
//! 1. Take backups while the cluster works: [`Node::begin_backup`](crate::Node::begin_backup) of a
//!    running node, or [`backup`](backup::backup) of a stopped node's directory. Each backup is one
//!    checksummed file.
//! 2. If the cluster is lost, create one data directory per new member with
//!    [`restore`](restore::restore), all **from the same file, with the same members**.
//! 3. Start the nodes with that member list. They form another cluster with another id. It and any
//!    remaining nodes of the old cluster reject each other. Everything up to the backup is there;
//!    later acknowledged writes are lost. A node whose store still has them does not start.
//!
//! To continue from the state of one stopped node, take the backup from that node's directory, or
//! turn that directory itself into one of a new cluster with [`recover`](recover::recover).

pub mod backup;
pub(super) mod backup_file;
pub(super) mod backup_steps;
pub(crate) mod contents;
pub(crate) mod digest;
pub mod error;
pub mod identity;
pub(crate) mod image_backup;
pub(crate) mod join;
mod locked_dir;
pub mod log;
pub(crate) mod plain_text;
pub(crate) mod preflight;
pub mod recover;
pub mod rejoin;
pub mod restore;
pub mod snapshot;
