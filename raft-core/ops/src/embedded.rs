//! A node with its flags and the operator's commands. `raft_core_host::embedded` shows it to users.
//!
//! `launch.rs` checks the settings (`flags.rs`, `switches.rs`) and starts a node, which `life.rs`
//! then runs, with `hooks.rs` for its log and `admin.rs` for further commands (`commands.rs`).
//! `operator.rs` offers these parts to an embedder, and the host calls them directly.

#![expect(missing_debug_implementations, reason = "most of these types are only for the host")]

mod admin;
mod apart;
mod certs;
pub mod commands;
pub mod error;
pub mod flags;
pub mod hooks;
pub mod inspection;
pub mod json_line;
mod key_limits;
pub mod launch;
pub mod listing;
mod operator;
pub mod particulars;
pub mod replica;
mod running;
mod settings;
pub mod sources;
mod status;
pub mod switches;
mod upgrade;

pub use error::Error;
pub use operator::{Operator, OperatorCommand};
pub use running::Running;
pub use settings::Settings;
