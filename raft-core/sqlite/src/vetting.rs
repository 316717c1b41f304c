//! What a rehearsal refuses, because a migration would not do what it seems to do.
//!
//! These checks only keep a migration out of the log. No replay runs them, so any release may
//! change them.

use std::collections::BTreeSet;

use rusqlite::config::DbConfig::SQLITE_DBCONFIG_ENABLE_FKEY as FOREIGN_KEYS;
use rusqlite::{Connection, Result, ffi};

use crate::authorizer::{Author, LOCAL_TABLES};
use crate::error::{Rejected, deterministic_code, failure};
use crate::guards::{Guards, LOCAL_FUNCTIONS};
use crate::schema::{self, Object, quote};
use crate::{additions, inspection, syntax};

/// The comments with which tools begin the part that undoes a migration, without white space.
const DOWN_MARKS: [&str; 7] = [
    "--migrate:down",
    "--+goosedown",
    "--+migratedown",
    "----createabove/dropbelow----",
    "--!downs",
    "--//@undo",
    "--down",
];

/// The foreign keys by which the deletion of a parent changes its children.
const CASCADES: &str =
    "SELECT t.name, k.\"from\" FROM pragma_table_list t, pragma_foreign_key_list(t.name) k
    WHERE t.schema = 'main' AND t.type = 'table' AND k.\"table\" = ?1 COLLATE NOCASE
    AND t.name != ?1 COLLATE NOCASE AND k.on_delete NOT IN ('NO ACTION', 'RESTRICT')";

/// `CREATE TABLE … AS` numbers repeated columns up to `a:4`, and at random after that.
const RANDOMLY_NAMED: &str = "SELECT DISTINCT t.name FROM pragma_table_list t,
    pragma_table_info(t.name) fifth, pragma_table_info(t.name) later
    WHERE t.schema = 'main' AND t.type = 'table'
    AND fifth.name GLOB '*:4' AND later.name GLOB '*:[0-9][0-9][0-9]*'";

/// The children of the tables that a migration has dropped while foreign keys were on.
#[derive(Default)]
pub(crate) struct Children(Vec<Child>);

struct Child {
    parent: String,
    table: String,
    /// The query for the number of its rows that have a parent, and that number before.
    count: String,
    before: i64,
}

/// Returns why the text of a migration would be misread.
pub(crate) fn of_text(sql: &str) -> Option<&'static str> {
    if sql.contains('\0') {
        return Some("it has a NUL character, at which SQLite would stop reading; remove that");
    }

    let gaps = Vec::from_iter(syntax::gaps(sql));
    let hides_text =
        |line: &str| line.split_once("--").is_some_and(|it| it.1.trim_end().contains('\r'));
    if gaps.iter().flat_map(|gap| gap.lines()).any(hides_text) {
        return Some(
            "a comment ends with a CR alone, and so hides what follows; end lines with LF",
        );
    }

    let is_mark = |line: &str| {
        let line = String::from_iter(line.split_whitespace()).to_ascii_lowercase();
        DOWN_MARKS.contains(&line.as_str()) || line.starts_with("--migrate:downtransaction")
    };
    // The last gap has no statement after it.
    gaps.iter().rev().skip(1).flat_map(|gap| gap.lines()).any(is_mark).then_some(
        "it has a \"down\" section, which would run too, and undo the rest; remove that section",
    )
}

/// Names the triggers, defaults and modules that no write could pass, or that would make the
/// members differ. `is_utc` says whether writes may use the time zone.
pub(crate) fn of_schema(
    db: &Connection,
    guards: &Guards,
    is_utc: bool,
) -> Result<BTreeSet<String>> {
    let mut all = BTreeSet::new();
    for Object { kind, name, sql } in schema::objects(db)? {
        let tokens = syntax::tokens(&sql);
        let problem = match kind.as_str() {
            "virtual" if LOCAL_TABLES.contains(&inspection::module(&tokens)) => Some(
                "its module shows one member's pages; query it by its own name in a read".into(),
            ),
            "table" | "trigger" => of_calls(&tokens, guards, is_utc),
            _ => None,
        };
        all.extend(problem.map(|problem| format!("{name}: {problem}")));
    }

    // A foreign key may be unusable in plain SQLite too, in a table to which nothing writes.
    let has_keys = db.db_config(FOREIGN_KEYS)?;
    db.set_db_config(FOREIGN_KEYS, false)?;
    let mut tables = schema::ordinary_tables(db)?.into_iter();
    let compiled = tables.try_for_each(|table| {
        all.extend(of_writes(db, guards, &table)?.map(|why| format!("{table}: {why}")));
        Ok::<_, rusqlite::Error>(())
    });
    db.set_db_config(FOREIGN_KEYS, has_keys)?;
    compiled.map(|()| all)
}

/// Does the same for a schema that each member builds for itself, as a migration's is.
pub(crate) fn of_own_schema(
    db: &Connection,
    guards: &Guards,
    is_utc: bool,
) -> Result<BTreeSet<String>> {
    let mut all = of_schema(db, guards, is_utc)?;
    for table in schema::texts(db, RANDOMLY_NAMED, [])? {
        all.insert(format!(
            "{table}: it has six columns of one name, so SQLite would rename them at random; give \
             each its own name with AS"
        ));
    }
    Ok(all)
}

fn of_calls(tokens: &[String], guards: &Guards, is_utc: bool) -> Option<String> {
    // The name of a table precedes a parenthesis too, but never follows an operator.
    let is_call = |name: &str| {
        let names_table = |word: &str| matches!(word, "table" | "exists" | "references" | "into");
        tokens
            .array_windows()
            .any(|[before, it, next]| it == name && next == "(" && !names_table(before))
    };
    if let Some(name) = guards.undeclared.iter().find(|name| is_call(name)) {
        return Some(format!("{} cannot be replicated", additions::undeclared(name)));
    }
    if let Some(name) = LOCAL_FUNCTIONS.iter().find(|name| is_call(name)) {
        return Some(format!("{name}() differs between the members, so no write may call it"));
    }
    (!is_utc && inspection::zoned_clocks(tokens).next().is_some())
        .then(|| Rejected::LocalTime.to_string())
}

/// SQLite looks at a trigger only when it compiles a write.
fn of_writes(db: &Connection, guards: &Guards, table: &str) -> Result<Option<String>> {
    let columns = schema::table(db, table)?.stored.join(",");
    let name = quote(table);
    let writes = [
        ("INSERT", format!("INSERT INTO {name} DEFAULT VALUES")),
        ("UPDATE", format!("UPDATE {name} SET ({columns}) = ({columns})")),
        ("DELETE", format!("DELETE FROM {name}")),
    ];
    for (verb, sql) in writes {
        guards.watch().denied = None;
        match guards.around(Author::Tried, || db.prepare(&sql)) {
            Err(error) if deterministic_code(&error).is_some() => {
                let why = guards.explain(error.to_string());
                return Ok(Some(format!("each {verb} would fail ({why})")));
            }
            compiled => drop(compiled?),
        }
    }
    Ok(None)
}

impl Children {
    /// Counts the children of the table that a statement is about to drop, if it drops one.
    pub(crate) fn count_before(&mut self, db: &Connection, sql: &str) -> Result<()> {
        let mut words = Vec::from_iter(syntax::words(sql).take(8));
        words.retain(|word| word != ";");
        let [drop, table, .., parent] = &words[..] else { return Ok(()) };
        if drop != "drop" || table != "table" {
            return Ok(());
        }

        let parent = parent.trim_matches('\'');
        for (table, column) in schema::rows::<(String, String)>(db, CASCADES, [parent])? {
            let name = quote(&table);
            let count = format!("SELECT count({name}.{}) FROM {name}", quote(&column));
            let before = schema::number(db, &count)?;
            self.0.push(Child { parent: parent.to_owned(), table, count, before });
        }
        Ok(())
    }

    /// Fails if such a table exists again, and has lost children.
    pub(crate) fn check_kept(&self, db: &Connection) -> Result<()> {
        let exists = "SELECT 1 FROM sqlite_schema WHERE type = 'table' AND name = ? COLLATE NOCASE";
        for Child { parent, table, count, before } in &self.0 {
            // The migration may have dropped the children's table or column as well.
            let lost = schema::number(db, count).map_or(0, |after| before - after);
            if lost > 0 && db.prepare(exists)?.exists([parent])? {
                let why = format!(
                    "it rebuilds {parent} while foreign keys are on, which takes {lost} rows of \
                     {table} along; begin it with PRAGMA foreign_keys = OFF"
                );
                return Err(failure(ffi::SQLITE_ERROR, why));
            }
        }
        Ok(())
    }
}
