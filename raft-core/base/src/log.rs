//! A durable log for Raft: entries, the vote and the committed pointer, all as bytes.
//!
//! - [`LogStore`] is the contract. It states what is durable when, and what a failure means.
//! - [`Wal`] implements it with a write-ahead log in files. One `fdatasync` makes everything
//!   durable that waits for it. `wal.rs` describes the format, its crash model, and what it
//!   refuses. Its writer is a thread, or steps that a simulation takes ([`Wal::open_stepped`]).
//! - [`MemoryLog`] implements it without a disk, for tests.
//! - [`read_only`] examines a log that no node has open, for operators.
//!
//! ```
//! use std::sync::{Arc, mpsc};
//!
//! use raft_core_base::disk::RealDisk;
//! use raft_core_base::log::{LogStore as _, Record, Wal, WalConfig};
//!
//! # let directory = tempfile::tempdir()?;
//! let (log, recovery) = Wal::open(directory.path(), Arc::new(RealDisk), WalConfig::default())?;
//! assert!(recovery.created);
//! let (durable, outcome) = mpsc::channel();
//! let first = Record { index: 1, term: 1, payload: "set x 1".into() };
//! log.append(vec![first.clone()], Box::new(move |result| drop(durable.send(result))));
//! outcome.recv()??;
//! assert_eq!(log.read(1, 2, 1024)?, [first]);
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```
//!
//! # What this module does not do
//!
//! It knows neither consensus nor the content of an entry, and it neither repairs nor replicates:
//! a damaged log is reported, and its node replaced.

mod log_store;
mod memory_log;
pub mod read_only;
mod wal;

pub use log_store::{
    Durable, LogPosition, LogState, LogStats, LogStore, PAYLOAD_MAX_BYTES, POINTER_MAX_BYTES,
    Record,
};
pub use memory_log::MemoryLog;
pub use wal::Wal;
pub use wal::checked::TornTail;
pub use wal::config::WalConfig;
pub use wal::error::WalError;
pub use wal::recovery::Recovery;
