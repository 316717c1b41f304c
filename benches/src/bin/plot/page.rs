//! Tables of the performance page.

use anyhow::Context as _;
use telegraph_benches::Circumstances;

use crate::line::{FIXED_RATE, Line, costs, lines, table, throughput};
use crate::run::{P99, RATE, Run, grouped};

const BEGIN: &str = "<!-- compare -->";
/// The large state takes an hour to measure, so it has a part that a run may leave as it is.
const BEGIN_LARGE: &str = "<!-- tables -->";
const END: &str = "<!-- end -->";

/// Figures in the table of fixed rates.
const AT_A_RATE: [&str; 4] = ["CPU s/1,000", "busy cores", "p50, us", P99];

/// Returns a page with the tables of a run.
pub(crate) fn updated(page: &str, run: &Run, command: Option<&str>) -> anyhow::Result<String> {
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

    let mut text = [
        source(run, command),
        section("A small state", &about_small, &rates_and_costs(&small)),
        section("Evenly spaced writes", about_rates, &fixed_rates(&all)),
        behind("Where else we are behind", &small),
    ]
    .concat();
    if large.is_empty() {
        return replaced(page, BEGIN, &text);
    }

    let about_large = source(run, command) + &about_large;
    let large_text = [
        section("A large state on disk", &about_large, &rates_and_costs(&large)),
        slow_query(run).unwrap_or_default(),
        behind("Where else a large state is behind", &large),
    ]
    .concat();
    if page.contains(BEGIN_LARGE) {
        return replaced(&replaced(page, BEGIN_LARGE, &large_text)?, BEGIN, &text);
    }
    text += &large_text;
    replaced(page, BEGIN, &text)
}

/// Returns the page with another text in the part that has this first line.
fn replaced(page: &str, begin: &str, text: &str) -> anyhow::Result<String> {
    let parts =
        page.split_once(begin).and_then(|(head, rest)| Some((head, rest.split_once(END)?.1)));
    let (head, tail) = parts.with_context(|| format!("it needs the lines {begin} and {END}"))?;
    Ok(format!("{head}{begin}\n{text}{END}{tail}"))
}

fn behind(title: &str, lines: &[Line<'_>]) -> String {
    let about = "These are all further figures of these loads in which etcd is better.";
    section(title, about, &costs(lines.iter().filter(|it| it.is_behind() && !is_shown(it))))
}

/// Returns whether a figure is on the page, whoever leads in it.
fn is_shown(line: &Line<'_>) -> bool {
    match line.workload() {
        FIXED_RATE => AT_A_RATE.contains(&line.figure()),
        _ => line.is_main_cost() || [RATE, P99].contains(&line.figure()),
    }
}

fn source(run: &Run, command: Option<&str>) -> String {
    let Circumstances { etcd, machine, commit, .. } = &run.circumstances;
    let failed: u64 = run.rows.iter().filter_map(|row| row["failures"].as_u64()).sum();
    let published = run.rows.iter().filter(|row| row["system"] != "baseline");
    let elected = published.filter(|row| row["lead_before"] != row["lead_after"]);
    let (theirs, ours): (Vec<_>, Vec<_>) = elected.partition(|row| row["system"] == "etcd");
    format!(
        "One run{}{} compared with {} on {machine}.\nIt had {failed} failed calls. There was an \
         election in {} of etcd's turns under load, and in {} of ours.\nA **bold** figure is \
         behind etcd's.\n\n",
        command.map(|it| format!(" of `{it}`")).unwrap_or_default(),
        commit.as_deref().map(at_commit).unwrap_or_default(),
        etcd.replace(" Version:", ""),
        theirs.len(),
        ours.len(),
    )
}

fn at_commit(commit: &str) -> String {
    let changes = if commit.ends_with("-dirty") { " with local changes" } else { "" };
    format!(" at commit {commit:.8}{changes}")
}

fn section(title: &str, about: &str, tables: &str) -> String {
    if tables.is_empty() { String::new() } else { format!("### {title}\n\n{about}\n\n{tables}") }
}

fn rates_and_costs(lines: &[Line<'_>]) -> String {
    throughput(lines.iter().filter(|it| it.is_throughput()))
        + &costs(lines.iter().filter(|it| it.is_main_cost()))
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
    fn only_a_run_with_a_large_state_replaces_its_part() {
        let before = format!("{BEGIN}\nformer\n{END}\n{BEGIN_LARGE}\nkept\n{END}");
        let mut run = example();
        let page = updated(&before, &run, None).unwrap();
        assert!(page.contains(&format!("{BEGIN_LARGE}\n### A large")) && !page.contains("kept"));

        run.summaries.clear();
        let page = updated(&before, &run, None).unwrap();
        assert!(page.contains("kept") && !page.contains("former"), "{page}");
    }

    #[test]
    fn a_quick_run_is_not_published() {
        let mut run = crate::figures::example();
        run["circumstances"]["quick"] = true.into();
        assert!(Run::parse(&run.to_string()).is_err());
    }
}
