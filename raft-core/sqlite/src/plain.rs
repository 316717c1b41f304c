//! The way from a plain database into a cluster, and back.

use std::io::{self, Read};
use std::path::Path;
use std::{fs, thread};

use bytes::Bytes;
use raft_core::offline::backup::BackupSummary;
use raft_core::state_machine::{
    Declaration, Entry, MachineError, OnDiskStateMachine, RecordChanges, Records, SnapshotWriter,
};
use rusqlite::{Connection, OpenFlags};

use crate::error::Error;
use crate::file::File;
use crate::image::{self, Image};
use crate::inspection::{self, complaint};
use crate::machine::SqliteMachine;
use crate::schema::{self, Object, quote};
use crate::state::{self, Migrated, State};
use crate::store::Store;
use crate::system;

/// A database as the engine's import takes it. That only asks for the records and one snapshot.
struct Source {
    view: Option<Connection>,
    records: Vec<(Vec<u8>, Vec<u8>)>,
    migrated: Migrated,
    declaration: fn() -> Declaration,
}

impl<M: SqliteMachine> Store<M> {
    /// Writes a whole database to a new backup file, which the operator then restores. Stop
    /// everything that writes to it first. It is only read, in bounded memory. Blocks.
    ///
    /// `migrations` says how many of [`MIGRATIONS`](SqliteMachine::MIGRATIONS) the database has
    /// had. The cluster runs the others before it is ready.
    ///
    /// # Errors
    /// If the database has anything that cannot be replicated; the error lists it all. Also as
    /// [`raft_core::import::store`]. No file is created then.
    pub fn import(
        database: impl AsRef<Path>,
        migrations: u32,
        backup: impl AsRef<Path>,
    ) -> Result<BackupSummary, Error> {
        let has_tables = migrations as usize == M::MIGRATIONS.len();
        let migrated = Migrated { number: migrations, has_tables };
        let open = || {
            migrated.check(M::MIGRATIONS.len())?;
            Source::open(&File::new::<M>(database.as_ref())?, migrated, Store::<M>::declared)
        };
        let source = open().map_err(|error| error.at(database.as_ref()))?;
        raft_core::import::store(source, backup).map_err(|error| Error::File(error.to_string()))
    }

    /// Copies the database of a member to a new, plain database, and returns the number of its last
    /// migration. The member may be running: the copy shows one position. Blocks.
    pub fn export(database: impl AsRef<Path>, plain: impl AsRef<Path>) -> Result<u32, Error> {
        let (database, plain) = (database.as_ref(), plain.as_ref());
        let open = || {
            let view = view(&File::new::<M>(database)?)?;
            if !state::exists(&view)? {
                return Err(Error::File("it is not the database of a node".into()));
            }
            state::check_format(&view)?;
            Ok((State::read(&view)?.migrated, view))
        };
        let (migrated, view) = open().map_err(|error| error.at(database))?;

        system::open_private(fs::OpenOptions::new().create_new(true), plain)
            .map_err(|error| Error::io(error).at(plain))?;
        if let Err(error) = File::new::<M>(plain).and_then(|file| copy(view, &file)) {
            let _ = fs::remove_file(plain);
            return Err(error.at(plain));
        }
        Ok(migrated.number)
    }
}

/// Opens a database in a transaction that cannot change it.
fn view(file: &File) -> rusqlite::Result<Connection> {
    let view = file.open(OpenFlags::SQLITE_OPEN_READ_ONLY)?;
    view.execute_batch("BEGIN")?;
    Ok(view)
}

fn copy(view: Connection, to: &File) -> Result<(), Error> {
    let mut loader = to.open(OpenFlags::SQLITE_OPEN_READ_WRITE)?;
    image::prepare_loading(&loader)?;
    let db = loader.transaction()?;
    db.execute_batch(state::CREATE_SEQUENCE)?;
    db.execute_batch("DROP TABLE _raft_sequence")?;

    let (mut reader, mut writer) = io::pipe().map_err(Error::io)?;
    let writing = thread::spawn(move || image::write(&view, Migrated::default(), &mut writer));
    let loaded = Image::open(&mut reader).and_then(|image| image.load(&db));
    // A failure of either side also fails the other, so the writer must be able to finish.
    io::copy(&mut reader, &mut io::sink()).map_err(Error::io)?;
    writing.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic))?;
    loaded?;
    Ok(db.commit()?)
}

impl Source {
    fn open(
        file: &File,
        migrated: Migrated,
        declaration: fn() -> Declaration,
    ) -> Result<Source, Error> {
        let view = view(file)?;
        if schema::objects(&view)?.is_empty() {
            return Err(Error::File("nothing was imported, because it has no tables".into()));
        }

        // The file of a former member keeps its positions, log time and idempotency keys.
        let mut records = Vec::new();
        if state::exists(&view)? {
            state::check_format(&view)?;
            let had = State::read(&view)?.migrated.number;
            if had != migrated.number {
                let said = migrated.number;
                return Err(Error::File(format!("it has had {had} migrations, not {said}")));
            }
            records = state::records(&view)?;
        }

        let mut problems = inspection::problems(&view)?;
        problems.extend(missing_parts(&view, &file.scratch()?)?);
        if schema::texts(&view, "PRAGMA encoding", [])? != ["UTF-8"] {
            problems.push("its text is in UTF-16, which sorts differently".into());
        }
        // This reads the whole file, so it comes last.
        if problems.is_empty() {
            view.execute_batch("PRAGMA ignore_check_constraints = ON")?;
            problems = schema::texts(&view, "PRAGMA quick_check", [])?;
            problems.retain(|it| it != "ok");
        }
        if !problems.is_empty() {
            let all = problems.join("\n- ");
            let why = format!("nothing was imported. Change these in a copy first:\n- {all}");
            return Err(Error::File(why));
        }
        Ok(Source { view: Some(view), records, migrated, declaration })
    }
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
        let advice = if can_be_added { " (add it in `SqliteMachine::connect`)" } else { "" };
        format!("{name}: {why}{advice}")
    };
    Ok(found.into_iter().map(describe).collect())
}

impl OnDiskStateMachine for Source {
    fn declaration(&self) -> Option<Declaration> {
        Some((self.declaration)())
    }

    fn holds_data(&self) -> Result<bool, MachineError> {
        Ok(true)
    }

    fn records(&self) -> Result<Vec<(Vec<u8>, Vec<u8>)>, MachineError> {
        Ok(self.records.clone())
    }

    fn snapshot(&mut self) -> Result<SnapshotWriter, MachineError> {
        let (view, migrated) = (self.view.take().ok_or_else(only_read)?, self.migrated);
        Ok(Box::new(move |to| image::write(&view, migrated, to).map_err(MachineError::new)))
    }

    fn apply(&mut self, _: &[Entry], _: RecordChanges<'_>) -> Result<Vec<Bytes>, MachineError> {
        Err(only_read())
    }

    fn restore(&mut self, _: &mut dyn Read, _: &Records) -> Result<(), MachineError> {
        Err(only_read())
    }

    fn reset(&mut self) -> Result<(), MachineError> {
        Err(only_read())
    }
}

fn only_read() -> MachineError {
    MachineError::new("the source of an import is only read, and only once")
}
