//! Sees each row that a command changes, through temporary triggers. That serves the limits, the
//! checksum that members compare, and the followers of changes.
//!
//! No trigger sees the rows of a virtual table, or those that a `REPLACE` displaces. So the
//! checksum covers what one command has stored, and only `sums.rs` covers the whole database.

use std::sync::Arc;

use raft_core::Position;
use rusqlite::functions::Context as Call;
use rusqlite::{Connection, Result};

use crate::changes::{Change, ChangeKind, Notes};
use crate::limits::{self, Limit};
use crate::row::Row;
use crate::schema::{self, quote};
use crate::{syntax, value};

/// The function that the triggers call. Its arguments are the number of the table, the [`Event`],
/// the old and the new key as far as there are any, and some of the new values.
pub(crate) const COUNTER: &str = "raft_count_change";

/// Number of values in one call of it. Older versions of SQLite allow 127 arguments.
const VALUES_PER_CALL: usize = 100;

/// Number of columns of the widest key that is passed on.
const KEY_COLUMNS_MAX: usize = 10;

/// Size of the largest key that a follower is told.
const KEY_BYTES_MAX: u64 = 2048;

#[derive(Clone, Copy, PartialEq, Eq)]
enum Event {
    /// The call has further values of the last row.
    More,
    Insert,
    Update,
    Delete,
}

/// A table that has the triggers.
pub(crate) struct Watched {
    pub(crate) name: Arc<str>,
    /// Number of the columns of its key; 0 if they are not passed on.
    key_columns: usize,
    /// Whether a `REPLACE` can displace a row that has another key.
    has_other_unique: bool,
    /// Whether its constraints, or any trigger, have a `REPLACE`.
    replaces: bool,
}

/// What a command has changed so far.
#[derive(Default)]
pub(crate) struct Tally {
    limit: Option<Limit>,
    position: Position,
    pub(crate) rows: u64,
    pub(crate) bytes: u64,
    /// Checksum of the changes, whatever their order.
    sum: u64,
    /// Present while somebody follows the changes.
    pub(crate) notes: Option<Notes>,
    /// Whether the running statement has a `REPLACE`.
    pub(crate) replaces: bool,
}

impl Tally {
    pub(crate) fn new(limit: Option<Limit>, position: Position, takes_notes: bool) -> Tally {
        Tally { limit, position, notes: takes_notes.then(Notes::default), ..Tally::default() }
    }

    pub(crate) fn checksum(&self) -> u32 {
        (self.sum >> 32 ^ self.sum) as u32
    }

    /// Takes a call of [`COUNTER`]. Fails once a limit is exceeded.
    pub(crate) fn add(&mut self, tables: &[Watched], call: &Call<'_>) -> Result<()> {
        let number = |nth: usize| (nth < call.len()).then(|| call.get::<u32>(nth).ok())?;
        let table = number(0).and_then(|nth| tables.get(nth as usize));
        let events = [Event::More, Event::Insert, Event::Update, Event::Delete];
        let event = number(1).and_then(|nth| events.get(nth as usize));
        let Some((table, &event)) = table.zip(event) else { return Ok(()) };

        let first_value = 2 + table.key_columns * event.keys().len();
        self.rows += u64::from(event != Event::More);
        self.bytes +=
            (first_value..call.len()).map(|it| limits::size(call.get_raw(it))).sum::<u64>();
        self.limit.map_or(Ok(()), |limit| limit.check(self.rows, self.bytes))?;

        let checksum = value::checksum((0..call.len()).map(|nth| call.get_raw(nth)));
        self.sum = self.sum.wrapping_add(checksum);
        if self.notes.is_some() && event != Event::More && first_value <= call.len() {
            self.note_row(table, event, call);
        }
        Ok(())
    }

    /// Tells the followers to read a table again.
    pub(crate) fn note_table(&mut self, table: &Arc<str>) {
        if let Some(notes) = &mut self.notes {
            notes.push(Change::Reread { table: Arc::clone(table), position: self.position });
        }
    }

    fn note_row(&mut self, table: &Watched, event: Event, call: &Call<'_>) {
        let width = table.key_columns;
        let values = |nth: usize| (0..width).map(move |it| call.get_raw(2 + nth * width + it));
        let is_small = |nth| values(nth).map(limits::size).sum::<u64>() <= KEY_BYTES_MAX;
        let may_displace = table.has_other_unique && (table.replaces || self.replaces);
        if width == 0
            || !(0..event.keys().len()).all(is_small)
            || (may_displace && event != Event::Delete)
        {
            return self.note_table(&table.name);
        }

        let kinds: &[ChangeKind] = match event {
            Event::Update if values(0).eq(values(1)) => &[ChangeKind::Updated],
            Event::Update => &[ChangeKind::Deleted, ChangeKind::Inserted],
            Event::Delete => &[ChangeKind::Deleted],
            Event::Insert | Event::More => &[ChangeKind::Inserted],
        };
        let Some(notes) = &mut self.notes else { return };
        for (nth, &kind) in kinds.iter().enumerate() {
            let key = Row(values(nth).map(Into::into).collect());
            notes.push(Change::Row {
                table: Arc::clone(&table.name),
                key,
                kind,
                position: self.position,
            });
        }
    }
}

impl Event {
    /// Returns the versions of the row whose keys the call has.
    fn keys(self) -> &'static [&'static str] {
        match self {
            Event::More => &[],
            Event::Insert => &["new"],
            Event::Update => &["old", "new"],
            Event::Delete => &["old"],
        }
    }
}

/// Gives each ordinary table its triggers, in place of any earlier ones.
pub(crate) fn watch_tables(db: &Connection) -> Result<Vec<Watched>> {
    release_tables(db)?;
    let mut replacing = schema::objects(db)?;
    replacing.retain(|object| syntax::replaces(&object.sql));
    let other_unique = "SELECT 1 FROM pragma_index_list(?) WHERE \"unique\" AND origin != 'pk'";

    let mut watched = Vec::new();
    for table in schema::ordinary_tables(db)? {
        let mut key = schema::primary_key(db, &table)?;
        if key.len() > KEY_COLUMNS_MAX {
            key.clear();
        }
        create_triggers(db, watched.len(), &table, &key)?;
        watched.push(Watched {
            key_columns: key.len(),
            has_other_unique: db.prepare(other_unique)?.exists([&table])?,
            replaces: replacing.iter().any(|it| it.kind == "trigger" || it.name == table),
            name: table.into(),
        });
    }
    Ok(watched)
}

fn create_triggers(db: &Connection, number: usize, table: &str, key: &[String]) -> Result<()> {
    let listed = |row: &str, columns: &[String]| {
        String::from_iter(columns.iter().map(|column| format!(", {row}.{column}")))
    };
    let call = |event: Event, values: &[String]| {
        let keys = String::from_iter(event.keys().iter().map(|row| listed(row, key)));
        format!("SELECT {COUNTER}({number}, {}{keys}{});", event as u8, listed("new", values))
    };

    let columns = schema::table(db, table)?.stored;
    let events = [("INSERT", Event::Insert), ("UPDATE", Event::Update), ("DELETE", Event::Delete)];
    for (verb, event) in events {
        let values = if event == Event::Delete { &[] } else { &columns[..] };
        let mut parts = values.chunks(VALUES_PER_CALL);
        let mut body = call(event, parts.next().unwrap_or_default());
        body.extend(parts.map(|values| call(Event::More, values)));

        let name = quote(&format!("_raft_limit {verb} {table}"));
        let table = quote(table);
        db.execute_batch(&format!(
            "CREATE TEMP TRIGGER {name} AFTER {verb} ON main.{table} BEGIN {body} END"
        ))?;
    }
    Ok(())
}

/// Drops the triggers, which would keep a migration from dropping a column.
pub(crate) fn release_tables(db: &Connection) -> Result<()> {
    let ours = "SELECT name FROM sqlite_temp_schema WHERE name GLOB '_raft_limit *'";
    let drop = |name: &String| db.execute_batch(&format!("DROP TRIGGER temp.{}", quote(name)));
    schema::texts(db, ours, [])?.iter().try_for_each(drop)
}
