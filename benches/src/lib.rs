//! Shared code of the benches: that of `raft-core-benches`, and what the messenger's benches and
//! the programs need besides.
//!
//! Commands can change the accounts of a [`Population`]. The results of `compare` and `plot`
//! include their [`Circumstances`] (`circumstances.rs`). A separate program runs as a `Process`,
//! whose resource [`Usage`] (`usage.rs`) is read from the kernel.

mod circumstances;
mod corpus;
mod people;
mod usage;

pub use circumstances::{Circumstances, Machine, commit};
pub use corpus::Corpus;
pub use people::{Person, Town};
pub use raft_core_benches::*;
pub use telegraph_service::testing::{
    Population, Process, entries, registration, signal, start_accounts,
};
pub use usage::{Usage, anonymous_bytes, bytes_fetched, bytes_read, forget_peak};
