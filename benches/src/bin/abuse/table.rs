//! Results as a table, which can be copied into a document.

use std::fmt;
use std::io::{self, Write};

/// Effect of one attack on an honest member, user or client.
#[derive(Clone, Debug)]
pub(crate) struct Row {
    pub(crate) attack: &'static str,
    pub(crate) what: String,
    pub(crate) before: String,
    pub(crate) during: String,
    pub(crate) after: String,
    /// Target of the figure; `None` if the figure only explains another one.
    pub(crate) aim: Option<Aim>,
}

impl Row {
    /// Creates a row with the figures from before, during and after the attack.
    pub(crate) fn new(
        attack: &'static str,
        what: &str,
        figures: [impl ToString; 3],
        aim: Option<Aim>,
    ) -> Row {
        let [before, during, after] = figures.map(|figure| figure.to_string());
        Row { attack, what: what.into(), before, during, after, aim }
    }

    /// Creates a row with one figure, that of the attack itself.
    pub(crate) fn figure(
        attack: &'static str,
        what: &str,
        figure: impl ToString,
        aim: Option<Aim>,
    ) -> Row {
        Row::new(attack, what, ["", &figure.to_string(), ""], aim)
    }
}

/// Target during the attack, and whether it was met.
#[derive(Clone, Debug)]
pub(crate) struct Aim {
    pub(crate) text: String,
    pub(crate) is_met: bool,
}

impl Aim {
    pub(crate) fn new(text: impl Into<String>, is_met: bool) -> Option<Aim> {
        Some(Aim { text: text.into(), is_met })
    }
}

/// All rows so far.
#[derive(Clone, Debug, Default)]
pub(crate) struct Table {
    rows: Vec<Row>,
}

impl Table {
    /// Adds a row and prints it immediately as progress.
    pub(crate) fn add(&mut self, row: Row) {
        // Errors are ignored, because this output is optional.
        let _ = writeln!(io::stderr().lock(), "{row}");
        self.rows.push(row);
    }

    pub(crate) fn print(&self, out: &mut impl Write) -> io::Result<()> {
        writeln!(out, "| attack | what is seen | before | during | after | aim | |")?;
        writeln!(out, "|---|---|---|---|---|---|---|")?;
        self.rows.iter().try_for_each(|row| writeln!(out, "{row}"))
    }

    /// Returns the missed targets, each with its attack.
    pub(crate) fn missed(&self) -> Vec<String> {
        let missed = self.rows.iter().filter_map(|row| {
            let aim = row.aim.as_ref().filter(|aim| !aim.is_met)?;
            Some(format!("{}, {}: {}", row.attack, row.what, aim.text))
        });
        missed.collect()
    }
}

impl fmt::Display for Row {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Row { attack, what, before, during, after, aim } = self;
        write!(f, "| `{attack}` | {what} | {before} | {during} | {after} | ")?;
        match aim {
            None => write!(f, "| |"),
            Some(Aim { text, is_met: true }) => write!(f, "{text} | met |"),
            Some(Aim { text, is_met: false }) => write!(f, "{text} | **missed** |"),
        }
    }
}

/// Formats a number of bytes in megabytes.
pub(crate) fn megabytes(bytes: u64) -> String {
    match bytes as f64 / 1e6 {
        many if many >= 9.95 => format!("{many:.0} MB"),
        few => format!("{few:.1} MB"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_missed_aim_is_named() {
        let row = |aim| Row::new("peer-port", "a message", ["0.1 s", "9 s", "0.1 s"], aim);
        let rows = vec![row(None), row(Aim::new("1 s", true)), row(Aim::new("2 s", false))];
        let table = Table { rows };
        assert_eq!(table.missed(), ["peer-port, a message: 2 s"]);
        let mut printed = Vec::new();
        table.print(&mut printed).unwrap();
        let printed = String::from_utf8(printed).unwrap();
        let columns = |line: &str| line.matches('|').count();
        assert!(printed.lines().all(|line| columns(line) == 8), "{printed}");
    }
}
