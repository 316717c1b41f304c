//! The applier's part in snapshots.
//!
//! - `build.rs`: writes one.
//! - `volume.rs`, `replay_cost.rs`: measure the log since the last one, which makes the next due.

pub(crate) mod build;
pub(crate) mod replay_cost;
pub(crate) mod volume;
