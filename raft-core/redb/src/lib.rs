//! [evolution]: raft_core::guide::evolution
//! [queries]: raft_core::guide::queries
//! [types]: raft_core::guide::types
//!
#![cfg_attr(doc, doc = include_str!("../../../docs/library/tables.md"))]
//!
//! # How it works inside
//!
//! The engine hands a batch of commands to `store.rs`, which begins a transaction (`file.rs`) and
//! creates the application's struct with its tables bound to it (`binding.rs`). `apply` changes
//! rows (`table.rs`, `transaction.rs`), which lie under keys that sort as bytes (`order.rs`). The
//! engine's records join the same commit. Readers (`reader.rs`) and snapshots (`image.rs`) each see
//! one commit, and hold up no later one. `stored.rs` fills the tables from a snapshot.
//!
//! A commit goes to the write buffer (`buffer.rs`), whose layers of changes (`layer.rs`) lie above
//! the file (`layout.rs`). `stack.rs` reads through them. A very large batch writes to the file
//! itself (`access.rs`). `pressure.rs` decides when the buffer is flushed, and at what pace.
//! `memory.rs` chooses its size.
//!
//! `batch.rs` undoes a command whose row cannot be stored, from the changes that `journal.rs` notes
//! for it and for the checksum. In strict mode (`strict.rs`), `comparison.rs` sorts keys by `Ord`.
//!
//! The file is only a view of snapshot and log. This crate never repairs or converts it: a file
//! that does not fit counts as empty, and the engine fills it again.

mod access;
mod batch;
mod binding;
mod buffer;
mod comparison;
mod database;
mod file;
mod image;
mod inspection;
mod journal;
mod layer;
mod layout;
mod machine;
mod memory;
mod node;
mod order;
mod pressure;
mod reader;
mod reads;
mod row_map;
mod stack;
mod store;
mod stored;
mod strict;
mod table;
#[cfg(feature = "testing")]
pub mod testing;
mod timers;
mod transaction;
mod types;
mod verification;

pub use machine::{RedbMachine, RedbQueries};
pub use node::{RedbLead, RedbNode};
pub use raft_core::error::MachineError;
pub use reader::Reader;
pub use reads::TableReadError;
pub use store::Store;
pub use stored::Stored;
pub use table::{Rows, Table};
pub use timers::Timers;

/// What only this project's own crates need. Any release may change it.
#[doc(hidden)]
pub mod internal {
    /// Tables as bytes, for dumps, and the memory of their buffer.
    pub mod inspection {
        pub use crate::inspection::*;
    }
}
