//! What it takes to operate a raft-core service. `raft-core-host` and Telegraph's manager are both
//! built from these parts, which need Unix. **This crate is internal**: use `raft-core-host`.
//!
//! The items at its root are those of `raft_core_host::embedded`, and `internal.rs` has the rest.
//!
//! `settings.rs` has the flags of every node, and `sources.rs` fills them from variables and files.
//! `life.rs` starts, runs and stops a node, and `tasks.rs` watches its background tasks.
//! `embedded.rs` adds what a hosted service and an embedder have, and the manager has not.
//!
//! # The life of an operator's command
//!
//! `commands.rs` defines the commands that both programs have.
//!
//! A command connects to the socket in the data directory (`admin/socket.rs`). The node there
//! (`life/service.rs`) asks the others for their status (`admin/status.rs`), or passes a change on
//! to the leader (`admin/membership.rs`). The command draws its conclusions (`admin/overview.rs`)
//! and prints them (`cli/output.rs`).
//!
//! # What this crate does not do
//!
//! It defines no route.

#![allow(missing_docs, reason = "only the items at the root are for users")]

mod admin;
mod backup;
mod certs;
mod cli;
mod clock;
mod commands;
mod doctor;
mod embedded;
mod exit;
mod http;
#[doc(hidden)]
pub mod internal;
mod life;
mod program;
mod settings;
mod sources;
mod tasks;

pub use embedded::error::Error;
pub use embedded::operator::{Operator, OperatorCommand};
pub use embedded::running::Running;
pub use embedded::settings::Settings;
