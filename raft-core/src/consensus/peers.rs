//! What this node has heard from the other members.
//!
//! - `tracker.rs`: a leader's progress of each follower.
//! - `leader_contact.rs`: a follower's last message from a leader.
//! - `catch_up.rs`: whether this node keeps up with its cluster.

pub(crate) mod catch_up;
pub(crate) mod leader_contact;
pub(crate) mod stores;
pub(crate) mod tracker;
