//! The running program as a process of its own.

use std::io;
use std::process::Command;

use anyhow::ensure;
use telegraph_test_support::{clean_command, shown};

/// Prepares this program with arguments that are separated by white space. Fails if the system does
/// not know its path.
pub fn this_program(words: &str) -> io::Result<Command> {
    let mut command = clean_command(std::env::current_exe()?);
    command.args(words.split_whitespace());
    Ok(command)
}

/// Runs a command to its end, and returns what it has printed. Fails unless it succeeds.
pub fn output(command: &mut Command) -> anyhow::Result<String> {
    let output = command.output()?;
    ensure!(output.status.success(), "{:?} has failed: {}", command.get_args(), shown(&output));
    Ok(String::from_utf8(output.stdout)?)
}
