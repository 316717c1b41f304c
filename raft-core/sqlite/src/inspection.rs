//! Finds what cannot be replicated in a database, after a migration and before an import.

use std::sync::Arc;

use raft_core::internal::Level;
use rusqlite::{Connection, Result};

use crate::error::deterministic_code;
use crate::schema::{self, Key, Object, quote};
use crate::state;
use crate::syntax::{groups, tokens};

/// The functions of SQLite that take "now".
pub(crate) const CLOCKS: [&str; 7] =
    ["date", "time", "datetime", "julianday", "unixepoch", "strftime", "timediff"];

/// SQLite's default limit of columns, in a table and in a result.
const COLUMNS_MAX: usize = 2000;

/// What the guards must know of a schema.
#[derive(Default)]
pub(crate) struct Traits {
    /// Those of the [`CLOCKS`] whose results an index or a generated column may hold.
    pub(crate) indexed_clocks: Vec<&'static str>,
    pub(crate) has_autoincrement: bool,
    pub(crate) has_deferred_keys: bool,
    pub(crate) virtual_tables: Vec<Arc<str>>,
    /// Whether one of those is an `fts5vocab`.
    pub(crate) has_vocabulary: bool,
    /// Whether one is of FTS3 or FTS4, whose own rows depend on a member's batches.
    pub(crate) has_old_fts: bool,
}

pub(crate) fn traits(db: &Connection) -> Result<Traits> {
    let mut traits = Traits::default();
    for Object { kind, name, sql } in schema::objects(db)? {
        let tokens = tokens(&sql);
        let kept = match kind.as_str() {
            "index" => vec![&tokens[..]],
            "table" => groups(&tokens, "as"),
            _ => Vec::new(),
        };
        let is_kept = |clock: &&str| kept.iter().any(|part| !groups(part, clock).is_empty());
        traits.indexed_clocks.extend(CLOCKS.into_iter().filter(is_kept));
        traits.has_autoincrement |= tokens.iter().any(|it| it == "autoincrement");
        traits.has_deferred_keys |= is_deferred(&tokens);
        if kind == "virtual" {
            traits.has_vocabulary |= tokens.iter().any(|it| it.trim_matches('\'') == "fts5vocab");
            traits.has_old_fts |= matches!(module(&tokens), "fts3" | "fts4");
            traits.virtual_tables.push(name.into());
        }
    }
    Ok(traits)
}

/// Returns the module in the tokens of a `CREATE VIRTUAL TABLE`.
pub(crate) fn module(tokens: &[String]) -> &str {
    let named = tokens.array_windows().find(|[word, _]| word == "using");
    named.map_or("", |[_, module]| module.trim_matches('\''))
}

/// Returns the date functions to which SQL passes 'localtime' or 'utc'.
pub(crate) fn zoned_clocks(tokens: &[String]) -> impl Iterator<Item = &'static str> {
    let has_zone =
        |arguments: &&[String]| arguments.iter().any(|it| it == "'localtime'" || it == "'utc'");
    CLOCKS.into_iter().filter(move |clock| groups(tokens, clock).iter().any(has_zone))
}

/// Names everything with which replicas would differ, stop, or reject commands for ever.
pub(crate) fn problems(db: &Connection, level: Level) -> Result<Vec<String>> {
    let reserved = "SELECT name FROM sqlite_schema WHERE lower(name) GLOB '_raft*'
        AND NOT (type = 'trigger' AND name GLOB '_raft_guard *')";
    let is_node = state::exists(db)?;
    let mut all = Vec::new();
    for name in schema::texts(db, reserved, [])? {
        if !(is_node && state::TABLES.contains(&name.as_str())) {
            all.push(format!("{name}: names that begin with _raft are reserved"));
        }
    }

    let traits = traits(db)?;
    for object in schema::objects(db)? {
        let mut found = Vec::from_iter(of_text(&object, &traits, level).map(String::from));
        found.extend(complaint(of_content(db, &object))?);
        all.extend(found.iter().map(|problem| format!("{}: {problem}", object.name)));
    }
    if traits.has_autoincrement && has_exhausted_sequence(db)? {
        all.push("sqlite_sequence: an AUTOINCREMENT has reached the highest rowid".into());
    }
    Ok(all)
}

/// Names the tables that no image can hold, because SQLite cannot select their columns together
/// with the rowid. The migrations that 0.1.4 has logged are not asked this.
pub(crate) fn too_wide(db: &Connection) -> Result<Vec<String>> {
    let mut all = Vec::new();
    for Object { name, .. } in schema::objects(db)?.iter().filter(|it| it.kind == "table") {
        let table = schema::table(db, name)?;
        if matches!(table.key, Key::RowId(_)) && table.stored.len() >= COLUMNS_MAX {
            all.push(format!("{name}: a table with a rowid can have {} columns", COLUMNS_MAX - 1));
        }
    }
    Ok(all)
}

pub(crate) fn has_exhausted_sequence(db: &Connection) -> Result<bool> {
    schema::cached(db, "SELECT 1 FROM sqlite_sequence WHERE seq >= ?")?.exists([i64::MAX])
}

/// Turns an error that every member would have into a problem.
pub(crate) fn complaint(found: Result<Option<&str>>) -> Result<Option<String>> {
    match found {
        Err(error) if deterministic_code(&error).is_some() => Ok(Some(error.to_string())),
        found => Ok(found?.map(String::from)),
    }
}

fn of_text(object: &Object, traits: &Traits, level: Level) -> Option<&'static str> {
    // Reads may use a view, and they may use the time zone.
    if object.kind == "view" {
        return None;
    }
    let tokens = tokens(&object.sql);
    if level == Level::FIRST && is_deferred(&tokens) {
        return Some("a deferred foreign key needs 0.3.0 on every member");
    }
    if level == Level::FIRST && zoned_clocks(&tokens).next().is_some() {
        return Some("'localtime' and 'utc' need 0.3.0 on every member");
    }

    for clock in &traits.indexed_clocks {
        let is_now = |arguments: &&[String]| {
            arguments.is_empty() || arguments.iter().any(|it| it == "'now'")
        };
        if groups(&tokens, clock).iter().any(is_now) {
            return Some(
                "it passes 'now' to a function that an index or a generated column calls; pass \
                 CURRENT_TIMESTAMP instead",
            );
        }
    }
    zoned_clocks(&tokens).any(|clock| traits.indexed_clocks.contains(&clock)).then_some(
        "it passes 'localtime' or 'utc' to a function that an index or a generated column calls; \
         remove the modifier",
    )
}

fn is_deferred(tokens: &[String]) -> bool {
    tokens.windows(4).any(|it| it[0] != "not" && it[1..] == ["deferrable", "initially", "deferred"])
}

fn of_content(db: &Connection, object: &Object) -> Result<Option<&'static str>> {
    let name = quote(&object.name);
    if object.kind == "virtual" {
        db.prepare(&format!("SELECT * FROM {name}"))?;
    }
    if object.kind != "table" {
        return Ok(None);
    }

    // Loading an image computes them, also for rows that are older than such a column.
    let table = schema::table(db, &object.name)?;
    for column in &table.generated {
        schema::number(db, &format!("SELECT count({column}) FROM {name}"))?;
    }
    Ok(match table.key {
        Key::Hidden => Some("its columns rowid, _rowid_ and oid hide the rowid"),
        Key::RowId(id) => {
            let mut last = db.prepare(&format!("SELECT 1 FROM {name} WHERE {id} = ?"))?;
            last.exists([i64::MAX])?.then_some("it has the highest rowid")
        }
        Key::Index(_) => None,
    })
}
