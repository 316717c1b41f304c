//! What it takes to operate a raft-core service. `raft-core-host` and Telegraph's manager are both
//! built from these parts, which need Unix. **This crate is internal**: use `raft-core-host`.
//!
//! `life.rs` starts, runs and stops a node, and `tasks.rs` watches its background tasks.
//! `embedded.rs` adds the flags and commands with which a hosted service or an embedder does that.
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

#[doc(hidden)]
pub mod admin;
#[doc(hidden)]
pub mod backup;
#[doc(hidden)]
pub mod certs;
#[doc(hidden)]
pub mod cli;
#[doc(hidden)]
pub mod clock;
#[doc(hidden)]
pub mod commands;
#[doc(hidden)]
pub mod doctor;
#[doc(hidden)]
pub mod embedded;
#[doc(hidden)]
pub mod http;
#[doc(hidden)]
pub mod life;
#[doc(hidden)]
pub mod program;
#[doc(hidden)]
pub mod tasks;
