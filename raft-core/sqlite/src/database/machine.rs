//! The ready-made machine, whose commands carry their SQL.

use raft_core::Context;
use rusqlite::{Result, Transaction, ffi};

use crate::database::command::{Command, Reply};
use crate::error::failure;
use crate::machine::SqliteMachine;

pub(crate) struct Statements;

impl SqliteMachine for Statements {
    type Command = Command;
    type Reply = Reply;

    /// A `Service` has them.
    const MIGRATIONS: &[&str] = &[];

    /// Its store has `writes.rs` for that, which needs the whole batch.
    fn apply(_: &Transaction<'_>, _: Command, _: &Context) -> Result<Reply> {
        Err(failure(ffi::SQLITE_INTERNAL, "a Database was opened as a typed service"))
    }

    /// Each member runs the statement that it is sent, on the schema that all have at that point.
    fn version_of(_: &Command) -> u32 {
        1
    }

    fn frees_space(command: &Command) -> bool {
        command.frees_space()
    }
}
