//! openraft's types, runtime and log, as this crate supplies them.
//!
//! - `types.rs`, `settings.rs`, `runtime.rs`, `log_filter.rs`: openraft as this crate configures
//!   it.
//! - `wire.rs`: converts its types to messages.
//! - `log.rs`: the log, on top of `raft_core_base::log::LogStore`. It also persists votes and the
//!   committed pointer.
//! - `queued.rs`, `responder.rs`: a proposal on its way to openraft, and its reply on the way back.

pub(crate) mod log;
pub(crate) mod log_filter;
pub(crate) mod queued;
pub(crate) mod responder;
pub(crate) mod runtime;
pub(crate) mod settings;
pub(crate) mod types;
pub(crate) mod wire;
