//! Work that only the leader does for the application.
//!
//! - `task.rs`: runs a task during each leadership, with the handle of `lead.rs`.
//! - `wake_up.rs`: the task that proposes the state machine's wake-ups.

pub(crate) mod lead;
pub(crate) mod new_cluster;
pub(crate) mod task;
pub(crate) mod wake_up;
