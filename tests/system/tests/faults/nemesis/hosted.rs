//! A service on `raft-core-host` and tables (`tests/numbers.rs`), in the hands of a tired operator.
//!
//! Five nodes (`service.rs`) keep a list to which callers append through HTTP (`callers.rs`). In
//! each incident (`incidents.rs`), the operator gives drawn commands (`operator.rs`), and then
//! repairs the cluster as the manual says. `record.rs` checks what the callers were told.
//!
//! `NEMESIS_PROGRAM` is the path of the service. Without `NEMESIS_FAULTS`, a run has each incident
//! and two drawn faults of machines. The nodes archive their logs in each run that has a rehearsal
//! (`rehearsal.rs`). The other runs also work with releases that have no archive.
//!
//! Kills (`kills.rs`), power losses (`power.rs`) and upgrades (`upgrade.rs`) also hit the same list
//! on SQLite (`numbers/sqlite.rs` and `closures.rs`), whose databases must then pass
//! `integrity_check` too.

mod callers;
mod database;
mod deployments;
pub(crate) mod incidents;
pub(crate) mod kills;
mod operator;
pub(crate) mod power;
mod program;
mod record;
pub(crate) mod rehearsal;
pub(crate) mod service;
pub(crate) mod upgrade;
