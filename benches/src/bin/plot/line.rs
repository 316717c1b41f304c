//! Lines that compare one of our programs with etcd, and the tables that are made of them.

use crate::labels::{FIGURES, Figure, Label, PROGRAMS, WORKS, Work};
use crate::run::{P99, RATE, Run, Spread, Summary, grouped, number};

pub(crate) const FIXED_RATE: &str = "fixed rate";
const ETCD: &str = "etcd";
/// A cell without a figure.
const NONE: &str = "–";

/// One figure of one of our programs under one load.
#[derive(Clone, Copy)]
pub(crate) struct Line<'a> {
    run: &'a Run,
    pub(crate) summary: &'a Summary,
    work: &'static Work,
    figure: &'static Figure,
    program: &'static Label,
}

/// Returns all lines of a run, in the order of the tables.
pub(crate) fn lines(run: &Run) -> Vec<Line<'_>> {
    let mut lines = Vec::new();
    for work in WORKS {
        let belongs = |it: &&Summary| it.workload == work.label.name && it.tls == work.tls;
        for summary in run.summaries.iter().filter(belongs) {
            let Some(figure) = figure(&summary.figure) else { continue };
            lines.extend(PROGRAMS.iter().map(|program| Line {
                run,
                summary,
                work,
                figure,
                program,
            }));
        }
    }
    lines.retain(|line| line.of(line.program.name).is_some());
    lines
}

fn figure(name: &str) -> Option<&'static Figure> {
    FIGURES.iter().find(|it| it.label.name == name)
}

impl<'a> Line<'a> {
    pub(crate) fn workload(&self) -> &'static str {
        self.work.label.name
    }

    pub(crate) fn figure(&self) -> &'static str {
        self.figure.label.name
    }

    pub(crate) fn program(&self) -> &'static str {
        self.program.name
    }

    pub(crate) fn is_throughput(&self) -> bool {
        self.figure() == RATE && self.workload() != FIXED_RATE
    }

    /// Returns whether the figure is a cost that the page shows, whoever leads in it.
    pub(crate) fn is_main_cost(&self) -> bool {
        match self.workload() {
            "tables, uniform" | "tables, zipfian" => matches!(
                self.figure(),
                "stall, ms" | "CPU s/1,000" | "anonymous, MiB" | "disk B/user B"
            ),
            "idle" => true,
            _ => matches!(self.figure(), "time, ms" | "elections"),
        }
    }

    /// Returns whether etcd is better, by enough to show in the rounded ratio.
    pub(crate) fn is_behind(&self) -> bool {
        let of_medians = || Some(self.of(self.program.name)?.value / self.of(ETCD)?.value);
        let ratio = self.ratio().map(|it| it.value).or_else(of_medians).unwrap_or(1.0);
        if self.figure().ends_with("/s") { ratio < 0.995 } else { ratio >= 1.05 }
    }

    /// Returns another figure of the same program and load.
    pub(crate) fn beside(&self, name: &str) -> Option<Line<'a>> {
        let Summary { workload, tls, clients, .. } = self.summary;
        let mut all = self.run.summaries.iter().filter(|it| it.figure == name);
        let summary =
            all.find(|it| it.workload == *workload && it.tls == *tls && it.clients == *clients)?;
        Some(Line { summary, figure: figure(name)?, ..*self })
    }

    fn of(&self, system: &str) -> Option<&Spread> {
        self.summary.medians.iter().find(|it| it.system == system)
    }

    fn ratio(&self) -> Option<&Spread> {
        let mut ours = self.summary.ratios.iter().filter(|it| it.system == self.program.name);
        ours.find(|it| it.by.as_deref() == Some(ETCD))
    }

    /// Returns etcd's figure and ours, which is bold if it is behind.
    pub(crate) fn both(&self, separator: &str) -> String {
        let [etcd, ours] = [ETCD, self.program.name].map(|system| {
            self.of(system).map_or(NONE.to_owned(), |it| number(it.value * self.figure.scale))
        });
        let bold = if self.is_behind() { "**" } else { "" };
        format!("{etcd}{separator}{bold}{ours}{bold}")
    }

    /// Returns one cell with both values of another figure.
    pub(crate) fn cell_of(&self, figure: &str) -> String {
        self.beside(figure).map_or(NONE.to_owned(), |it| it.both(" / "))
    }

    /// Returns three cells: etcd's figure, ours, and their ratio.
    pub(crate) fn cells(&self) -> String {
        let ratio = self.ratio().map_or(NONE.to_owned(), Spread::text);
        format!("{} | {ratio}", self.both(" | "))
    }

    fn title(&self) -> String {
        let keys = grouped(self.run.circumstances.table_keys);
        let work = self.work.label.text.replace("KEYS", &keys);
        let unit = match self.summary.clients {
            _ if self.beside(RATE).is_none() => return work,
            _ if self.workload() == FIXED_RATE => "a second",
            1 => "caller",
            _ => "callers",
        };
        format!("{work}, {} {unit}", grouped(self.summary.clients.into()))
    }
}

/// Returns a table of rates, each with the p99 latency of both systems.
pub(crate) fn throughput<'a>(lines: impl Iterator<Item = &'a Line<'a>>) -> String {
    let heading = "per second | our program | etcd | raft-core | ratio | p99 in ms, etcd / ours";
    let rows = lines.map(|line| {
        let cells = format!("{} | {}", line.cells(), line.cell_of(P99));
        format!("{} | {} | {cells}", line.title(), line.program.text)
    });
    table(heading, rows)
}

/// Returns a table of other figures.
pub(crate) fn costs<'a>(lines: impl Iterator<Item = &'a Line<'a>>) -> String {
    let heading = "cost | our program | etcd | raft-core | ratio";
    let rows = lines.map(|line| {
        let figure = line.figure.label.text;
        let separator = if figure == "ms" { "," } else { ":" };
        let program = line.program.text;
        let cells = line.cells();
        format!("{}{separator} {figure} | {program} | {cells}", line.title())
    });
    table(heading, rows)
}

/// Returns a table with numbers from its third column on, and an empty line. Without rows, it
/// returns nothing.
pub(crate) fn table(heading: &str, rows: impl Iterator<Item = String>) -> String {
    let rows = Vec::from_iter(rows).join(" |\n| ");
    if rows.is_empty() {
        return rows;
    }
    let rule = "--:|".repeat(heading.matches('|').count() - 1);
    format!("| {heading} |\n|---|---|{rule}\n| {rows} |\n\n")
}

/// Returns a run with one load, in which we lead in rate, and are behind in p99 and in memory.
#[cfg(test)]
pub(crate) fn example() -> Run {
    use serde_json::json;
    let summary = |figure, etcd: f64, ours: f64| {
        let median = |name, it| json!({"system": name, "value": it, "min": it, "max": it});
        let of = "tuned tables";
        let ratio = |by, it| json!({"of": of, "by": by, "median": it, "min": 0.871, "max": 9.97});
        json!({
            "workload": "tables, read", "tls": true, "clients": 1024, "figure": figure,
            "medians": [median("baseline", 7.0), median(ETCD, etcd), median("tuned tables", ours)],
            "ratios": [ratio("baseline", 7.0), ratio(ETCD, ours / etcd)],
        })
    };
    let mut run = crate::figures::example();
    run["circumstances"]["table_keys"] = 2000.into();
    run["summaries"] = json!([
        summary(RATE, 9096.0, 50_012.0),
        summary(P99, 1500.0, 3000.0),
        summary("anonymous, MiB", 10.0, 30.0),
        summary("CPU s/1,000", 2.0, 1.0),
    ]);
    Run::parse(&run.to_string()).unwrap()
}
