//! Checks a plain database before its import.

use std::collections::BTreeSet;
use std::path::Path;

use raft_core::internal::Level;
use rusqlite::{Connection, ErrorCode};

use crate::error::{Error, deterministic_code};
use crate::file::File;
use crate::inspection::{self, complaint};
use crate::machine::Definition;
use crate::schema::{self, Object, quote};
use crate::state::Migrated;
use crate::writer::Writer;
use crate::{image, syntax, vetting};

/// What a migration can create: tables with their columns, indexes, views and triggers.
const NAMES: &str = "SELECT lower(type || ' ' || name) FROM sqlite_schema
        WHERE name NOT GLOB 'sqlite_*' AND name NOT GLOB '_raft*'
        AND name NOT GLOB 'raft_keeps_rowids *'
        AND name NOT IN (SELECT name FROM pragma_table_list WHERE type = 'shadow')
    UNION SELECT lower('column ' || t.name || '.' || c.name)
        FROM pragma_table_list t, pragma_table_xinfo(t.name) c
        WHERE t.type = 'table' AND t.name NOT GLOB 'sqlite_*' AND t.name NOT GLOB '_raft*'";

/// Opens the database in a transaction, and makes sure that its schema can be read.
pub(crate) fn open(file: &File) -> Result<Connection, Error> {
    let open = || {
        let view = file.view()?;
        let all = "SELECT CAST(name AS BLOB), CAST(ifnull(sql, '') AS BLOB) FROM sqlite_schema";
        let objects: Vec<(Vec<u8>, Vec<u8>)> = schema::rows(&view, all, [])?;
        Ok::<_, rusqlite::Error>((view, objects))
    };
    let (view, objects) = open().map_err(|error| match error.sqlite_error_code() {
        Some(ErrorCode::CannotOpen | ErrorCode::ReadOnly) if file.path.is_file() => {
            Error::File(format!(
                "{error}. SQLite may have to write to its WAL or journal first. Copy the file with \
                 its -wal or -journal file to a writable directory, open the copy once with \
                 `sqlite3 COPY .tables`, and import that"
            ))
        }
        Some(ErrorCode::NotADatabase) => Error::File(format!(
            "{error}. If it is a dump of SQL, load it with `sqlite3 NEW.db < DUMP.sql`, and import \
             that database"
        )),
        _ => error.into(),
    })?;

    let is_utf8 = is_utf8(&view)?;
    let unreadable = objects.iter().filter(|(_, sql)| is_utf8 && str::from_utf8(sql).is_err());
    refuse(&Vec::from_iter(unreadable.map(|(name, _)| {
        format!("{}: its definition is not in UTF-8", String::from_utf8_lossy(name))
    })))?;
    if schema::objects(&view)?.is_empty() {
        return Err(Error::File("nothing was imported, because it has no tables".into()));
    }
    Ok(view)
}

/// Fails unless a node can load the database, keeps all its values, and can run the remaining
/// migrations on it. `room` is a directory for a copy.
pub(crate) fn check(
    view: &mut Connection,
    build: Definition,
    migrated: Migrated,
    is_number_trusted: bool,
    room: &Path,
) -> Result<(), Error> {
    let empty = File::disposable(&room.join("empty.db"), build)?;
    let mut problems = inspection::problems(view, Level::PRESENT)?;
    problems.extend(inspection::too_wide(view)?);
    problems.extend(missing_parts(view, &empty.scratch()?)?);
    if !is_utf8(view)? {
        let convert = "convert it with `sqlite3 OLD .dump | sqlite3 NEW`";
        problems.push(format!("its text is in UTF-16, which sorts differently; {convert}"));
    }
    refuse(&problems)?;
    check_number(view, &empty, migrated.number as usize, is_number_trusted)?;

    // The rest reads the whole file.
    view.execute_batch("PRAGMA ignore_check_constraints = ON")?;
    let mut damage = schema::texts(view, "PRAGMA quick_check", [])?;
    damage.retain(|it| it != "ok");
    refuse(&damage)?;

    let file = File::disposable(&room.join("copy.db"), build)?;
    let mut copy = Writer::open(&file)?;
    match image::stream(view, migrated, |image| copy.replace(&file, Some(image), &[])) {
        Err(Error::Sqlite(error)) if deterministic_code(&error).is_some() => {
            refuse(&[format!("no node could load it, so an index may be damaged: {error}")])?;
        }
        loaded => loaded?,
    }
    refuse(&changed_values(view, &copy.db)?)?;

    refuse(&Vec::from_iter(vetting::of_schema(&copy.db, &copy.guards, build.is_utc())?))?;

    match copy.rehearse(build.migrations, Level::PRESENT, |_| Ok(())) {
        Some(failure) => Err(Error::File(format!(
            "nothing was imported, because {failure}. Check that the database has had {} \
             migrations, or correct its data in a copy",
            migrated.number
        ))),
        None => Ok(()),
    }
}

fn is_utf8(view: &Connection) -> rusqlite::Result<bool> {
    Ok(schema::texts(view, "PRAGMA encoding", [])? == ["UTF-8"])
}

fn refuse(problems: &[String]) -> Result<(), Error> {
    if problems.is_empty() {
        return Ok(());
    }
    let all = problems.join("\n- ");
    Err(Error::File(format!("nothing was imported. Change these in a copy first:\n- {all}")))
}

/// What a migration leaves of a database that was empty before the first.
#[derive(Default)]
struct Stage {
    names: BTreeSet<String>,
    user_version: i64,
}

impl Stage {
    fn of(db: &Connection) -> rusqlite::Result<Stage> {
        let names = BTreeSet::from_iter(schema::texts(db, NAMES, [])?);
        Ok(Stage { names, user_version: schema::number(db, "PRAGMA user_version")? })
    }
}

/// Runs the migrations on an empty database, and compares it with one that has had `number`.
fn check_number(
    view: &Connection,
    empty: &File,
    number: usize,
    is_trusted: bool,
) -> Result<(), Error> {
    // The list ends early if the first migration is empty, and stands for the schema of that time.
    let mut stages = vec![Stage::default()];
    Writer::open(empty)?.rehearse(empty.definition.migrations, Level::PRESENT, |db| {
        stages.push(Stage::of(db)?);
        Ok(())
    });
    let found = Stage::of(view)?;

    let wrong = signs_of_fewer(&found, &stages, number);
    if !wrong.is_empty() {
        return Err(Error::File(format!(
            "nothing was imported, because the database has not had {number} migrations:\n- {}",
            wrong.join("\n- ")
        )));
    }

    let doubts = doubts(&found, &stages, empty.definition.migrations, number);
    if is_trusted || doubts.is_empty() {
        return Ok(());
    }
    Err(Error::File(format!(
        "nothing was imported, because the database does not seem to have had exactly {number} \
         migrations:\n- {}\nWith too low a number, a migration would run twice. If you are sure \
         of it, add --trust-number, or call `import_trusting_number`",
        doubts.join("\n- ")
    )))
}

/// Returns what shows that a database lacks one of the first `number` migrations.
fn signs_of_fewer(found: &Stage, stages: &[Stage], number: usize) -> Vec<String> {
    let Some(last) = stages.get(number) else { return Vec::new() };
    let lacking = last.names.difference(&found.names).map(|name| format!("it lacks the {name}"));
    let was_dropped = |name: &&String| stages[..number].iter().any(|it| it.names.contains(*name));
    let dropped = found.names.difference(&last.names).filter(was_dropped);
    lacking.chain(dropped.map(|name| format!("it still has the {name}"))).collect()
}

/// Returns whether a migration only creates what does not exist, and so does no harm twice.
fn is_repeatable(sql: &str) -> bool {
    syntax::statements(sql).all(|statement| {
        let words = Vec::from_iter(syntax::words(statement.sql).take(6));
        match words.first().map_or("", String::as_str) {
            "create" => words.array_windows().any(|[a, b, c]| [a, b, c] == ["if", "not", "exists"]),
            verb => matches!(verb, "begin" | "commit" | "end" | "pragma"),
        }
    })
}

/// Returns what suggests another number, although it may have another cause.
fn doubts(found: &Stage, stages: &[Stage], migrations: &[&str], number: usize) -> Vec<String> {
    let mut all = Vec::new();
    let version = found.user_version;
    // The migrations may set it themselves, in a way of their own.
    let is_set_so = stages.get(number).is_some_and(|it| it.user_version == version);
    if version != 0 && usize::try_from(version) != Ok(number) && !is_set_so {
        all.push(format!("its user_version is {version}"));
    }

    for name in &found.names {
        let creator = stages.iter().position(|stage| stage.names.contains(name));
        if let Some(later) = creator.filter(|it| *it > number && !is_repeatable(migrations[it - 1]))
        {
            all.push(format!("it has the {name}, which migration {later} creates"));
        }
    }
    all
}

/// Names the first column of each table whose values the copy has not kept. An image leaves out the
/// generated columns, which another version of SQLite may have computed.
fn changed_values(source: &Connection, copy: &Connection) -> rusqlite::Result<Vec<String>> {
    let mut all = Vec::new();
    for Object { name, .. } in schema::objects(source)?.iter().filter(|it| it.kind == "table") {
        let order = schema::table(source, name)?.key.order().unwrap_or_default();
        let select = format!("SELECT * FROM {} {order}", quote(name));
        if let Some(column) = first_difference(source, copy, &select)? {
            all.push(format!(
                "{name}: a node would compute other values for the column {column}; make it an \
                 ordinary column, or update its rows with SQLite {}",
                rusqlite::version()
            ));
        }
    }
    Ok(all)
}

fn first_difference(
    source: &Connection,
    copy: &Connection,
    select: &str,
) -> rusqlite::Result<Option<String>> {
    let mut old = source.prepare(select)?;
    let mut new = copy.prepare(select)?;
    let columns = old.column_count();

    let mut old = old.query([])?;
    let mut new = new.query([])?;
    while let Some((old, new)) = old.next()?.zip(new.next()?) {
        for nth in 0..columns {
            if old.get_ref(nth)? != new.get_ref(nth)? {
                return Ok(Some(old.as_ref().column_name(nth)?.to_owned()));
            }
        }
    }
    Ok(None)
}

/// Builds the schema in an empty database, and names the objects that a node could not create or
/// write to, such as those that need a function which the service does not add.
fn missing_parts(view: &Connection, scratch: &Connection) -> rusqlite::Result<Vec<String>> {
    let mut objects = schema::objects(view)?;
    // These create the tables behind them.
    objects.sort_by_key(|it| it.kind != "virtual");

    let (mut found, mut tables, mut excused) = (Vec::new(), Vec::new(), Vec::new());
    for Object { kind, name, sql } in objects {
        if schema::has_table(scratch, &name)? && kind == "table" {
            continue;
        }
        match complaint(scratch.execute_batch(&sql).map(|()| None))? {
            // FTS4 may take its columns from a table that does not exist here yet.
            Some(why) if kind == "virtual" && why.starts_with("no such table") => {
                excused.push(format!("no such table: main.{name}").to_ascii_lowercase());
            }
            Some(why) => found.push((name, why)),
            None if kind == "table" => tables.push(name),
            _ => {}
        }
    }

    // SQLite looks at defaults, triggers and foreign keys only when it compiles a write.
    let is_excused = |why: &str| excused.iter().any(|it| why.to_ascii_lowercase().ends_with(it));
    for table in tables {
        let (name, columns) = (quote(&table), schema::table(scratch, &table)?.stored.join(","));
        let writes = [
            format!("INSERT INTO {name} DEFAULT VALUES"),
            format!("UPDATE {name} SET ({columns}) = ({columns})"),
            format!("DELETE FROM {name}"),
        ];
        let errors = writes.iter().filter_map(|sql| scratch.prepare(sql).err());
        let missing = errors.map(|it| it.to_string()).find(|it| !is_excused(it));
        found.extend(missing.map(|why| (table, why)));
    }

    let describe = |(name, why): (String, String)| {
        let parts = [" function", " collation", " module", " tokenizer"];
        let can_be_added = parts.iter().any(|it| why.contains(it));
        let advice = if can_be_added { " (add it in your `connect`)" } else { "" };
        format!("{name}: {why}{advice}")
    };
    Ok(found.into_iter().map(describe).collect())
}
