//! Tables of the performance page.

use std::collections::BTreeSet;

use anyhow::{Context as _, ensure};
use serde::Deserialize;
use telegraph_benches::Circumstances;

const BEGIN: &str = "<!-- compare -->";
const END: &str = "<!-- end -->";
const RATE: &str = "operations/s";

/// Rows by number of clients: label, workload, use of TLS, and figure. No row has TLS, because
/// `compare` does not set etcd up for it as its makers advise.
const LOADS: [(&str, &str, bool, &str); 15] = [
    ("writes/s", "write", false, RATE),
    ("their p99, µs", "write", false, "p99, us"),
    ("their CPU, s per 1,000", "write", false, "CPU s/1,000"),
    ("their bytes to disk per byte", "write", false, "disk B/user B"),
    ("writes/s through a `Packer`", "packed", false, RATE),
    ("writes/s, 128 in a command or transaction", "bulk", false, RATE),
    ("the same by `propose_batch`", "batch", false, RATE),
    ("writes/s of embedded nodes that only count", "embedded", false, RATE),
    ("writes/s, members 2 ms apart", "2 ms apart", false, RATE),
    ("20 ms apart", "20 ms apart", false, RATE),
    ("100 ms apart", "100 ms apart", false, RATE),
    ("linearizable reads/s as typed queries", "query", false, RATE),
    ("their p99, µs", "query", false, "p99, us"),
    ("linearizable reads/s over HTTP/2", "read", false, RATE),
    ("operations/s with nine of those per write", "mixed", false, RATE),
];

#[derive(Deserialize)]
struct Run {
    circumstances: Circumstances,
    summaries: Vec<Summary>,
    rows: Vec<serde_json::Value>,
}

#[derive(Deserialize)]
struct Summary {
    workload: String,
    tls: bool,
    clients: u32,
    figure: String,
    medians: Vec<Median>,
    ratios: Vec<Ratio>,
}

#[derive(Deserialize)]
struct Median {
    system: String,
    value: f64,
}

#[derive(Deserialize)]
struct Ratio {
    of: String,
    by: String,
    median: f64,
}

/// Returns a page with the tables of the run that `compare --json` has written.
pub(crate) fn updated(page: &str, json: &str) -> anyhow::Result<String> {
    let Run { circumstances: about, summaries, rows } = serde_json::from_str(json)?;
    ensure!(!about.quick, "the figures of `--quick` are not for quoting");
    let parts =
        page.split_once(BEGIN).and_then(|(head, rest)| Some((head, rest.split_once(END)?.1)));
    let (head, tail) = parts.with_context(|| format!("it needs the lines {BEGIN} and {END}"))?;
    let etcd = about.etcd.replace(" Version:", "");
    let failed: u64 = rows.iter().filter_map(|row| row["failures"].as_u64()).sum();
    let source = format!("Measured against {etcd}; {}. Failed calls: {failed}.", about.machine);
    let (loads, events) = (loads(&summaries), events(&summaries));
    Ok(format!("{head}{BEGIN}\n{source}\n\n{loads}\n{events}{END}{tail}"))
}

fn loads(all: &[Summary]) -> String {
    let columns =
        BTreeSet::from_iter(all.iter().filter(|it| it.figure == RATE).map(|it| it.clients));
    let heading: String =
        columns.iter().map(|it| format!(" {} |", grouped(u64::from(*it)))).collect();
    let mut table = format!("| clients |{heading}\n|---|{}\n", "--:|".repeat(columns.len()));
    for (label, workload, tls, figure) in LOADS {
        let row =
            all.iter().filter(|it| (&*it.workload, it.tls, &*it.figure) == (workload, tls, figure));
        let cell_at = |clients: &u32| row.clone().find(|it| it.clients == *clients).and_then(cell);
        let cells = Vec::from_iter(columns.iter().map(cell_at).map(Option::unwrap_or_default));
        if !cells.concat().is_empty() {
            table += &format!("| {label} | {} |\n", cells.join(" | "));
        }
    }
    table
}

fn events(all: &[Summary]) -> String {
    let row = |summary: &Summary| {
        let label = match (&*summary.workload, &*summary.figure) {
            ("idle", _) => "memory of three idle nodes, MiB",
            ("failover", _) => "`kill -9` of the leader to the next write, ms",
            ("freeze", _) => "`SIGSTOP` of the leader to the next read, ms",
            (workload, "time, ms") => &format!("{workload}, ms"),
            _ => return None,
        };
        let cell = cell(summary)?;
        // etcd runs with longer election timeouts, so a ratio of times would compare settings.
        let shown = if summary.workload == "idle" { &cell } else { cell.split(' ').next()? };
        Some(format!("| {label} | {shown} |\n"))
    };
    format!("| | median |\n|---|--:|\n{}", String::from_iter(all.iter().filter_map(row)))
}

/// Returns our figure, and its ratio to etcd's.
fn cell(summary: &Summary) -> Option<String> {
    let ratio = summary.ratios.iter().find(|ratio| ratio.by == "etcd")?;
    let ours = summary.medians.iter().find(|median| median.system == ratio.of)?;
    Some(format!("{} ({}×)", number(ours.value), number(ratio.median)))
}

fn number(value: f64) -> String {
    match value {
        ..0.1 => format!("{value:.3}"),
        ..2.0 => format!("{value:.2}"),
        ..20.0 => format!("{value:.1}"),
        _ => grouped(value.round() as u64),
    }
}

fn grouped(value: u64) -> String {
    match value {
        ..1000 => value.to_string(),
        _ => format!("{},{:03}", grouped(value / 1000), value % 1000),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_marked_part_is_replaced_and_not_by_a_quick_run() {
        let mut run = crate::figures::example();
        run["summaries"] = serde_json::json!([{
            "workload": "write", "tls": false, "clients": 1024, "figure": RATE,
            "medians": [{"system": "etcd", "value": 9.0}, {"system": "kv", "value": 50_012.0}],
            "ratios": [{"of": "kv", "by": "etcd", "median": 5.51}],
        }]);
        let page = updated(&format!("a\n{BEGIN}\nformer\n{END}\nz"), &run.to_string()).unwrap();
        assert!(page.contains("| 1,024 |\n|---|--:|\n| writes/s | 50,012 (5.5×) |\n\n"), "{page}");
        assert!(page.starts_with('a') && page.ends_with('z') && !page.contains("former"));
        assert_eq!(updated(&page, &run.to_string()).unwrap(), page);
        assert!(updated("no marks", &run.to_string()).is_err());
        run["circumstances"]["quick"] = true.into();
        assert!(updated(&page, &run.to_string()).is_err());
    }
}
