//! Replies that stay in memory after their callers have got them.
//!
//! - `recent.rs`: those that subscribers read.
//! - `repeats.rs`: repeated commands whose replies were too long for their session or key.

pub(crate) mod recent;
pub(crate) mod repeats;
