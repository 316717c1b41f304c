//! [backups]: crate#other-documents
//! [evolution]: raft_core::guide::evolution
//! [existing]: crate#other-documents
//! [keys]: raft_core::guide::guarantees#idempotency-keys
//! [reads]: raft_core::guide::guarantees#reads
//! [runbook]: crate#other-documents
//!
#![cfg_attr(doc, doc = include_str!("../../../docs/library/sqlite.md"))]
//!
//! # Other documents
//!
//! The guide "Replicate an existing service" is the module `embedded` of `raft-core-host`. The
//! pages on backups and the runbook are in the folder `docs/operating` of the repository.
//!
//! # How it works inside
//!
//! The engine hands a batch of entries to `store.rs`. `writer.rs` applies it in one transaction,
//! and `batch.rs` gives each command or migration a savepoint. Meanwhile, `guards.rs` replaces the
//! functions that would differ between nodes, and `authorizer.rs` refuses such statements. The
//! engine's records and the crate's own state join the same commit (`state.rs`).
//!
//! `migration.rs` changes the schema, for which `script.rs` runs the statements and `orphans.rs`
//! checks the foreign keys. `history.rs` has the hashes of the applied migrations. `schema.rs`
//! lists the objects of a database, and locks its tables against other connections.
//! `inspection.rs` finds what cannot be replicated, for which it reads SQL with `syntax.rs`.
//!
//! `image.rs` writes snapshots, and loads them through `staging.rs`. `plain.rs` uses them for
//! import and export, after the checks of `source.rs`. `node.rs` is the handle of a running member,
//! and `pool.rs` runs its reads. The thread of `upkeep.rs` keeps the WAL short, for which it holds
//! reads back at `gate.rs`.
//!
//! `database.rs` is a ready-made machine on top of all that, and `limits.rs` bounds its commands.

mod authorizer;
mod batch;
mod bindings;
mod checkpoint;
mod database;
mod error;
mod file;
mod gate;
mod guards;
mod history;
mod image;
mod inspection;
mod limits;
mod machine;
mod migration;
mod node;
#[cfg(feature = "operator")]
pub mod operator;
mod orphans;
mod plain;
mod pool;
mod progress;
mod schema;
mod script;
mod shared;
mod source;
mod staging;
mod state;
mod store;
mod syntax;
mod system;
mod upkeep;
mod writer;

pub use database::handle::Database;
pub use database::rows::{FromRow, Outcome, Row};
pub use database::service::Service;
pub use database::statement::{Statement, returned, sql};
pub use error::{Error, Rejected};
pub use machine::{Input, SqliteMachine};
pub use node::SqliteNode;
pub use store::Store;
