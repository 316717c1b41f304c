//! Child processes. A test runs itself again, and takes a role there if it finds arguments.

use std::{env, io, process, thread};

use telegraph_test_support::{Process, this_test_program};

const ARGUMENTS: &str = "TABLES_TEST_CHILD";

/// Returns the arguments if this is a child, which then ends with its parent.
pub(super) fn child_arguments() -> Option<Vec<String>> {
    let arguments = env::var(ARGUMENTS).ok()?;
    thread::spawn(|| {
        let _ = io::copy(&mut io::stdin(), &mut io::sink());
        process::exit(1);
    });
    // Ends the line that the test harness has begun.
    println!();
    Some(arguments.lines().map(str::to_owned).collect())
}

/// Runs the test whose name contains `test`.
pub(super) fn start_child(test: &str, arguments: &[&str]) -> Process {
    let mut command = this_test_program();
    command.args([test, "--include-ignored", "--nocapture"]).env(ARGUMENTS, arguments.join("\n"));
    Process::piped(command, None)
}
