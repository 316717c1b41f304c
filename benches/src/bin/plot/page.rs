//! Tables of the performance page.

use anyhow::Context as _;
use telegraph_benches::Circumstances;

use crate::labels::Language::English;
use crate::line::{FIXED_RATE, Line, costs, lines, table, throughput};
use crate::run::{P99, RATE, Run, grouped};

const BEGIN: &str = "<!-- compare -->";
const END: &str = "<!-- end -->";

/// Figures in the table of fixed rates.
const AT_A_RATE: [&str; 4] = ["CPU s/1,000", "busy cores", "p50, us", P99];

/// Returns a page with the tables of a run.
pub(crate) fn updated(page: &str, run: &Run, command: Option<&str>) -> anyhow::Result<String> {
    let parts =
        page.split_once(BEGIN).and_then(|(head, rest)| Some((head, rest.split_once(END)?.1)));
    let (head, tail) = parts.with_context(|| format!("it needs the lines {BEGIN} and {END}"))?;
    let all = lines(run);
    let (large, small): (Vec<_>, Vec<_>) =
        all.iter().partition(|it| it.workload().starts_with("tables"));
    let [keys, entries, writes] =
        [run.circumstances.keys, run.circumstances.entries, run.circumstances.table_writes]
            .map(grouped);
    let about_small = format!("The loads use {keys} keys, and the restarts {entries}.");
    let about_large = format!(
        "All callers share one client with TLS. A turn has {writes} writes and ends with our \
         snapshot or etcd's compaction.\nCPU time, bytes and memory include that work, and the \
         rate is reduced by its share of the CPU time."
    );
    let about_rates = "Busy cores include the load generator. There is no ratio if either side \
                       uses more than 60 % of the machine,\nor falls behind the rate.";
    let about_rest = "These are all further figures of the run in which etcd is better.";
    let rest = all.iter().filter(|it| it.is_behind() && !is_shown(it));
    let text = [
        source(run, command),
        section("A small state", &about_small, &rates_and_costs(&small)),
        section("A large state on disk", &about_large, &rates_and_costs(&large)),
        slow_query(run).unwrap_or_default(),
        section("Evenly spaced writes", about_rates, &fixed_rates(&all)),
        section("Where else we are behind", about_rest, &costs(rest, English)),
    ];
    Ok(format!("{head}{BEGIN}\n{}{END}{tail}", text.concat()))
}

/// Returns whether a figure is on the page, whoever leads in it.
pub(crate) fn is_shown(line: &Line<'_>) -> bool {
    match line.workload() {
        FIXED_RATE => AT_A_RATE.contains(&line.figure()),
        _ => line.is_main_cost() || [RATE, P99].contains(&line.figure()),
    }
}

fn source(run: &Run, command: Option<&str>) -> String {
    let Circumstances { etcd, machine, .. } = &run.circumstances;
    let failed: u64 = run.rows.iter().filter_map(|row| row["failures"].as_u64()).sum();
    let published = run.rows.iter().filter(|row| row["system"] != "baseline");
    let elected = published.filter(|row| row["lead_before"] != row["lead_after"]);
    let (theirs, ours): (Vec<_>, Vec<_>) = elected.partition(|row| row["system"] == "etcd");
    format!(
        "One run{} compared with {} on {machine}.\nIt had {failed} failed calls. There was an \
         election in {} of etcd's turns under load, and in {} of ours.\nA **bold** figure is \
         behind etcd's.\n\n",
        command.map(|it| format!(" of `{it}`")).unwrap_or_default(),
        etcd.replace(" Version:", ""),
        theirs.len(),
        ours.len(),
    )
}

fn section(title: &str, about: &str, tables: &str) -> String {
    if tables.is_empty() { String::new() } else { format!("### {title}\n\n{about}\n\n{tables}") }
}

fn rates_and_costs(lines: &[Line<'_>]) -> String {
    throughput(lines.iter().filter(|it| it.is_throughput()), English)
        + &costs(lines.iter().filter(|it| it.is_main_cost()), English)
}

fn fixed_rates(lines: &[Line<'_>]) -> String {
    let heading = "per second | our program | etcd's CPU per write, µs | ours | ratio | \
                   busy cores, etcd / ours | p50, ms | p99, ms";
    let [cpu, others @ ..] = AT_A_RATE;
    let rows = lines.iter().filter(|it| it.workload() == FIXED_RATE && it.figure() == cpu);
    let rows = rows.map(|line| {
        let rate = grouped(line.summary.clients.into());
        let others = others.map(|figure| line.cell_of(figure)).join(" | ");
        format!("{rate} | `kv_service` | {} | {others}", line.cells())
    });
    table(heading, rows)
}

fn slow_query(run: &Run) -> Option<String> {
    let ratio = |figure| {
        let mut all = run.summaries.iter().filter(|it| it.workload == "slow query");
        Some(all.find(|it| it.figure == figure)?.ratios.first()?.text())
    };
    Some(format!(
        "While a query scans the default tables, a single writer keeps {} of its rate.\n\
         Its median latency is {} times the usual, and its p99 latency {} times.\n\n",
        ratio(RATE)?,
        ratio("p50, us")?,
        ratio(P99)?,
    ))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::line::example;

    #[test]
    fn the_marked_part_gets_both_p99s_and_whatever_is_behind() {
        let page = updated(&format!("a\n{BEGIN}\nformer\n{END}\nz"), &example(), None).unwrap();
        let rate = "256 MiB buffer | 9,100 | 50,000 | 5.5 (0.87–10) | 1.5 / **3.0** |\n\n";
        let memory = "1,024 callers: memory, MiB | tables, 256 MiB buffer | 10 | **30** | 3.0";
        assert!(page.contains(rate) && page.contains(memory), "{page}");
        assert_eq!(page.matches("point reads of 2,000 keys").count(), 2);
        assert!(page.starts_with('a') && page.ends_with('z') && !page.contains("former"));
        assert_eq!(updated(&page, &example(), None).unwrap(), page);
        assert!(updated("no marks", &example(), None).is_err());
    }

    #[test]
    fn a_quick_run_is_not_published() {
        let mut run = crate::figures::example();
        run["circumstances"]["quick"] = true.into();
        assert!(Run::parse(&run.to_string()).is_err());
    }
}
