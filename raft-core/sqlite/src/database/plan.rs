//! Judges by SQLite's plan how much work a statement can be. This decides only how a write is
//! proposed, so it need not be the same on every member or in every release.

use rusqlite::config::DbConfig::SQLITE_DBCONFIG_ENABLE_FKEY as FOREIGN_KEYS;
use rusqlite::{Connection, Result};

use crate::syntax;

/// Why a write takes a turn.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Cause {
    Large,
    Recursive,
    Join,
    Sort,
    Slow,
    Disk,
    Contention,
    Statistics,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Plan {
    /// It looks rows up by a key, and its limit of rows bounds it.
    Bounded,
    /// It scans a table, or joins by an index. That is quick for some data, and slow for other.
    Depends,
    Unbounded(Cause),
}

/// One line of `EXPLAIN QUERY PLAN`.
struct Line {
    /// Number of the trigger or action that it belongs to; 0 for the statement itself.
    program: usize,
    id: i64,
    parent: i64,
    detail: String,
}

impl Cause {
    /// Returns its label in the metric.
    pub(crate) fn name(self) -> &'static str {
        match self {
            Cause::Large => "large",
            Cause::Recursive => "recursive",
            Cause::Join => "join",
            Cause::Sort => "sort",
            Cause::Slow => "slow",
            Cause::Disk => "disk",
            Cause::Contention => "contention",
            Cause::Statistics => "statistics",
        }
    }
}

/// Compiles a statement on a connection that explains triggers too. Also returns whether it writes.
pub(crate) fn read(db: &Connection, sql: &str) -> Result<(Plan, bool)> {
    let (mut lines, is_write) = explain(db, sql)?;
    if lines.iter().any(|line| line.detail == "RECURSIVE STEP") {
        return Ok((Plan::Unbounded(Cause::Recursive), is_write));
    }

    let mut loops = lines.iter().filter(|it| it.is_loop() && !it.detail.ends_with("(rowid=?)"));
    let is_bounded = match (loops.next(), loops.next()) {
        (None, _) => true,
        // An insert or a sort first copies all that it finds.
        (Some(only), None) => {
            let copies = matches!(syntax::verb(sql).as_str(), "insert" | "replace");
            only.program == 0 && !only.is_scan() && !copies && !lines.iter().any(Line::is_sort)
        }
        _ => false,
    };
    if is_bounded {
        return Ok((Plan::Bounded, is_write));
    }

    // The search for a row's children looks like a join, but each one ends at the limit of rows.
    if unbounded(&lines).is_some() && db.db_config(FOREIGN_KEYS)? {
        db.set_db_config(FOREIGN_KEYS, false)?;
        let without_keys = explain(db, sql);
        db.set_db_config(FOREIGN_KEYS, true)?;
        lines = without_keys?.0;
    }
    Ok((unbounded(&lines).map_or(Plan::Depends, Plan::Unbounded), is_write))
}

fn explain(db: &Connection, sql: &str) -> Result<(Vec<Line>, bool)> {
    let mut statement = db.prepare(&format!("EXPLAIN QUERY PLAN {sql}"))?;
    let is_write = !statement.readonly();

    let mut lines = Vec::new();
    let mut program = 0;
    let mut rows = statement.raw_query();
    while let Some(row) = rows.next()? {
        match row.get_ref(3)?.as_str().ok().filter(|it| !it.is_empty() && !it.starts_with("-- ")) {
            Some(detail) => {
                let (id, parent) = (row.get(0)?, row.get(1)?);
                lines.push(Line { program, id, parent, detail: detail.to_owned() });
            }
            None => program += 1,
        }
    }
    Ok((lines, is_write))
}

/// Finds a whole table that is read for each row of another one, or that is sorted.
fn unbounded(lines: &[Line]) -> Option<Cause> {
    let scans = Vec::from_iter(lines.iter().filter(|line| line.is_scan()));
    let is_correlated = |scan: &Line| {
        let parent = |of: &&Line| {
            lines.iter().find(|it| (it.program, it.id) == (of.program, of.parent) && it.id < of.id)
        };
        std::iter::successors(Some(scan), parent).any(|it| it.detail.starts_with("CORRELATED"))
    };
    let is_joined = |[outer, inner]: &[&Line; 2]| {
        outer.program == inner.program && (outer.parent == inner.parent || is_correlated(inner))
    };
    if scans.array_windows().any(is_joined) {
        return Some(Cause::Join);
    }

    let sorts_table = |sort: &Line| {
        let is_beside = |it: &&Line| (it.program, it.parent) == (sort.program, sort.parent);
        scans.iter().any(|it| is_beside(it) && it.detail.starts_with("SCAN") && !it.is_virtual())
    };
    lines.iter().any(|line| line.is_sort() && sorts_table(line)).then_some(Cause::Sort)
}

impl Line {
    fn is_loop(&self) -> bool {
        let is_constant = ["CONSTANT ROW", "CONSTANT ROWS", "VALUES CLAUSE"];
        ["SCAN ", "SEARCH "].iter().any(|word| self.detail.starts_with(word))
            && !is_constant.iter().any(|words| self.detail.ends_with(words))
    }

    /// Returns whether it may visit every row, because no index narrows it to equal keys.
    fn is_scan(&self) -> bool {
        let has_key = self.detail.starts_with("SEARCH ")
            && self.detail.contains("=?")
            && !["AUTOMATIC", "ANY("].iter().any(|word| self.detail.contains(word));
        self.is_loop() && !has_key
    }

    fn is_virtual(&self) -> bool {
        self.detail.contains("VIRTUAL TABLE")
    }

    fn is_sort(&self) -> bool {
        self.detail.starts_with("USE TEMP B-TREE")
    }
}
