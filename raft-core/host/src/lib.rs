#![doc = include_str!("../README.md")]
//!
//! # The life of a request
//!
//! `gateway/guard.rs` checks the token (`tokens.rs`), gives the request a slot and reads its body.
//! `gateway/calls.rs` decodes the JSON into the application's type, and proposes or asks it through
//! the node. A failure becomes a problem document (`gateway/problem.rs`).
//!
//! `host.rs` collects what the application adds, `cli.rs` parses the command line, and `server.rs`
//! starts and stops the parts in order. Administration, backups, certificates and the listener come
//! from `raft-core-ops`.

mod admin;
mod application;
mod cli;
mod gateway;
mod host;
mod replica;
mod server;
mod service;
mod settings;
mod tokens;

pub use host::{Host, HostBuilder, NoFlags};
#[cfg(feature = "tables")]
pub use service::OnDisk;
pub use service::{InMemory, Service};
pub use tokens::Caller;
#[doc(no_inline)]
pub use {axum, clap, schemars};
