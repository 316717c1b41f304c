//! What this project's own crates use. It may change in any release.

pub use crate::gateway::fuzzing;
