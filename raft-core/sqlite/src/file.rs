//! Opens connections to a database.

use std::path::{Path, PathBuf};
use std::time::Duration;

use rusqlite::hooks::{AuthAction, AuthContext, Authorization};
use rusqlite::limits::Limit;
use rusqlite::{Connection, OpenFlags};

use crate::error::Error;
use crate::machine::Definition;

/// The first version with `pragma_table_list`.
const OLDEST_SQLITE: i32 = 3_037_000;

/// Longest wait for another program's lock. It outlasts the `VACUUM` of a large database.
pub(crate) const LOCK_WAIT: Duration = Duration::from_secs(3600);

/// Number of prepared statements that a connection keeps: the service's, and a dozen of ours.
const STATEMENTS: usize = 128;

/// Longest `LIKE` or `GLOB` pattern of a read, in bytes. SQLite recurses for each wildcard, and the
/// threads of reads have Rust's small stack.
const READ_PATTERN_BYTES: i32 = 10_000;

/// Pragmas that a usual `connect` has, and that write to the file.
const WRITING_PRAGMAS: [&str; 4] = ["journal_mode", "auto_vacuum", "optimize", "wal_checkpoint"];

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

/// A database, with what the service says about it.
#[derive(Clone)]
pub(crate) struct File {
    pub(crate) path: PathBuf,
    pub(crate) definition: Definition,
    /// Whether anybody will read the file after a crash.
    is_kept: bool,
}

impl File {
    pub(crate) fn new(path: &Path, definition: Definition) -> Result<File, Error> {
        if rusqlite::version_number() < OLDEST_SQLITE {
            let found = rusqlite::version();
            let why =
                format!("SQLite {found} is older than 3.37; use rusqlite's feature `bundled`");
            return Err(Error::File(why));
        }
        // SQLite never takes an absolute path for a URI, or for a database in memory.
        let path = std::path::absolute(path).map_err(Error::io)?;
        Ok(File { path, definition, is_kept: true })
    }

    /// Describes the database of a trial, which is deleted afterwards and so needs no syncs.
    pub(crate) fn disposable(path: &Path, definition: Definition) -> Result<File, Error> {
        Ok(File { is_kept: false, ..File::new(path, definition)? })
    }

    pub(crate) fn open(&self) -> rusqlite::Result<Connection> {
        self.prepared(self.open_bare(OpenFlags::SQLITE_OPEN_READ_WRITE)?)
    }

    /// Opens a node's database for queries. With the flag for reading alone, the last connection
    /// to close would leave its WAL behind.
    #[allow(unused_mut, reason = "newer versions of rusqlite need it")]
    pub(crate) fn reader(&self) -> rusqlite::Result<Connection> {
        let mut db = self.open_bare(OpenFlags::SQLITE_OPEN_READ_WRITE)?;
        // If `connect` set this, each new reader would wait for the writer's lock.
        let _ = db.authorizer(Some(|asked: AuthContext<'_>| match asked.action {
            AuthAction::Pragma { pragma_name, pragma_value: Some(_) }
                if pragma_name.eq_ignore_ascii_case("auto_vacuum") =>
            {
                Authorization::Ignore
            }
            _ => Authorization::Allow,
        }));

        let db = self.prepared(db)?;
        db.execute_batch("PRAGMA query_only = ON")?;
        // Only some versions of rusqlite return a result.
        let _ = db.set_limit(Limit::SQLITE_LIMIT_LIKE_PATTERN_LENGTH, READ_PATTERN_BYTES);
        Ok(db)
    }

    /// Opens a database in a transaction that cannot change it.
    #[allow(unused_mut, reason = "newer versions of rusqlite need it")]
    pub(crate) fn view(&self) -> rusqlite::Result<Connection> {
        let mut db = self.open_bare(OpenFlags::SQLITE_OPEN_READ_ONLY)?;
        let _ = db.authorizer(Some(|asked: AuthContext<'_>| match asked.action {
            AuthAction::Pragma { pragma_name, .. }
                if WRITING_PRAGMAS.contains(&pragma_name.to_ascii_lowercase().as_str()) =>
            {
                Authorization::Ignore
            }
            _ => Authorization::Allow,
        }));

        let db = self.prepared(db)?;
        db.execute_batch("BEGIN")?;
        Ok(db)
    }

    /// Opens an empty database in memory, which has the service's functions too.
    pub(crate) fn scratch(&self) -> rusqlite::Result<Connection> {
        self.prepared(Connection::open_in_memory()?)
    }

    fn open_bare(&self, access: OpenFlags) -> rusqlite::Result<Connection> {
        let own = OpenFlags::SQLITE_OPEN_NO_MUTEX | OpenFlags::SQLITE_OPEN_PRIVATE_CACHE;
        Connection::open_with_flags(&self.path, access | own)
    }

    fn prepared(&self, mut db: Connection) -> rusqlite::Result<Connection> {
        db.busy_timeout(LOCK_WAIT)?;
        db.set_prepared_statement_cache_capacity(STATEMENTS);
        // The default depends on how SQLite was compiled.
        db.execute_batch("PRAGMA foreign_keys = ON")?;
        (self.definition.connect)(&mut db)?;

        // A `connect` from before the replication may have set these, and each could stop the node
        // or damage its file. Raft's log makes each write durable, so checkpoints alone must sync.
        db.busy_timeout(LOCK_WAIT)?;
        let _ = db.progress_handler(0, None::<fn() -> bool>);
        db.pragma_update(None, "synchronous", if self.is_kept { "NORMAL" } else { "OFF" })?;
        // On macOS, a sync otherwise leaves the data in the drive's cache.
        db.pragma_update(None, "checkpoint_fullfsync", true)?;
        Ok(db)
    }
}
