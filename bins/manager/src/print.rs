//! Output of the program: data on stdout, errors on stderr. A reader that goes away (`| head`) is
//! not an error.

use std::io::{self, Write};

pub(crate) use raft_core_ops::internal::cli::output::{line, result, table};
use telegraph_proto::diagnosis::with_causes;

/// Prints something to note beside a result.
pub(crate) fn warning(text: &str) {
    let _ = writeln!(io::stderr().lock(), "telegraph-manager: {text}");
}

/// Prints the error that ends the program, with each cause once.
pub(crate) fn error(error: &anyhow::Error, advice: Option<&str>) {
    let advice = advice.map(|advice| format!(". {advice}")).unwrap_or_default();
    let text = with_causes(error.as_ref());
    let _ = writeln!(io::stderr().lock(), "telegraph-manager: {text}{advice}");
}
