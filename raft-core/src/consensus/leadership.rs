//! What this crate adds to openraft's elections.
//!
//! - `timer.rs`: late and silent quorums.
//! - `failover.rs`: elections after the leader's process has ended.
//! - `transfer.rs`: leadership transfer.

pub(crate) mod failover;
pub(crate) mod timer;
pub(crate) mod transfer;
