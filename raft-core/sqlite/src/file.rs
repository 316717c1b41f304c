//! Opens connections to a database.

use std::path::{Path, PathBuf};
use std::time::Duration;

use rusqlite::{Connection, OpenFlags};

use crate::error::Error;
use crate::machine::SqliteMachine;

/// The first version with `pragma_table_list`.
const OLDEST_SQLITE: i32 = 3_037_000;

/// Longest wait for another program's lock. It outlasts the `VACUUM` of a large database.
const LOCK_WAIT: Duration = Duration::from_secs(3600);

/// Number of prepared statements that a connection keeps: the service's, and a dozen of ours.
const STATEMENTS: usize = 128;

/// Writes more than the cache holds, for which SQLite needs a temporary file.
const SPILL: &str = "PRAGMA temp_store = FILE; PRAGMA temp.cache_size = 10;
    CREATE TEMP TABLE probe AS SELECT zeroblob(100000)";

/// Fails if SQLite cannot write a temporary file. Only large migrations and restores need one, and
/// without it, a migration in the log would stop every member at each start.
pub(crate) fn check_temporary_files() -> Result<(), Error> {
    Connection::open_in_memory()?.execute_batch(SPILL).map_err(|error| {
        Error::File(format!(
            "SQLite cannot write the temporary files that migrations and restores need ({error}); \
             set SQLITE_TMPDIR to a writable directory on a disk, such as that of the database"
        ))
    })
}

/// A database, with the service's way to prepare a connection.
#[derive(Clone)]
pub(crate) struct File {
    pub(crate) path: PathBuf,
    connect: fn(&mut Connection) -> rusqlite::Result<()>,
}

impl File {
    pub(crate) fn new<M: SqliteMachine>(path: &Path) -> Result<File, Error> {
        if rusqlite::version_number() < OLDEST_SQLITE {
            let found = rusqlite::version();
            let why =
                format!("SQLite {found} is older than 3.37; use rusqlite's feature `bundled`");
            return Err(Error::File(why));
        }
        // SQLite never takes an absolute path for a URI, or for a database in memory.
        Ok(File { path: std::path::absolute(path).map_err(Error::io)?, connect: M::connect })
    }

    pub(crate) fn open(&self, flags: OpenFlags) -> rusqlite::Result<Connection> {
        let flags = flags | OpenFlags::SQLITE_OPEN_NO_MUTEX;
        self.prepared(Connection::open_with_flags(&self.path, flags)?)
    }

    /// Opens a node's database for queries. With the flag for reading alone, the last connection
    /// to close would leave its WAL behind.
    pub(crate) fn reader(&self) -> rusqlite::Result<Connection> {
        let db = self.open(OpenFlags::SQLITE_OPEN_READ_WRITE)?;
        db.execute_batch("PRAGMA query_only = ON")?;
        Ok(db)
    }

    /// Opens an empty database in memory, which has the service's functions too.
    pub(crate) fn scratch(&self) -> rusqlite::Result<Connection> {
        self.prepared(Connection::open_in_memory()?)
    }

    fn prepared(&self, mut db: Connection) -> rusqlite::Result<Connection> {
        db.busy_timeout(LOCK_WAIT)?;
        db.set_prepared_statement_cache_capacity(STATEMENTS);
        // The default depends on how SQLite was compiled.
        db.execute_batch("PRAGMA foreign_keys = ON")?;
        (self.connect)(&mut db)?;
        Ok(db)
    }
}
