//! The engine's replicated state, which is stored with the application's.
//!
//! - `engine_records.rs`: position, members, log time, version and level. It also holds the
//!   sessions.
//! - `skipped.rs`, `term_gaps.rs`: what the log does not show about its entries.
//! - `trial.rs`: the mark of a store that a build on trial has written to.

pub(crate) mod engine_records;
pub(crate) mod skipped;
pub(crate) mod term_gaps;
pub(crate) mod trial;
