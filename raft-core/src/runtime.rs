//! Foundations that every part of a node runs on.
//!
//! - `tasks.rs`: the tasks of a node, and how they end; `fatal_error.rs`: why they end early.
//! - `task_errors.rs`: failures after which a task tries again.
//! - `blocking.rs`: threads for blocking work, and their absence in a simulation.
//! - `gathering.rs`: lets callers on other runtimes join a round.
//! - `ownership.rs`: whether a directory still belongs to this node.
//! - `clock.rs`, `random.rs`: time and randomness, which tests replace.
//! - `planted.rs`: known bugs, which only a simulation switches on.
//!
//! May use no other part of this crate.

pub(crate) mod applying;
pub(crate) mod blocking;
pub(crate) mod clock;
pub(crate) mod fatal_error;
pub(crate) mod gathering;
pub(crate) mod ownership;
pub(crate) mod planted;
pub(crate) mod random;
pub(crate) mod running_commands;
pub(crate) mod task_errors;
pub(crate) mod tasks;
