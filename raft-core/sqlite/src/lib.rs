#![doc = include_str!("../README.md")]
//!
//! # How it works inside
//!
//! The engine hands a batch of entries to `store.rs`. `writer.rs` applies it in one transaction,
//! and `batch.rs` gives each command or migration a savepoint. Meanwhile, `guards.rs` replaces or
//! refuses what would differ between nodes. The engine's records and the crate's own state join
//! the same commit (`state.rs`).
//!
//! `schema.rs` lists the objects of a database, and locks its tables against other connections.
//! `inspection.rs` finds what cannot be replicated, for which it reads SQL with `syntax.rs`.
//! `image.rs` writes and loads snapshots, and `plain.rs` uses them for import and export. `node.rs`
//! is the handle of a running member, and `pool.rs` has its connections for reads.

mod batch;
mod bindings;
mod error;
mod file;
mod guards;
mod image;
mod inspection;
mod machine;
mod node;
mod plain;
mod pool;
mod schema;
mod state;
mod store;
mod syntax;
mod system;
mod writer;

pub use error::{Error, Rejected};
pub use machine::{Input, SqliteMachine};
pub use node::SqliteNode;
pub use store::Store;
