//! The table of the READMEs, which has a fixed choice of rows.

use anyhow::{Context as _, ensure};

use crate::line::{Line, lines};
use crate::run::{RATE, Run, grouped};

const ENGLISH: &str = "\n## Performance\n";
const SPANISH: &str = "\n## Rendimiento\n";

struct Row {
    workload: &'static str,
    /// `None` for a duration instead of a rate.
    callers: Option<u32>,
    program: &'static str,
    /// In the titles, `KEYS` stands for the size of the large state.
    english: &'static str,
    spanish: &'static str,
}

const ROWS: [Row; 7] = [
    Row {
        workload: "write",
        callers: Some(1),
        program: "kv_service",
        english: "Writes a second, one caller",
        spanish: "Escrituras por segundo, una llamada a la vez",
    },
    Row {
        workload: "separate",
        callers: Some(64),
        program: "kv_service",
        english: "Writes a second, 64 clients",
        spanish: "Escrituras por segundo, 64 clientes",
    },
    Row {
        workload: "gateway",
        callers: Some(256),
        program: "host in memory",
        english: "Writes a second, JSON over HTTPS, 256 callers",
        spanish: "Escrituras por segundo, JSON por HTTPS, 256 llamadas a la vez",
    },
    Row {
        workload: "gateway, read",
        callers: Some(256),
        program: "host in memory",
        english: "Linearizable reads a second, JSON over HTTPS, 256 callers",
        spanish: "Lecturas linealizables por segundo, JSON por HTTPS, 256 llamadas a la vez",
    },
    Row {
        workload: "tables, uniform",
        callers: Some(256),
        program: "host on tables",
        english: "Writes a second, KEYS keys on disk, 256 callers",
        spanish: "Escrituras por segundo, KEYS claves en disco, 256 llamadas a la vez",
    },
    Row {
        workload: "failover",
        callers: None,
        program: "kv_service",
        english: "Failover after the leader crashes, ms",
        spanish: "Sustituir al líder si muere, ms",
    },
    Row {
        workload: "freeze",
        callers: None,
        program: "kv_service",
        english: "Failover after the leader hangs, ms",
        spanish: "Sustituir al líder si se cuelga, ms",
    },
];

impl Row {
    fn shows(&self, line: &Line<'_>) -> bool {
        let is_figure = match self.callers {
            Some(callers) => line.figure() == RATE && line.summary.clients == callers,
            None => line.figure() == "time, ms",
        };
        is_figure && line.workload() == self.workload && line.program() == self.program
    }
}

/// Returns a README whose table on performance has the figures of a run. A row that the run has not
/// measured stays as it is.
pub(crate) fn updated(readme: &str, run: &Run) -> anyhow::Result<String> {
    let is_spanish = readme.contains(SPANISH);
    let heading = if is_spanish { SPANISH } else { ENGLISH };
    let (head, section) = readme.split_once(heading).context("it has no section on performance")?;
    let start = section.find("\n|").filter(|start| !section[..*start].contains("\n#"));
    let (intro, rest) = section.split_at(start.context("its section has no table")? + 1);
    let tail = rest.split_inclusive('\n').skip_while(|line| line.starts_with(['|', '\n']));

    let numbers = |english: String| {
        if is_spanish { english.replace(',', " ").replace('.', ",") } else { english }
    };
    let keys = numbers(grouped(run.circumstances.table_keys));
    let all = lines(run);
    let mut rows = Vec::new();
    for row in &ROWS {
        let title = if is_spanish { row.spanish } else { row.english };
        if let Some(line) = all.iter().find(|line| row.shows(line)) {
            let title = title.replace("KEYS", &keys);
            rows.push(format!("| {title} | {} |", numbers(line.both(" | "))));
        } else {
            let has_title = |former: &&str| title.split("KEYS").all(|part| former.contains(part));
            rows.extend(rest.lines().find(has_title).map(str::to_owned));
        }
    }
    ensure!(!rows.is_empty(), "the run has none of its rows");

    let table = format!("| | etcd | raft-core |\n|---|--:|--:|\n{}\n\n", rows.join("\n"));
    Ok(format!("{head}{heading}{intro}{table}{}", String::from_iter(tail)))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::line::example;

    #[test]
    fn a_measured_row_is_replaced_and_another_stays_in_both_languages() {
        let mut run = example();
        let rate = &mut run.summaries[0];
        rate.workload = "tables, uniform".into();
        rate.clients = 256;
        rate.medians[2].system = "host on tables".into();

        for (heading, cells, title) in [
            (ENGLISH, "| 9,100 | 50,000 |", ROWS[6].english),
            (SPANISH, "| 9 100 | 50 000 |", ROWS[6].spanish),
        ] {
            let kept = format!("| {title} | 2 | 1 |\n\nz\n| kept |\n");
            let after = updated(&format!("{heading}\nintro\n\n| former |\n{kept}"), &run).unwrap();
            assert!(after.ends_with(&format!("{cells}\n{kept}")), "{after}");
            assert!(after.contains("intro\n\n|") && !after.contains("former"));
            assert_eq!(updated(&after, &run).unwrap(), after);
            assert!(updated(&format!("{heading}\n## Next\n\n| a |\n"), &run).is_err());
        }
    }
}
