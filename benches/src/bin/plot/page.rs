//! Tables of the performance page.

use anyhow::{Context as _, ensure};
use serde::Deserialize;
use telegraph_benches::Circumstances;

const BEGIN: &str = "<!-- compare -->";
const END: &str = "<!-- end -->";
const RATE: &str = "operations/s";

/// Rows of throughput: workload, use of TLS, and label.
const LOADS: [(&str, bool, &str); 19] = [
    ("separate", false, "writes, with a client and connection for each caller"),
    ("slow sync", false, "the same, while each sync takes 2 ms longer"),
    ("request", false, "writes, with an HTTP/2 request for each"),
    ("write", false, "writes through one client †"),
    ("write", true, "writes through one client, with TLS †"),
    ("tables", true, "writes to two million keys in typed redb tables, with TLS †"),
    ("gateway", true, "writes as JSON over HTTPS, with our state in memory"),
    ("gateway, keys", true, "the same with idempotency keys, which etcd does not have"),
    ("bulk", false, "writes, 128 in each transaction or command"),
    ("batch", false, "the same, but ours are 128 commands in a `propose_batch`"),
    ("packed", false, "our writes through a `Packer`, against single puts †"),
    ("embedded", false, "our embedded nodes that only count, against remote puts"),
    ("steady", false, "writes for a long time †"),
    ("2 ms apart", false, "writes, with members 2 ms apart †"),
    ("20 ms apart", false, "writes, with members 20 ms apart †"),
    ("100 ms apart", false, "writes, with members 100 ms apart †"),
    ("read", false, "linearizable reads, with an HTTP/2 request for each"),
    ("query", false, "linearizable reads through one client †"),
    ("mixed", false, "nine reads for each write †"),
];

/// Rows in which less is better: workload, figure, and label.
const COSTS: [(&str, &str, &str); 9] = [
    ("tables", "p99, us", "p99 latency of the writes to two million keys, µs †"),
    ("tables", "anonymous, MiB", "memory of three members with two million keys, MiB"),
    ("tables", "disk B/user B", "their bytes to disk for each byte of key and value"),
    ("idle", "memory, MiB", "memory of three empty members, MiB"),
    ("failover", "time, ms", "from `kill -9` of the leader to the next write, ms"),
    ("freeze", "time, ms", "from a hang of the leader to the next read, ms"),
    ("pause", "elections", "elections in five pauses of the leader, of 350 to 650 ms"),
    ("restart, read", "time, ms", "from a restart of all members to the first read, ms"),
    ("restart, write", "time, ms", "from a restart of all members to the first write, ms"),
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
    /// The reference first.
    medians: Vec<Spread>,
    ratios: Vec<Spread>,
}

/// Files of older versions lack the range of a system's own figures.
#[derive(Deserialize)]
struct Spread {
    #[serde(alias = "median")]
    value: f64,
    min: Option<f64>,
    max: Option<f64>,
}

/// Returns a page with the tables of the run that `compare --json` has written.
pub(crate) fn updated(page: &str, json: &str) -> anyhow::Result<String> {
    let run: Run = serde_json::from_str(json)?;
    ensure!(!run.circumstances.quick, "the figures of `--quick` are not for quoting");
    let parts =
        page.split_once(BEGIN).and_then(|(head, rest)| Some((head, rest.split_once(END)?.1)));
    let (head, tail) = parts.with_context(|| format!("it needs the lines {BEGIN} and {END}"))?;
    let text = [run.source(), run.loads(), run.costs(), run.notes()].join("\n");
    Ok(format!("{head}{BEGIN}\n{text}{END}{tail}"))
}

impl Run {
    fn find<'a>(&'a self, workload: &'a str, figure: &'a str) -> impl Iterator<Item = &'a Summary> {
        self.summaries.iter().filter(move |it| it.workload == workload && it.figure == figure)
    }

    fn source(&self) -> String {
        let Circumstances { etcd, machine, .. } = &self.circumstances;
        let failed: u64 = self.rows.iter().filter_map(|row| row["failures"].as_u64()).sum();
        let elected = self.rows.iter().filter(|row| row["lead_before"] != row["lead_after"]);
        let (theirs, ours): (Vec<_>, Vec<_>) = elected.partition(|row| row["system"] == "etcd");
        format!(
            "This run compares with {} on {machine}.\nFailed calls: {failed}. Turns under load \
             with an election: {} of etcd, {} of raft-core.\n",
            etcd.replace(" Version:", ""),
            theirs.len(),
            ours.len(),
        )
    }

    fn loads(&self) -> String {
        let mut table = "| operations per second | callers | etcd | raft-core | ratio | \
                         generator's CPU per operation for each, µs |\n|---|--:|--:|--:|--:|--:|\n"
            .to_owned();
        for (workload, tls, label) in LOADS {
            for rate in self.find(workload, RATE).filter(|it| it.tls == tls) {
                let all = self.find(workload, "generator CPU");
                let cpu = all.filter(|it| (it.tls, it.clients) == (tls, rate.clients));
                let cpu = cpu.flat_map(|it| &it.medians).map(|it| number(it.value * 1e3));
                let (cpu, callers) =
                    (Vec::from_iter(cpu).join(" / "), grouped(rate.clients.into()));
                table +=
                    &format!("| {label} | {callers} | {} | {cpu} |\n", rate.cells().join(" | "));
            }
        }
        table
    }

    fn costs(&self) -> String {
        let mut table =
            "| less is better | etcd | raft-core | ratio |\n|---|--:|--:|--:|\n".to_owned();
        for (workload, figure, label) in COSTS {
            for cost in self.find(workload, figure) {
                table += &format!("| {label} | {} |\n", cost.cells().join(" | "));
            }
        }
        table
    }

    fn notes(&self) -> String {
        let mut notes = String::new();
        if self.find("restart, read", "time, ms").next().is_some() {
            let keys = grouped(self.circumstances.entries);
            notes += &format!("The restarted members have {keys} keys.\n");
        }
        let slow = |figure| self.find("slow query", figure).map(Summary::cells);
        let ratios = [RATE, "p50, us", "p99, us"].map(|it| slow(it).next());
        if let [Some([.., rate]), Some([.., p50]), Some([.., p99])] = ratios {
            notes += &format!(
                "While a query scans the redb tables, a single writer keeps {rate} of its rate.\n\
                 Its median latency is {p50} times the usual, and its p99 latency {p99} times.\n"
            );
        }
        notes
    }
}

impl Summary {
    /// Returns the reference's figure, ours, and their ratio.
    fn cells(&self) -> [String; 3] {
        let all = [self.medians.first(), self.medians.get(1), self.ratios.first()];
        all.map(|it| it.map(Spread::text).unwrap_or_default())
    }
}

impl Spread {
    fn text(&self) -> String {
        match self.min.map(number).zip(self.max.map(number)) {
            Some((min, max)) if min != max => format!("{} ({min}–{max})", number(self.value)),
            _ => number(self.value),
        }
    }
}

/// Rounds to two significant digits, which is all that the rounds support.
fn number(value: f64) -> String {
    let rounded = format!("{value:.1e}").parse().unwrap_or(value);
    match rounded {
        0.0 => "0".to_owned(),
        ..0.1 => format!("{rounded:.3}"),
        ..1.0 => format!("{rounded:.2}"),
        ..10.0 => format!("{rounded:.1}"),
        _ => grouped(rounded as u64),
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
            "medians": [{"value": 9096.0}, {"value": 50_012.0, "min": 48_700.0, "max": 99_600.0}],
            "ratios": [{"median": 5.51, "min": 0.871, "max": 9.97}],
        }, {
            "workload": "write", "tls": false, "clients": 1024, "figure": "generator CPU",
            "medians": [{"value": 0.031}, {"value": 0.0042}], "ratios": [],
        }]);
        let page = updated(&format!("a\n{BEGIN}\nformer\n{END}\nz"), &run.to_string()).unwrap();
        let row = "| 1,024 | 9,100 | 50,000 (49,000–100,000) | 5.5 (0.87–10) | 31 / 4.2 |\n\n";
        assert!(page.contains(row), "{page}");
        assert!(page.starts_with('a') && page.ends_with('z') && !page.contains("former"));
        assert_eq!(updated(&page, &run.to_string()).unwrap(), page);
        assert!(updated("no marks", &run.to_string()).is_err());
        run["circumstances"]["quick"] = true.into();
        assert!(updated(&page, &run.to_string()).is_err());
    }
}
