//! The service's objects in a database, and those with which this crate keeps other connections
//! from changing its rows.

use rusqlite::{CachedStatement, Connection, Params, Result, Row};

/// A function that only the applying connection has. Others see its name in their error.
pub(crate) const WRITE_GUARD: &str = "only_raft_may_write";

pub(crate) const ORDINARY_TABLES: &str = "SELECT name FROM pragma_table_list
    WHERE schema = 'main' AND type = 'table' AND name NOT GLOB 'sqlite_*'
    AND name NOT GLOB '_raft*'";

/// The kinds of objects, in an order in which they can be created.
const KINDS: &str = "table index virtual view trigger";

pub(crate) struct Object {
    /// One of [`KINDS`]. The tables behind a virtual one are ordinary tables.
    pub(crate) kind: String,
    pub(crate) name: String,
    pub(crate) sql: String,
}

/// The columns of an ordinary table.
pub(crate) struct Table {
    /// Quoted names of the columns that are not generated.
    pub(crate) stored: Vec<String>,
    /// Quoted names of the others.
    pub(crate) generated: Vec<String>,
    pub(crate) key: Key,
}

/// What orders the rows of a table.
pub(crate) enum Key {
    /// The rowid, by a name that no column has.
    RowId(&'static str),
    /// The index of the primary key, in a table without rowid.
    Index(String),
    /// Columns have all three names of the rowid.
    Hidden,
}

impl Key {
    /// Returns the clause with which a query of the whole table gives its rows in this order.
    pub(crate) fn order(&self) -> Option<String> {
        match self {
            Key::Index(index) => Some(format!("INDEXED BY {}", quote(index))),
            Key::RowId(id) => Some(format!("ORDER BY {id}")),
            Key::Hidden => None,
        }
    }
}

pub(crate) fn rows<T>(db: &Connection, sql: &str, params: impl Params) -> Result<Vec<T>>
where
    T: for<'a> TryFrom<&'a Row<'a>, Error = rusqlite::Error>,
{
    db.prepare(sql)?.query_map(params, |row| row.try_into())?.collect()
}

pub(crate) fn texts(db: &Connection, sql: &str, params: impl Params) -> Result<Vec<String>> {
    db.prepare(sql)?.query_map(params, |row| row.get(0))?.collect()
}

pub(crate) fn number(db: &Connection, sql: &str) -> Result<i64> {
    db.prepare(sql)?.query_row([], |row| row.get(0))
}

/// Prepares a frequent statement of this crate. The authorizer does not see a statement that is in
/// the cache, so the comment keeps a command with the same text from finding it there.
pub(crate) fn cached<'a>(db: &'a Connection, sql: &str) -> Result<CachedStatement<'a>> {
    db.prepare_cached(&["/* raft-core-sqlite */ ", sql].concat())
}

/// Makes SQLite read the schema again, and disconnects all virtual tables.
pub(crate) fn forget(db: &Connection) -> Result<()> {
    db.execute_batch("PRAGMA writable_schema = RESET")
}

pub(crate) fn quote(name: &str) -> String {
    format!("\"{}\"", name.replace('"', "\"\""))
}

/// Lists the service's objects. Within a kind, they keep the order of their creation, which
/// decides how triggers fire, and which of two equally good indexes a query uses.
pub(crate) fn objects(db: &Connection) -> Result<Vec<Object>> {
    let all = "SELECT iif(type = 'table' AND NOT ifnull(rootpage, 0), 'virtual', type) AS kind,
        name, sql FROM sqlite_schema WHERE name NOT GLOB 'sqlite_*' AND name NOT GLOB '_raft*'
        AND name NOT GLOB 'raft_keeps_rowids *' ORDER BY instr(?, kind), rowid";
    let object = |(kind, name, sql)| Object { kind, name, sql };
    Ok(rows(db, all, [KINDS])?.into_iter().map(object).collect())
}

pub(crate) fn table(db: &Connection, name: &str) -> Result<Table> {
    let columns = "SELECT name, hidden > 0 FROM pragma_table_xinfo(?)";
    let columns: Vec<(String, bool)> = rows(db, columns, [name])?;
    let named = |is_generated: bool| {
        Vec::from_iter(columns.iter().filter(|it| it.1 == is_generated).map(|it| quote(&it.0)))
    };

    let index = "SELECT i.name FROM pragma_table_list(?1) t, pragma_index_list(?1) i
        WHERE t.wr AND i.origin = 'pk'";
    let is_free = |id: &&str| !columns.iter().any(|it| it.0.eq_ignore_ascii_case(id));
    let key = match texts(db, index, [name])?.pop() {
        Some(index) => Key::Index(index),
        None => {
            ["rowid", "_rowid_", "oid"].into_iter().find(is_free).map_or(Key::Hidden, Key::RowId)
        }
    };
    Ok(Table { stored: named(false), generated: named(true), key })
}

pub(crate) fn has_table(db: &Connection, name: &str) -> Result<bool> {
    db.prepare("SELECT 1 FROM sqlite_schema WHERE type = 'table' AND name = ?")?.exists([name])
}

/// Lists the service's tables, apart from virtual ones and those behind them.
pub(crate) fn ordinary_tables(db: &Connection) -> Result<Vec<String>> {
    texts(db, &format!("{ORDINARY_TABLES} ORDER BY name"), [])
}

/// Returns the quoted columns of a table's primary key, or else a name of its rowid.
pub(crate) fn primary_key(db: &Connection, name: &str) -> Result<Vec<String>> {
    let columns = texts(db, "SELECT name FROM pragma_table_info(?) WHERE pk ORDER BY pk", [name])?;
    Ok(match table(db, name)?.key {
        Key::RowId(id) if columns.is_empty() => vec![id.into()],
        _ => columns.iter().map(|column| quote(column)).collect(),
    })
}

/// Returns what SQLite finds wrong with a table and its indexes.
pub(crate) fn damage(db: &Connection, table: &str) -> Result<Option<String>> {
    let check = format!("PRAGMA main.integrity_check({})", quote(table));
    let first: String = db.query_row(&check, [], |row| row.get(0))?;
    Ok(Some(first).filter(|first| first != "ok"))
}

/// Gives each table triggers that do nothing, and that no other connection can compile. The tables
/// behind a virtual one get none: they would make its module reenter itself while it writes.
pub(crate) fn lock(db: &Connection) -> Result<()> {
    for table in ordinary_tables(db)? {
        for verb in ["INSERT", "UPDATE", "DELETE"] {
            let (name, table) = (quote(&format!("_raft_guard {verb} {table}")), quote(&table));
            db.execute_batch(&format!(
                "CREATE TRIGGER {name} AFTER {verb} ON {table} WHEN 0 \
                 BEGIN SELECT {WRITE_GUARD}(); END"
            ))?;
        }
    }
    keep_rowids(db).map(drop)
}

/// Gives an empty index to each table whose rows a `VACUUM` would renumber, which it does unless
/// the table has a key or an index. Returns whether there was such a table.
///
/// After a rollback, 0.1.4 takes these for indexes of the service, so they must not change its
/// migrations. That is why their names are not reserved ones. And each has an expression of its
/// own, because `INSERT INTO a SELECT * FROM b` copies rowids between tables with equal indexes.
pub(crate) fn keep_rowids(db: &Connection) -> Result<bool> {
    let keyless = "SELECT name FROM pragma_table_list t WHERE schema = 'main' AND type = 'table'
        AND name NOT GLOB 'sqlite_*' AND name NOT GLOB '_raft*'
        AND NOT EXISTS (SELECT 1 FROM pragma_index_list(t.name))
        AND NOT EXISTS (SELECT 1 FROM pragma_table_info(t.name) WHERE pk) ORDER BY name";
    let tables = texts(db, keyless, [])?;
    for table in &tables {
        // A table that 0.1.4 has renamed may still have the index of this name.
        let mut name = format!("raft_keeps_rowids {table}");
        while db
            .prepare("SELECT 1 FROM sqlite_schema WHERE name = ? COLLATE NOCASE")?
            .exists([&name])?
        {
            name.push('+');
        }
        let text = name.replace('\'', "''");
        let (name, table) = (quote(&name), quote(table));
        db.execute_batch(&format!("CREATE INDEX {name} ON {table} ('{text}' || '') WHERE 0"))?;
    }
    Ok(!tables.is_empty())
}

/// Drops what [`lock`] has created.
pub(crate) fn unlock(db: &Connection) -> Result<()> {
    let ours = "SELECT type, name FROM sqlite_schema
        WHERE type = 'trigger' AND name GLOB '_raft_guard *'
        OR type = 'index' AND name GLOB 'raft_keeps_rowids *'";
    let drop =
        |(kind, name): &(String, String)| db.execute_batch(&format!("DROP {kind} {}", quote(name)));
    rows(db, ours, [])?.iter().try_for_each(drop)
}

/// Drops all objects of the service. Foreign keys must be off.
pub(crate) fn clear(db: &Connection) -> Result<()> {
    // A virtual table goes first: it may need a view to open, and takes the tables behind it along.
    let mut objects = objects(db)?;
    objects.sort_by_key(|it| it.kind == "virtual");
    for Object { kind, name, .. } in objects.iter().rev() {
        let kind = if kind == "virtual" { "table" } else { kind };
        db.execute_batch(&format!("DROP {kind} IF EXISTS {}", quote(name)))?;
    }
    db.execute_batch(
        "DELETE FROM sqlite_sequence; PRAGMA user_version = 0; PRAGMA application_id = 0",
    )
}
