//! [backups]: crate::backups
//! [evolution]: raft_core::guide::evolution
//! [ledger]: crate#other-documents
//! [overload]: raft_core::guide::guarantees#overload
//! [recipes]: raft_core::guide::recipes
//! [runbook]: crate#other-documents
//! [safe-retries]: mod@crate::reference#safe-retries
//! [tutorial]: crate::tutorial
//!
#![doc = include_str!("../EXISTING.md")]

// `launch.rs` checks the settings (`flags.rs`, `switches.rs`) and starts a node, which the
// module `life` of raft-core-ops then runs, with `hooks.rs` for its log and `admin.rs` for further
// commands (`commands.rs`).
// `operator.rs` offers these parts to an embedder, and the host calls them directly.

mod admin;
mod apart;
mod certs;
pub(crate) mod commands;
pub(crate) mod error;
pub(crate) mod flags;
pub(crate) mod hooks;
pub(crate) mod inspection;
pub(crate) mod json_line;
mod key_limits;
pub(crate) mod launch;
pub(crate) mod listing;
mod operator;
pub(crate) mod particulars;
pub(crate) mod replica;
mod running;
mod settings;
pub(crate) mod sources;
mod status;
pub(crate) mod switches;
mod upgrade;

pub use error::Error;
pub use operator::{Operator, OperatorCommand};
pub use running::Running;
pub use settings::Settings;
