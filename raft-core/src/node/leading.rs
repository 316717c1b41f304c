//! Work that only the leader does for the application.
//!
//! - `task.rs`: runs a task during each leadership, with the handle of `lead.rs`.
//! - `wake_up.rs`: the task that proposes the state machine's wake-ups.
//! - `migrations.rs`: holds back those that are migrations, until they can succeed.
//! - `new_cluster.rs`, `old_tables.rs`: the tasks that enable strict mode.
//! - `key_table.rs`: the task that resizes the table of idempotency keys.

pub(crate) mod key_table;
pub(crate) mod lead;
pub(crate) mod migrations;
pub(crate) mod new_cluster;
pub(crate) mod old_tables;
pub(crate) mod task;
pub(crate) mod wake_up;
