//! A replicated database for a program that keeps its SQL.
//!
//! `service.rs` starts a member, and `handle.rs` takes the program's calls. `statement.rs` turns
//! SQL into the steps of a write (`command.rs`), and `compiler.rs` checks them and reads their
//! plans (`plan.rs`). `call.rs` then decides how the write reaches the log, through `member.rs`.
//! Every member applies it in `writes.rs`, which runs the steps with `execution.rs`.
//!
//! An *ordinary* write is proposed at once. It changes few rows, and all members count those alike.
//! Any other write, and every closure (`transaction.rs`), is first run on this member's own file
//! and undone (`trial.rs`), under the eyes of `watchdog.rs`. Those wait as jobs (`job.rs`) for
//! `runner.rs`, which tries several in a row (`group.rs`), and takes a *turn* if one needs that.
//!
//! - A write without a limit names the position of its trial, and is applied nowhere else.
//! - An ordinary closure is applied at any position at which its statements return the same.

mod call;
pub(crate) mod command;
mod compiler;
mod execution;
mod group;
pub(crate) mod handle;
mod job;
pub(crate) mod machine;
mod member;
mod mirror;
pub(crate) mod outcome;
mod plan;
mod runner;
pub(crate) mod service;
pub(crate) mod statement;
pub(crate) mod transaction;
mod trial;
mod watchdog;
mod writes;
