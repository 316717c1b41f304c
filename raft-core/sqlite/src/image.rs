//! The image of a whole database: its statements, each followed by the rows to run it with.
//!
//! Pages would not serve, because equal rows do not give equal pages. Numbers are little-endian.
//!
//! | bytes | content |
//! |---|---|
//! | 8 | `raftsql` and the format: 1, 2 if a migration has a hash, or 3 with statistics |
//! | 4, 1 | the number of the last migration, and whether the service has its tables |
//! | 4, then 4 and 32 each | from format 2 on: the count of hashes, and each after its number |
//! | 4, then 3 values each | in format 3: the count of the rows of `sqlite_stat1`, and those |
//! | `X`, 4, n | a statement to run, after its length |
//! | `P`, 4, n | a statement that is run with each following row of values |
//! | `n`; `i`, 8; `r`, 8; `t`, 4, n; `b`, 4, n | a null, integer, real, text or blob |
//! | `E` | the end |

use std::io::{self, BufReader, BufWriter, Read, Write};
use std::panic::resume_unwind;
use std::thread;

use rusqlite::Connection;
use rusqlite::config::DbConfig;
use rusqlite::hooks::{AuthContext, Authorization};
use rusqlite::types::ValueRef;

use crate::bindings::parameter;
use crate::error::Error;
use crate::history::History;
use crate::schema::{self, Key, Object, quote};
use crate::staging::Staging;
use crate::state::Migrated;
use crate::statistics::{self, Statistics};

const MAGIC: &[u8; 7] = b"raftsql";
const FORMAT: u8 = 1;
const FORMAT_WITH_HASHES: u8 = 2;
const FORMAT_WITH_STATISTICS: u8 = 3;

/// Size of the buffers: large enough that calls of the file do not count.
const BUFFER_BYTES: usize = 64 << 10;

struct Writer<'a> {
    db: &'a Connection,
    to: BufWriter<&'a mut dyn Write>,
}

/// An image whose header has been read.
pub(crate) struct Image<'a> {
    pub(crate) migrated: Migrated,
    pub(crate) history: History,
    pub(crate) statistics: Statistics,
    from: BufReader<&'a mut dyn Read>,
}

/// Writes the service's part of a database, which must be in a transaction.
pub(crate) fn write(db: &Connection, migrated: Migrated, to: &mut dyn Write) -> Result<(), Error> {
    write_with(db, migrated, &History::read(db)?, to)
}

/// Works like [`write()`] with hashes that the database does not hold.
pub(crate) fn write_with(
    db: &Connection,
    migrated: Migrated,
    history: &History,
    to: &mut dyn Write,
) -> Result<(), Error> {
    let mut image = Writer { db, to: BufWriter::with_capacity(BUFFER_BYTES, to) };
    image.header(migrated, history)?;
    for name in ["user_version", "application_id"] {
        let value = schema::number(db, &format!("PRAGMA {name}"))?;
        image.statement(&format!("PRAGMA {name} = {value}"))?;
    }

    for Object { kind, name, sql } in schema::objects(db)? {
        if kind == "virtual" {
            image.virtual_table(&name)?;
        } else {
            image.statement(&sql)?;
        }
        if kind == "table" {
            image.table(&name)?;
        }
    }

    // The inserts above have advanced the sequences, so these come last.
    image.statement("DELETE FROM sqlite_sequence")?;
    if schema::has_table(db, "sqlite_sequence")? {
        image.table("sqlite_sequence")?;
    }
    image.put(&[b"E"])?;
    image.to.flush().map_err(Error::io)
}

impl Writer<'_> {
    fn put(&mut self, parts: &[&[u8]]) -> Result<(), Error> {
        parts.iter().try_for_each(|part| self.to.write_all(part)).map_err(Error::io)
    }

    fn header(&mut self, migrated: Migrated, History(hashes): &History) -> Result<(), Error> {
        let Migrated { number, has_tables } = migrated;
        let statistics = statistics::kept(self.db)?;
        let format = match (statistics.is_empty(), hashes.is_empty()) {
            (false, _) => FORMAT_WITH_STATISTICS,
            (true, false) => FORMAT_WITH_HASHES,
            (true, true) => FORMAT,
        };
        self.put(&[MAGIC, &[format], &number.to_le_bytes(), &[has_tables.into()]])?;

        if format >= FORMAT_WITH_HASHES {
            self.put(&[&(hashes.len() as u32).to_le_bytes()])?;
            hashes
                .iter()
                .try_for_each(|(number, hash)| self.put(&[&number.to_le_bytes(), hash]))?;
        }
        if format >= FORMAT_WITH_STATISTICS {
            self.put(&[&(statistics.len() as u32).to_le_bytes()])?;
        }
        statistics.iter().flatten().try_for_each(|value| self.value(value.as_ref()))
    }

    fn value(&mut self, value: ValueRef<'_>) -> Result<(), Error> {
        match value {
            ValueRef::Null => self.put(&[b"n"]),
            ValueRef::Integer(value) => self.put(&[b"i", &value.to_le_bytes()]),
            ValueRef::Real(value) => self.put(&[b"r", &value.to_le_bytes()]),
            ValueRef::Text(bytes) => self.put_sized(b't', bytes),
            ValueRef::Blob(bytes) => self.put_sized(b'b', bytes),
        }
    }

    fn put_sized(&mut self, tag: u8, bytes: &[u8]) -> Result<(), Error> {
        let length = u32::try_from(bytes.len()).expect("SQLite has no value of 2 GiB");
        self.put(&[&[tag], &length.to_le_bytes(), bytes])
    }

    fn statement(&mut self, sql: &str) -> Result<(), Error> {
        self.put_sized(b'X', sql.as_bytes())
    }

    /// The tables behind it have been copied as ordinary ones, so its module must not create them.
    fn virtual_table(&mut self, name: &str) -> Result<(), Error> {
        let name = name.replace('\'', "''");
        let entry = format!("SELECT * FROM sqlite_schema WHERE type = 'table' AND name = '{name}'");
        self.statement("PRAGMA writable_schema = ON")?;
        self.rows(&entry, "sqlite_schema")?;
        self.statement("PRAGMA writable_schema = RESET")
    }

    fn table(&mut self, name: &str) -> Result<(), Error> {
        let schema::Table { stored: mut columns, key, .. } = schema::table(self.db, name)?;
        let order = key.order().ok_or_else(|| Error::File(format!("{name} hides its rowid")))?;
        if let Key::RowId(id) = key {
            columns.insert(0, id.into());
        }
        let (name, columns) = (quote(name), columns.join(","));
        self.rows(&format!("SELECT {columns} FROM {name} {order}"), &format!("{name} ({columns})"))
    }

    fn rows(&mut self, select: &str, into: &str) -> Result<(), Error> {
        let mut select = self.db.prepare(select)?;
        let columns = select.column_count();
        // A table's own ON CONFLICT clause must not drop a row in silence.
        let insert =
            format!("INSERT OR ABORT INTO {into} VALUES ({})", vec!["?"; columns].join(","));
        self.put_sized(b'P', insert.as_bytes())?;

        let mut rows = select.query([])?;
        while let Some(row) = rows.next()? {
            for column in 0..columns {
                self.value(row.get_ref(column)?)?;
            }
        }
        Ok(())
    }
}

/// Sets up a connection for [`Image::load`], before its transaction. Rows arrive before their
/// parents, and may be older than their checks.
pub(crate) fn prepare_loading(db: &mut Connection) -> rusqlite::Result<()> {
    // The service may have set these. They could forbid the writes to `sqlite_schema`, or make
    // SQLite skip a `REINDEX` in silence. Only some versions of rusqlite return a result.
    db.set_db_config(DbConfig::SQLITE_DBCONFIG_DEFENSIVE, false)?;
    let _ = db.authorizer(None::<fn(AuthContext<'_>) -> Authorization>);

    // The service may also have told SQLite to keep changed pages and sorted keys in memory.
    db.execute_batch("PRAGMA cache_spill = ON; PRAGMA temp_store = FILE")?;
    db.execute_batch("PRAGMA foreign_keys = OFF; PRAGMA ignore_check_constraints = ON")
}

/// Hands the image of a database to `load` while another thread writes it.
pub(crate) fn stream(
    view: &mut Connection,
    migrated: Migrated,
    load: impl FnOnce(Image<'_>) -> Result<(), Error>,
) -> Result<(), Error> {
    let (mut reader, mut writer) = io::pipe().map_err(Error::io)?;
    thread::scope(move |scope| {
        let writing = scope.spawn(move || write(view, migrated, &mut writer));
        let loaded = Image::open(&mut reader).and_then(load);
        // A failure of either side also fails the other, so the writer must be able to finish.
        io::copy(&mut reader, &mut io::sink()).map_err(Error::io)?;
        writing.join().unwrap_or_else(|panic| resume_unwind(panic))?;
        loaded
    })
}

impl<'a> Image<'a> {
    pub(crate) fn open(from: &'a mut dyn Read) -> Result<Image<'a>, Error> {
        let from = BufReader::with_capacity(BUFFER_BYTES, from);
        let (migrated, history, statistics) = Default::default();
        let mut image = Image { migrated, history, statistics, from };
        if image.take()? != *MAGIC {
            return Err(Error::File("the snapshot was not written by raft-core-sqlite".into()));
        }
        let [format] = image.take()?;
        if !matches!(format, FORMAT..=FORMAT_WITH_STATISTICS) {
            let why = format!("the snapshot has format {format}; load it with a newer program");
            return Err(Error::File(why));
        }

        let number = u32::from_le_bytes(image.take()?);
        image.migrated = Migrated { number, has_tables: image.take()? == [1] };
        let hashes = if format == FORMAT { 0 } else { u32::from_le_bytes(image.take()?) };
        for _ in 0..hashes {
            let number = u32::from_le_bytes(image.take()?);
            let hash = image.take()?;
            image.history.0.insert(number, hash);
        }

        let rows =
            if format < FORMAT_WITH_STATISTICS { 0 } else { u32::from_le_bytes(image.take()?) };
        for _ in 0..rows {
            let mut value = || {
                let [tag] = image.take()?;
                Ok(image.value(tag, &mut Vec::new())?.into())
            };
            let row = (0..3).map(|_| value()).collect::<Result<_, Error>>()?;
            image.statistics.push(row);
        }
        Ok(image)
    }

    /// Fills a database that has `sqlite_sequence`, and no object of the service.
    pub(crate) fn load(mut self, db: &Connection) -> Result<(), Error> {
        let mut staging = Staging::new(db);
        let (mut buffer, mut insert, mut column) = (Vec::new(), None, 0_usize);
        loop {
            let value = match self.take()? {
                [b'E'] if column == 0 => return Ok(staging.finish()?),
                [b'X'] if column == 0 => {
                    staging.execute(self.sql(&mut buffer)?)?;
                    continue;
                }
                [b'P'] if column == 0 => {
                    insert = Some(staging.prepare(self.sql(&mut buffer)?)?);
                    continue;
                }
                [tag] => self.value(tag, &mut buffer)?,
            };

            let insert = insert.as_mut().ok_or_else(damaged)?;
            column += 1;
            insert.raw_bind_parameter(column, parameter(value))?;
            if column == insert.parameter_count() {
                insert.raw_execute()?;
                column = 0;
            }
        }
    }

    fn value<'b>(&mut self, tag: u8, buffer: &'b mut Vec<u8>) -> Result<ValueRef<'b>, Error> {
        Ok(match tag {
            b'n' => ValueRef::Null,
            b'i' => ValueRef::Integer(i64::from_le_bytes(self.take()?)),
            b'r' => ValueRef::Real(f64::from_le_bytes(self.take()?)),
            b't' => ValueRef::Text(self.sized(buffer)?),
            b'b' => ValueRef::Blob(self.sized(buffer)?),
            _ => return Err(damaged()),
        })
    }

    fn take<const N: usize>(&mut self) -> Result<[u8; N], Error> {
        let mut bytes = [0; N];
        match self.from.read_exact(&mut bytes) {
            Ok(()) => Ok(bytes),
            Err(error) if error.kind() == io::ErrorKind::UnexpectedEof => Err(damaged()),
            Err(error) => Err(Error::io(error)),
        }
    }

    /// The buffer grows with the bytes that arrive, so a damaged length allocates nothing.
    fn sized<'b>(&mut self, buffer: &'b mut Vec<u8>) -> Result<&'b [u8], Error> {
        let length = u32::from_le_bytes(self.take()?);
        buffer.clear();
        let read = (&mut self.from).take(length.into()).read_to_end(buffer).map_err(Error::io)?;
        if read == length as usize { Ok(buffer) } else { Err(damaged()) }
    }

    fn sql<'b>(&mut self, buffer: &'b mut Vec<u8>) -> Result<&'b str, Error> {
        let sql = str::from_utf8(self.sized(buffer)?).ok();
        sql.filter(|sql| !sql.contains('\0')).ok_or_else(damaged)
    }
}

fn damaged() -> Error {
    Error::File("the snapshot is damaged or cut off".into())
}
