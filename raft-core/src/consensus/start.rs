//! What a state machine goes through before consensus begins.
//!
//! - `recovery.rs`: brings it in line with the log. `kept_store.rs` and `imported.rs` protect the
//!   stores that the log cannot rebuild.
//! - `replay.rs`, `rehearsal.rs`: what a new build must pass.

pub(crate) mod imported;
pub(crate) mod kept_store;
pub(crate) mod recovery;
pub(crate) mod rehearsal;
pub(crate) mod replay;
