//! [backups]: crate#other-documents
//! [bare]: raft_core::guide::cluster
//! [differ]: crate#other-documents
//! [hangs]: crate#other-documents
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
//! and `batch.rs` undoes a command or migration that fails. Meanwhile, `guards.rs` replaces the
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
//! `tally.rs` sees each changed row, for the limits of `limits.rs`, for the checksum that members
//! compare, and for the followers of `changes.rs`. `sums.rs` reads all rows for their comparison.
//! `deferred.rs` checks deferred foreign keys, and `statistics.rs` keeps the results of `ANALYZE`.
//! `vetting.rs` has what only a rehearsal refuses, and `indexes.rs` what only a start checks.
//!
//! `database.rs` is a ready-made machine on top of all that. It borrows the writer through
//! `shared.rs` to try writes, within the room that `disks.rs` measures.

mod additions;
mod additive;
mod authorizer;
mod batch;
mod bindings;
mod built_in;
pub mod changes;
mod checkpoint;
mod database;
mod deferred;
mod disks;
mod error;
mod file;
mod free_pages;
mod gate;
mod guards;
mod history;
mod image;
mod indexes;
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
mod raw;
mod row;
mod schema;
mod script;
mod shared;
mod source;
mod staging;
mod state;
mod statistics;
mod store;
mod sums;
mod syntax;
mod system;
mod tally;
mod terms;
mod upkeep;
mod value;
mod vetting;
mod writer;

/// What a [`Transaction`] hands out.
pub mod transaction {
    pub use crate::database::transaction::{Savepoint, Statement};
}

pub use database::handle::Database;
pub use database::outcome::Outcome;
pub use database::service::Service;
pub use database::statement::{Statement, returned, sql, sql_many};
pub use database::transaction::Transaction;
pub use error::{Error, Rejected};
pub use machine::{Input, SqliteMachine};
pub use node::SqliteNode;
pub use raft_core::ReadLevel;
pub use row::{FromRow, Row};
pub use store::Store;
