//! The node and the commands of a hosted service or an embedder.
//!
//! `launch.rs` checks the settings (`flags.rs`) and starts a node, which `life.rs` then runs, with
//! `admin.rs` for further commands (`commands.rs`). `operator.rs` offers these parts to an
//! embedder, and the host calls them directly.

#![expect(missing_debug_implementations, reason = "most of these types are only for the host")]

mod admin;
pub mod apart;
pub mod commands;
mod comparison;
#[warn(missing_docs)]
pub(crate) mod error;
pub mod flags;
pub mod inspection;
pub mod json_line;
mod key_limits;
pub mod launch;
pub mod listing;
#[warn(missing_docs)]
pub(crate) mod operator;
pub mod particulars;
pub mod replica;
#[warn(missing_docs)]
pub(crate) mod running;
#[warn(missing_docs)]
pub(crate) mod settings;
pub mod sql;
pub mod sql_text;
mod threads;
mod upgrade;
