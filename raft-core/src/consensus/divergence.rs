//! The checks that find replicas or builds which differ.
//!
//! - `history.rs`: the checksums of commands, replies and states, which the checks below compare.
//! - `audit.rs`: do equal builds agree? A majority may fence a replica.
//! - `other_builds.rs`: do different builds agree?
//! - `replay_check.rs`: does a replay agree with the stored replies?
//! - `rows.rs`: do all rows agree, in a store that keeps no checksum of them?

pub(crate) mod audit;
pub(crate) mod history;
pub(crate) mod other_builds;
pub(crate) mod replay_check;
pub(crate) mod rows;
