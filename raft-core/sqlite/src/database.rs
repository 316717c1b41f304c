//! A replicated database for a program that keeps its SQL.
//!
//! `service.rs` starts a member, and `handle.rs` takes the program's calls. `statement.rs` turns
//! each into a command of the one ready-made machine in `machine.rs`, which `compiler.rs` checks
//! before it is proposed. `rows.rs` converts the replies.

mod compiler;
pub(crate) mod handle;
pub(crate) mod machine;
pub(crate) mod rows;
pub(crate) mod service;
pub(crate) mod statement;
mod value;
