//! The checks that find replicas or builds which differ.
//!
//! - `history.rs`: the checksums of commands, replies and states, which the checks below compare.
//! - `audit.rs`: do equal builds agree? Only this check has a majority, and may fence a replica.
//! - `other_builds.rs`: do different builds agree?
//! - `replay_check.rs`: does a replay agree with the stored replies?

pub(crate) mod audit;
pub(crate) mod history;
pub(crate) mod other_builds;
pub(crate) mod replay_check;
