//! Tables of the READMEs: a few chosen rows, and those of the page's main tables that are behind.

use anyhow::{Context as _, ensure};

use crate::labels::Language;
use crate::line::{FIXED_RATE, Line, costs, lines, throughput};
use crate::page::is_shown;
use crate::run::{P99, RATE, Run};

const ENGLISH: &str = "\n## Performance\n";
const SPANISH: &str = "\n## Rendimiento\n";

/// Returns a README in which the first tables of the section on performance are those of a run.
pub(crate) fn updated(readme: &str, run: &Run) -> anyhow::Result<String> {
    let language = if readme.contains(SPANISH) { Language::Spanish } else { Language::English };
    let heading = language.pick(ENGLISH, SPANISH);
    let (head, section) = readme.split_once(heading).context("it has no section on performance")?;
    let start = section.find("\n|").filter(|start| !section[..*start].contains("\n#"));
    let (intro, rest) = section.split_at(start.context("its section has no table")? + 1);
    let tail = rest.split_inclusive('\n').skip_while(|line| line.starts_with(['|', '\n']));

    let all = lines(run);
    let rates = all.iter().filter(|it| it.is_throughput()).filter(|it| {
        is_chosen(it) || it.is_behind() || it.beside(P99).is_some_and(|p99| p99.is_behind())
    });
    let others = all.iter().filter(|it| it.is_main_cost() || it.workload() == FIXED_RATE);
    let others = others.filter(|it| is_shown(it) && (is_chosen(it) || it.is_behind()));
    let tables = throughput(rates, language) + &costs(others, language);
    ensure!(!tables.is_empty(), "the run has none of its rows");
    Ok(format!("{head}{heading}{intro}{tables}{}", String::from_iter(tail)))
}

fn is_chosen(line: &Line<'_>) -> bool {
    match line.workload() {
        "separate" | "bulk" | "gateway" | "failover" | "freeze" => true,
        "write" => line.summary.clients == 1,
        "tables, uniform" => [RATE, "anonymous, MiB", "disk B/user B"].contains(&line.figure()),
        "tables, zipfian" => line.figure() == RATE,
        FIXED_RATE => line.summary.clients == 1000 && line.figure() == "CPU s/1,000",
        _ => false,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::line::example;

    #[test]
    fn a_row_whose_p99_is_behind_appears_in_both_languages() {
        for (heading, cells) in [
            (ENGLISH, "| 50,000 | 5.5 (0.87–10) | 1.5 / **3.0** |"),
            (SPANISH, "| 50 000 | 5,5 (0,87–10) | 1,5 / **3,0** |"),
        ] {
            let before = format!("{heading}\nintro\n\n| former |\n\n| former |\n\nz\n| kept |\n");
            let after = updated(&before, &example()).unwrap();
            assert!(after.ends_with(&format!("{cells}\n\nz\n| kept |\n")), "{after}");
            assert!(after.contains("intro\n\n|") && !after.contains("former"));
            assert_eq!(updated(&after, &example()).unwrap(), after);
            assert!(updated(&format!("{heading}\n## Next\n\n| a |\n"), &example()).is_err());
        }
    }
}
