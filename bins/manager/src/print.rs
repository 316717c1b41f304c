//! Output of the program: data on stdout, errors on stderr. A reader that goes away (`| head`) is
//! not an error.

use std::io::{self, Write};

use telegraph_proto::diagnosis::with_causes;

/// Prints a line of data.
pub(crate) fn line(text: &str) {
    let _ = writeln!(io::stdout().lock(), "{text}");
}

/// Prints a result for scripts or for people.
pub(crate) fn result(as_json: bool, json: &serde_json::Value, text: &str) {
    if as_json { line(&json.to_string()) } else { line(text) }
}

/// Prints rows in columns.
pub(crate) fn table(rows: &[Vec<String>]) {
    let width =
        |column: usize| rows.iter().filter_map(|row| row.get(column)).map(String::len).max();
    for row in rows {
        let cells = row.iter().enumerate();
        let cells = cells.map(|(column, cell)| format!("{cell:0$}", width(column).unwrap_or(0)));
        line(cells.collect::<Vec<_>>().join("  ").trim_end());
    }
}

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
